/**
 * The retention marks of a partition of a managed dead-letter queue. They give each stored message the longest period
 * that the partition has had since the message arrived. From feature level 11, the queue's checkpoint unit stores them:
 *
 *     u8 count · for each mark, u48 below · u48 period in milliseconds
 *
 * The sequence numbers of the marks ascend and their periods descend. Each period is longer than the current one.
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { RETENTION_OFF_MS } from "../format/queues/attributes.ts";

/** The maximum number of marks of one partition. */
export const RETENTION_MARKS_MAX = 16;

/** An earlier period, which applies to the messages from the previous mark up to this one. */
export interface RetentionMark {
  /** The sequence number that the partition was about to assign when the period ended. */
  readonly below: number;
  readonly retentionMs: number;
}

/** The list that all queues without a mark share. */
export const NO_RETENTION_MARKS: readonly RetentionMark[] = [];

/** Appends a list of marks that is not empty. */
export function encodeRetentionMarks(writer: ByteWriter, marks: readonly RetentionMark[]): void {
  writer.u8(marks.length);
  for (const { below, retentionMs } of marks) {
    writer.u48(below);
    writer.u48(retentionMs);
  }
}

/** Reads what `encodeRetentionMarks` wrote for a queue with this next sequence number. Malformed bytes fail the reader. */
export function decodeRetentionMarks(
  reader: ByteReader,
  nextSequence: number,
): readonly RetentionMark[] {
  const count = reader.u8();
  if (count === 0 || count > RETENTION_MARKS_MAX) reader.fail();
  let previous: RetentionMark = { below: 0, retentionMs: RETENTION_OFF_MS + 1 };
  return Array.from({ length: reader.ok ? count : 0 }, () => {
    const mark = { below: reader.u48(), retentionMs: reader.u48() };
    if (mark.below <= previous.below || mark.below > nextSequence) reader.fail();
    if (mark.retentionMs >= previous.retentionMs) reader.fail();
    previous = mark;
    return mark;
  });
}
