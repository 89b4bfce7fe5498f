/** The branded identifier types of the queue layer. All are 48-bit integers on disk and on the wire. */
import type { Brand } from "@kqueuey/base";
import { assert } from "@kqueuey/base";

/** A queue's id: 1 to 2^48 - 1. Raft group 0 assigns it and never reuses it. */
export type QueueId = Brand<number, "QueueId">;
/** A message's sequence number, in the order of enqueueing: 1 to 2^48 - 1. It is never reused within a queue. */
export type Sequence = Brand<number, "Sequence">;
/**
 * The value of a queue's lease counter when a lease was granted: 1 to 2^48 - 1. It only increases; 0 means no lease.
 */
export type FencingToken = Brand<number, "FencingToken">;

/** One more than the largest identifier. */
export const ID_END = 0x1_0000_0000_0000;

function inRange(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 1 && value < ID_END;
}

/** Brands a number as a `QueueId`, asserting its range. */
export function queueId(value: number): QueueId {
  assert(inRange(value), "queue id must be 1 to 2^48 - 1");
  return value as QueueId;
}

/** Brands a number as a `Sequence`, asserting its range. */
export function sequence(value: number): Sequence {
  assert(inRange(value), "sequence must be 1 to 2^48 - 1");
  return value as Sequence;
}

/** Brands a number as a `FencingToken`, asserting its range. */
export function fencingToken(value: number): FencingToken {
  assert(inRange(value), "fencing token must be 1 to 2^48 - 1");
  return value as FencingToken;
}

/** The size of a move task id. */
export const TASK_ID_BYTES = 16;

/** The size of a *block*, which consists of the sequence numbers that differ only in their low 32 bits. */
export const BLOCK: number = 2 ** 32;

/** Returns the number of the block that contains a sequence number. */
export function blockOf(value: number): number {
  return Math.floor(value / BLOCK);
}
