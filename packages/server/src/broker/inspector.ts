/**
 * Implements the broker's read-only calls: peek, explain and queue statistics. It queries the leader of the queue's
 * Raft group, and converts internal ids and cluster times into names and durations.
 */
import type { GroupId, MonotonicMs } from "@kqueuey/base";
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { PeekOrder } from "@kqueuey/queue";
import { messageId, messageIdBytes, readBodyRecord } from "@kqueuey/queue";
import {
  type InspectedMessage,
  type InspectQuery,
  type InspectResult,
  QUEUE_STATS_SORTS,
} from "@kqueuey/replica";
import type { CallContext } from "./broker.ts";
import { callEngine, ignoreNotFound, queueNotFound, unexpectedReply } from "./engine-call.ts";
import { buildExplanation } from "./explanation.ts";
import type {
  Explanation,
  InspectApi,
  PeekedMessage,
  PeekedPage,
  PeekedState,
  PeekQuery,
  QueueStatsPage,
  QueueStatsQuery,
} from "./inspect-api.ts";
import { type Holder, holdersOf } from "./partitions.ts";
import { type HolderPage, mergePeeks } from "./peek-pages.ts";
import type { QueueCalls } from "./queue-calls.ts";
import type { QueueLocation } from "./queue-directory.ts";
import type { QueuePauses } from "./queues/queue-pauses.ts";
import { listQueueStats, type QueueStatsDeps } from "./queues/queue-stats.ts";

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

/** What a queue or partition knows about a message. */
interface FoundMessage {
  readonly response: ResponseOf<"explained">;
  readonly where: Holder;
}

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
      if (location.partitions !== undefined)
        await this.#calls.confirmLocation(context, from, location);
      const pages = holdersOf(location).map(async (holder): Promise<HolderPage> => {
        const query = {
          kind: "peek",
          queueId: holder.queueId,
          order: ORDERS[state],
          ...rest,
        } as const;
        const response = await this.#query(context, holder, query);
        if (response.kind !== "peeked") throw unexpectedResponse(response, from);
        return { holder, ...response };
      });
      const { found, nextAfter } = mergePeeks(await Promise.all(pages), {
        order: ORDERS[state],
        limit: query.limit,
      });
      const messages = await Promise.all(
        found.map(({ holder, message }) => this.#toPeekedMessage(context, holder, message)),
      );
      return { messages, nextAfter, queue: from };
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
      const { response, where } = await this.#findMessage(context, { queue, location }, bytes);
      const { message: seen, blocker, waiting, lastReceiveAgoMs } = response;
      const { deadLetterQueue: deadLetterQueueId, ...why } = response.why;
      const pausedAtMs = this.#pauses.pausedAtMs(queueId);
      const message = seen && (await this.#toPeekedMessage(context, where, seen));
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
        blocker: blocker && this.#summarize(where.group, blocker),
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
    const deps: QueueStatsDeps = {
      calls: this.#calls,
      isPaused: (queue) => this.#pauses.pausedAtMs(queue) !== undefined,
      clusterNow: (group) => this.#clusterNow(group),
    };
    return await listQueueStats(deps, statsQuery, context.signal);
  }

  /**
   * Asks the queue's group about a message. A leader also searches the dead-letter queue, but only in its own group.
   * The other group is asked second, so a message that is moving there cannot be missed.
   */
  async #findMessage(
    context: CallContext,
    { queue, location }: { readonly queue: string; readonly location: QueueLocation },
    id: Uint8Array,
  ): Promise<FoundMessage> {
    if (location.partitions !== undefined)
      await this.#calls.confirmLocation(context, queue, location);
    const here = await this.#search(context, { queue, location }, id);
    const { response } = here;
    const isSettled = response.message !== undefined || response.why.fate !== undefined;
    if (isSettled || this.#calls.engine.layout === undefined) return here;
    const { directory } = this.#calls;
    const { deadLetter } = await directory.attributesAtLeader(queue, location, context.signal);
    const target = deadLetter && (await directory.locate(deadLetter.queueId, context.signal));
    if (target === undefined || target.queueId === location.queueId) return here;
    if (target.group === location.group && target.partitions === undefined) return here;
    const there = await this.#search(context, { queue: target.name, location: target }, id).catch(
      ignoreNotFound,
    );
    const { message, why: whyThere } = there?.response ?? {};
    // The message may have moved on to the dead-letter queue's own dead-letter queue, which this call does not cover.
    if (there === undefined || message === undefined || whyThere?.deadLetterQueue !== undefined)
      return here;
    const why = { ...response.why, deadLetterQueue: target.queueId };
    return { response: { ...response, why, message }, where: there.where };
  }

  /**
   * Asks every partition of a queue about a message, and returns the response that says the most. If one partition has
   * the message, the others need not respond.
   */
  async #search(
    context: CallContext,
    { queue, location }: { readonly queue: string; readonly location: QueueLocation },
    id: Uint8Array,
  ): Promise<FoundMessage> {
    const responses = holdersOf(location).map(async (where): Promise<FoundMessage> => {
      const response = await this.#query(context, where, {
        kind: "explain",
        queueId: where.queueId,
        id,
      });
      if (response.kind !== "explained") throw unexpectedResponse(response, queue);
      return { response, where };
    });
    const withMessage = await firstMatch(
      responses,
      ({ response }) => response.message !== undefined,
    );
    if (withMessage !== undefined) return withMessage;
    const all = await Promise.all(responses);
    return (
      all.find(({ response }) => response.why.fate !== undefined) ?? must(all.at(-1), "a partition")
    );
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

/** Resolves with the first value that matches, or with undefined once all promises have settled without one. */
function firstMatch<T>(
  promises: readonly Promise<T>[],
  matches: (value: T) => boolean,
): Promise<T | undefined> {
  return new Promise((resolve) => {
    const checks = promises.map(async (promise) => {
      const value = await promise;
      if (matches(value)) resolve(value);
    });
    void Promise.allSettled(checks).then(() => resolve(undefined));
  });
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
