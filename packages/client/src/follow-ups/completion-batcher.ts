/**
 * Sends the completions of one queue. A completion acknowledges a message, stores its result and sends its follow-up
 * messages. Concurrent completions share a `CompleteBatch` call, and a single one is sent at once as `Complete`.
 *
 * - Each completion has its own request id, which means the same in both calls. A completion that
 *   its batch leaves undecided is therefore repeated alone, and takes effect once even if the batch has applied it.
 * - A batch that only ends handlers also has a request id of its own, so that the node can store it as one request. A
 *   completion that it has stored is `gone` when it is repeated alone, which a worker treats like a tombstone's outcome.
 * - The completions of a batch have the same Raft group and the same targets. The response waits for all of them, so an
 *   unavailable partition or target would otherwise delay unrelated jobs.
 * - Completions that share a target slot or FIFO group take effect in the order of their turns.
 * - The completions of workers are retried until the cluster answers, so they share no batch with those that time out.
 */

import {
  CLIENT_CAPS,
  decodeCompleteBatchResponse,
  decodeCompleteResponse,
  encodeCompleteBatchRequest,
  encodeCompleteRequest,
  groupOfReceipt,
  type HotCompletion,
  KQueueyError,
  METHOD,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { CallOptions } from "../api/types.ts";
import { Batcher, type BatcherConfig } from "../async/batcher.ts";
import { PendingCalls } from "../async/pending-calls.ts";
import type { RoundTripMeter } from "../async/round-trip-meter.ts";
import { Semaphore } from "../async/semaphore.ts";
import type { Turn } from "../async/turns.ts";
import { newFeatureOfMessages } from "../producer/job-options.ts";
import { type Call, hasActiveHolder } from "../rpc/call.ts";
import { knownOutcome } from "../rpc/known-outcome.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import { isRefusal, RETRYABLE_CODES } from "../rpc/running-call.ts";
import { timeLeft, timeoutError, withDeadline } from "../rpc/with-deadline.ts";
import type {
  CompletionOutcome,
  CompletionRequest,
  FollowUps,
  ResultFields,
} from "./completion.ts";
import { HeldCompletions } from "./held-completions.ts";

/** A completion whose caller is waiting. */
interface Entry extends CompletionRequest {
  readonly requestId: HotCompletion["requestId"];
  wait: "begun" | "overdue" | undefined;
  readonly group: number;
  resolve(outcome: CompletionOutcome): void;
  reject(error: unknown): void;
}

/** The history of a batch, which its entries continue if they are repeated. */
interface SentBatch {
  readonly startedMs: number;
  /** Whether an attempt has ended with an unknown outcome. */
  isUncertain: boolean;
}

const BATCHES: BatcherConfig = {
  maxEntries: RELAXED_LIMITS.batchEntries.max,
  maxBytes: 1_048_576,
  lingerMs: 20,
  // A call that waits must not hold back later ones. The client's permits limit the calls, so entries only linger here.
  maxInFlight: Number.POSITIVE_INFINITY,
  maxPendingBytes: Number.POSITIVE_INFINITY,
};
/** Each entry, message and attribute adds this size, which keeps a batch below the limit on a request's fields. */
const OVERHEAD_BYTES = 256;
/** How many entries of one queue are repeated at a time, so that a blocked queue leaves permits for other queues. */
const REPEATS_MAX = 64;
const OUTCOMES = ["effective", "gone", "stale"] as const;

/** Batches the completions of one queue. */
export class CompletionBatcher {
  /** The acknowledgements and releases that a closing client waits for, besides those in the receipts' batchers. */
  readonly pending: PendingCalls = new PendingCalls();
  readonly #queue: string;
  readonly #rpc: RpcClient;
  readonly #ids: RequestIds;
  readonly #roundTrip: RoundTripMeter;
  readonly #batchers = new Map<string, Batcher<Entry>>();
  readonly #repeats = new Semaphore(REPEATS_MAX);
  readonly #held: HeldCompletions<Entry>;
  #isFlushScheduled = false;

  constructor(queue: string, rpc: RpcClient, ids: RequestIds, roundTrip: RoundTripMeter) {
    this.#queue = queue;
    this.#rpc = rpc;
    this.#ids = ids;
    this.#roundTrip = roundTrip;
    this.#held = new HeldCompletions(rpc, (entry) => {
      this.#batcherOf(entry).add(entry, sizeOf(entry));
      this.flushOnNextTick();
    });
  }

  /** Fixes the position of a completion among the others. The caller ends the turn after its last attempt. */
  takeTurn(followUps: FollowUps | undefined): Turn | undefined {
    return followUps && this.#rpc.completionTurns.take(followUps.orderKeys);
  }

  nextRequestId(): string {
    return this.#ids.next();
  }

  /** Completes a delivery. A caller with its own signal or timeout gets its own call. */
  complete(request: CompletionRequest, options: CallOptions = {}): Promise<CompletionOutcome> {
    return new Promise((resolve, reject) => {
      const { receiptHandle, result, omissionReason, followUps, holder, handler, turn } = request;
      const group = groupOfReceipt(receiptHandle);
      const requestId = request.requestId ?? this.nextRequestId();
      const entry = {
        receiptHandle,
        result,
        omissionReason,
        followUps,
        holder,
        handler,
        turn,
        wait: undefined,
        requestId,
        group,
        resolve,
        reject,
      };
      if (options.signal === undefined && options.timeoutMs === undefined)
        this.#batcherOf(entry).add(entry, sizeOf(request));
      else this.#sendInTurn(entry, options).catch(reject);
    });
  }

  /** Completes a delivery at the application's request, in the next turn. A closing client waits for the outcome. */
  completeInTurn(
    { receiptHandle, holder }: Pick<CompletionRequest, "receiptHandle" | "holder">,
    { result, omissionReason }: ResultFields,
    followUps: FollowUps | undefined,
    options: CallOptions,
  ): Promise<CompletionOutcome> {
    const turn = this.takeTurn(followUps);
    const run = async (): Promise<CompletionOutcome> => {
      const request = {
        receiptHandle,
        turn,
        holder: options.timeoutMs === undefined ? holder : undefined,
        result,
        omissionReason,
        followUps: (await followUps?.all()) ?? [],
      };
      return this.complete(request, options);
    };
    return this.pending.add(run().finally(() => turn?.end()));
  }

  /** Sends the lingering completions now. */
  flush(): void {
    for (const batcher of this.#batchers.values()) batcher.flush();
  }

  /** Flushes after pending promises have run, so that the handlers that are ending together share a batch. */
  flushOnNextTick(): void {
    if (this.#isFlushScheduled || this.#batchers.size === 0) return;
    this.#isFlushScheduled = true;
    process.nextTick(() => {
      this.#isFlushScheduled = false;
      this.flush();
    });
  }

  #batcherOf(entry: Entry): Batcher<Entry> {
    const key = `${entry.group} ${hasActiveHolder(entry)} ${targetsOf(entry)}`;
    let batcher = this.#batchers.get(key);
    if (batcher !== undefined) return batcher;
    if (CLIENT_CAPS.completionBatchers(this.#batchers.size)) {
      this.flush();
      this.#batchers.clear();
    }
    batcher = new Batcher(this.#rpc.timers, BATCHES, this.#start);
    this.#batchers.set(key, batcher);
    return batcher;
  }

  /** A call that is being retried counts as done, so that later entries do not linger behind it. */
  readonly #start = (batched: readonly Entry[], done: () => void): void => {
    const entries = this.#held.admit(batched);
    const [first] = entries;
    if (first === undefined) done();
    else if (entries.length === 1)
      void this.#sendAlone(first, {}, { attemptFailed: done }).then(done);
    else this.#sendBatch(entries, done);
  };

  #sendBatch(entries: readonly Entry[], done: () => void): void {
    const batch: SentBatch = { startedMs: this.#rpc.timers.nowMs(), isUncertain: false };
    const requestId = entries.every(({ handler }) => handler) ? this.nextRequestId() : "";
    const call: Call<readonly (string | KQueueyError)[]> = {
      method: METHOD.completeBatch,
      queue: this.#queue,
      partitionKey: entries[0]?.group ?? 0,
      mutates: true,
      isLongPoll: false,
      newFeature: newFeatureOf(entries),
      write: (writer) => encodeCompleteBatchRequest(writer, this.#queue, entries, requestId),
      read: decodeCompleteBatchResponse,
      persists: () => entries.some(hasActiveHolder),
      attemptFailed: (error) => {
        recordFailure(error);
        done();
      },
    };
    const recordFailure = (error: KQueueyError): void => {
      batch.isUncertain ||= hasUnknownOutcome(error);
      // The joint command may also have been applied if the node then failed on an entry that it completed alone.
      if (!batch.isUncertain && error.code !== "INTERNAL") return;
      for (const { handler } of entries) if (handler !== undefined) handler.mayBeCompleted = true;
    };
    this.#roundTrip.measure(this.#rpc.call(call, {})).then(
      (outcomes) => {
        done();
        entries.forEach((entry, index) => {
          const outcome = outcomes[index] ?? "";
          if (typeof outcome !== "string" && RETRYABLE_CODES.has(outcome.code))
            void this.#repeat(entry, batch, outcome);
          else settle(entry, outcome);
        });
      },
      (thrown: unknown) => {
        done();
        const error = KQueueyError.from(thrown);
        recordFailure(error);
        // The call has retried a transient error until its timeout. Any other error may be due to a single entry.
        for (const entry of entries) {
          if (RETRYABLE_CODES.has(error.code)) entry.reject(error);
          else void this.#repeat(entry, batch, error);
        }
      },
    );
  }

  /** Sends an entry alone, in the time that its batch has left. The time of a worker's entry starts again. */
  async #repeat(entry: Entry, batch: SentBatch, error: KQueueyError): Promise<void> {
    const { timers, timeoutMs } = this.#rpc;
    const isUncertain = batch.isUncertain || hasUnknownOutcome(error);
    const uncertainSinceMs = isUncertain ? batch.startedMs : undefined;
    const giveUp = (): void =>
      entry.reject(
        !isUncertain && RETRYABLE_CODES.has(error.code) ? error : timeoutError(timeoutMs),
      );
    // A predecessor may wait through an outage, which must not use up the time of a worker's entry.
    if (hasActiveHolder(entry)) await entry.turn?.ready;
    const endsMs = (hasActiveHolder(entry) ? timers.nowMs() : batch.startedMs) + timeoutMs;
    const persists = hasActiveHolder(entry) && !isRefusal(error);
    let isOverdue = false;
    // The permits may all belong to calls that have no timeout.
    const cancelTimeout = timers.schedule(Math.max(0, endsMs - timers.nowMs()), () => {
      isOverdue = !persists;
      if (isOverdue) giveUp();
    });
    const send = async (): Promise<void> => {
      cancelTimeout();
      const leftMs = persists ? timeoutMs : Math.ceil(endsMs - timers.nowMs());
      if (leftMs > 0 && !isOverdue)
        await this.#sendAlone(entry, { timeoutMs: leftMs }, { uncertainSinceMs });
      else giveUp();
    };
    // The predecessors that shared the batch may have to be repeated too, for which they need the permits.
    await entry.turn?.ready;
    await withPermit(this.#repeats, () => withPermit(this.#rpc.repeats, send)).catch(giveUp);
    cancelTimeout();
  }

  /** Sends an entry alone. The wait for its turn counts against the caller's timeout. */
  async #sendInTurn(entry: Entry, options: CallOptions): Promise<void> {
    const { turn } = entry;
    if (turn?.mustWait() !== true) return this.#sendAlone(entry, options);
    const { timers } = this.#rpc;
    const { signal, timeoutMs = this.#rpc.timeoutMs } = options;
    const endsMs = timers.nowMs() + timeoutMs;
    const limits = hasActiveHolder(entry) ? options : { signal, timeoutMs };
    await withDeadline(timers, limits, (resolve) => void turn.ready.then(resolve));
    return this.#sendAlone(entry, { signal, timeoutMs: timeLeft([{ endsMs }], timers.nowMs()) });
  }

  /** Resolves when the entry has been settled, and never rejects. */
  #sendAlone(
    entry: Entry,
    options: CallOptions,
    retries: Pick<Call<unknown>, "attemptFailed" | "uncertainSinceMs"> = {},
  ): Promise<void> {
    const call: Call<string | KQueueyError> = {
      method: METHOD.complete,
      queue: this.#queue,
      partitionKey: entry.group,
      mutates: true,
      isLongPoll: false,
      newFeature: newFeatureOf([entry]),
      write: (writer) => encodeCompleteRequest(writer, this.#queue, entry),
      read: decodeCompleteResponse,
      persists: () => hasActiveHolder(entry),
      ...retries,
    };
    const response = this.#roundTrip.measure(this.#rpc.call(call, options));
    return response.then((outcome) => settle(entry, outcome), entry.reject);
  }
}

function newFeatureOf(entries: readonly Entry[]): Call<unknown>["newFeature"] {
  const messages = [];
  for (const { followUps } of entries) for (const { message } of followUps) messages.push(message);
  return newFeatureOfMessages(messages);
}

function sizeOf({ result, omissionReason, followUps }: CompletionRequest): number {
  let bytes = OVERHEAD_BYTES + ((result ?? omissionReason)?.length ?? 0);
  for (const { message } of followUps)
    bytes += message.bytes + OVERHEAD_BYTES * (1 + (message.attributes?.length ?? 0));
  return bytes;
}

function targetsOf({ followUps }: Entry): string {
  if (followUps.length <= 1) return followUps[0]?.name ?? "";
  return [...new Set(followUps.map(({ name }) => name))].sort().join(" ");
}

function hasUnknownOutcome({ code }: KQueueyError): boolean {
  return code === "OUTCOME_UNKNOWN" || code === "DEADLINE_EXCEEDED";
}

async function withPermit(permits: Semaphore, run: () => Promise<void>): Promise<void> {
  await new Promise<void>((resolve) => permits.acquire(resolve));
  await run().finally(() => permits.release());
}

function settle(entry: Entry, outcome: string | KQueueyError): void {
  try {
    if (typeof outcome === "string") entry.resolve(knownOutcome(outcome, OUTCOMES));
    else entry.reject(outcome);
  } catch (error) {
    entry.reject(error);
  }
}
