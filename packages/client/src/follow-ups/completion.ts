/** Validates the result and the follow-up messages that are stored together with an acknowledgement. */

import {
  type HotAttributeInput,
  isBinaryType,
  isFifoQueueName,
  isRecord,
  JOB_LIMITS,
  KQueueyError,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { NewMessage } from "../api/new-message.ts";
import type { Timers } from "../api/transport.ts";
import { isBytes } from "../async/is-bytes.ts";
import { noop } from "../async/noop.ts";
import type { Turn } from "../async/turns.ts";
import { storedReason } from "../failures/failure-text.ts";
import { type OutgoingMessage, toOutgoingMessage } from "../producer/outgoing-message.ts";
import type { LeaseHolder } from "../rpc/call.ts";
import { checkQueueName, checkTopicName } from "../validation/arguments.ts";
import { jsonOf } from "../validation/lossless-json.ts";

/** A validated message and the name of its queue or topic. */
interface FollowUp {
  readonly kind: "queue" | "topic";
  readonly name: string;
  readonly message: OutgoingMessage;
  /** For a message with `at`, that time on the monotonic clock. */
  readonly dueMs: number | undefined;
}

/** What a `Complete` call does for one delivery. */
export interface CompletionRequest {
  readonly receiptHandle: string;
  /** The value to store, from `encodeResult`. */
  readonly result: string | Uint8Array | undefined;
  /** Why `result` is undefined although the handler returned a value. */
  readonly omissionReason?: string | undefined;
  readonly followUps: readonly FollowUp[];
  /** Set if another thread may send the same completion. Both calls then get the outcome of the first. */
  readonly requestId?: string;
  /** From `CompletionBatcher.takeTurn`. */
  readonly turn: Turn | undefined;
  /** If set, the completion is retried until the cluster answers or this worker has ended. */
  readonly holder?: LeaseHolder | undefined;
  /**
   * Set for the completion that ends a worker's handler. The node may store a batch of these as one request, and the
   * batcher sets `mayBeCompleted` if it does not learn the outcome of an attempt of that request.
   */
  readonly handler?: { mayBeCompleted: boolean } | undefined;
}

/** The result of a `Complete` call, as for other operations on a receipt. */
export type CompletionOutcome = "effective" | "gone" | "stale";

/** What a completion stores as the result of its job. */
export type ResultFields = Partial<Pick<CompletionRequest, "result" | "omissionReason">>;

/** Collects the follow-up messages of one delivery, in order, and enforces their limits. */
export class FollowUps {
  /** Identifies each target slot and FIFO group. */
  readonly orderKeys: string[] = [];
  readonly #all: (FollowUp | Promise<FollowUp>)[] = [];
  readonly #timers: Timers;
  #bytes = 0;
  #hasHeir = false;

  /** The list starts with the messages of `earlier`, which is not changed. */
  constructor(timers: Timers, earlier?: FollowUps) {
    this.#timers = timers;
    if (earlier === undefined) return;
    this.orderKeys.push(...earlier.orderKeys);
    this.#all.push(...earlier.#all);
    this.#bytes = earlier.#bytes;
    this.#hasHeir = earlier.#hasHeir;
  }

  get size(): number {
    return this.#all.length;
  }

  /** The size of the messages that have been validated. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adds a message. It throws if the message is invalid. If the message is a promise, because its schema is
   * asynchronous, `all` rejects instead, and `input` is the message before its validation.
   */
  add(
    kind: FollowUp["kind"],
    given: string,
    message: NewMessage | Promise<NewMessage>,
    input: unknown = message,
  ): void {
    if (message instanceof Promise) message.catch(noop);
    const name = kind === "topic" ? checkTopicName(given) : checkQueueName(given);
    const { max } = JOB_LIMITS.followUpMessages;
    if (this.#all.length === max) {
      const text = `an acknowledgement can have at most ${max} follow-up messages: send the others with sendBatch`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    if (message instanceof Promise) {
      const followUp = message.then((validated) => this.#convert(kind, name, validated));
      // Nothing reads the promise if the handler throws.
      followUp.catch(noop);
      this.#all.push(followUp);
    } else this.#all.push(this.#convert(kind, name, message));
    const key = isRecord(input) && input[isFifoQueueName(name) ? "groupId" : "slot"];
    if (typeof key === "string") this.orderKeys.push(`${kind} ${name} ${key}`);
  }

  /** Returns the messages. A delay counts from the acknowledgement, so the delay until `at` is computed again now. */
  async all(): Promise<FollowUp[]> {
    const all: FollowUp[] = [];
    for (const each of this.#all) all.push(each instanceof Promise ? await each : each);
    return all.map((followUp) => {
      if (followUp.dueMs === undefined) return followUp;
      const delayMs = Math.max(0, Math.round(followUp.dueMs - this.#timers.nowMs()));
      return { ...followUp, message: { ...followUp.message, delayMs } };
    });
  }

  #convert(kind: FollowUp["kind"], name: string, input: NewMessage): FollowUp {
    const isFifo = isFifoQueueName(name);
    const traits = { name, kind, isFifo, isFollowUp: true, timers: this.#timers };
    const message = toOutgoingMessage(input, traits);
    const isHeir = message.job?.inheritsParent === true;
    if (isHeir && this.#hasHeir) {
      const text =
        "only one follow-up message can have inheritsParent, because a child holds one place in its parent";
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    const bytes = this.#bytes + message.bytes;
    const { max } = RELAXED_LIMITS.batchBytes;
    if (bytes > max) {
      const text = `the follow-up messages have ${bytes} bytes in total; the limit is ${max}`;
      throw new KQueueyError("MESSAGE_TOO_LARGE", text);
    }
    this.#bytes = bytes;
    this.#hasHeir ||= isHeir;
    // The caller may reuse its buffers before the call is sent.
    const body = typeof message.body === "string" ? message.body : new Uint8Array(message.body);
    const attributes = message.attributes?.map(copyAttribute);
    const { delayMs } = message;
    const hasOwnDelay =
      typeof input === "object" && "delayMs" in input && input.delayMs !== undefined;
    const dueMs = delayMs === undefined || hasOwnDelay ? undefined : this.#timers.nowMs() + delayMs;
    return { kind, name, dueMs, message: { ...message, body, attributes } };
  }
}

function copyAttribute({ name, type, value }: HotAttributeInput): HotAttributeInput {
  if (typeof value === "string") return { name, type, value };
  const copy = Buffer.from(value);
  return { name, type, value: isBinaryType(type) ? copy : copy.toString() };
}

/** Serialises or copies a result, because the next handler may change it. Throws if it cannot be stored. */
export function encodeResult(result: unknown): CompletionRequest["result"] {
  if (result === undefined) return undefined;
  const encoded = isBytes(result) ? new Uint8Array(result) : jsonOf(result, "the result");
  const bytes = Buffer.byteLength(encoded);
  const { max } = JOB_LIMITS.resultBytes;
  if (bytes <= max) return encoded;
  const text = `the result has ${bytes} bytes; the limit is ${max}: store it elsewhere and return a reference`;
  throw new KQueueyError("MESSAGE_TOO_LARGE", text);
}

/** Returns the fields that tell a job's sender why the job has succeeded without leaving its result. */
export function omittedResult(reason: string): ResultFields {
  return { omissionReason: storedReason(reason) };
}
