/** Acknowledges a message, stores its result and sends its follow-up messages in one call. */

import { isFifoQueueName, JOB_LIMITS, KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type { QueueCalls } from "../admin/queue-calls.ts";
import type { NewMessage } from "../api/new-message.ts";
import type { Timers } from "../api/transport.ts";
import type { CallOptions } from "../api/types.ts";
import { noop } from "../async/noop.ts";
import { requires } from "../compatibility/requirements.ts";
import { type OutgoingMessage, toOutgoingMessage } from "../producer/outgoing-message.ts";
import { textOrData, toProtobufMessage } from "../producer/protobuf-message.ts";
import { knownOutcome } from "../rpc/known-outcome.ts";
import { checkQueueName, checkTopicName } from "../validation/arguments.ts";
import { jsonOf } from "../validation/data-schema.ts";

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
  readonly followUps: FollowUps | undefined;
}

/** The result of a `Complete` call, as for other operations on a receipt. */
export type CompletionOutcome = "effective" | "gone" | "stale";

/** The error for a result that can never be stored, because it is too large or is not JSON. */
export class InvalidResultError extends KQueueyError {}

/** Collects the follow-up messages of one delivery, in order, and enforces their limits. */
export class FollowUps {
  readonly #all: Promise<FollowUp>[] = [];
  readonly #timers: Timers;
  #bytes = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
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
   * asynchronous, `all` rejects instead.
   */
  add(kind: FollowUp["kind"], given: string, message: NewMessage | Promise<NewMessage>): void {
    if (message instanceof Promise) message.catch(noop);
    const name = kind === "topic" ? checkTopicName(given) : checkQueueName(given);
    const { max } = JOB_LIMITS.followUpMessages;
    if (this.#all.length === max) {
      const text = `an acknowledgement can have at most ${max} follow-up messages: send the others with sendBatch`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    const followUp =
      message instanceof Promise
        ? message.then((validated) => this.#convert(kind, name, validated))
        : Promise.resolve(this.#convert(kind, name, message));
    // Nothing reads the promise if the handler throws.
    followUp.catch(noop);
    this.#all.push(followUp);
  }

  /** Returns the messages. A delay counts from the acknowledgement, so the delay until `at` is computed again now. */
  async all(): Promise<FollowUp[]> {
    return (await Promise.all(this.#all)).map((followUp) => {
      if (followUp.dueMs === undefined) return followUp;
      const delayMs = Math.max(0, Math.round(followUp.dueMs - this.#timers.nowMs()));
      return { ...followUp, message: { ...followUp.message, delayMs } };
    });
  }

  #convert(kind: FollowUp["kind"], name: string, input: NewMessage): FollowUp {
    const isFifo = isFifoQueueName(name);
    const message = toOutgoingMessage(input, { name, kind, isFifo, timers: this.#timers });
    const bytes = this.#bytes + message.bytes;
    const { max } = RELAXED_LIMITS.batchBytes;
    if (bytes > max) {
      const text = `the follow-up messages have ${bytes} bytes in total; the limit is ${max}`;
      throw new KQueueyError("MESSAGE_TOO_LARGE", text);
    }
    this.#bytes = bytes;
    // The caller may reuse its buffers before the call is sent.
    const body = typeof message.body === "string" ? message.body : new Uint8Array(message.body);
    const attributes = message.attributes?.map((each) => ({
      ...each,
      value: typeof each.value === "string" ? each.value : new Uint8Array(each.value),
    }));
    const { delayMs } = message;
    const hasOwnDelay =
      typeof input === "object" && "delayMs" in input && input.delayMs !== undefined;
    const dueMs = delayMs === undefined || hasOwnDelay ? undefined : this.#timers.nowMs() + delayMs;
    return { kind, name, dueMs, message: { ...message, body, attributes } };
  }
}

/** Makes the `Complete` call. Rejects without an acknowledgement if a message is invalid. */
export async function complete(
  calls: QueueCalls,
  { receiptHandle, result, followUps }: CompletionRequest,
  options: CallOptions,
): Promise<CompletionOutcome> {
  const stored = result === undefined ? {} : { result: textOrData(result) };
  const all = (await followUps?.all()) ?? [];
  const messages = all.map(({ kind, name, message }) => ({
    queue: kind === "queue" ? name : "",
    topic: kind === "topic" ? name : "",
    message: toProtobufMessage(message),
  }));
  const request = { receiptHandle, messages, ...stored, ...calls.head() };
  const requirement = all.some(({ kind }) => kind === "topic") ? requires("topics") : undefined;
  const { outcome } = await calls.execute("complete", request, options, requirement);
  return knownOutcome(outcome, ["effective", "gone", "stale"]);
}

/** Serialises or copies a result, because the next handler may change it. Throws an `InvalidResultError`. */
export function encodeResult(result: unknown): CompletionRequest["result"] {
  if (result === undefined) return undefined;
  const encoded = result instanceof Uint8Array ? new Uint8Array(result) : resultAsJson(result);
  const bytes = Buffer.byteLength(encoded);
  const { max } = JOB_LIMITS.resultBytes;
  if (bytes <= max) return encoded;
  const text = `the result has ${bytes} bytes; the limit is ${max}: store it elsewhere and return a reference`;
  throw new InvalidResultError("MESSAGE_TOO_LARGE", text);
}

function resultAsJson(result: unknown): string {
  try {
    return jsonOf(result, "the result");
  } catch (error) {
    const { code, message, details, cause } = KQueueyError.from(error);
    throw new InvalidResultError(code, message, { details, cause });
  }
}
