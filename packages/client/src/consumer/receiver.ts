/**
 * Receives messages from one queue. Compatible long polls share one call.
 */
import {
  CLIENT_CAPS,
  decodeReceiveResponse,
  encodeReceiveRequest,
  type HotReceiveRequest,
  isFifoQueueName,
  METHOD,
  RELAXED_LIMITS,
  SPREAD_LEASE_MS_MIN,
} from "@kqueuey/contract";
import type { ReceiveOptions } from "../api/types.ts";
import type { Call } from "../rpc/call.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import type { EndSharedCall } from "../rpc/shared-calls.ts";
import { AbandonedReceives, mayHaveLeased } from "./abandoned-receives.ts";
import { DeliveredMessage, type DeliveryContext } from "./delivered-message.ts";
import { unpackMessages } from "./packed-message.ts";
import { SharedPolls } from "./shared-polls.ts";
import type { WorkerReporter } from "./worker-reporter.ts";

/** How much longer than its wait time a receive may take before it times out. */
const TRANSIT_MS = 10_000;
/**
 * The first poll of a queue's workers waits at most this long. Its response then reveals the queue's leader before the
 * pool closes the unused connection to that node.
 */
const FIRST_POLL_WAIT_MS = 1_250;

/**
 * How far a consumer may receive ahead of its handlers, according to the latest response: not at all (`limited`), a
 * little (`prioritized`) or freely, which is assumed before the first response.
 */
export type Pacing = "limited" | "prioritized" | "free";

/** How a worker polls. */
export interface WorkerPoll {
  /** Forces a separate call, for a worker that wants several concurrent polls. It is not retried if throttled. */
  readonly isUnshared: boolean;
  readonly kind: PollKind;
  /** A worker's one primary poll shares a small backlog with other workers. A batch handler's polls have no role. */
  readonly role?: "primary" | "spare" | undefined;
}

const PLAIN_RECEIVE: WorkerPoll = { isUnshared: false, kind: "ordinary" };

/**
 * An `ordinary` poll is like any receive. The caller of the other kinds claims last attempts, and the renewal thread
 * cancels a `returnable` poll if the main thread blocks.
 */
export type PollKind = "ordinary" | "claiming" | "returnable";

/** Implements `receive` for one queue. */
export class Receiver {
  readonly #context: DeliveryContext;
  readonly #rpc: RpcClient;
  readonly #ids: RequestIds;
  readonly #reporter: WorkerReporter;
  /** Shared polls by visibility timeout, kind and role. */
  readonly #shared = new Map<string, SharedPolls>();
  readonly #abandoned: AbandonedReceives;
  /** The length of the latest lease that was granted with the queue's visibility timeout. */
  #defaultLeaseMs: number | undefined;
  #pacing: Pacing = "free";
  #hasWorkerPolled = false;
  /** Whether the queue's visibility timeout is too short for a delayed reconnection, which is assumed at first. */
  #hasShortLeases = true;

  constructor(context: DeliveryContext, rpc: RpcClient, ids: RequestIds, reporter: WorkerReporter) {
    this.#context = context;
    this.#rpc = rpc;
    this.#ids = ids;
    this.#reporter = reporter;
    this.#abandoned = new AbandonedReceives(context.receipts, rpc);
  }

