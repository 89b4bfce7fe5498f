/**
 * A node's part in the migration of older data. The node replays its log by the rules of the level at which it was
 * written, and each group's leader then raises the level (see group-maintenance.ts). Until this node has applied that
 * change in group 0, its calls wait and it is not ready. A new cluster starts at level 1, and takes the same path.
 */
import { ByteWriter, LEVEL_MIN, lastReleaseOf, type MonotonicMs } from "@kqueuey/base";
import { encodeRaiseLevel, NO_REQUEST_ID, type QueueMachine } from "@kqueuey/queue";
import type { SoftState } from "@kqueuey/raft";
import type { NodeStorage } from "@kqueuey/storage";
import type { EngineRequest } from "../api/engine-request.ts";
import type { NodeEvents } from "../api/node-config.ts";

const REQUEST_EVERY_MS = 1_000;
const CHANGES = `releases up to ${lastReleaseOf(LEVEL_MIN - 1)} can no longer open this data`;
/** Data from below this level also gets the wider meaning of the right `send`. */
const SEND_RIGHT_LEVEL = 6;
const SEND_RIGHT_CHANGE =
  "an access key with the right send may now cancel its own messages and read their results, which required the right receive";

/** The collaborators of {@link Migration}. */
export interface MigrationDeps {
  /** The lowest feature level that this node serves. */
  readonly levelMin: number;
  /** Returns group 0's replica, once it is loaded. */
  metadata():
    | { readonly machine: Pick<QueueMachine, "level" | "secret">; readonly role: SoftState }
    | undefined;
  /** Sends a request to the leader of group 0. */
  call(request: EngineRequest, done: () => void): void;
  readonly log: NodeEvents["log"];
}

/** Tracks whether this node's copy of group 0 has reached the lowest level that the node serves. */
export class Migration {
  readonly #deps: MigrationDeps;
  #isLoaded = false;
  #isComplete = false;
  /** The level of the older data on which this node started, until the end of the migration has been logged. */
  #fromLevel: number | undefined;
  #request: EngineRequest | undefined;
  #nextRequestMs: number | undefined;

  constructor(deps: MigrationDeps) {
    this.#deps = deps;
  }

  get isComplete(): boolean {
    this.#isComplete ||= (this.#deps.metadata()?.machine.level ?? 0) >= this.#deps.levelMin;
    return this.#isComplete;
  }

  /** Returns true if the request must wait for the migration. */
  delays(request: EngineRequest): boolean {
    return !this.isComplete && request !== this.#request;
  }

  /** Returns why the node cannot serve calls yet, or undefined if it can. */
  whyIncomplete(): string | undefined {
    if (this.isComplete) return undefined;
    if (this.#fromLevel === undefined) return "catching up";
    return `migrating the data from feature level ${this.#fromLevel} to ${this.#deps.levelMin}: if this persists, start all nodes on this release`;
  }

  /** Determines the level of the stored data. Call it when a replica has been loaded. */
  loaded(storage: Pick<NodeStorage, "fresh" | "format"> | undefined): void {
    const { levelMin, log } = this.#deps;
    const machine = this.#deps.metadata()?.machine;
    if (this.#isLoaded || storage === undefined || machine === undefined) return;
    this.#isLoaded = true;
    // The checkpoint may be older than the last change of level, and a restored directory starts with a low format.
    const from = Math.max(storage.format, machine.level);
    if (storage.fresh || from >= levelMin) return;
    this.#fromLevel = from;
    log("info", "migration.started", { from, to: levelMin });
  }

  /** Advances the migration, and logs its end. */
  tick(nowMs: MonotonicMs): void {
    if (!this.isComplete) this.#askLeader(nowMs);
    else if (this.#fromLevel !== undefined) {
      const changes =
        this.#fromLevel < SEND_RIGHT_LEVEL ? `${CHANGES}; ${SEND_RIGHT_CHANGE}` : CHANGES;
      const fields = { from: this.#fromLevel, to: this.#deps.levelMin, changes };
      this.#fromLevel = undefined;
      this.#deps.log("info", "migration.finished", fields);
    }
  }

  /** A leader of the previous release supports the level, but raises it only on request. */
  #askLeader(nowMs: MonotonicMs): void {
    const metadata = this.#deps.metadata();
    if (metadata?.machine.secret === undefined || metadata.role.leader === 0) return;
    this.#nextRequestMs ??= nowMs + REQUEST_EVERY_MS;
    if (nowMs < this.#nextRequestMs || this.#request !== undefined) return;
    const writer = new ByteWriter();
    encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level: this.#deps.levelMin });
    this.#request = { kind: "command", command: writer.take() };
    this.#deps.call(this.#request, () => {
      this.#request = undefined;
      this.#nextRequestMs = undefined;
    });
  }
}
