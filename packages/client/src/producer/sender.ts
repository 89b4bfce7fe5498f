/**
 * Sends messages to one queue or topic. Single sends are combined into batches, and large collections are split into
 * batches. A publish has the same request and response as a send, and differs only in its method.
 */

import {
  decodeFullSendResponse,
  failWholeBatch,
  formatBatchKey,
  type HotSendResponse,
  hasReason,
  isFifoQueueName,
  KQueueyError,
  METHOD,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { BatchOptions } from "../api/client-types.ts";
import type { NewMessage } from "../api/new-message.ts";
import type {
  CallOptions,
  SendBatchOptions,
  SendBatchResult,
  SendFailure,
  Sent,
} from "../api/types.ts";
import type { BatcherConfig } from "../async/batcher.ts";
import { noop } from "../async/noop.ts";
import { Turns } from "../async/turns.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import { MESSAGE_OVERHEAD_BYTES, SenderLoad } from "../rpc/send-backlog.ts";
import { timeLeft, timeoutError, withDeadline } from "../rpc/with-deadline.ts";
import { checkedLater, checkOptions, checkRange, type RulesOf } from "../validation/arguments.ts";
import type { InvalidMessage } from "../validation/data-schema.ts";
import { ChunkedSender, type ChunkedSenderDeps } from "./chunked-sender.ts";
import { newFeatureOfMessages } from "./job-options.ts";
import { readKeyedBatch } from "./keyed-batch.ts";
import { type OutgoingMessage, type QueueTraits, toOutgoingMessage } from "./outgoing-message.ts";
import { divideRejected } from "./rejected-batches.ts";
import {
  overloadError,
  SendBatch,
  type SendBatchDeps,
  type SendEntry,
  weightOf,
} from "./send-batch.ts";
import { type PartitionChoice, SendLanes } from "./send-lanes.ts";
import { parentQueueOfUnordered, takeSendTurn } from "./send-order.ts";
import { writeSendRequest } from "./send-request.ts";

/**
 * The default time for which a partial batch waits for the batch in flight. Waiting is faster than sending two
 * alternating half-size batches, because each batch costs a WAL write.
 */
const LINGER_MS = 20;
/** How often queued sends are checked for timeouts while a batch with a longer timeout is in flight. */
const TIMEOUT_CHECK_MS = 250;
const BATCH: RulesOf<BatchOptions> = {
  maxMessages: checkedLater,
  maxBytes: checkedLater,
  lingerMs: checkedLater,
  maxInFlight: checkedLater,
  maxPendingBytes: checkedLater,
};

/** The collaborators of `Sender`. */
export interface SenderDeps {
  readonly rpc: RpcClient;
  readonly ids: RequestIds;
  readonly kind: "queue" | "topic";
  /** Reads the number of partitions. It succeeds while a partition is unavailable. */
  readPartitions(): Promise<number | undefined>;
}

/** Implements `send` and `sendBatch` for one queue or topic. */
export class Sender {
  readonly #name: string;
  /** The key under which the pool remembers leaders and partitions. A topic never shares it with a queue. */
  readonly #route: string;
  readonly #rpc: RpcClient;
  readonly #ids: RequestIds;
  readonly #config: BatcherConfig;
  readonly #lanes: SendLanes<SendEntry>;
  readonly #turns = new Turns();
  /** The batches that wait for an earlier one with the same slot or key. */
  readonly #held = new Set<readonly SendEntry[]>();
  readonly #traits: QueueTraits;
  readonly #readPartitions: SenderDeps["readPartitions"];
  readonly #load: SenderLoad;
  readonly #batchDeps: SendBatchDeps;
  /** Refused sends share one error, because capturing a stack trace costs more than a send. */
  #refusal: KQueueyError | undefined;
  #hasWarned = false;
  #isDescribing = false;
  /** The error of the last attempt, unless a response has arrived since. */
  #lastFailure: KQueueyError | undefined;

  constructor(name: string, { rpc, ids, kind, readPartitions }: SenderDeps, config: BatcherConfig) {
    this.#readPartitions = readPartitions;
    this.#name = name;
    this.#route = kind === "topic" ? `#${name}` : name;
    this.#traits = { name, kind, isFifo: isFifoQueueName(name), timers: rpc.timers };
    this.#rpc = rpc;
    this.#ids = ids;
    this.#config = config;
    this.#load = new SenderLoad(rpc.sendBacklog);
    this.#batchDeps = { timers: rpc.timers, load: this.#load, name };
    this.#lanes = new SendLanes({
      timers: rpc.timers,
      config,
      isFifo: this.#traits.isFifo,
      partitionCount: () => rpc.partitionCountOf(this.#route),
      start: (entries, done, partition) => this.#startBatch(entries, done, partition),
    });
  }

  send(input: NewMessage, options: CallOptions): Promise<Sent> {
    let entry: SendEntry | undefined;
    return withDeadline<Sent>(
      this.#rpc.timers,
      options.timeoutMs === undefined ? options : { ...options, waitReason: this.#waitReason },
      (resolve, reject) => {
        const message = toOutgoingMessage(input, this.#traits);
        const timeoutMs = options.timeoutMs ?? this.#rpc.timeoutMs;
        // Sends with short timeouts leave the backlog sooner than its size suggests.
        if (this.#load.mustRefuse(Math.max(timeoutMs, this.#rpc.timeoutMs))) {
          this.#load.recordRefusal();
          this.#refusal ??= overloadError(this.#name);
          reject(this.#refusal);
          return;
        }
        const endsMs = this.#rpc.timers.nowMs() + timeoutMs;
        const hasOwnTimeout = options.timeoutMs !== undefined;
        entry = { message, resolve, reject, endsMs, timeoutMs, hasOwnTimeout, isAbandoned: false };
        const parentQueue = message.job && parentQueueOfUnordered(message);
        if (this.#lanes.add(entry, message.bytes, message.groupId, parentQueue)) {
          this.#load.add(message.bytes + MESSAGE_OVERHEAD_BYTES);
        } else {
          const { maxPendingBytes } = this.#config;
          const text = `the send buffer for ${this.#name} is full (${maxPendingBytes} bytes); await some sends`;
          reject(new KQueueyError("THROTTLED", text));
        }
      },
      () => {
        if (entry !== undefined) entry.isAbandoned = true;
      },
    );
  }

  async sendMany(
    source: Iterable<NewMessage> | AsyncIterable<NewMessage | InvalidMessage>,
    options: SendBatchOptions,
  ): Promise<SendBatchResult> {
    if (options.batchKey !== undefined) return this.#sendWithKey(source, options);
    const wantIds = options.ids === true;
    const ids: (Sent | undefined)[] = [];
    const failures: SendFailure[] = [];
    const unrepaired: number[] = [];
    let stored = 0;
    const counts = { duplicates: 0, replaced: 0, unmatched: 0 };
    const send = async (messages: readonly OutgoingMessage[], first: number): Promise<void> => {
      if (wantIds) while (ids.length < first + messages.length) ids.push(undefined);
      try {
        const response = await this.#call(
          new SendBatch(this.#batchDeps, messages),
          !wantIds,
          options,
        );
        counts.duplicates += response.duplicates ?? 0;
        counts.replaced += response.replaced ?? 0;
        counts.unmatched += response.unmatched ?? 0;
        stored += messages.length;
        for (const place of unrepairedIn(response)) unrepaired.push(place);
        for (const result of response.results) {
          const index = first + result.index;
          if (!result.ok) {
            failures.push({ index, error: result.error });
            stored -= 1;
          } else if (wantIds) ids[index] = sentOf(result);
        }
      } catch (thrown) {
        const error = KQueueyError.from(this.#translateError(thrown));
        messages.forEach((_, index) => {
          failures.push({ index: first + index, error });
        });
        // The remaining chunks would fail in the same way, so leave the rest of the source unread.
        if (options.failures !== "return" || error.code === "CANCELLED") throw error;
      }
    };
    const onInvalid = (index: number, error: KQueueyError): void => {
      failures.push({ index, error });
      if (wantIds) while (ids.length <= index) ids.push(undefined);
    };
    const read = (input: NewMessage | InvalidMessage): OutgoingMessage =>
      toOutgoingMessage(input, this.#traits);
    const sendNext = this.#traits.isFifo ? sequentially(send) : inSlotAndKeyOrder(send);
    const deps = {
      read,
      send: sendNext,
      ...(options.failures === "return" ? { onInvalid } : {}),
    };
    const chunks = new ChunkedSender(this.#rpc.timers, this.#config, deps);
    let count: number;
    try {
      count = await chunks.run(source, options.signal);
    } catch (thrown) {
      // Pass on an error from the source unchanged.
      if (!KQueueyError.is(thrown)) throw thrown;
      const firstFailed = failures.reduce(
        (least, { index }) => Math.min(least, index),
        chunks.count,
      );
      throw endedEarly(thrown, { sent: stored, firstFailed, ...unlessZero(counts) });
    }
    const sent = count - failures.length;
    failures.sort((a, b) => a.index - b.index);
    const first = failures[0];
    if (first !== undefined && options.failures !== "return")
      throw batchError(first, { sent, ...unlessZero(counts) }, failures);
    return {
      sent,
      failures,
      ids: wantIds ? ids : undefined,
      ...unlessZero(counts),
      ...unlessEmpty(unrepaired),
    };
  }

  async #sendWithKey(
    source: Iterable<NewMessage> | AsyncIterable<NewMessage | InvalidMessage>,
    options: SendBatchOptions,
  ): Promise<SendBatchResult> {
    const { messages, errors } = await readKeyedBatch(source, this.#traits);
    const response: HotSendResponse =
      messages.length === 0 || messages.length < errors.length
        ? { results: failWholeBatch(errors) }
        : await this.#call(new SendBatch(this.#batchDeps, messages), options.ids !== true, options);
    const { results, duplicates = 0, replaced = 0, unmatched = 0 } = response;
    const failures = results.flatMap((each) =>
      each.ok ? [] : { index: each.index, error: each.error },
    );
    const counts = {
      sent: errors.length - failures.length,
      ...unlessZero({ duplicates, replaced, unmatched }),
    };
    const cause = failures.find(({ error }) => error.code !== "CANCELLED");
    if (cause !== undefined && options.failures !== "return")
      throw batchError(cause, counts, failures);
    const ids = results.map((each) => (each.ok ? sentOf(each) : undefined));
    return {
      failures,
      ids: options.ids === true ? ids : undefined,
      ...counts,
      ...unlessEmpty(unrepairedIn(response)),
    };
  }

  /** Flushes, and resolves when no send is waiting or in flight. */
  idle(): Promise<void> {
    return this.#lanes.idle();
  }

  #startBatch(
    entries: readonly SendEntry[],
    done: () => void,
    partition: PartitionChoice | undefined,
  ): void {
    const messages = entries.map(({ message }) => message);
    const turn = takeSendTurn(this.#turns, messages);
    const weight = weightOf(messages);
    const end = (): void => {
      this.#load.add(-weight);
      turn?.end();
      done();
    };
    if (turn?.mustWait() !== true) {
      this.#runBatches([entries], end, partition);
      return;
    }
    this.#held.add(entries);
    void turn.ready.then(() => {
      this.#held.delete(entries);
      this.#runBatches([entries], end, partition);
    });
  }

  /** Sends batches one after another. There are several only after a rejected batch has been divided. */
  #runBatches(
    batches: readonly (readonly SendEntry[])[],
    done: () => void,
    partition: PartitionChoice | undefined,
    wereSent = false,
  ): void {
    const [entries, ...later] = batches;
    if (entries === undefined) {
      done();
      return;
    }
    const runNext = (next: typeof batches): void => this.#runBatches(next, done, partition, true);
    const awaited = entries.filter((entry) => !entry.isAbandoned);
    if (awaited.length === 0) {
      runNext(later);
      return;
    }
    const batch = new SendBatch(
      this.#batchDeps,
      awaited.map((entry) => entry.message),
      awaited,
    );
    if (wereSent) batch.fix();
    const timeoutMs = timeLeft(awaited, this.#rpc.timers.nowMs());
    const cancelBatchTimeout = this.#enforceBatchTimeout(awaited, timeoutMs);
    const cancelQueuedTimeout = this.#enforceQueuedTimeout(timeoutMs);
    const cancelTimeouts = (): void => {
      cancelBatchTimeout();
      cancelQueuedTimeout();
    };
    const onRejected = (failed: readonly SendEntry[], thrown: unknown): void => {
      const { rejected, remaining } = divideRejected(failed, later, thrown);
      const error = this.#translateError(thrown);
      for (const entry of rejected) entry.reject(error);
      runNext(remaining);
    };
    this.#call(batch, false, { timeoutMs }, partition).then(
      ({ results }) => {
        const live = batch.entries;
        cancelTimeouts();
        // A node stores a batch with deduplication keys in parts, and a full queue refuses each part as a whole.
        const refused: SendEntry[] = [];
        let queueFull: KQueueyError | undefined;
        for (const result of results) {
          const entry = live[result.index];
          if (result.ok) entry?.resolve(sentOf(result));
          else if (result.error.code === "QUEUE_FULL" && entry !== undefined) {
            refused.push(entry);
            queueFull = result.error;
          } else entry?.reject(result.error);
        }
        if (queueFull === undefined) runNext(later);
        else onRejected(refused, queueFull);
        if (results.length >= live.length) return;
        // A response must have a result for every message. If it does not, no caller may be left waiting forever.
        const error = new KQueueyError(
          "INTERNAL",
          "the node's response has no result for some messages: this is a bug, please report it",
        );
        for (const entry of live) entry.reject(error);
      },
      (thrown: unknown) => {
        cancelTimeouts();
        onRejected(batch.entries, thrown);
      },
    );
  }

  /**
   * A batch is retried until the longest timeout among its sends. This rejects the sends with the default timeout on
   * time, even though their batch continues.
   */
  #enforceBatchTimeout(entries: readonly SendEntry[], batchMs: number): () => void {
    if (!entries.some(({ hasOwnTimeout }) => hasOwnTimeout)) return noop;
    const others = entries.filter(({ hasOwnTimeout }) => !hasOwnTimeout);
    const { timers, timeoutMs } = this.#rpc;
    const leftMs = timeLeft(others, timers.nowMs());
    if (others.length === 0 || leftMs >= batchMs) return noop;
    return timers.schedule(leftMs, () => {
      for (const entry of others) entry.reject(timeoutError(timeoutMs, this.#waitReason()));
    });
  }

  /** Rejects queued sends with the default timeout on time while they wait behind a batch that has a longer timeout. */
  #enforceQueuedTimeout(batchMs: number): () => void {
    const { timers, timeoutMs } = this.#rpc;
    if (batchMs <= timeoutMs) return noop;
    let end = noop;
    const expireQueued = (): void => {
      const nowMs = timers.nowMs();
      for (const entry of this.#lanes.waiting.concat(...this.#held)) {
        if (entry.hasOwnTimeout || entry.isAbandoned || entry.endsMs > nowMs) continue;
        entry.isAbandoned = true;
        entry.reject(timeoutError(timeoutMs, this.#waitReason()));
      }
      end = timers.schedule(TIMEOUT_CHECK_MS, expireQueued);
    };
    end = timers.schedule(TIMEOUT_CHECK_MS, expireQueued);
    return () => end();
  }

  /** Rephrases the server's SQS-style error about a missing deduplication id in terms of this client's API. */
  #translateError(thrown: unknown): unknown {
    const reason = "deduplication-id-required";
    if (!hasReason(thrown, reason)) return thrown;
    const text =
      `a message to ${this.#name} needs a key, unless the queue derives one from the ` +
      "body: ensureQueue with fifo.contentBasedDeduplication";
    return new KQueueyError("INVALID_ARGUMENT", text, { details: { reason }, cause: thrown });
  }

  #call(
    batch: SendBatch,
    omitSuccesses: boolean,
    options: SendBatchOptions,
    partition?: PartitionChoice,
  ): Promise<HotSendResponse> {
    const count = this.#rpc.partitionCountOf(this.#route);
    if (partition === undefined && count > 1) {
      return this.#lanes.onLeastBusy(count, (chosen) =>
        this.#call(batch, omitSuccesses, options, chosen),
      );
    }
    const { batchKey } = options;
    let requestId: string;
    if (batchKey !== undefined)
      requestId = formatBatchKey(batchKey.id, batchKey.createdAt.getTime());
    else if (partition === undefined) requestId = this.#ids.next();
    else requestId = this.#ids.nextFor(partition.index, partition.count);
    const head = { queue: this.#name, omitSuccesses, requestId };
    const [first] = batch.messages;
    const parentQueue = first?.job && parentQueueOfUnordered(first);
    batch.flow =
      partition === undefined && parentQueue === undefined
        ? this.#route
        : `${this.#route} ${partition?.index} ${parentQueue}`;
    const isTopic = this.#traits.kind === "topic";
    return this.#rpc.call(
      {
        method: isTopic ? METHOD.publish : METHOD.send,
        queue: this.#route,
        partitionKey: requestId,
        mutates: true,
        isLongPoll: false,
        send: batch,
        newFeature: newFeatureOfMessages(batch.messages),
        write: (writer) => {
          batch.fix();
          const { messages } = batch;
          writeSendRequest(writer, head, messages);
        },
        attemptFailed: this.#attemptFailed,
        read: (bytes, start) => {
          this.#lastFailure = undefined;
          this.#load.recordConfirmed(batch.bytes);
          return this.#reportWarning(decodeFullSendResponse(bytes, start));
        },
      },
      options,
    );
  }

  readonly #attemptFailed = (error: KQueueyError): void => {
    this.#lastFailure = error;
    this.#load.recordFailure(error);
    this.#checkPartitions(error);
  };

  /** Explains the timeout of a send that ends before its batch does, and so never gets the batch's error. */
  readonly #waitReason = (): KQueueyError | undefined =>
    this.#rpc.outageError() ?? this.#lastFailure;

  /**
   * Looks up the number of partitions when one of them is unavailable. Only the response to a forwarded call states
   * that number, and a sender whose batches all span the unavailable partition would never get one.
   */
  #checkPartitions(error: KQueueyError): void {
    if (this.#isDescribing || !hasReason(error, "partition-unavailable")) return;
    this.#isDescribing = true;
    void this.#readPartitions()
      .then((count) => this.#rpc.learnPartitionCount(this.#route, count ?? 1), noop)
      .finally(() => {
        this.#isDescribing = false;
      });
  }

  /** Emits the server's first warning about these messages as a process warning. */
  #reportWarning(response: HotSendResponse): HotSendResponse {
    if (response.warning !== undefined && !this.#hasWarned) {
      this.#hasWarned = true;
      process.emitWarning(
        `${this.#traits.kind} ${this.#name}: ${response.warning}`,
        "KQueueySendWarning",
      );
    }
    return response;
  }
}

/** Validates the user's batch options and fills in the defaults. */
export function senderConfig(given: BatchOptions): BatcherConfig {
  const options = checkOptions("batch", given, BATCH);
  const { batchEntries, batchBytes } = RELAXED_LIMITS;
  return {
    maxEntries: checkRange("batch.maxMessages", options.maxMessages ?? 1_000, 1, batchEntries.max),
    maxBytes: checkRange("batch.maxBytes", options.maxBytes ?? 1_048_576, 1, batchBytes.max),
    lingerMs: checkRange("batch.lingerMs", options.lingerMs ?? LINGER_MS, 0, 1_000),
    alwaysLingers: options.lingerMs !== undefined,
    maxInFlight: checkRange("batch.maxInFlight", options.maxInFlight ?? 4, 1, 64),
    maxPendingBytes: checkRange(
      "batch.maxPendingBytes",
      options.maxPendingBytes ?? 67_108_864,
      1,
      Number.MAX_SAFE_INTEGER,
    ),
  };
}

/** Sends chunks strictly in sequence. Otherwise a retried chunk could be stored after a later one. */
function sequentially(send: ChunkedSenderDeps["send"]): ChunkedSenderDeps["send"] {
  let last: Promise<void> = Promise.resolve();
  return (messages, first) => {
    last = last.then(() => send(messages, first));
    return last;
  };
}

/** After a failure, no later chunk with a slot or a key is sent, because the caller may repeat the failed one. */
function inSlotAndKeyOrder(send: ChunkedSenderDeps["send"]): ChunkedSenderDeps["send"] {
  const turns = new Turns();
  let failure: { readonly error: unknown; readonly first: number } | undefined;
  return async (messages, first) => {
    const turn = takeSendTurn(turns, messages);
    try {
      if (turn?.mustWait() === true) await turn.ready;
      if (turn !== undefined && failure !== undefined && failure.first < first) throw failure.error;
      await send(messages, first);
    } catch (error) {
      if (failure === undefined || first < failure.first) failure = { error, first };
      throw error;
    } finally {
      turn?.end();
    }
  };
}

function sentOf(result: Extract<HotSendResponse["results"][number], { ok: true }>): Sent {
  const { messageId, sequence, duplicate, replaced, matched, unrepaired } = result;
  if (unrepaired !== undefined) {
    const flags = { ...(duplicate && { duplicate }), ...(replaced && { replaced }) };
    return { messageId, sequence, unrepaired, ...flags };
  }
  if (matched !== undefined)
    return { messageId, sequence, matched, ...(duplicate && { duplicate }) };
  if (replaced === true) return { messageId, sequence, replaced };
  return duplicate === true ? { messageId, sequence, duplicate } : { messageId, sequence };
}

function unrepairedIn({ results }: HotSendResponse): readonly number[] {
  let places: readonly number[] = [];
  for (const each of results)
    if (each.ok && each.unrepaired !== undefined) places = places.concat(each.unrepaired);
  return places;
}

function unlessEmpty(unrepaired: readonly number[]): Pick<SendBatchResult, "unrepaired"> {
  return unrepaired.length === 0 ? {} : { unrepaired: [...unrepaired].sort((a, b) => a - b) };
}

type BatchCounts = Pick<SendBatchResult, "duplicates" | "replaced" | "unmatched">;

function unlessZero({ duplicates, replaced, unmatched }: Required<BatchCounts>): BatchCounts {
  return {
    ...(duplicates > 0 && { duplicates }),
    ...(replaced > 0 && { replaced }),
    ...(unmatched > 0 && { unmatched }),
  };
}

/** Adds the progress so far to the error that ended `sendBatch`, so that the caller can resume from there. */
function endedEarly(
  error: KQueueyError,
  reached: { readonly sent: number; readonly firstFailed: number },
): KQueueyError {
  const { code, message } = error;
  const text = `${message}; ${reached.sent} messages were stored`;
  return new KQueueyError(code, text, { details: { ...reached, ...error.details }, cause: error });
}

function batchError(
  first: SendFailure,
  accepted: Pick<SendBatchResult, "sent" | "duplicates">,
  failures: readonly SendFailure[],
): KQueueyError {
  const { code, message, details } = first.error;
  const failed = failures.length;
  const text = `${failed} of ${accepted.sent + failed} messages were not stored; message ${first.index}: ${message}`;
  return new KQueueyError(code, text, {
    details: { ...details, ...accepted, failed, firstFailed: first.index },
    cause: first.error,
  });
}
