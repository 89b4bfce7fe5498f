/**
 * The object that `client.queue(name)` returns. It validates each call's options and delegates to the queue's producer,
 * receiver, receipt batcher and workers.
 */

import { isFifoQueueName, isRecord, RELAXED_LIMITS } from "@kqueuey/contract";
import type { Admin } from "./admin/admin.ts";
import { QueueCalls } from "./admin/queue-calls.ts";
import type { NewMessage } from "./api/new-message.ts";
import type { MessageHandler, QueueHandle } from "./api/queue-handle-types.ts";
import type { QueueDescription } from "./api/queue-types.ts";
import type {
  CallOptions,
  ExtendOptions,
  Message,
  MessagesOptions,
  Receipt,
  ReceiptOutcome,
  ReceiveOptions,
  ReleaseOptions,
  SendBatchOptions,
  SendBatchResult,
  Sent,
  WorkerHandle,
  WorkOptions,
} from "./api/types.ts";
import { allSettledOrThrow } from "./async/all-settled.ts";
import type { BatcherConfig } from "./async/batcher.ts";
import { noop } from "./async/noop.ts";
import { retainOwner } from "./async/retain-owner.ts";
import type { ProcessIdentity } from "./connections/process-identity.ts";
import { DeliveredMessage } from "./consumer/delivered-message.ts";
import { type ReceiptRef, releaseAction } from "./consumer/receipt-operation.ts";
import { extendArguments, releaseArguments } from "./consumer/receipt-options.ts";
import { Receipts } from "./consumer/receipts.ts";
import { Receiver } from "./consumer/receiver.ts";
import { WorkerReporter } from "./consumer/worker-reporter.ts";
import { BaseQueue } from "./handles/base-queue.ts";
import type { RenewalThread } from "./leases/renewal-thread.ts";
import { sendBatchInScope, sendInScope } from "./producer/joining-calls.ts";
import { Producer } from "./producer/producer.ts";
import { Results } from "./results/results.ts";
import type { RequestIds } from "./rpc/request-ids.ts";
import type { RpcClient } from "./rpc/rpc-client.ts";
import { withDeadline } from "./rpc/with-deadline.ts";
import { Schedules } from "./schedules/schedules.ts";
import type { Tracing } from "./tracing/tracing.ts";
import {
  CALL_RULES,
  checkedLater,
  checkLease,
  checkOptions,
  EXTEND_RULES,
  integerInRange,
  invalidValue,
  isFunction,
  isId,
  isLease,
  isWait,
  oneOf,
  RELEASE_RULES,
  type RulesOf,
} from "./validation/arguments.ts";
import type { DataSchema, InvalidMessage } from "./validation/data-schema.ts";
import { withoutIndex } from "./validation/unknown-options.ts";
import { batchDefinitionOf } from "./worker/batches/batch-handler.ts";
import { DeadLetters } from "./worker/dead-letters.ts";
import { iterateMessages } from "./worker/message-iterator.ts";
import { QueueWorker, type WorkerDeps } from "./worker/worker.ts";

/** How long closing the client waits for a node to confirm the cancellation of a poll. */
const LAST_POLL_MS = 1_000;

/** How long a worker's acknowledgements (tombstones) may be deferred to share a batch, if responses are fast. */
const TOMBSTONE_DEFER_MS = 10;
const { receiveMessages, receiveBytes } = RELAXED_LIMITS;
const RECEIVE: RulesOf<ReceiveOptions> = {
  ...CALL_RULES,
  maxMessages: integerInRange({ min: 0, max: receiveMessages.max }),
  visibilityTimeoutMs: isLease,
  waitMs: isWait,
  maxBytes: integerInRange(receiveBytes),
  attemptId: isId,
};
const MESSAGES: RulesOf<MessagesOptions> = {
  prefetch: checkedLater,
  visibilityTimeoutMs: isLease,
  waitMs: checkedLater,
  signal: CALL_RULES.signal,
};
const WORK: RulesOf<WorkOptions> = {
  concurrency: checkedLater,
  ...MESSAGES,
  handlerTimeoutMs: checkedLater,
  blockedMaxMs: checkedLater,
  retry: checkedLater,
  retryDelayMs: isFunction,
  invalidData: oneOf("retry", "dead-letter"),
  errorText: isFunction,
  onError: isFunction,
  stopTimeoutMs: checkedLater,
};

