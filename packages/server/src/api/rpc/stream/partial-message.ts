/**
 * Charges the incomplete WebSocket message of one connection to a budget that all connections share. The WebSocket
 * library buffers a message until its last byte has arrived, and limits that buffer only per connection. It does not
 * report the buffer's size, so the size is derived from the bytes that arrived and the frames that were completed.
 */
import type { BodyBudget, Evictable } from "../../../http/body-budget.ts";

/** The approximate memory that a buffered chunk takes in addition to its bytes. */
const CHUNK_OVERHEAD_BYTES = 256;

/** The part of a message that a connection has received so far. */
export class PartialMessage implements Evictable {
  readonly #budget: BodyBudget;
  readonly #disconnect: () => void;
  /** The received bytes that belong to no completed message or control frame. */
  #incompleteBytes = 0;
  #chargedBytes = 0;
  #isReleased = false;

  /** `disconnect` is called if the message is evicted or does not fit into the budget. */
  constructor(budget: BodyBudget, disconnect: () => void) {
    this.#budget = budget;
    this.#disconnect = disconnect;
  }

  /** Whether a part of a message has arrived, and the rest has not. */
  get isIncomplete(): boolean {
    return this.#incompleteBytes > 0;
  }

  /** Records a chunk from the socket. The caller first reports the messages and control frames that it completed. */
  onChunk(bytes: number): void {
    if (this.#isReleased) return;
    this.#incompleteBytes += bytes;
    if (this.#incompleteBytes <= 0) {
      this.#refund();
      return;
    }
    // The whole chunk is charged, because any part of it keeps all of it in memory.
    const charge = bytes + CHUNK_OVERHEAD_BYTES;
    if (!this.#budget.take(charge)) this.release();
    // The budget may have evicted this very message to make room.
    else if (this.#isReleased) this.#budget.release(charge);
    else {
      if (this.#chargedBytes === 0) this.#budget.setUnfinished(this, true);
      this.#chargedBytes += charge;
    }
  }

  /** Records a completed message. */
  onMessage(payloadBytes: number): void {
    this.#incompleteBytes -= frameBytes(payloadBytes);
    this.#refund();
  }

  /** Records a ping or pong, which may arrive between the fragments of a message. */
  onControlFrame(payloadBytes: number): void {
    this.#incompleteBytes -= frameBytes(payloadBytes);
  }

  /** Returns the bytes to the budget and closes the connection. Further calls do nothing. */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#refund();
    this.#disconnect();
  }

  #refund(): void {
    if (this.#chargedBytes === 0) return;
    this.#budget.release(this.#chargedBytes);
    this.#budget.setUnfinished(this, false);
    this.#chargedBytes = 0;
  }
}

/**
 * The size of a client's frame with its header and mask (RFC 6455, section 5.2). A fragmented message has further
 * headers, so its sender stays charged for the chunks since its last message. That errs on the safe side.
 */
function frameBytes(payloadBytes: number): number {
  if (payloadBytes < 126) return payloadBytes + 6;
  return payloadBytes + (payloadBytes < 65_536 ? 8 : 14);
}
