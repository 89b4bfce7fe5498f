/**
 * Collects the output for the next `Ready`. A message that depends on a write is held here until that write is durable,
 * so the driver can send every message it receives without ordering it against writes.
 */

import type { RaftMessage } from "./message.ts";
import type { EntriesRequest, ReadState, SnapshotRequest } from "./ready.ts";

/** The maximum number of held messages. Beyond it the disk has stalled, and further messages are dropped as if lost. */
const WAITING_MAX = 1_024;

interface Waiting {
  readonly writeId: number;
  readonly message: RaftMessage;
}

/** The messages, read results and storage requests that the driver has not yet taken. */
export class Outbox {
  messages: RaftMessage[] = [];
  readStates: ReadState[] = [];
  readEntries: EntriesRequest[] = [];
  sendSnapshots: SnapshotRequest[] = [];
  #waiting: Waiting[] = [];

  /** True if there is nothing for the driver. Held messages do not count. */
  get isEmpty(): boolean {
    return (
      this.messages.length === 0 &&
      this.readStates.length === 0 &&
      this.readEntries.length === 0 &&
      this.sendSnapshots.length === 0
    );
  }

  /** Empties the outbox after its contents were passed to the driver. */
  clear(): void {
    this.messages = [];
    this.readStates = [];
    this.readEntries = [];
    this.sendSnapshots = [];
  }

  /**
   * Drops the pending storage reads and snapshot requests for followers. A leader does this when it steps down, so that
   * its transfers cannot interfere with those of the new leader.
   */
  dropFollowerRequests(): void {
    this.readEntries = [];
    this.sendSnapshots = [];
  }

  /** Holds `message` until write `writeId` is durable. */
  sendAfter(writeId: number, message: RaftMessage): void {
    if (this.#waiting.length < WAITING_MAX) this.#waiting.push({ writeId, message });
  }

  /** Releases the messages that waited for write `writeId` or an earlier one. */
  release(writeId: number): void {
    const rest: Waiting[] = [];
    for (const waiting of this.#waiting) {
      if (waiting.writeId <= writeId) this.messages.push(waiting.message);
      else rest.push(waiting);
    }
    this.#waiting = rest;
  }
}
