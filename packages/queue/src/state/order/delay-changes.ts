/**
 * The changes of a FIFO queue's delay that have not reached all of its messages yet. From feature level 7, the queue's
 * checkpoint unit stores them, oldest first:
 *
 *     u16 count · changes
 *
 *     change  u48 change plus `DELAY_MS_MAX` · u48 cluster time · u48 from · u48 below · u16 count · u48 exempt each
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { DELAY_MS_MAX } from "../../format/limits.ts";

/** The maximum number of unfinished changes of one queue. */
export const DELAY_CHANGES_MAX = 256;
/** The maximum number of exempt messages in those changes together. */
export const EXEMPT_MESSAGES_MAX = 4_096;

/** One change, which has yet to reach the messages with `from <= sequence < below`. */
export interface DelayChange {
  readonly changeMs: number;
  /** The cluster time of the change. No delay is shortened to end before it. */
  readonly atMs: number;
  from: number;
  readonly below: number;
  /** The messages in that range that have been rescheduled since the change. */
  readonly exempt: Set<number>;
}

/** Appends a list of changes that is not empty. */
export function encodeDelayChanges(writer: ByteWriter, changes: readonly DelayChange[]): void {
  writer.u16(changes.length);
  for (const { changeMs, atMs, from, below, exempt } of changes) {
    for (const field of [changeMs + DELAY_MS_MAX, atMs, from, below]) writer.u48(field);
    writer.u16(exempt.size);
    for (const sequence of exempt) writer.u48(sequence);
  }
}

/** Reads what `encodeDelayChanges` wrote. Malformed bytes fail the reader. */
export function decodeDelayChanges(reader: ByteReader): readonly DelayChange[] {
  const count = reader.u16();
  if (count === 0 || count > DELAY_CHANGES_MAX) reader.fail();
  return Array.from({ length: reader.ok ? count : 0 }, () => {
    const changeMs = reader.u48() - DELAY_MS_MAX;
    const [atMs, from, below] = [reader.u48(), reader.u48(), reader.u48()];
    const length = reader.u16();
    const exempt = new Set(Array.from({ length }, () => reader.u48()));
    if (changeMs > DELAY_MS_MAX || from >= below || exempt.size < length) reader.fail();
    return { changeMs, atMs, from, below, exempt };
  });
}