/** What the queue handles of one client share. */
export interface QueueDeps {
  readonly admin: Admin;
  readonly batch: BatcherConfig;
  /**
   * The thread that renews leases while the event loop is blocked. Undefined with a custom transport, whose cluster
   * another thread may not be able to reach.
   */
  readonly renewalThread: RenewalThread | undefined;
  readonly identity: ProcessIdentity;
  readonly cluster: { readonly clusterIdentity: string; readonly statedSpreadMs: number };
  /** The name of the process in the stack simulator, whose clock always advances. */
  readonly simulatedProcess: string | undefined;
  /** Returns a number in [0, 1). */
  random(): number;
  /** Undefined if tracing is off. */
  readonly tracing: Tracing | undefined;
  /** The workers that have not stopped yet. */
  readonly workers: Set<QueueWorker>;
  /** Whether the cluster counts the interruptions of a job. */
  countsInterruptions(): boolean;
  /** Whether the cluster reports that other messages may be waiting for received ones to end. */
  reportsAwaitedEnds(): boolean;
  describe(queue: string): Promise<Pick<QueueDescription, "attributes">>;
}

/** Prepares received messages, for example by validating them, before the application sees them. */
export type PrepareMessages = (messages: DeliveredMessage[]) => Promise<DeliveredMessage[]>;

/** The implementation of `QueueHandle` without a schema. `TypedQueue` wraps it. */
export class ClientQueue extends BaseQueue implements QueueHandle {
  readonly name: string;
  readonly #producer: Producer;
  readonly #receipts: Receipts;
  readonly #receiver: Receiver;
  readonly #deps: WorkerDeps;
  readonly #tracing: Tracing | undefined;
  readonly #workers: Set<QueueWorker>;

