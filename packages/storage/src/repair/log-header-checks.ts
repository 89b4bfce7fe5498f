/**
 * The scrub's checks of the write group headers and directories that a restart would read. One corrupt header would
 * make recovery quarantine the whole WAL.
 *
 * A node does not keep old headers in memory, so it retires their segment instead: the writer seals it, checkpoints
 * cover its entries, and the reclaimer detaches and compacts it. These are the ordinary, crash-safe steps in the life
 * of a segment, and a restart is safe again as soon as the segment is detached.
 */
import type { Crc32 } from "@kqueuey/base";
import { corruptionFailure } from "../io/store-result.ts";
import { decodeHeader, groupBytes, HEADER_BYTES } from "../wal/format.ts";
import type { SegmentInfo, Wal } from "../wal/types.ts";
import { type FileCheck, type FileCheckDeps, READ_BYTES_MAX } from "./file-scrub.ts";

/** Dependencies of `logHeaderChecks`. */
export interface LogHeaderDeps extends Pick<FileCheckDeps, "rewriting"> {
  readonly wal: Pick<Wal, "has" | "read" | "retire" | "segments">;
  readonly crc32: Crc32;
  /** Reports an I/O error. The segment is not retired, because its compaction would stop the node at that sector. */
  unreadable(): void;
}

/** Checks the write groups that are durable now, in all segments that are not detached. */
export function* logHeaderChecks(deps: LogHeaderDeps): Generator<FileCheck, void> {
  for (const segment of deps.wal.segments()) {
    if (segment.isDetached || segment.isCorrupt || segment.lastGroup === 0) continue;
    const scan = new HeaderScan(deps, segment);
    while (!scan.isFinished && deps.wal.has(segment.id)) yield scan.check;
  }
}

class HeaderScan {
  isFinished = false;
  readonly #deps: LogHeaderDeps;
  readonly #segment: SegmentInfo;
  /** The position of the next write group, and its number unless it is the first one. */
  #position = 0;
  #number: number | undefined;
  /** The size of the last header and directory seen, which the next read must be able to hold. */
  #neededBytes = 0;

  constructor(deps: LogHeaderDeps, segment: SegmentInfo) {
    this.#deps = deps;
    this.#segment = segment;
  }

  readonly check: FileCheck = (done) => {
    const { wal } = this.#deps;
    const { id, bytes } = this.#segment;
    const position = this.#position;
    const length = Math.min(Math.max(READ_BYTES_MAX, this.#neededBytes), bytes - position);
    wal.read({ segment: id, position, length }, (read) => {
      if (!read.ok) {
        this.isFinished = true;
        this.#deps.unreadable();
      } else if (wal.has(id) && !this.#verify(read.value)) {
        this.isFinished = true;
        const where = `WAL segment ${id} at offset ${this.#position}`;
        this.#deps.rewriting(corruptionFailure(where, "the header or directory is corrupt"));
        wal.retire(id, "corruption");
      }
      done(length);
    });
  };

  /** Advances over the write groups whose directories lie in `window`. Returns false at a corrupt one. */
  #verify(window: Uint8Array): boolean {
    const { crc32 } = this.#deps;
    const segment = this.#segment;
    let rest = window;
    do {
      const read = decodeHeader(rest, crc32);
      if (read.kind !== "valid") return false;
      const { header } = read;
      const bytes = groupBytes(header.directoryBytes, header.dataBytes);
      const isNext = this.#number === undefined ? header.head : header.number === this.#number;
      const fits = this.#position + bytes <= segment.bytes;
      if (header.segment !== segment.id || !isNext || !fits) return false;
      const end = HEADER_BYTES + header.directoryBytes;
      this.#neededBytes = end;
      if (end > rest.length) return true;
      if (crc32(rest.subarray(HEADER_BYTES, end)) !== header.directoryCrc) return false;
      this.#position += bytes;
      this.#number = header.number + 1;
      this.isFinished = header.number === segment.lastGroup;
      rest = rest.subarray(bytes);
    } while (!this.isFinished && rest.length >= HEADER_BYTES);
    return true;
  }
}
