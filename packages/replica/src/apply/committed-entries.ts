/**
 * Queues committed entries for the applier in log order. Entries that Raft no longer had in memory are read from the
 * store when they reach the front of the queue.
 */
import type { LogIndex } from "@kqueuey/base";
import { assert, logIndex } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { GroupStore, StoreFailure } from "@kqueuey/storage";

const READ_BYTES_MAX: number = 4 * 1024 * 1024;

/** The collaborators of {@link CommittedEntries}. */
export interface CommittedEntriesDeps {
  readonly store: Pick<GroupStore, "readEntries">;
  later(task: () => void): void;
  failed(failure: StoreFailure): void;
}

/** A committed range from Raft. If `entries` is empty, the range must be read from the store. */
interface Range {
  readonly from: LogIndex;
  readonly upTo: LogIndex;
  readonly entries: readonly Entry[];
}

/** A queue of committed entries that have not been applied yet. */
export class CommittedEntries {
  readonly #deps: CommittedEntriesDeps;
  readonly #ranges: Range[] = [];
  /** The number of entries of the first range that have been returned. */
  #taken = 0;
  #reading = false;

  constructor(deps: CommittedEntriesDeps) {
    this.#deps = deps;
  }

  get isEmpty(): boolean {
    return this.#ranges.length === 0;
  }

  add(range: Range): void {
    this.#ranges.push(range);
  }

  /** Drops all queued entries, because a snapshot supersedes them. */
  clear(): void {
    this.#ranges.length = 0;
    this.#taken = 0;
    this.#reading = false;
  }

  /** Returns the next entry, which the caller must apply, or undefined if none is available yet. */
  next(): Entry | undefined {
    const range = this.#ranges[0];
    if (range === undefined) return undefined;
    const entry = range.entries[this.#taken];
    if (entry === undefined) {
      this.#read(range);
      return undefined;
    }
    this.#taken += 1;
    if (this.#taken < range.entries.length) return entry;
    this.#taken = 0;
    if (entry.index === range.upTo) this.#ranges.shift();
    else this.#ranges[0] = { from: logIndex(entry.index + 1), upTo: range.upTo, entries: [] };
    return entry;
  }

  #read(range: Range): void {
    if (this.#reading) return;
    this.#reading = true;
    const { from, upTo } = range;
    this.#deps.store.readEntries({ from, upTo, bytesMax: READ_BYTES_MAX }, (result) =>
      this.#deps.later(() => {
        if (!result.ok) {
          // Do not retry. A closed store fails immediately, so retrying would spin and starve the node.
          this.#deps.failed(result.failure);
          return;
        }
        this.#reading = false;
        const first = this.#ranges[0];
        // A snapshot superseded the range during the read.
        if (first === undefined || first.from !== from || first.entries.length > 0) return;
        assert(
          result.value !== "compacted",
          "committed entries must not be compacted before they are applied",
        );
        this.#ranges[0] = { ...first, entries: result.value };
      }),
    );
  }
}
