/**
 * Records the messages that a queue lost to its retention period. The record is not replicated: it is in no checkpoint
 * and no hash, so nodes of earlier versions stay compatible. Every replica derives it while applying entries, and it
 * starts empty whenever the state is loaded from a checkpoint or snapshot.
 */
import { addId, type IdRange } from "./id-ranges.ts";

/** The number of ranges that are kept per queue. Older ranges are dropped, but their messages stay counted. */
export const EXPIRED_RANGES_MAX = 64;

/** The number of a queue's expired messages, and the identities of the most recent ones. */
export class ExpiryRecord {
  count = 0;
  /** The wall-clock time of the entry that expired the most recent message. */
  lastAtMs = 0;
  /** True until a range is dropped. */
  isComplete = true;
  readonly ranges: IdRange[] = [];

  /** Records one message by its original queue and sequence number, from which its id is derived. */
  add(origin: number, sequence: number, wallMs: number): void {
    this.count += 1;
    this.lastAtMs = wallMs;
    if (!addId(this.ranges, origin, sequence, EXPIRED_RANGES_MAX)) this.isComplete = false;
  }
}
