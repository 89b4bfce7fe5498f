/** A received message: a lazy view of the response bytes, with methods to acknowledge, extend and release it. */

import { inspect } from "node:util";
import { type HotAttribute, type HotReceivedMessage, KQueueyError } from "@kqueuey/contract";
import type { ChildCounts } from "../api/new-message.ts";
import type { Timers } from "../api/transport.ts";
import type {
  CallOptions,
  ExtendOptions,
  Message,
  ReceiptOutcome,
  ReleaseOptions,
} from "../api/types.ts";
import { noop } from "../async/noop.ts";
import {
  type CompletionOutcome,
  type CompletionRequest,
  type FollowUps,
  omittedResult,
  type ResultFields,
} from "../follow-ups/completion.ts";
import type { LeaseHolder } from "../rpc/call.ts";
import type { SharedCalls } from "../rpc/shared-calls.ts";
import { withDeadline } from "../rpc/with-deadline.ts";
import {
  CALL_RULES,
  checkLease,
  checkOptions,
  EXTEND_RULES,
  RELEASE_RULES,
} from "../validation/arguments.ts";
import type { ParsedData } from "../validation/data-schema.ts";
import type { Grant, LeaseBatch, Leased } from "./lease-batch.ts";
import { type AttributeRecord, attributeRecordOf } from "./message-metadata.ts";
import { type FollowUpSource, followUpsToStore } from "./on-error-scope.ts";
import { PackedMessage } from "./packed-message.ts";
import {
  type LeaseEnding,
  type OperationArguments,
  type ReceiptAction,
  type ReceiptRef,
  releaseAction,
} from "./receipt-operation.ts";
import { extendArguments, releaseArguments } from "./receipt-options.ts";
import type { Receipts } from "./receipts.ts";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });
/** How long the client relies on `discardedStacksAtMs`. The queue's history may be turned on while a job runs. */
const DISCARDS_STACKS_MS = 1_000;
const ACKNOWLEDGED_EARLY = "the handler acknowledged the message before it returned a result";

/** A suspect needs an exclusive turn, and any other job that has crashed twice a shared one. See suspects.ts. */
export type TurnKind = "shared" | "exclusive";

/** The handler that a worker has started for a message. */
export interface JobHandler extends FollowUpSource {
  /** Whether the application has requested an acknowledgement, after which it can add no follow-up message. */
  isAcknowledged: boolean;
  /** Encodes the job's result. It never throws, because a job whose result cannot be stored has still succeeded. */
  encodeResult(value: unknown): ResultFields;
}

/** What a message needs from the queue that it was received from. */
export interface DeliveryContext {
  readonly queue: string;
  readonly receipts: Receipts;
  readonly timers: Timers;
  /** Returns the calls that the renewal thread takes over, if the client has such a thread. */
  sharedCalls?(): SharedCalls | undefined;
  /** Whether the cluster says in its responses if other messages may be waiting for the received ones to end. */
  reportsAwaitedEnds?(): boolean;
  /** The monotonic time of the latest delivery, if its response said that the queue discards stack traces. */
  discardedStacksAtMs?: number | undefined;
}

/**
 * The implementation of `Message`. Members outside that interface are internal to workers and lease tracking.
 */
export class DeliveredMessage implements Message, Leased {
  readonly #hot: HotReceivedMessage;
  readonly #context: DeliveryContext;
  /** The copy of the body that a handler was given. */
  #ownBody: Uint8Array | undefined;
  #attributes: AttributeRecord | undefined;
  /** The earliest monotonic time at which the lease may expire. */
  deadlineMs: number;
  /** The length of the lease when it was granted. */
  leaseMs: number;
  #parsed: ParsedData | undefined;
  #isLastAttempt: boolean | undefined;
  /** Whether an acknowledgement or release has been requested, so that the worker need not request either. */
  settled = false;
  /** Private, so that cloning a message does not also clone the other messages of its batch. */
  #batch: LeaseBatch | undefined;
  #holder: LeaseHolder | undefined;
  #handler: JobHandler | undefined;
  batchIndex = 0;
  isStarted = false;
  startedMs = 0;
  /** The monotonic time from which a prefetched message must be released instead of started. */
  staleAtMs: number | undefined;
  handlerIndex = 0;
  /** Whether this is a provisional last attempt that the worker has not claimed yet. */
  needsClaim = false;
  /** The turn that the job needs according to the cluster, if it has crashed twice. */
  turn: TurnKind | undefined;
  readonly #grant: Grant | undefined;
  #ending: LeaseEnding | undefined;
  #completion: CompletionRequest | undefined;
  /** Private, so that cloning a message does not try to clone this callback. */
  #onSettled: (isDeleted: boolean) => void = noop;

  /** `respondedMs` is the earliest monotonic time at which the node may have sent the response. */
  constructor(
    hot: HotReceivedMessage,
    context: DeliveryContext,
    respondedMs: number,
    grant?: Grant,
  ) {
    this.#grant = grant;
    this.#hot = hot;
    this.#context = context;
    this.leaseMs = hot.leaseRemainingMs;
    // Round down, because V8 stores small integers inline but allocates for other numbers, and many messages may be
    // held.
    this.deadlineMs = Math.floor(respondedMs) + hot.leaseRemainingMs;
  }