  receive(options: ReceiveOptions, poll: WorkerPoll = PLAIN_RECEIVE): Promise<DeliveredMessage[]> {
    if (poll.isUnshared) return this.#receive(options, poll);
    const { maxMessages = 1, waitMs = 0, maxBytes, attemptId, visibilityTimeoutMs } = options;
    // FIFO receives are never shared, because one response could give messages of the same group to two callers.
    const isPlain = maxBytes === undefined && attemptId === undefined;
    if (!isPlain || isFifoQueueName(this.#context.queue)) return this.#receiveAlone(options, poll);
    if (!isShareable(maxMessages, 1, RELAXED_LIMITS.batchEntries.max / 10)) {
      return this.#receiveAlone(options, poll);
    }
    if (!isShareable(waitMs, 1, RELAXED_LIMITS.receiveWaitMs.max))
      return this.#receive(options, poll);
    const { signal, timeoutMs } = options;
    return this.#sharedWith(visibilityTimeoutMs, poll).poll(
      { maxMessages, waitMs },
      { signal, timeoutMs },
    );
  }

  get pacing(): Pacing {
    return this.#pacing;
  }

  get isDrained(): boolean {
    return this.#abandoned.isDrained;
  }

  /** Resolves when all cancelled calls have ended and any messages that they received have been released. */
  drained(): Promise<void> {
    return this.#abandoned.drained();
  }

  #sharedWith(visibilityTimeoutMs: number | undefined, poll: WorkerPoll): SharedPolls {
    const key = `${visibilityTimeoutMs} ${poll.kind} ${poll.role}`;
    let shared = this.#shared.get(key);
    if (shared === undefined) {
      // A program that keeps using new timeouts gains nothing from this cache.
      if (CLIENT_CAPS.sharedPolls(this.#shared.size)) this.#shared.clear();
      shared = new SharedPolls({
        timers: this.#context.timers,
        receive: (request, signal) =>
          this.#receive({ visibilityTimeoutMs, signal, ...request }, poll),
        releaseUnprocessed: (messages) => this.#abandoned.release(messages),
      });
      this.#shared.set(key, shared);
    }
    return shared;
  }

  /** A retry is empty at once if the leases of the lost response have ended. A new call then waits for the rest. */
  async #receiveAlone(options: ReceiveOptions, poll: WorkerPoll): Promise<DeliveredMessage[]> {
    const { timers } = this.#context;
    const startedMs = timers.nowMs();
    const response = { wasLost: false };
    const messages = await this.#receive(options, poll, response);
    if (messages.length > 0 || !response.wasLost) return messages;
    const elapsedMs = Math.ceil(timers.nowMs() - startedMs);
    const { waitMs = 0, timeoutMs } = options;
    if (elapsedMs >= Math.min(waitMs, timeoutMs ?? waitMs)) return messages;
    const rest = { waitMs: waitMs - elapsedMs, timeoutMs: timeoutMs && timeoutMs - elapsedMs };
    return this.#receiveAlone({ ...options, ...rest }, poll);
  }

  #receive(
    options: ReceiveOptions,
    poll: WorkerPoll,
    response?: { wasLost: boolean },
  ): Promise<DeliveredMessage[]> {
    const { queue, timers } = this.#context;
    const { visibilityTimeoutMs, waitMs, attemptId, signal } = options;
    const isLongPoll = waitMs !== 0;
    const isWorkerPoll = poll !== PLAIN_RECEIVE;
    const endsMs = timers.nowMs() + (waitMs ?? 0);
    // Recomputed for each attempt. It stays at least 1 ms, because 0 would turn a long poll into a short poll.
    const waitLeft = (maxMs = 0) =>
      waitMs && Math.min(waitMs, maxMs, Math.max(1, Math.ceil(endsMs - timers.nowMs())));
    const request = this.#requestOf(options, poll);
    // The queue's default wait time is unknown here, so assume the maximum.
    const longestMs = (waitMs ?? RELAXED_LIMITS.receiveWaitMs.max) + TRANSIT_MS;
    let lostAtMs: number | undefined;
    let endPoll: EndSharedCall | undefined;
    const readLate = (bytes: Uint8Array, start: number) =>
      this.#decode(bytes, start, timers.nowMs());
    const call: Call<DeliveredMessage[]> = {
      method: METHOD.receive,
      queue,
      partitionKey: "",
      mutates: true,
      isLongPoll,
      mayDelayFailover: isWorkerPoll && this.#outlastsDelay(visibilityTimeoutMs),
      seeksLeader: false,
      isOptional: poll.isUnshared,
      permitTimeoutMs: isLongPoll ? longestMs : undefined,
      begin: () => {
        request.requestId = this.#ids.next();
        request.firstAttempt = true;
        lostAtMs = undefined;
        call.partitionKey = request.requestId;
        if (poll.kind === "returnable") endPoll = this.#share(request);
      },
      // Whether the long poll may be cancelled and sent again later, to let another poll run. It may not if it has an
      // attempt id, because the second request would get the same messages that the cancelled request is releasing.
      mayYieldPermit: () =>
        waitMs !== undefined && attemptId === undefined && timers.nowMs() < endsMs,
      write: (writer) => {
        call.seeksLeader = isWorkerPoll && !this.#hasWorkerPolled && this.#rpc.knowsSeveralNodes;
        this.#hasWorkerPolled ||= isWorkerPoll;
        request.waitMs = waitLeft(call.seeksLeader ? FIRST_POLL_WAIT_MS : waitMs);
        const report = this.#reporter.forReceive(!request.firstAttempt);
        encodeReceiveRequest(writer, report === undefined ? request : { report, ...request });
        request.firstAttempt = false;
      },
      read: (bytes, start, { roundTripMs, isLate }) => {
        if (isLate === true) return readLate(bytes, start);
        const messages = this.#decode(bytes, start, timers.nowMs() - roundTripMs, endPoll);
        if (messages.length === 0) endPoll?.();
        if (response !== undefined) response.wasLost = lostAtMs !== undefined;
        if (lostAtMs !== undefined) this.#restoreLeaseLength(messages, request);
        else if (visibilityTimeoutMs === undefined)
          this.#defaultLeaseMs = messages[0]?.leaseMs ?? this.#defaultLeaseMs;
        return messages;
      },
      attemptFailed: (error) => {
        if (mayHaveLeased(error)) lostAtMs = timers.nowMs();
      },
      abandoned: () => {
        const leaseMs = visibilityTimeoutMs ?? this.#defaultLeaseMs;
        return this.#abandoned.add({
          request: { ...request },
          read: readLate,
          lostAtMs,
          leaseMs,
          endPoll,
        });
      },
    };
    const timeoutMs = options.timeoutMs ?? (isLongPoll ? undefined : longestMs);
    return this.#rpc.call(call, { signal, timeoutMs });
  }

  /** The response to a poll may be lost with its node, and the retry must then fetch the leases before they end. */
  #outlastsDelay(leaseMs: number | undefined): boolean {
    return leaseMs === undefined ? !this.#hasShortLeases : leaseMs >= SPREAD_LEASE_MS_MIN;
  }

  #requestOf(
    { maxMessages = 1, visibilityTimeoutMs, maxBytes, attemptId, waitMs }: ReceiveOptions,
    { kind, role }: WorkerPoll,
  ) {
    return {
      queue: this.#context.queue,
      maxMessages,
      visibilityTimeoutMs,
      maxBytes,
      attemptId,
      bodiesAsData: true,
      packed: true,
      packedMetadata: true,
      firstAttempt: true,
      claimsLastAttempts: kind !== "ordinary",
      pollRole: role,
      worker: this.#reporter.name,
      requestId: "",
      waitMs,
    };
  }

  /** Stores the request with which the renewal thread cancels a poll if the main thread blocks. */
  #share(request: HotReceiveRequest): EndSharedCall | undefined {
    const calls = this.#context.sharedCalls?.();
    if (calls === undefined) return undefined;
    const { queue, maxMessages, visibilityTimeoutMs, maxBytes, worker, requestId } = request;
    const repetition = {
      queue,
      maxMessages,
      visibilityTimeoutMs,
      maxBytes,
      worker,
      requestId,
      claimsLastAttempts: true,
      pollRole: "replay",
      waitMs: 0,
      bodiesAsData: true,
    };
    return calls.add("Receive", Buffer.from(JSON.stringify(repetition)));
  }

  #decode(
    bytes: Uint8Array,
    start: number,
    respondedMs: number,
    endPoll?: EndSharedCall,
  ): DeliveredMessage[] {
    const response = decodeReceiveResponse(bytes, start);
    const { messages, packed, pacing, discardsStacks, requiresClaims = false } = response;
    const all = packed === undefined ? messages : unpackMessages(packed);
    if (pacing === "limited" || pacing === "prioritized") this.#pacing = pacing;
    else if (all.length > 0) this.#pacing = "free";
    this.#hasShortLeases = response.hasShortLeases === true;
    this.#context.receipts.isLimited = this.#pacing === "limited";
    if (all.length > 0)
      this.#context.discardedStacksAtMs = discardsStacks ? respondedMs : undefined;
    const isEndAwaited =
      response.isEndAwaited === true || this.#context.reportsAwaitedEnds?.() !== true;
    const grant = { requiresClaims, isEndAwaited, endPoll };
    const delivered = all.map(
      (hot) => new DeliveredMessage(hot, this.#context, respondedMs, grant),
    );
    markAttempts(delivered, response);
    return delivered;
  }

  /** The response to a retry may state only the rest of an earlier lease, but renewals should request a whole one. */
  #restoreLeaseLength(messages: readonly DeliveredMessage[], request: HotReceiveRequest): void {
    const leaseMs = request.visibilityTimeoutMs ?? this.#defaultLeaseMs ?? 0;
    for (const message of messages) message.leaseMs = Math.max(message.leaseMs, leaseMs);
  }
}

function markAttempts(
  messages: readonly DeliveredMessage[],
  response: ReturnType<typeof decodeReceiveResponse>,
): void {
  const { lastAttempts, suspects, crashedTwice, requiresClaims = false } = response;
  for (const index of crashedTwice ?? []) {
    const message = messages[index];
    if (message !== undefined) message.turn = "shared";
  }
  for (const index of lastAttempts ?? []) {
    const message = messages[index];
    if (message === undefined) continue;
    message.isLastAttempt = true;
    message.needsClaim = requiresClaims;
    if (suspects?.includes(index) === true) message.turn = "exclusive";
  }
}

function isShareable(value: number, min: number, max: number): boolean {
  return Number.isInteger(value) && value >= min && value <= max;
}