  constructor(
    name: string,
    rpc: RpcClient,
    ids: RequestIds,
    { admin, batch, renewalThread, random, tracing, workers, ...others }: QueueDeps,
  ) {
    const calls = new QueueCalls(name, admin, ids, rpc.timers);
    // Do not defer acknowledgements on a FIFO queue, where the group's next message must wait for them. Do not defer
    // them with a custom transport either, because a test's virtual clock may never advance.
    const isFifo = isFifoQueueName(name);
    const mayDefer = (renewalThread ?? others.simulatedProcess) !== undefined && !isFifo;
    const reporter = new WorkerReporter(name, { rpc, ...others });
    const deferMs = mayDefer ? TOMBSTONE_DEFER_MS : 0;
    const receipts = new Receipts(name, rpc, ids, { deferMs, reporter });
    const { completions } = receipts;
    super({
      calls,
      completions,
      results: new Results(name, rpc),
      schedules: new Schedules(calls),
      tracing,
      runningJobs: () => [...workers].flatMap((worker) => worker.runningJobs(name)),
    });
    this.name = name;
    this.#workers = workers;
    this.#tracing = tracing;
    this.#producer = new Producer(name, {
      kind: "queue",
      rpc,
      ids,
      batch,
      tracing,
      readPartitions: async () => (await others.describe(name)).attributes.partitions,
    });
    this.#receipts = receipts;
    retainOwner(this, this.#producer, receipts, completions);
    const { timers } = rpc;
    const context = {
      queue: name,
      receipts: this.#receipts,
      timers,
      sharedCalls: () => renewalThread?.calls,
      reportsAwaitedEnds: others.reportsAwaitedEnds,
    };
    this.#receiver = new Receiver(context, rpc, ids, reporter);
    this.#deps = {
      queue: name,
      timers,
      leaseOwners: new Set(),
      receiver: this.#receiver,
      receipts: this.#receipts,
      reporter,
      renewalThread,
      isFifo,
      random,
      spreadMs: () => others.cluster.statedSpreadMs,
      tracing,
      countsInterruptions: others.countsInterruptions,
      pacing: () => this.#receiver.pacing,
      describe: () => others.describe(name),
      clientLoad: rpc,
      isClosed: () => rpc.closed,
      deadLetters: new DeadLetters(name, { timers, ...others }),
    };
  }

  send(message: NewMessage, options?: CallOptions, list?: unknown): Promise<Sent> {
    const own = list === undefined ? options : withoutIndex(options, list);
    // Most messages are no parents, and their sends must not allocate a closure.
    if (typeof message !== "object" || message === null || !("children" in message))
      return this.#producer.send(message, own);
    return sendInScope(message, () => this.#producer.send(message, own));
  }

  sendTyped(schema: DataSchema, message: NewMessage, options?: CallOptions): Promise<Sent> {
    return sendInScope(message, () => this.#producer.sendTyped(schema, message, options));
  }

  serialise(message: NewMessage): NewMessage {
    return message;
  }

  sendBatch(
    messages: Iterable<NewMessage> | AsyncIterable<NewMessage | InvalidMessage>,
    options: SendBatchOptions = {},
  ): Promise<SendBatchResult> {
    return sendBatchInScope(messages, () => this.#producer.sendBatch(messages, options));
  }

  async receive(given: ReceiveOptions = {}): Promise<DeliveredMessage[]> {
    const options = checkOptions("receive", given, RECEIVE);
    return this.#receiver.receive(options);
  }

  async tombstone(
    receipts: readonly Receipt[],
    given: CallOptions = {},
  ): Promise<ReceiptOutcome[]> {
    const options = checkOptions("tombstone", given, CALL_RULES);
    const refs = refsOf(receipts);
    const found = this.withRunningJobs(receipts);
    if (!found.some(needsCompletion)) return this.#tombstonePlain(found, refs, options);
    // A handler may throw during the calls, after which its message no longer needs a completion.
    const isCompleted = found.map(needsCompletion);
    const plain = found.filter((_, at) => !isCompleted[at]);
    const tombstoned = this.#tombstonePlain(plain, refsOf(plain), options);
    const completed = found
      .filter(needsCompletion)
      .map(async (job) => ({ outcome: await job.completeWithoutResult(options) }));
    await allSettledOrThrow([tombstoned, ...completed]);
    const [ofPlain, ofCompleted] = [await tombstoned, await Promise.all(completed)];
    return isCompleted.flatMap<ReceiptOutcome>((each) =>
      (each ? ofCompleted : ofPlain).splice(0, 1),
    );
  }

  async #tombstonePlain(
    receipts: readonly Receipt[],
    refs: readonly ReceiptRef[],
    options: CallOptions,
  ): Promise<ReceiptOutcome[]> {
    for (const receipt of receipts)
      if (receipt instanceof DeliveredMessage && receipt.handler !== undefined)
        receipt.handler.isAcknowledged = true;
    const outcomes = await this.#receipts.all("tombstone", refs, { ms: 0 }, options);
    notifyEffective(receipts, outcomes, (message) => message.done(true));
    return outcomes;
  }

  async extend(
    receipts: readonly Receipt[],
    leaseMs: number,
    given: ExtendOptions = {},
  ): Promise<ReceiptOutcome[]> {
    const options = checkOptions("extend", given, EXTEND_RULES);
    const visibilityTimeoutMs = checkLease(leaseMs);
    const args = extendArguments(visibilityTimeoutMs, options);
    const sentMs = this.#deps.timers.nowMs();
    const outcomes = await this.#receipts.all("extend", refsOf(receipts), args, options);
    notifyEffective(receipts, outcomes, (message) => message.extended(visibilityTimeoutMs, sentMs));
    return outcomes;
  }

  async release(
    receipts: readonly Receipt[],
    given: ReleaseOptions = {},
  ): Promise<ReceiptOutcome[]> {
    const options = checkOptions("release", given, RELEASE_RULES);
    const args = releaseArguments(options);
    const outcomes = await this.#receipts.all(
      releaseAction(options),
      refsOf(receipts),
      args,
      options,
    );
    notifyEffective(receipts, outcomes, (message) => message.done(false));
    return outcomes;
  }

  /** `prepare` processes received messages before the handler sees them. */
  work(handler: MessageHandler, given: WorkOptions = {}, prepare?: PrepareMessages): WorkerHandle {
    if (typeof handler !== "function") {
      throw invalidValue("the handler", handler, "a function, such as async (message) => { … }");
    }
    const options = checkOptions("work", given, WORK);
    const traced = this.#tracing?.handler(handler) ?? handler;
    const worker = new QueueWorker(
      traced,
      options,
      this.#depsWith(prepare),
      batchDefinitionOf(handler),
    );
    this.#workers.add(worker);
    void worker.finished.then(() => this.#workers.delete(worker));
    return worker;
  }

  messages(
    given: MessagesOptions = {},
    prepare?: PrepareMessages,
  ): AsyncGenerator<Message, void, undefined> {
    const options = checkOptions("messages", given, MESSAGES);
    return iterateMessages(this.#depsWith(prepare), options);
  }

  #depsWith(prepare: PrepareMessages | undefined): WorkerDeps {
    if (prepare === undefined) return this.#deps;
    const { receiver, ...others } = this.#deps;
    let preparing: Promise<unknown> = Promise.resolve();
    const preparingReceiver: WorkerDeps["receiver"] = {
      receive: (options, poll) => {
        const messages = receiver.receive(options, poll).then(async (received) => {
          // The renewal thread must not return the messages if their validation blocks.
          received[0]?.grant?.endPoll?.();
          await prepare(received.filter(({ needsClaim }) => !needsClaim));
          return received;
        });
        // Discard the results, or this promise chain would retain every message ever received.
        preparing = Promise.all([preparing, messages.then(noop, noop)]).then(noop);
        return messages;
      },
      // Also wait for messages that are still being validated and have not reached the worker yet.
      drained: async () => void (await Promise.all([receiver.drained(), preparing])),
    };
    return { ...others, receiver: preparingReceiver, prepare };
  }

  /**
   * Flushes pending requests. Also releases the messages that `messages()` loops prefetched, or that cancelled
   * polls received.
   */
  async drain(): Promise<void> {
    for (const owner of this.#deps.leaseOwners) owner.shutDown();
    if (!this.#receiver.isDrained) {
      const { timers } = this.#deps;
      const whenDrained = (resolve: () => void): void =>
        void this.#receiver.drained().then(resolve);
      // If no node confirms the cancellation in time, any messages that the poll received are redelivered when their
      // leases expire.
      await withDeadline<void>(timers, { timeoutMs: LAST_POLL_MS }, whenDrained).catch(noop);
    }
    await Promise.all([this.#producer.idle(), this.#receipts.idle()]);
  }
}

function needsCompletion(receipt: Receipt): receipt is DeliveredMessage {
  return receipt instanceof DeliveredMessage && receipt.needsCompletion;
}

/** Calls `notify` for each message object whose operation took effect, so that its lease tracking stays correct. */
function notifyEffective(
  receipts: readonly Receipt[],
  outcomes: readonly ReceiptOutcome[],
  notify: (message: DeliveredMessage) => void,
): void {
  receipts.forEach((receipt, at) => {
    const isEffective = outcomes[at]?.outcome === "effective";
    if (isEffective && receipt instanceof DeliveredMessage) notify(receipt);
  });
}

function refsOf(receipts: readonly Receipt[]): ReceiptRef[] {
  if (!Array.isArray(receipts)) {
    throw invalidValue("the first argument", receipts, "an array of messages or receipt handles");
  }
  return receipts.map(receiptRefOf);
}

function receiptRefOf(receipt: Receipt, at: number): ReceiptRef {
  if (typeof receipt === "string") return receipt;
  if (receipt instanceof DeliveredMessage) return receipt.receipt;
  if (isRecord(receipt) && typeof receipt.receiptHandle === "string") return receipt.receiptHandle;
  throw invalidValue(`element ${at} of the array`, receipt, "a message or its receipt handle");
}