  get grant(): Grant | undefined {
    return this.#grant;
  }

  get ending(): LeaseEnding | undefined {
    return this.#ending;
  }

  set ending(ending: LeaseEnding | undefined) {
    this.#ending = ending;
  }

  get completion(): CompletionRequest | undefined {
    return this.#completion;
  }

  set completion(completion: CompletionRequest | undefined) {
    this.#completion = completion;
  }

  get batch(): LeaseBatch | undefined {
    return this.#batch;
  }

  set batch(batch: LeaseBatch | undefined) {
    this.#batch = batch;
  }

  /** The worker that has received the message, if a worker has. */
  get holder(): LeaseHolder | undefined {
    return this.#holder;
  }

  set holder(holder: LeaseHolder | undefined) {
    this.#holder = holder;
  }

  get handler(): JobHandler | undefined {
    return this.#handler;
  }

  set handler(handler: JobHandler | undefined) {
    this.#handler = handler;
  }

  /** Whether a plain acknowledgement would lose a handler's follow-up messages, or hide that its result is missing. */
  get needsCompletion(): boolean {
    const handler = this.#handler;
    return (
      handler !== undefined && (this.keepsResult || (followUpsToStore(handler)?.size ?? 0) > 0)
    );
  }

  /** Whether the queue may store the stack trace of a failure. Formatting one costs more than the rest of a release. */
  mayStoreStack(): boolean {
    const { discardedStacksAtMs: atMs, timers } = this.#context;
    return atMs === undefined || timers.nowMs() - atMs > DISCARDS_STACKS_MS;
  }

  /** Returns the fields that loggers and `JSON.stringify` show. */
  toJSON(): Pick<Message, "id" | "queue" | "text" | "attributes" | "attempt"> {
    const { id, queue, text, attributes, attempt } = this;
    return { id, queue, text, attributes, attempt };
  }

  get id(): string {
    return this.#hot.messageId;
  }

  get queue(): string {
    return this.#context.queue;
  }

  get body(): Uint8Array {
    if (!this.isStarted) return this.#hot.body;
    this.#ownBody ??= this.#isolated(this.#hot.body);
    return this.#ownBody;
  }

  /** The body as it was sent, whatever a handler has done to its copy. */
  get originalBody(): Uint8Array {
    return this.#hot.body;
  }

  /**
   * Copies bytes for a handler. The response's buffer also holds the bodies and receipts of other jobs, which a handler
   * would destroy by transferring or overwriting it. Batches from `receive` have one owner and are not copied, because
   * a copy would double their cost per message.
   */
  #isolated(bytes: Uint8Array): Uint8Array {
    if (!this.isStarted) return bytes;
    const copy = new Uint8Array(bytes);
    return Buffer.isBuffer(bytes) ? Buffer.from(copy.buffer) : copy;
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
    this.#parsed ??= this.#readJson();
    if ("dataError" in this.#parsed) throw this.#parsed.dataError;
    return this.#parsed.value;
  }

