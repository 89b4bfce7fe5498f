/**
 * Tracks the state of every message of one queue in a few bytes, because a soak run sends millions. Each body
 * contains the message's number, so a delivery identifies its message.
 */
import { crc32 } from "node:zlib";
import type { Message } from "@kqueuey/client";

/** The totals of a ledger. */
export interface Counts {
  /** The number of messages whose send was confirmed. */
  readonly acknowledged: number;
  readonly tombstoned: number;
  readonly deliveries: number;
  /** The number of confirmed messages that still await a delivery. They are lost if the queue is empty. */
  readonly lost: number;
  /** The number of deliveries that were granted after an effective tombstone of the same message. */
  readonly resurrected: number;
  /** The number of deliveries of messages that were never sent to this queue. */
  readonly phantoms: number;
  /** The number of deliveries with another id than the message's previous one, which means that it was stored twice. */
  readonly duplicated: number;
  /** The number of deliveries whose body, attributes or trace header differed from those that were sent. */
  readonly altered: number;
}

const ATTEMPTED = 1;
const ACKNOWLEDGED = 2;
const DELIVERED = 4;
const TOMBSTONED = 8;
const RELEASED = 16;
const FIRST_CAPACITY = 65_536;

/** Records sends, deliveries and tombstones, and counts violations of the delivery guarantees. */
export class Ledger {
  #states = new Uint8Array(FIRST_CAPACITY);
  /** For each tombstoned message, the fencing token of the delivery that was tombstoned. */
  #tokens = new Float64Array(FIRST_CAPACITY);
  /** For each delivered message, a checksum of its id. */
  #ids = new Uint32Array(FIRST_CAPACITY);
  #acknowledged = 0;
  #tombstoned = 0;
  #deliveries = 0;
  #resurrected = 0;
  #phantoms = 0;
  #duplicated = 0;
  #altered = 0;

  /** The number of messages whose send was acknowledged. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  get tombstoned(): number {
    return this.#tombstoned;
  }

  /** Returns the totals. It visits every message. */
  counts(): Counts {
    let lost = 0;
    for (const state of this.#states) {
      const isAwaited = (state & DELIVERED) === 0 || (state & RELEASED) !== 0;
      if ((state & ACKNOWLEDGED) !== 0 && isAwaited) lost += 1;
    }
    return {
      acknowledged: this.#acknowledged,
      tombstoned: this.#tombstoned,
      deliveries: this.#deliveries,
      lost,
      resurrected: this.#resurrected,
      phantoms: this.#phantoms,
      duplicated: this.#duplicated,
      altered: this.#altered,
    };
  }

  /** Registers a message that is about to be sent. */
  attempt(message: number): void {
    while (message >= this.#states.length) this.#grow();
    this.#states[message] = ATTEMPTED;
  }

  wasDelivered(message: number): boolean {
    return ((this.#states[message] ?? 0) & DELIVERED) !== 0;
  }

  /** Records that the only delivery of a message is not tombstoned, so that another delivery must follow. */
  release(message: number): void {
    this.#states[message] = (this.#states[message] ?? 0) | RELEASED;
  }

  acknowledge(message: number): void {
    this.#states[message] = (this.#states[message] ?? 0) | ACKNOWLEDGED;
    this.#acknowledged += 1;
  }

  deliver(
    message: number,
    { id, fencingToken: token }: Pick<Message, "id" | "fencingToken">,
    isIntact: boolean,
  ): void {
    this.#deliveries += 1;
    const state = Number.isSafeInteger(message) && message >= 0 ? this.#states[message] : 0;
    if (state === undefined || (state & ATTEMPTED) === 0) {
      this.#phantoms += 1;
      return;
    }
    if (!isIntact) this.#altered += 1;
    const checksum = crc32(id);
    if ((state & DELIVERED) !== 0 && this.#ids[message] !== checksum) this.#duplicated += 1;
    this.#ids[message] = checksum;
    this.#states[message] = (state | DELIVERED) & ~RELEASED;
    // Fencing tokens increase with every grant, so a higher token proves a later grant regardless of arrival order.
    if ((state & TOMBSTONED) !== 0 && token > (this.#tokens[message] ?? 0)) this.#resurrected += 1;
  }

  tombstone(message: number, token: number): void {
    const state = this.#states[message] ?? 0;
    if ((state & TOMBSTONED) !== 0) return;
    this.#states[message] = state | TOMBSTONED;
    this.#tokens[message] = token;
    this.#tombstoned += 1;
  }

  #grow(): void {
    const states = new Uint8Array(this.#states.length * 2);
    states.set(this.#states);
    this.#states = states;
    const tokens = new Float64Array(this.#tokens.length * 2);
    tokens.set(this.#tokens);
    this.#tokens = tokens;
    const ids = new Uint32Array(this.#ids.length * 2);
    ids.set(this.#ids);
    this.#ids = ids;
  }
}
