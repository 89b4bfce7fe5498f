/**
 * Releases the Raft log's reference to the pooled memory of each entry. That reference is taken when the leader builds
 * the entry or a follower decodes it. Raft reports an entry as committed at most once, so no reference is released
 * twice. Entries that are rejected, truncated or superseded by a snapshot are left to the garbage collector.
 */
import type { BufferPool } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";

/** The committed entries in pooled memory that Raft or the state machine may still read. */
export class EntryReleaser {
  readonly #buffers: BufferPool;
  readonly #entries: Entry[] = [];

  constructor(buffers: BufferPool) {
    this.#buffers = buffers;
  }

  /** Adds the committed entries of a `Ready`. */
  add(entries: readonly Entry[]): void {
    for (const entry of entries) if (this.#buffers.owns(entry.data)) this.#entries.push(entry);
  }

  /** Releases the entries up to `index`, which must be applied and in neither Raft's cache nor an unsent message. */
  releaseUpTo(index: number): void {
    let count = 0;
    for (const entry of this.#entries) {
      if (entry.index > index) break;
      this.#buffers.release(entry.data);
      count += 1;
    }
    if (count > 0) this.#entries.splice(0, count);
  }
}