  #readJson(): ParsedData {
    try {
      return { value: this.json() };
    } catch (error) {
      return { dataError: KQueueyError.from(error) };
    }
  }

  /** The error that reading `data` throws, if any. Without a schema it is undefined until `data` has been read. */
  get dataError(): KQueueyError | undefined {
    return this.#parsed !== undefined && "dataError" in this.#parsed
      ? this.#parsed.dataError
      : undefined;
  }

  /** Stores the result of validating the body against a schema. */
  setData(parsed: ParsedData): void {
    this.#parsed = parsed;
  }

  get attributes(): Readonly<Record<string, string | Uint8Array>> {
    if (this.#hot instanceof PackedMessage) this.#attributes ??= this.#hot.textMetadata?.attributes;
    this.#attributes ??= attributeRecordOf(this.#hot.attributes, (value) => this.#isolated(value));
    return this.#attributes;
  }

  /** The attributes as they were sent, with their data types. */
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

  get attempt(): number {
    return this.#hot.receiveCount;
  }

  get isLastAttempt(): boolean | undefined {
    return this.#isLastAttempt ?? false;
  }

  set isLastAttempt(value: boolean | undefined) {
    this.#isLastAttempt = value;
  }

  get lastError(): string | undefined {
    const { lastFailure } = this.#hot;
    if (lastFailure !== undefined) return lastFailure;
    // A worker that dead-letters a message by sending a copy stores the reason in an attribute.
    const { DeadLetterReason: reason } = this.attributes;
    return typeof reason === "string" ? reason : undefined;
  }

  get fencingToken(): number {
    return this.#hot.fencingToken;
  }

  get deadLetterSource(): string | undefined {
    return this.#hot.deadLetterSource;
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

  get children(): ChildCounts | undefined {
    return this.#hot.children;
  }

  get hasParent(): boolean {
    return this.#hot.hasParent === true;
  }

  /** Whether the message is unique, or was sent with `keepResultMs`. */
  get keepsResult(): boolean {
    return this.#hot.keepsResult === true;
  }

  /** Whether only a later duplicate of this unique job may want its result. */
  get isResultOptional(): boolean {
    return this.#hot.isResultOptional === true;
  }

  /** The size of the largest batch that the message may join, if the cluster has stored one. */
  get batchCap(): number | undefined {
    return this.#hot.batchCap;
  }

  /** The internal reference to this delivery, which avoids building the receipt handle where possible. */
  get receipt(): ReceiptRef {
    return this.#hot instanceof PackedMessage ? this.#hot : this.#hot.receiptHandle;
  }

  get receiptHandle(): string {
    return this.#hot.receiptHandle;
  }

  remainingMs(): number {
    return Math.max(0, this.deadlineMs - this.#context.timers.nowMs());
  }

  async ack(given: CallOptions = {}): Promise<boolean> {
    const options = checkOptions("ack", given, CALL_RULES);
    if (this.needsCompletion) return (await this.completeWithoutResult(options)) === "effective";
    return this.#acknowledge(() => this.#perform("tombstone", { ms: 0 }, options));
  }

  /** Acknowledges a message for which `needsCompletion` is true, although its handler has not returned. */
  completeWithoutResult(options: CallOptions): Promise<CompletionOutcome> {
    const result = this.keepsResult ? omittedResult(ACKNOWLEDGED_EARLY) : {};
    return this.complete(result, followUpsToStore(this.#handler), options);
  }

  /**
   * Like `ack`, but stores a result and follow-up messages, which must include those of the handler. A queue handle
   * passes its own `completions`, because it may belong to another client than the one that received the message.
   */
  async complete(
    result: ResultFields,
    followUps: FollowUps | undefined,
    options: CallOptions,
    completions: Receipts["completions"] = this.#context.receipts.completions,
  ): Promise<CompletionOutcome> {
    const outcome = completions.completeInTurn(this, result, followUps, options);
    await this.#acknowledge(async () => {
      const isDeleted = (await outcome) === "effective";
      if (isDeleted) this.done(true);
      return isDeleted;
    });
    return outcome;
  }

  async #acknowledge(remove: () => Promise<boolean>): Promise<boolean> {
    this.settled = true;
    // This is not reset after a failure, because the acknowledgement may still have taken effect.
    if (this.#handler !== undefined) this.#handler.isAcknowledged = true;
    try {
      const isDeleted = await remove();
      if (!isDeleted) this.#onSettled(false);
      return isDeleted;
    } catch (error) {
      // The acknowledgement failed and the message may still exist, so the worker must still act on the handler's
      // result. `release` does not reset `settled` after a failure, because the worker would then delete a message that
      // the handler wanted to release.
      this.settled = false;
      this.#onSettled(false);
      throw error;
    }
  }

  async release(given: ReleaseOptions = {}): Promise<boolean> {
    const options = checkOptions("release", given, RELEASE_RULES);
    this.settled = true;
    this.#onSettled(false);
    return this.#perform(releaseAction(options), releaseArguments(options), options);
  }

  async extend(leaseMs: number, given: ExtendOptions = {}): Promise<boolean> {
    const options = checkOptions("extend", given, EXTEND_RULES);
    const args = extendArguments(checkLease(leaseMs), options);
    return this.#perform("extend", args, options);
  }

  /** Records a successful extension: the lease lasts at least `ms` from `sentMs`. */
  extended(ms: number, sentMs: number): void {
    this.deadlineMs = sentMs + ms;
    // As in Amazon SQS, a visibility timeout of 0 releases the message.
    if (ms === 0) this.done(false);
    else this.#batch?.policy.extended(this);
  }

  /** Records a successful tombstone or release. The lease has ended, even if the handler keeps running. */
  done(isDeleted: boolean): void {
    this.settled = true;
    this.#batch?.policy.done(this);
    this.#onSettled(isDeleted);
  }

  /**
   * Registers a callback for each attempt to acknowledge or release the message. Its argument says whether the message
   * was deleted.
   */
  whenSettled(callback: (isDeleted: boolean) => void): void {
    this.#onSettled = callback;
  }

  #perform(
    action: ReceiptAction,
    args: OperationArguments,
    options: CallOptions,
  ): Promise<boolean> {
    return withDeadline(this.#context.timers, options, (resolve, reject) => {
      const settle = (result: ReceiptOutcome, sentMs: number): void => {
        if (result.outcome === "error") {
          reject(result.error);
          return;
        }
        const effective = result.outcome === "effective";
        if (effective && action === "extend") this.extended(args.ms, sentMs);
        else if (effective) this.done(action === "tombstone");
        resolve(effective);
      };
      const persists = action !== "extend" && options.timeoutMs === undefined;
      const holder = persists ? this.#holder : undefined;
      const entry = { receipt: this.receipt, settle, endsMs: 0, holder, ...args };
      if (holder?.hasEnded === false) this.#context.receipts.add(action, entry);
      else this.#context.receipts.addAwaited(action, entry, options.timeoutMs);
    });
  }
}

Object.defineProperty(DeliveredMessage.prototype, inspect.custom, {
  value(this: DeliveredMessage): unknown {
    return this.toJSON();
  },
});
