/**
 * Records what senders and workers observed, in the history format of the simulator, so that the same checkers can
 * verify it. Each message is recorded as its own operation, with the interval in which it took effect.
 */
import {
  type AttributeValues,
  type ClientResponse,
  type Counters,
  checkHistory,
  type HistoryEvent,
  type Operation,
  History as Record,
} from "@kqueuey/sim";

/** A message delivered to a worker. Times are milliseconds on the test's monotonic clock. */
export interface Delivery {
  /** The unique key that the sender wrote into the body. */
  readonly key: string;
  readonly messageId: string;
  readonly receiptHandle: string;
  readonly receiveCount: number;
  readonly fencingToken: number;
  /** When the receive was called, and when its response arrived. */
  readonly calledAtMs: number;
  readonly respondedAtMs: number;
  /** The remaining lease time according to the response. */
  readonly leaseRemainingMs: number;
}

/** One read of a queue's attributes and counters, with the interval in which it happened. */
export interface Reading {
  readonly attributes: AttributeValues;
  readonly counters: Counters;
  readonly calledAtMs: number;
  readonly respondedAtMs: number;
}

/** The operations observed on one queue. */
export class History {
  readonly #queue: string;
  readonly #record: Record = new Record();
  readonly #sends = new Map<string, number>();
  readonly #acknowledged = new Set<string>();
  readonly #tombstoned = new Set<string>();
  #delivered = 0;

  /** A history covers a single queue. */
  constructor(queue = "work") {
    this.#queue = queue;
  }

  /** Records that a send is about to start. From now on the message may exist. */
  attempted(key: string, atMs: number = performance.now()): void {
    const operation = { kind: "send", queue: this.#queue, messages: [{ body: key }] } as const;
    this.#sends.set(key, this.#record.invoke(operation, { client: 0, atMs }));
  }

  /** Records that a send was acknowledged. From now on the message must exist. */
  acknowledged(key: string, messageId: string, atMs: number = performance.now()): void {
    const call = this.#sends.get(key);
    if (call === undefined)
      throw new Error(`${key} was acknowledged without having been attempted`);
    this.#acknowledged.add(key);
    this.#record.complete(call, { kind: "sent", messageIds: [messageId] }, { atMs });
  }

  delivered(delivery: Delivery): void {
    this.#delivered += 1;
    const message = {
      body: delivery.key,
      messageId: delivery.messageId,
      token: delivery.fencingToken,
      receiveCount: delivery.receiveCount,
      remainingMs: delivery.leaseRemainingMs,
    };
    this.#recordCompleted(
      { kind: "receive", queue: this.#queue, limit: 1, waitMs: 0 },
      { kind: "granted", messages: [message] },
      delivery,
    );
  }

  /** Records that the holder may have ended the lease early: by a release, an extension or an unconfirmed tombstone. */
  ended(delivery: Delivery, calledAtMs: number): void {
    this.#record.invoke(this.#settleOperation("release", delivery), {
      client: 0,
      atMs: calledAtMs,
    });
  }

  /** Records a tombstone that was reported as effective. */
  tombstoned(
    delivery: Delivery,
    calledAtMs: number,
    respondedAtMs: number = performance.now(),
  ): void {
    this.#tombstoned.add(delivery.key);
    this.#recordCompleted(
      this.#settleOperation("tombstone", delivery),
      { kind: "settled", results: ["ok"] },
      { calledAtMs, respondedAtMs },
    );
  }

  /** Records that the queue was created with these attributes. */
  created(attributes: AttributeValues, calledAtMs: number): void {
    this.#recordCompleted(
      { kind: "create", queue: this.#queue, attributes },
      { kind: "done", changed: true },
      { calledAtMs, respondedAtMs: performance.now() },
    );
  }

  /** Records the start of an attribute change. Call the returned function with the outcome. */
  changing(
    attributes: AttributeValues,
    calledAtMs: number,
  ): (response: "done" | "unknown") => void {
    const operation = { kind: "set", queue: this.#queue, attributes } as const;
    const call = this.#record.invoke(operation, { client: 0, atMs: calledAtMs });
    return (response) => {
      if (response === "unknown") return;
      this.#record.complete(call, { kind: "done", changed: true }, { atMs: performance.now() });
    };
  }

  read(reading: Reading): void {
    const { attributes, counters } = reading;
    this.#recordCompleted(
      { kind: "describe", queue: this.#queue },
      { kind: "described", attributes, counters },
      reading,
    );
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.size;
  }

  get tombstonedCount(): number {
    return this.#tombstoned.size;
  }

  get deliveredCount(): number {
    return this.#delivered;
  }

  /** All recorded events, for investigating a failure. */
  get events(): readonly HistoryEvent[] {
    return this.#record.events;
  }

  /** Returns the keys of acknowledged messages that have no recorded tombstone. */
  unfinished(): string[] {
    return [...this.#acknowledged].filter((key) => !this.#tombstoned.has(key));
  }

  /**
   * Runs the checkers and describes each violation. `drained` means that the workers emptied the queue, so an
   * acknowledged message that was never delivered counts as lost.
   */
  violations(end: { readonly drained: boolean } = { drained: true }): string[] {
    // Check a copy, because a history is indexed only once and this one may still grow.
    const record = new Record(this.#record.events);
    return checkHistory(record, end).map(({ promise, what }) => `${promise}: ${what}`);
  }

  #settleOperation(action: "tombstone" | "release", { key, fencingToken }: Delivery): Operation {
    const receipts = [{ body: key, token: fencingToken }];
    return { kind: "settle", action, queue: this.#queue, receipts };
  }

  #recordCompleted(
    operation: Operation,
    response: ClientResponse,
    at: { readonly calledAtMs: number; readonly respondedAtMs: number },
  ): void {
    const call = this.#record.invoke(operation, { client: 0, atMs: at.calledAtMs });
    this.#record.complete(call, response, { atMs: at.respondedAtMs });
  }
}
