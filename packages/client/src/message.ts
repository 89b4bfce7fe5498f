/** A received message: a view of the answer's bytes and the operations on its delivery. */
import { inspect } from "node:util";
import { type HotAttribute, type HotReceivedMessage, KQueueyError } from "@kqueuey/contract";
import { CALL, checkLease, checkOptions, RELEASE } from "./arguments.ts";
import type { ReadData } from "./data.ts";
import type { LeaseBatch, Leased } from "./lease-batch.ts";
import { nothing } from "./nothing.ts";
import { PackedMessage } from "./packed-message.ts";
import type { ReceiptAction, ReceiptName, Receipts } from "./receipts.ts";
import { settleWithin } from "./settle-within.ts";
import type { Timers } from "./transport.ts";
import type { CallOptions, Message, ReceiptOutcome } from "./types.ts";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** What a message needs of its queue. */
export interface MessageHome {
  readonly queue: string;
  readonly receipts: Receipts;
  readonly timers: Timers;
}

/** The one implementation of `Message`. What is not in that interface is for the worker. */
export class DeliveredMessage implements Message, Leased {
  readonly #hot: HotReceivedMessage;
  readonly #home: MessageHome;
  #attributes: Record<string, string | Uint8Array> | undefined;
  /** Monotonic ms when the lease ends at the earliest. */
  deadlineMs: number;
  /** The lease as granted. */
  readonly leaseMs: number;
  #read: ReadData | undefined;
  /** Whether a tombstone or a release was asked for: then nobody else need do so. */
  settled = false;
  /** Private, as whoever copies the message would copy others with it. */
  #batch: LeaseBatch | undefined;
  place = 0;
  isBegun = false;
  runsAt = 0;
  /** Private for the same reason. */
  #tellSettled: (isDeleted: boolean) => void = nothing;

  /** `answeredMs`: monotonic ms when the node answered, at the earliest. */
  constructor(hot: HotReceivedMessage, home: MessageHome, answeredMs: number) {
    this.#hot = hot;
    this.#home = home;
    this.leaseMs = hot.leaseRemainingMs;
    // Many wait at a time: a whole number is kept in place, any other is an object of its own.
    this.deadlineMs = Math.floor(answeredMs) + hot.leaseRemainingMs;
  }

  get batch(): LeaseBatch | undefined {
    return this.#batch;
  }

  set batch(batch: LeaseBatch | undefined) {
    this.#batch = batch;
  }

  /** What logs show of it. */
  toJSON(): Pick<Message, "id" | "queue" | "text" | "attributes" | "receiveCount"> {
    const { id, queue, text, attributes, receiveCount } = this;
    return { id, queue, text, attributes, receiveCount };
  }

  get id(): string {
    return this.#hot.messageId;
  }

  get queue(): string {
    return this.#home.queue;
  }

  get body(): Uint8Array {
    return this.#hot.body;
  }

