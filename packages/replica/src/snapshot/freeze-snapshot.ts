/**
 * Takes a replica's snapshot exactly at the entry that ends a backup's freeze. A store writes one checkpoint at a time
 * and makes snapshots of its latest one, so the regular checkpoints are suspended until the snapshot exists.
 */
import type { ClusterTimeMs } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { GroupStore, SnapshotSender, StoreFailure } from "@kqueuey/storage";

/** The collaborators of {@link FreezeSnapshot}. */
export interface FreezeSnapshotDeps {
  readonly store: Pick<GroupStore, "createSnapshot" | "stats">;
  machine(): Pick<QueueMachine, "appliedIndex" | "endedFreeze" | "now">;
  /** Starts a checkpoint of the current state, or returns false. `done` is called within an engine run. */
  checkpoint(done: (failure: StoreFailure | undefined) => void): boolean;
  later(task: () => void): void;
}

/** A snapshot at the end of a freeze, and the group's cluster time there. */
export interface CapturedSnapshot {
  readonly sender: SnapshotSender;
  readonly time: ClusterTimeMs;
}

interface Request {
  readonly attempt: number;
  readonly done: (captured: CapturedSnapshot | undefined) => void;
  isCapturing: boolean;
}

/** One replica's pending request for a snapshot at the end of a freeze. */
export class FreezeSnapshot {
  readonly #deps: FreezeSnapshotDeps;
  #request: Request | undefined;

  constructor(deps: FreezeSnapshotDeps) {
    this.#deps = deps;
  }

  /** True while no other checkpoint may start. */
  get isPending(): boolean {
    return this.#request !== undefined;
  }

  /** The progress of the pending request. It is `waiting` while an earlier checkpoint is still being written. */
  get progress(): "waiting" | "armed" | "capturing" {
    if (this.#request?.isCapturing === true) return "capturing";
    return this.#deps.store.stats().checkpointRunning ? "waiting" : "armed";
  }

  /** Requests a snapshot at the end of an attempt's freeze. `done` receives undefined if it could not be taken. */
  request(attempt: number, done: Request["done"]): void {
    this.abort();
    this.#request = { attempt, done, isCapturing: false };
  }

  /** Fails the pending request, if there is one. */
  abort(): void {
    if (this.#request !== undefined) this.#finish(this.#request, undefined);
  }

  /** Starts the snapshot if the entry that was just applied ends the freeze. The applier pauses after such an entry. */
  onApplied(): void {
    const request = this.#request;
    if (request === undefined || request.isCapturing) return;
    const { appliedIndex, endedFreeze, now: time } = this.#deps.machine();
    if (endedFreeze?.attempt !== request.attempt || endedFreeze.index !== appliedIndex) return;
    request.isCapturing = true;
    const isStarted = this.#deps.checkpoint((failure) => {
      if (failure !== undefined || this.#request !== request) {
        this.#finish(request, undefined);
        return;
      }
      this.#deps.store.createSnapshot((made) => {
        this.#deps.later(() => {
          const isWanted = made.ok && made.value.meta.index === appliedIndex;
          if (made.ok && (!isWanted || this.#request !== request)) made.value.release();
          this.#finish(request, isWanted ? { sender: made.value, time } : undefined);
        });
      }, appliedIndex);
    });
    if (!isStarted) this.#finish(request, undefined);
  }

  #finish(request: Request, captured: CapturedSnapshot | undefined): void {
    if (this.#request !== request) return;
    this.#request = undefined;
    request.done(captured);
  }
}
