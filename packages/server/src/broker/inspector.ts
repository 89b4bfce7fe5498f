/**
 * Implements the broker's read-only calls: peek, explain and queue statistics. It queries the leader of the queue's
 * Raft group, and converts internal ids and cluster times into names and durations.
 */
import type { GroupId, MonotonicMs } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { PeekOrder } from "@kqueuey/queue";
import { messageId, messageIdBytes, readBodyRecord } from "@kqueuey/queue";
import {
  type InspectedMessage,
  type InspectQuery,
  type InspectResult,
  QUEUE_STATS_SORTS,
  type QueueStatsRow,
} from "@kqueuey/replica";
import type { CallContext } from "./broker.ts";
import { callEngine, queueNotFound, unexpectedReply } from "./engine-call.ts";
import { buildExplanation } from "./explanation.ts";
import type {
  Explanation,
  InspectApi,
  PeekedMessage,
  PeekedPage,
  PeekedState,
  PeekQuery,
  QueueStats,
  QueueStatsPage,
  QueueStatsQuery,
} from "./inspect-api.ts";
import type { QueueCalls } from "./queue-calls.ts";
import { CATALOGUE, type QueueLocation } from "./queue-directory.ts";
import type { QueuePauses } from "./queues/queue-pauses.ts";

const ORDERS: Readonly<Record<PeekedState, PeekOrder>> = {
  next: "next",
  ready: "ready",
  delayed: "delayed",
  in_flight: "in-flight",
  all: "all",
  dead_letters: "all",
};
const NO_BYTES: Uint8Array = new Uint8Array(0);
/** The maximum number of queue names in a statistics query. The peer protocol counts them in 16 bits. */
const STATS_NAMES_MAX = 65_535;
/** No queue name is this long. Longer texts are cut to fit the peer protocol, and still match nothing. */
const UNMATCHABLE_LENGTH = 128;

type ResponseOf<Kind extends InspectResult["kind"]> = Extract<InspectResult, { kind: Kind }>;

/** The clocks that `Inspector` reads. */
export interface InspectorDeps {
  monotonicMs(): MonotonicMs;
  wallMs(): number;
}

/** Serves peek, explain and queue statistics. */
export class Inspector implements InspectApi {
  readonly #calls: QueueCalls;
  readonly #pauses: QueuePauses;
  readonly #deps: InspectorDeps;

  constructor(calls: QueueCalls, pauses: QueuePauses, deps: InspectorDeps) {
    this.#calls = calls;
    this.#pauses = pauses;
    this.#deps = deps;
  }

