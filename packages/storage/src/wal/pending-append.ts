/**
 * An append that waits in the WAL's queue, and how much of it has been added to write groups (the batches in which the
 * WAL is written). An append with many entries may span several write groups. Its preface, the records that come before
 * its entries, is always written in a single write group.
 */
import { assert, type ByteWriter, encodeUtf8, type GroupId, type LogIndex } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { GroupLog } from "./group-log.ts";
import { Placements } from "./placements.ts";
import {
  ENTRY_RECORD_BYTES,
  encodeExtent,
  encodeHardState,
  encodeMarker,
  encodeTruncate,
  MARKER_PATH_BYTES_MAX,
} from "./records.ts";
import type { SegmentTable } from "./segments.ts";
import type { WalAppend, WalAppended, WalDone } from "./types.ts";

const NONE: readonly Entry[] = [];
/** Space for four records: a hard state, a snapshot marker without its path, a log extent and a truncation. */
const PREFACE_BYTES = 160;

/** One append, from its admission until it is durable. */
export class PendingAppend {
  readonly group: GroupId;
  readonly done: WalDone<WalAppended>;
  readonly placements: Placements;
  /** The approximate number of WAL bytes that the append needs. */
  readonly bytes: number;
  /** True if the append may use the last blocks of a full WAL. See reserved-blocks.ts. */
  isUrgent: boolean;
  readonly #request: WalAppend;
  readonly #entries: readonly Entry[];
  #prefaced = false;
  #next = 0;

  constructor(group: GroupId, request: WalAppend, done: WalDone<WalAppended>) {
    this.group = group;
    this.done = done;
    this.#request = request;
    this.isUrgent = this.drops || request.resetTo !== undefined;
    this.#entries = request.entries ?? NONE;
    this.placements = new Placements(this.#entries.length);
    let bytes = this.prefaceBytes;
    for (const entry of this.#entries) bytes += ENTRY_RECORD_BYTES + entry.data.length;
    this.bytes = bytes;
  }

  /** An upper bound on the encoded size of the preface. */
  get prefaceBytes(): number {
    const marker = this.#request.snapshotMarker;
    return PREFACE_BYTES + (marker === undefined ? 0 : encodeUtf8(marker.directory).length);
  }

  get failsWhenFull(): boolean {
    return this.#request.failsWhenFull === true;
  }

  get drops(): boolean {
    return this.#request.drop === true;
  }

  get checksumOf(): WalAppend["checksumOf"] {
    return this.#request.checksumOf;
  }

  get prefaced(): boolean {
    return this.#prefaced;
  }

  /** The next entry to write, or undefined when all are in write groups. */
  get nextEntry(): Entry | undefined {
    return this.#entries[this.#next];
  }

  /** Records that the next entry was added to a write group. */
  advance(): void {
    this.#next += 1;
  }

  /**
   * Validates the append against the current last index and returns the new last index. Throws if the append would
   * break the log.
   */
  check(lastIndex: number, entryBytesMax: number): number {
    const { snapshotMarker, resetTo, truncateFrom } = this.#request;
    if (this.drops) {
      assert(this.#entries.length === 0, "a drop has no entries");
      return 0;
    }
    let last = lastIndex;
    if (snapshotMarker !== undefined) {
      const path = encodeUtf8(snapshotMarker.directory);
      assert(path.length <= MARKER_PATH_BYTES_MAX, "a snapshot's path is at most 1,024 bytes");
      last = snapshotMarker.index;
    }
    if (resetTo !== undefined) last = resetTo.index;
    if (truncateFrom !== undefined) {
      assert(truncateFrom > 0, "log indexes begin at 1");
      last = Math.min(last, truncateFrom - 1);
    }
    const first = this.#entries[0];
    if (first === undefined) return last;
    assert(first.index >= 1 && first.index <= last + 1, "entries follow the log without a gap");
    for (const [i, entry] of this.#entries.entries()) {
      assert(entry.index === first.index + i, "entries of an append are consecutive");
      assert(entry.data.length <= entryBytesMax, "an entry's data is at most half a segment");
    }
    return first.index + this.#entries.length - 1;
  }

  /** Applies the preface to the in-memory metadata and encodes it, calling `record` once per record. */
  preface(
    known: { readonly log: GroupLog; readonly segments: SegmentTable },
    record: (encode: (into: ByteWriter) => void) => void,
  ): void {
    const { group } = this;
    const { log, segments } = known;
    const { hardState, snapshotMarker, resetTo } = this.#request;
    this.#prefaced = true;
    if (hardState !== undefined) {
      log.hardState = hardState;
      record((into) => encodeHardState(into, group, hardState));
    }
    if (snapshotMarker !== undefined) {
      log.install(snapshotMarker);
      segments.reset(group);
      record((into) => encodeMarker(into, { group, marker: snapshotMarker, repeated: false }));
    }
    if (resetTo !== undefined) {
      log.reset(resetTo);
      segments.reset(group);
      record((into) => encodeExtent(into, { group, compacted: resetTo, last: resetTo }));
    }
    const from = this.#truncation(log);
    if (from !== undefined) {
      log.truncate(from);
      segments.truncate(group, from);
      record((into) => encodeTruncate(into, group, from));
    }
  }

  /** The index from which the log is truncated, if any: either requested, or implied by overlapping entries. */
  #truncation(log: GroupLog): LogIndex | undefined {
    const first = this.#entries[0]?.index;
    const requested = this.#request.truncateFrom;
    const from =
      first !== undefined && (requested === undefined || first < requested) ? first : requested;
    return from !== undefined && from <= log.last.index ? from : undefined;
  }
}
