/**
 * The counts that a parent shows of its children, in grants, results, explanations and peeks.
 *
 *     u32 total · u32 done · u32 failed · u8 count · u32 for each failed index
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { CHILDREN_MAX, FAILED_INDEXES_MAX } from "../limits.ts";

/** The places of a parent by state: `done + failed <= total`, and the others are pending. */
export interface ChildCounts {
  readonly total: number;
  readonly done: number;
  readonly failed: number;
  /** The lowest indexes of the failed places, in ascending order. There are at most 100. */
  readonly failedIndexes: readonly number[];
}

/** Returns the counts of a parent without the other fields of its record, or undefined for any other message. */
export function countsOf(progress: ChildCounts | undefined): ChildCounts | undefined {
  if (progress === undefined) return undefined;
  const { total, done, failed, failedIndexes } = progress;
  return { total, done, failed, failedIndexes };
}

/** Appends the counts of a parent. */
export function encodeChildCounts(writer: ByteWriter, counts: ChildCounts): void {
  writer.u32(counts.total);
  writer.u32(counts.done);
  writer.u32(counts.failed);
  writer.u8(counts.failedIndexes.length);
  for (const index of counts.failedIndexes) writer.u32(index);
}

/** Reads the counts of a parent. Invalid fields fail the reader. */
export function decodeChildCounts(reader: ByteReader): ChildCounts {
  const [total, done, failed] = [reader.u32(), reader.u32(), reader.u32()];
  const failedIndexes = Array.from({ length: reader.u8() }, () => reader.u32());
  if (total > CHILDREN_MAX || done + failed > total) reader.fail();
  if (failedIndexes.length > Math.min(failed, FAILED_INDEXES_MAX)) reader.fail();
  if (failedIndexes.some((index) => index >= total)) reader.fail();
  return { total, done, failed, failedIndexes };
}