  async peekMessages(context: CallContext, queue: string, query: PeekQuery): Promise<PeekedPage> {
    const { state, ...rest } = query;
    const from = state === "dead_letters" ? await this.#deadLetterQueueOf(context, queue) : queue;
    return this.#calls.onQueue(context, from, async (location) => {
      const { queueId } = location;
      const query = { kind: "peek", queueId, order: ORDERS[state], ...rest } as const;
      const response = await this.#query(context, location, query);
      if (response.kind !== "peeked") throw unexpectedResponse(response, from);
      const messages = await Promise.all(
        response.messages.map((seen) => this.#toPeekedMessage(context, location, seen)),
      );
      return { messages, nextAfter: response.nextAfter, queue: from };
    });
  }

  explainMessage(
    context: CallContext,
    queue: string,
    id: string,
    mayRead: (queue: string) => boolean = () => true,
  ): Promise<Explanation> {
    const bytes = messageIdBytes(id);
    if (bytes === undefined) {
      const text = `"${id.slice(0, 100)}" is not a message id: expected a UUID as returned by send or peek`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    return this.#calls.onQueue(context, queue, async (location) => {
      const { queueId, group } = location;
      const query = { kind: "explain", queueId, id: bytes } as const;
      const response = await this.#query(context, location, query);
      if (response.kind !== "explained") throw unexpectedResponse(response, queue);
      const { message: seen, blocker, waiting, lastReceiveAgoMs } = response;
      const { deadLetterQueue: deadLetterQueueId, ...why } = response.why;
      const pausedAtMs = this.#pauses.pausedAtMs(queueId);
      const message = seen && (await this.#toPeekedMessage(context, location, seen));
      const deadLetterQueue =
        deadLetterQueueId &&
        (await this.#calls.directory.nameAtLeader(
          { group, queueId: deadLetterQueueId },
          context.signal,
        ));
      const isReadable = mayRead(deadLetterQueue ?? queue);
      return buildExplanation({
        ...why,
        message: isReadable
          ? message
          : message && { ...message, lastFailure: undefined, groupId: undefined },
        blocker: blocker && this.#summarize(group, blocker),
        deadLetterQueue,
        pausedForMs: pausedAtMs && this.#deps.wallMs() - pausedAtMs,
        waiting,
        lastReceiveAgoMs,
      });
    });
  }

  async listQueueStats(context: CallContext, query: QueueStatsQuery): Promise<QueueStatsPage> {
    const sort = checkStatsQuery(query);
    const search = query.search.slice(0, UNMATCHABLE_LENGTH);
    const names = query.queues.map((name) => name.slice(0, UNMATCHABLE_LENGTH));
    const statsQuery = { ...query, kind: "stats", sort, search, names } as const;
    const response = await this.#query(context, { group: CATALOGUE }, statsQuery);
    if (response.kind !== "stats") throw unexpectedResponse(response, "");
    const nowMs = this.#clusterNow(CATALOGUE) ?? 0;
    // Every replica counts expiries itself, so these counts do not depend on the leader's version.
    const expiries = this.#calls.engine.replica(CATALOGUE)?.machine.expiries() ?? [];
    const expiriesById = new Map(expiries.map((queue) => [queue.id, queue]));
    const statsOf = (
      seen: Omit<QueueStatsRow, "id" | "name" | "deadLetterQueue">,
      expired: { readonly count: number; readonly lastAtMs: number | undefined } | undefined,
    ): Omit<QueueStats, "queue"> => ({
      available: seen.available,
      inFlight: seen.inFlight,
      delayed: seen.delayed,
      oldestMs:
        seen.oldestSecond === undefined ? 0 : Math.max(0, nowMs - seen.oldestSecond * 1_000),
      sentPerSecond: seen.sent / 1_000,
      receivedPerSecond: seen.received / 1_000,
      deletedPerSecond: seen.deleted / 1_000,
      receivesWaiting: seen.waiting,
      expired: expired?.count ?? 0,
      lastExpiredAtMs: expired?.lastAtMs,
      isPaused: false,
    });
    return {
      queues: response.queues.map((seen) => ({
        queue: seen.name,
        ...statsOf(seen, expiriesById.get(seen.id)),
        isPaused: this.#pauses.pausedAtMs(seen.id) !== undefined,
        deadLetterQueue:
          seen.deadLetterQueue === 0
            ? undefined
            : this.#calls.directory.nameOf(seen.deadLetterQueue),
      })),
      total: {
        queue: "",
        ...statsOf(response.total, {
          count: expiries.reduce((sum, { count }) => sum + count, 0),
          lastAtMs: expiries[0]?.lastAtMs,
        }),
      },
      found: response.found,
      queueCount: response.queueCount,
    };
  }

  async #query(
    context: CallContext,
    { group }: Pick<QueueLocation, "group">,
    query: InspectQuery,
  ): Promise<InspectResult> {
    const request = { kind: "inspect", query, caller: context.signal } as const;
    const reply = await callEngine(this.#calls.engine, group, request);
    if (reply.kind !== "inspected") throw unexpectedReply(reply);
    return reply.result;
  }

  /** Returns the name of the queue's dead-letter queue. */
  #deadLetterQueueOf(context: CallContext, queue: string): Promise<string> {
    return this.#calls.onQueue(context, queue, async (location) => {
      const { directory } = this.#calls;
      const { deadLetter } = await directory.attributesAtLeader(queue, location, context.signal);
      const name = deadLetter && (await directory.nameAtLeader(deadLetter, context.signal));
      if (name !== undefined) return name;
      const text = `queue ${queue} has no dead-letter queue: failed messages are redelivered until their retention period expires`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    });
  }

  async #toPeekedMessage(
    context: CallContext,
    { group }: QueueLocation,
    { view, record, bodyLength }: InspectedMessage,
  ): Promise<PeekedMessage> {
    const read = record === undefined ? undefined : readBodyRecord(record);
    const { directory } = this.#calls;
    const source = view.sourceQueue;
    return {
      ...this.#summarize(group, view),
      sequence: view.sequence,
      body: read?.body ?? NO_BYTES,
      bodyLength,
      attributes: read?.attributes ?? [],
      traceHeader: read?.traceHeader,
      sender: read?.sender ?? "",
      sentAtMs: read?.sentAtMs ?? 0,
      firstReceivedAtMs: view.receiveCount === 0 ? undefined : view.firstReceivedMs,
      receiveCount: view.receiveCount,
      groupId: read?.groupId,
      deduplicationId: read?.deduplicationId,
      deadLetterSource:
        source && (await directory.nameAtLeader({ group, queueId: source }, context.signal)),
      isLost: read === undefined,
      lastFailure: view.failure === "" ? undefined : view.failure,
    };
  }

  /** Returns a message's id, its state and the time left in that state. */
  #summarize(
    group: GroupId,
    view: InspectedMessage["view"],
  ): Pick<PeekedMessage, "messageId" | "state" | "remainingMs"> {
    const { bytes: secret } = this.#calls.secret.get();
    const nowMs = this.#clusterNow(group);
    const { untilMs, state } = view;
    return {
      messageId: messageId(secret, view.originQueue, view.originSequence),
      state: state === "in-flight" ? "in_flight" : state,
      remainingMs:
        untilMs === undefined || nowMs === undefined ? undefined : Math.max(0, untilMs - nowMs),
    };
  }

  #clusterNow(group: GroupId): number | undefined {
    return this.#calls.engine.clusterNow(group, this.#deps.monotonicMs());
  }
}

/** Returns the sort key of a statistics query. Throws INVALID_ARGUMENT if the query is invalid. */
export function checkStatsQuery(query: QueueStatsQuery): (typeof QUEUE_STATS_SORTS)[number] {
  if (query.queues.length > STATS_NAMES_MAX) {
    const text = `queues has ${query.queues.length} names; the maximum is ${STATS_NAMES_MAX}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const sort = QUEUE_STATS_SORTS.find((each) => each === query.sort);
  if (sort !== undefined) return sort;
  const text = `sort is "${query.sort}"; it must be one of ${QUEUE_STATS_SORTS.join(", ")}`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

function unexpectedResponse(
  response: ResponseOf<InspectResult["kind"]>,
  queue: string,
): KQueueyError {
  if (response.kind === "no-queue") return queueNotFound(queue);
  return new KQueueyError(
    "INTERNAL",
    `unexpected inspect response of kind "${response.kind}": please report this bug`,
  );
}
