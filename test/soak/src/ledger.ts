/**
 * Tracks the state of every message in a few bytes, because a soak run sends millions. Each body contains the message's
 * number, so a delivery identifies its message.
 */

const ATTEMPTED = 1;
const ACKNOWLEDGED = 2;
const DELIVERED = 4;
const TOMBSTONED = 8;
const FIRST_CAPACITY = 65_536;

/** Records sends, deliveries and tombstones, and counts violations of the delivery guarantees. */
export class Ledger {
  #states = new Uint8Array(FIRST_CAPACITY);
  /** For each tombstoned message, the fencing token of the delivery that was tombstoned. */
  #tokens = new Float64Array(FIRST_CAPACITY);
  #next = 0;
  #acknowledged = 0;
  #tombstoned = 0;
  #deliveries = 0;
  #resurrected = 0;
  #phantoms = 0;

  /** The number of messages whose send was acknowledged. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  get tombstoned(): number {
    return this.#tombstoned;
  }

  get deliveries(): number {
    return this.#deliveries;
  }

  /** The number of deliveries that were granted after an effective tombstone of the same message. */
  get resurrected(): number {
    return this.#resurrected;
  }

  /** The number of deliveries of messages that were never sent. */
  get phantoms(): number {
    return this.#phantoms;
  }

  /** Counts the messages that were acknowledged but never delivered. Call it once the queue is empty. */
  lost(): number {
    let lost = 0;
    for (let message = 0; message < this.#next; message += 1) {
      const state = this.#states[message] ?? 0;
      if ((state & ACKNOWLEDGED) !== 0 && (state & DELIVERED) === 0) lost += 1;
    }
    return lost;
  }

  /** Registers a message that is about to be sent, and returns its number. */
  attempt(): number {
    const message = this.#next;
    this.#next += 1;
    if (message >= this.#states.length) this.#grow();
    this.#states[message] = ATTEMPTED;
    return message;
  }

  acknowledge(message: number): void {
    this.#states[message] = (this.#states[message] ?? 0) | ACKNOWLEDGED;
    this.#acknowledged += 1;
  }

  deliver(message: number, token: number): void {
    this.#deliveries += 1;
    const state = Number.isSafeInteger(message) && message >= 0 ? this.#states[message] : 0;
    if (state === undefined || (state & ATTEMPTED) === 0) {
      this.#phantoms += 1;
      return;
    }
    this.#states[message] = state | DELIVERED;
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
  }
}