  get text(): string {
    return utf8.decode(this.#hot.body);
  }

  json(): unknown {
    try {
      return JSON.parse(this.text);
    } catch (cause) {
      throw new KQueueyError("INVALID_MESSAGE", `the body of message ${this.id} is not JSON`, {
        cause,
      });
    }
  }

  get data(): unknown {
    this.#read ??= this.#readJson();
    if ("misfit" in this.#read) throw this.#read.misfit;
    return this.#read.value;
  }

  #readJson(): ReadData {
    try {
      return { value: this.json() };
    } catch (error) {
      return { misfit: KQueueyError.from(error) };
    }
  }

  /** Why there is no `data`; undefined when there is, and without a schema until somebody asked for it. */
  get misfit(): KQueueyError | undefined {
    return this.#read !== undefined && "misfit" in this.#read ? this.#read.misfit : undefined;
  }

  /** What a schema made of the body. */
  setData(read: ReadData): void {
    this.#read = read;
  }

  get attributes(): Readonly<Record<string, string | Uint8Array>> {
    // Entries, not assignments: an attribute may be called __proto__.
    this.#attributes ??= Object.fromEntries(
      this.#hot.attributes.map(({ name, type, value }) => {
        const isBinary = type === "Binary" || type.startsWith("Binary.");
        return [name, isBinary ? value : utf8.decode(value)];
      }),
    );
    return this.#attributes;
  }

  /** As they were sent, with their types. */
  get typedAttributes(): readonly HotAttribute[] {
    return this.#hot.attributes;
  }

  get traceHeader(): string | undefined {
    return this.#hot.traceHeader;
  }

  get sender(): string {
    return this.#hot.sender;
  }

  get sentAtMs(): number {
    return this.#hot.sentAtMs;
  }

  get firstReceivedAtMs(): number {
    return this.#hot.firstReceivedAtMs;
  }

  get receiveCount(): number {
    return this.#hot.receiveCount;
  }

  get lastError(): string | undefined {
    const { lastFailure } = this.#hot;
    if (lastFailure !== undefined) return lastFailure;
    // Of a dead letter that a handler declared.
    const { DeadLetterReason: reason } = this.attributes;
    return typeof reason === "string" ? reason : undefined;
  }

  get fencingToken(): number {
    return this.#hot.fencingToken;
  }

  get deadLetterSource(): string | undefined {
    const { deadLetterSource } = this.#hot;
    if (deadLetterSource !== undefined) return deadLetterSource;
    // A worker sent it, which says so in an attribute.
    const { DeadLetterSource: source } = this.attributes;
    return typeof source === "string" ? source : undefined;
  }

  get groupId(): string | undefined {
    return this.#hot.groupId;
  }

  get sequenceNumber(): string | undefined {
    return this.#hot.sequenceNumber;
  }

  get deduplicationId(): string | undefined {
    return this.#hot.deduplicationId;
  }

  /** How the client names this delivery. */
  get receipt(): ReceiptName {
    return this.#hot instanceof PackedMessage ? this.#hot : this.#hot.receiptHandle;
  }

  get receiptHandle(): string {
    return this.#hot.receiptHandle;
  }

  remainingMs(): number {
    return Math.max(0, this.deadlineMs - this.#home.timers.nowMs());
  }

  async ack(options: CallOptions = {}): Promise<boolean> {
    checkOptions("ack", options, CALL);
    this.settled = true;
    try {
      const isDeleted = await this.#do("tombstone", 0, options);
      if (!isDeleted) this.#tellSettled(false);
      return isDeleted;
    } catch (error) {
      // It may be there still: how its handler ends says what becomes of it. After a release that would delete it.
      this.settled = false;
      this.#tellSettled(false);
      throw error;
    }
  }

  async release(options: CallOptions & { readonly delayMs?: number } = {}): Promise<boolean> {
    checkOptions("release", options, RELEASE);
    this.settled = true;
    this.#tellSettled(false);
    return this.#do("release", options.delayMs ?? 0, options);
  }

  async extend(visibilityTimeoutMs: number, options: CallOptions = {}): Promise<boolean> {
    checkOptions("extend", options, CALL);
    checkLease(visibilityTimeoutMs);
    return this.#do("extend", visibilityTimeoutMs, options);
  }

  /** An extension took effect: the lease lasts `ms` from `sentMs` on at the least. */
  extended(ms: number, sentMs: number): void {
    this.deadlineMs = sentMs + ms;
    // In the manner of Amazon SQS that is a release.
    if (ms === 0) this.done(false);
    else this.#batch?.terms.extended(this);
  }

  /** A tombstone or a release took effect: there is no lease any more, however long its handler goes on. */
  done(isDeleted: boolean): void {
    this.settled = true;
    this.#batch?.terms.done(this);
    this.#tellSettled(isDeleted);
  }

  /** `tell` learns whether the message is deleted, each time that its holder has asked for that or given it back. */
  whenSettled(tell: (isDeleted: boolean) => void): void {
    this.#tellSettled = tell;
  }

  #do(action: ReceiptAction, ms: number, options: CallOptions): Promise<boolean> {
    return settleWithin(this.#home.timers, options, (resolve, reject) => {
      const settle = (result: ReceiptOutcome, sentMs: number): void => {
        if (result.outcome === "error") {
          reject(result.error);
          return;
        }
        const effective = result.outcome === "effective";
        if (effective && action === "extend") this.extended(ms, sentMs);
        else if (effective) this.done(action === "tombstone");
        resolve(effective);
      };
      const entry = { receipt: this.receipt, ms, settle, endsMs: 0 };
      this.#home.receipts.addAwaited(action, entry, options.timeoutMs);
    });
  }
}

Object.defineProperty(DeliveredMessage.prototype, inspect.custom, {
  value(this: DeliveredMessage): unknown {
    return this.toJSON();
  },
});
