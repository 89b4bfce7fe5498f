/**
 * The courier's linearizable read of group 0. A stale replica of group 0 may lack a queue, a policy or a subscription
 * that was confirmed before a publish. What it says about a copy is therefore final only once it has applied the index
 * that its leader has reported to a read that began after the copy was committed. One read covers all waiting copies.
 *
 * Unlike the router's metadata barrier, this read has no time limit: the copies wait while group 0 is unavailable.
 */
import type { EngineReply } from "../api/engine-request.ts";

/** The pause after a failed read. */
const RETRY_AFTER_MS = 100;

/** The collaborators of {@link MetadataRead}. */
interface MetadataReadDeps {
  /** Returns the applied index of the courier's own group. */
  appliedIndex(): number;
  /** Returns the applied index of this node's replica of group 0. */
  metadataIndex(): number;
  /** Asks the leader of group 0 for its applied index. */
  askLeader(done: (reply: EngineReply) => void): void;
}

/** The reads of one period of leadership, of which one is in progress at a time. */
export class MetadataRead {
  readonly #deps: MetadataReadDeps;
  #coveredIndex = 0;
  /** Its `metadataIndex` is infinite until the leader has replied. */
  #read: { readonly covers: number; metadataIndex: number } | undefined;
  #retryAtMs = 0;

  constructor(deps: MetadataReadDeps) {
    this.#deps = deps;
  }

  /** Returns the last log entry of the courier's group for whose copies the replica of group 0 is recent enough. */
  coveredIndex(): number {
    if (this.#read !== undefined && this.#read.metadataIndex <= this.#deps.metadataIndex()) {
      this.#coveredIndex = this.#read.covers;
      this.#read = undefined;
    }
    return this.#coveredIndex;
  }

  /** Whether the copies that a log entry has published are covered. If they are not, it begins a read. */
  covers(entry: number, nowMs: number): boolean {
    if (entry <= this.coveredIndex()) return true;
    if (this.#read !== undefined || nowMs < this.#retryAtMs) return false;
    const read = { covers: this.#deps.appliedIndex(), metadataIndex: Number.POSITIVE_INFINITY };
    this.#read = read;
    this.#deps.askLeader((reply) => {
      if (reply.kind === "applied") read.metadataIndex = reply.index;
      else {
        this.#read = undefined;
        this.#retryAtMs = nowMs + RETRY_AFTER_MS;
      }
    });
    return false;
  }
}
