/** Hand-written codec for ChildCounts. */
import type { WireReader } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** The progress of a parent's children. `done`, `failed` and `pending` add up to `total`. */
export interface HotChildCounts {
  readonly total: number;
  readonly done: number;
  readonly failed: number;
  readonly pending: number;
  /** The indexes of at most 100 failed children. */
  readonly failedIndexes: readonly number[];
}

/** Writes the counts as field `field`. */
export function encodeChildCounts(writer: WireWriter, field: number, counts: HotChildCounts): void {
  const mark = writer.begin(field, 16 + 3 * counts.failedIndexes.length);
  writer.uintFieldUnlessZero(1, counts.total);
  writer.uintFieldUnlessZero(2, counts.done);
  writer.uintFieldUnlessZero(3, counts.failed);
  writer.uintFieldUnlessZero(4, counts.pending);
  writer.uint32sField(5, Uint32Array.from(counts.failedIndexes));
  writer.end(mark);
}

/** Reads the counts after their tag. Throws MALFORMED_REQUEST. */
export function decodeChildCounts(reader: WireReader): HotChildCounts {
  const outer = reader.enter();
  const counts = { total: 0, done: 0, failed: 0, pending: 0 };
  let failedIndexes: Uint32Array = new Uint32Array(0);
  while (reader.next()) {
    if (reader.field === 1) counts.total = reader.uint32();
    else if (reader.field === 2) counts.done = reader.uint32();
    else if (reader.field === 3) counts.failed = reader.uint32();
    else if (reader.field === 4) counts.pending = reader.uint32();
    else if (reader.field === 5) failedIndexes = reader.uint32s(failedIndexes);
    else reader.skip();
  }
  reader.leave(outer);
  return { ...counts, failedIndexes: Array.from(failedIndexes) };
}
