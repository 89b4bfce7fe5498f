/**
 * The coordinator's side of the exchange with the node that supplies one group's snapshot. Parts are requested only
 * when the caller reads them, so the memory of a backup does not depend on its size.
 */
import type { GroupId, MonotonicMs, NodeId } from "@kqueuey/base";
import type { StoreDone } from "@kqueuey/storage";
import type { BackupRequest, BackupResponse, SupplyState } from "../wire/backup-message.ts";
import type { GroupSnapshot } from "./group-snapshot.ts";
import { SILENCE_MS_MAX } from "./snapshot-supplier.ts";

const POLL_EVERY_MS = 50;
/** The interval at which a finished snapshot is renewed. A read that has had no response for as long is repeated. */
const RENEW_EVERY_MS = 2_000;

/** The snapshot that a fetcher requests, and how it reaches the supplier. */
export interface SnapshotFetcherDeps {
  readonly group: GroupId;
  readonly attempt: number;
  readonly supplier: NodeId;
  send(request: BackupRequest): void;
  nowMs(): MonotonicMs;
}

interface PendingRead {
  readonly part: number;
  readonly done: StoreDone<Uint8Array>;
  sentMs: MonotonicMs;
}

/** Requests one group's snapshot, follows its progress and reads its parts. */
export class SnapshotFetcher {
  readonly group: GroupId;
  readonly supplier: NodeId;
  readonly #deps: SnapshotFetcherDeps;
  /** Undefined until the supplier has responded. */
  #state: SupplyState | undefined;
  #snapshot: GroupSnapshot | undefined;
  #reads: PendingRead[] = [];
  #heardMs: MonotonicMs;
  #nextRequestMs = 0;

  constructor(deps: SnapshotFetcherDeps) {
    this.#deps = deps;
    this.group = deps.group;
    this.supplier = deps.supplier;
    this.#heardMs = deps.nowMs();
  }

  get state(): SupplyState {
    return this.#state ?? "waiting";
  }

  /** The snapshot, once the supplier has taken it. */
  get snapshot(): GroupSnapshot | undefined {
    return this.#snapshot;
  }

  /** Sends the requests that are due, and gives up on a silent supplier. */
  tick(nowMs: MonotonicMs): void {
    if (nowMs - this.#heardMs > SILENCE_MS_MAX) this.fail();
    if (this.#isOver || nowMs < this.#nextRequestMs) return;
    const { attempt, send } = this.#deps;
    const isTaken = this.#snapshot !== undefined;
    this.#nextRequestMs = nowMs + (isTaken ? RENEW_EVERY_MS : POLL_EVERY_MS);
    if (isTaken) send({ kind: "renew", attempt });
    else send({ kind: this.#state === undefined ? "prepare" : "poll", attempt });
    for (const read of this.#reads) {
      if (nowMs - read.sentMs < RENEW_EVERY_MS) continue;
      read.sentMs = nowMs;
      send({ kind: "read", attempt, part: read.part });
    }
  }

  /** Handles the supplier's response. */
  onResponse(response: BackupResponse): void {
    if (this.#isOver || response.attempt !== this.#deps.attempt) return;
    this.#heardMs = this.#deps.nowMs();
    if (response.kind === "status") {
      if (response.state === "failed") this.fail();
      else this.#state = response.state;
    } else if (response.kind === "offer") {
      const { offer } = response;
      this.#state = "ready";
      this.#snapshot ??= {
        ...offer,
        manifest: new Uint8Array(offer.manifest),
        group: this.group,
        read: (part, done) => this.#read(part, done),
      };
    } else {
      const served = this.#reads.filter(({ part }) => part === response.part);
      this.#reads = this.#reads.filter(({ part }) => part !== response.part);
      for (const { done } of served) done({ ok: true, value: response.bytes });
    }
  }

  /** Tells the supplier that the snapshot is no longer needed, and fails all reads. */
  fail(): void {
    if (this.#state === "failed") return;
    this.#state = "failed";
    this.#deps.send({ kind: "release", attempt: this.#deps.attempt });
    for (const { part, done } of this.#reads.splice(0)) this.#read(part, done);
  }

  get #isOver(): boolean {
    return this.#state === "failed" || this.#state === "busy";
  }

  #read(part: number, done: StoreDone<Uint8Array>): void {
    if (this.#isOver) {
      const message = `node ${this.supplier} no longer supplies the snapshot of group ${this.group}`;
      done({ ok: false, failure: { code: "closed", message } });
      return;
    }
    this.#reads.push({ part, done, sentMs: this.#deps.nowMs() });
    this.#deps.send({ kind: "read", attempt: this.#deps.attempt, part });
  }
}
