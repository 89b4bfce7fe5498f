/**
 * Implements the broker's read-only calls: peek, explain and queue statistics. It queries the leader of the queue's
 * Raft group, and converts internal ids and cluster times into names and durations.
 */

import type { GroupId } from "@kqueuey/base";
import { KQueueyError, managedQueueNameOf } from "@kqueuey/contract";
import type { JobView, PeekOrder, Place, Restriction } from "@kqueuey/queue";
import { queueId as asQueueId, messageId, readBodyRecord, sequence } from "@kqueuey/queue";
import { type InspectedMessage, METADATA_GROUP, QUEUE_STATS_SORTS } from "@kqueuey/replica";
import { forEachInBatches } from "../batches.ts";
import type { CallContext } from "../broker.ts";
import { ignoreNotFound } from "../calls/engine-call.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import type { QueueCall } from "../calls/message-finder.ts";
import {
  inspect,
  parseMessageId,
  partialSearchError,
  unexpectedResponse,
} from "../calls/message-finder.ts";
import { type HolderPage, mergePeeks } from "../calls/peek-pages.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import { findOwnMessage, type OwnMessage } from "../dead-letters/own-message.ts";
import { findOwners, nameOfOwner, type Owner } from "../dead-letters/ownership.ts";
import { readSelectedPages, resolveSelection } from "../dead-letters/selection.ts";
import type {
  Explanation,
  InspectApi,
  MessageRestriction,
  PeekedMessage,
  PeekedPage,
  PeekedState,
  PeekQuery,
  QueueStats,
  QueueStatsPage,
  QueueStatsQuery,
} from "../inspect-api.ts";
import type { JobDetails } from "../job-types.ts";
import { withPending } from "../messages/child-counts.ts";
import { keyOf } from "../messages/fifo-messages.ts";
import type { QueuePauses } from "../queues/queue-pauses.ts";
import { buildExplanation, type ExplanationFacts, withHistory } from "./explanation.ts";
import { FinishedMessages, withStack } from "./finished-messages.ts";
import { searchMessages } from "./message-search.ts";
import { withWorkers } from "./message-workers.ts";
import { listQueueStats, type QueueStatsDeps } from "./queue-stats.ts";
import { type ObservedStats, type QueueSurvey, surveyQueues } from "./queue-survey.ts";

/** Whether the caller may inspect the messages of a queue. */
type MayRead = (queue: string) => boolean;

const ORDERS: Readonly<Record<Exclude<PeekedState, "finished">, PeekOrder>> = {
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

/** Serves peek, explain and queue statistics. */
export class Inspector implements Omit<InspectApi, "listMessageGroups"> {
  readonly #calls: QueueCalls;
  readonly #pauses: QueuePauses;
  readonly #finished: FinishedMessages;
  readonly #auditQueue: string | undefined;

  constructor(calls: QueueCalls, pauses: QueuePauses, auditQueue?: string) {
    this.#auditQueue = auditQueue;
    this.#calls = calls;
    this.#pauses = pauses;
    this.#finished = new FinishedMessages(calls, calls.host.wallMs);
  }

  async peekMessages(
    context: CallContext,
    queue: string,
    query: PeekQuery,
    mayRead?: MayRead,
  ): Promise<PeekedPage> {
    const found = await searchMessages(
      this.#calls.host,
      (page) => this.#peek(context, queue, page, mayRead),
      query,
      query.state === "dead_letters" ? queue : undefined,
    );
    const sources = new Set(found.messages.flatMap((each) => each.deadLetterSource ?? []));
    const readable = [...sources].filter((source) => mayRead?.(source));
    const holders = this.#holdersOf([queue, found.queue, ...readable]);
    return { ...found, messages: await withWorkers(this.#calls, context, holders, found.messages) };
  }

  #holdersOf(queues: readonly string[]): readonly Holder[] {
    return [...new Set(queues)].flatMap((queue) => {
      const location = this.#calls.directory.findLocal(queue);
      return location === undefined ? [] : holdersOf(location);
    });
  }

  async #peek(
    context: CallContext,
    queue: string,
    query: PeekQuery,
    mayRead: MayRead = () => true,
  ): Promise<PeekedPage> {
    const { state, search: _, groupId = "", selection, ...rest } = query;
    // The leader can skip the messages of other groups without reading their bodies.
    const groupKey = groupId === "" ? undefined : keyOf(groupId);
    const from = state === "dead_letters" ? await this.#deadLetterQueueOf(context, queue) : queue;
    const toPage = async (order: PeekOrder, pages: readonly HolderPage[]): Promise<PeekedPage> => {
      const { found, nextAfter } = mergePeeks(pages, { order, limit: query.limit });
      return {
        messages: await this.#toPeekedMessages(context, from, found, mayRead),
        nextAfter,
        queue: from,
      };
    };
    if (selection !== undefined) {
      const selected = await resolveSelection(this.#calls, context, queue, selection);
      const page = { groupKey, ...rest };
      return toPage("all", await readSelectedPages(this.#calls, context, selected, page));
    }
    return this.#calls.onQueue(context, from, async (location) => {
      if (location.partitions !== undefined)
        await this.#calls.confirmLocation(context, from, location);
      if (state === "finished") return this.#finished.peek({ context, queue, location }, query);
      const kind = groupKey
        ? ({ kind: "peekGroup", groupKey } as const)
        : ({ kind: "peek" } as const);
      const order = ORDERS[state];
      const pages = holdersOf(location).map(async (holder): Promise<HolderPage> => {
        const query = { ...kind, queueId: holder.queueId, order, ...rest } as const;
        const response = await inspect(this.#calls, context, holder, query);
        if (response.kind !== "peeked") throw unexpectedResponse(response, from);
        return { holder, ...response };
      });
      return toPage(order, await Promise.all(pages));
    });
  }

  explainMessage(
    context: CallContext,
    queue: string,
    id: string,
    mayRead: MayRead = () => true,
  ): Promise<Explanation> {
    const bytes = parseMessageId(id);
    return this.#calls.onQueue(context, queue, async (location) => {
      const { queueId } = location;
      const found = await findOwnMessage(this.#calls, { context, queue, location }, bytes, {
        needsOrder: true,
      });
      const { response, where, isPartial } = found;
      const { message: seen, waiting, lastReceiveAgoMs } = response;
      const { deadLetterQueue: deadLetterQueueId, restriction, ...why } = response.why;
      const pausedAtMs = this.#pauses.pausedAtMs(queueId);
      const { message, blocker } = await this.#describe(context, found, mayRead);
      const deadLetterQueue = deadLetterQueueId && found.store;
      const isReadable = mayRead(deadLetterQueue ?? queue);
      const explanation = buildExplanation({
        ...why,
        queue,
        message: isReadable
          ? message
          : message && { ...message, lastFailure: undefined, groupId: undefined, job: undefined },
        sentAgoMs:
          isReadable && message?.isLost === false
            ? this.#calls.host.wallMs() - message.sentAtMs
            : undefined,
        isSubscribed: this.#isSubscribed(queue),
        waitsForSlot: seen?.view.job?.waitsForSlot,
        restriction: restriction && this.#describeRestriction(where.group, restriction),
        blocker,
        hidesWorkers: !isReadable,
        deadLetterQueue,
        pausedForMs: pausedAtMs && this.#calls.host.wallMs() - pausedAtMs,
        waiting,
        lastReceiveAgoMs,
      });
      const source = message?.deadLetterSource;
      const sought = { id: bytes, where, source: source && mayRead(source) ? source : undefined };
      const full = mayRead(queue)
        ? await this.#addHistory({ context, queue, location }, explanation, sought)
        : explanation;
      // Only the history can prove the end of a message that a partial search has missed.
      const outcome = full.record?.finished?.outcome;
      const mayExist = outcome === undefined || outcome === "dead" || outcome === "expired";
      if (isPartial === true && mayExist) throw partialSearchError();
      return full;
    });
  }

  /** Returns an explained message and the message that blocks it, with their workers. */
  async #describe(
    context: CallContext,
    { where, response, store }: OwnMessage,
    mayRead: MayRead,
  ): Promise<{ message: PeekedMessage | undefined; blocker: ExplanationFacts["blocker"] }> {
    const { message: seen, blocker: view } = response;
    const found = await this.#toPeekedMessages(
      context,
      store,
      seen ? [{ holder: where, message: seen }] : [],
      mayRead,
    );
    const first = view ? [{ ...this.#summarize(where.group, view), sequence: view.sequence }] : [];
    const sources = found
      .flatMap((each) => each.deadLetterSource ?? [])
      .filter((name) => mayRead(name));
    // A dead letter that was found through its source has that source as `where`.
    const own = response.why.deadLetterQueue === undefined ? [where] : [];
    const [[message], [blocker]] = await Promise.all([
      withWorkers(this.#calls, context, [...own, ...this.#holdersOf(sources)], found),
      withWorkers(this.#calls, context, own, first),
    ]);
    return { message, blocker };
  }

  #isSubscribed(queue: string): boolean {
    const metadata = this.#calls.engine.replica(METADATA_GROUP)?.machine;
    return metadata !== undefined && metadata.subscriptions.ofQueue(queue).length > 0;
  }

  /** Adds the record of a message that has left the queue, and the stack trace of any message that has failed. */
  async #addHistory(
    call: QueueCall,
    explanation: Explanation,
    { id, where, source }: { id: Uint8Array; where: QueueLocation; source: string | undefined },
  ): Promise<Explanation> {
    const { reason, job } = explanation;
    if (reason === "gone" || reason === "dead_letter") {
      const past = await this.#finished.find(call, id);
      if (past === undefined) return explanation;
      const traced = { ...explanation, job: job && withStack(job, past.traces) };
      const records = past.record === undefined ? [] : [past.record];
      const [record] = await withWorkers(
        this.#calls,
        call.context,
        holdersOf(call.location),
        records,
      );
      return withHistory(traced, { ...past, record }, this.#calls.host.wallMs());
    }
    if (job === undefined || job.attempts.length === 0) return explanation;
    const own = await this.#finished.findTrace(call, [where], id);
    // A dead letter has left its stack trace in the history of its source.
    const location = source === undefined ? undefined : this.#calls.directory.findLocal(source);
    const earlier =
      location &&
      (await this.#finished
        .findTrace({ ...call, location }, holdersOf(location), id)
        .catch(ignoreNotFound));
    return { ...explanation, job: withStack(job, [...own, ...(earlier ?? [])]) };
  }

  async listQueueStats(context: CallContext, query: QueueStatsQuery): Promise<QueueStatsPage> {
    const sort = checkStatsQuery(query);
    const search = query.search.slice(0, UNMATCHABLE_LENGTH);
    const names = query.queues.map((name) => name.slice(0, UNMATCHABLE_LENGTH));
    const kind = query.omitManaged ? "ownerStats" : "stats";
    const statsQuery = { ...query, kind, sort, search, names } as const;
    const page = await listQueueStats(this.#statsDeps(), statsQuery, context.signal);
    return { ...page, queues: page.queues.map((stats) => this.#withLocalFacts(stats)) };
  }

  /** Reads the statistics of these queues, or of all queues if `names` is empty, from the groups that respond. */
  async surveyQueues(names: readonly string[]): Promise<QueueSurvey> {
    const { host } = this.#calls;
    const survey = await surveyQueues(this.#statsDeps(), host, names);
    const queues: ObservedStats[] = [];
    await forEachInBatches(host, survey.queues, (each) => {
      queues.push({ ...each, stats: this.#withLocalFacts(each.stats) });
    });
    return { ...survey, queues };
  }

  #statsDeps(): QueueStatsDeps {
    return {
      calls: this.#calls,
      isPaused: (queue) => this.#pauses.pausedAtMs(queue) !== undefined,
      clusterNow: (group) => this.#clusterNow(group),
    };
  }

  /** Adds what a diagnosis needs to tell whether the queue is full, or is losing jobs to its retention period. */
  #withLocalFacts(stats: QueueStats): QueueStats {
    const { directory, host } = this.#calls;
    const { queue, lastExpiredAtMs } = stats;
    const location = directory.findLocal(queue);
    const maxMessages = location && directory.localAttributes(location)?.jobs?.maxMessages;
    return {
      ...stats,
      ...(lastExpiredAtMs !== undefined && {
        lastExpiredAgoMs: Math.max(0, Math.round(host.wallMs() - lastExpiredAtMs)),
      }),
      ...(maxMessages !== undefined && { maxMessages }),
      ...(queue === this.#auditQueue && { isAuditQueue: true }),
    };
  }

  /** Returns the name of the queue's dead-letter queue, or of the managed queue that `attempts` has left behind. */
  #deadLetterQueueOf(context: CallContext, queue: string): Promise<string> {
    return this.#calls.onQueue(context, queue, async (location) => {
      const { directory } = this.#calls;
      const { deadLetter } = await directory.attributesAtLeader(queue, location, context.signal);
      const name = deadLetter && (await directory.nameAtLeader(deadLetter, context.signal));
      if (name !== undefined) return name;
      const managed = await directory.entryAtLeader(managedQueueNameOf(queue), context.signal);
      if (managed?.state === "active") return managed.name;
      const text = `queue ${queue} has no dead-letter queue: failed messages are redelivered without a limit; set attempts to keep them as dead letters`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    });
  }

  /** Converts messages that were read from the partitions of `store`. */
  async #toPeekedMessages(
    context: CallContext,
    store: string,
    found: readonly { readonly holder: Holder; readonly message: InspectedMessage }[],
    mayRead: MayRead,
  ): Promise<PeekedMessage[]> {
    const views = found.map(({ message }) => message.view);
    const owners = await findOwners(this.#calls, context, store, views);
    return found.map(({ holder, message }, at) =>
      this.#toPeekedMessage(holder, message, owners[at], mayRead),
    );
  }

  #toPeekedMessage(
    { group }: Holder,
    { view, record, bodyLength, restriction }: InspectedMessage,
    owner: Owner | undefined,
    mayRead: MayRead,
  ): PeekedMessage {
    const read = record === undefined ? undefined : readBodyRecord(record);
    const publish = read?.topic?.followUp;
    const { bytes: secret } = this.#calls.secret.get();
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
      isDeadLetter: owner !== undefined,
      deadLetterSource: nameOfOwner(owner),
      publishId: publish && messageId(secret, asQueueId(publish.queue), sequence(publish.sequence)),
      isLost: read === undefined,
      lastFailure: view.failure === "" ? undefined : view.failure,
      ...(restriction && { restriction: this.#describeRestriction(group, restriction) }),
      ...(view.job !== undefined && {
        job: this.#jobDetails(group, view.job, mayRead),
      }),
    };
  }

  #jobDetails(group: GroupId, job: JobView, mayRead: MayRead): JobDetails {
    const { priority, slot, expiresAt, attempts, progress, keepsResult } = job;
    const { children, childrenChangedAt: changedAt } = job;
    return {
      priority,
      slot: slot === "" ? undefined : slot,
      expiresInMs: this.#remainingMs(group, expiresAt === 0 ? undefined : expiresAt),
      attempts,
      progress: progress === "" ? undefined : progress,
      keepsResult,
      ...(job.cost !== undefined && { cost: job.cost }),
      ...(children !== undefined && { children: withPending(children) }),
      ...(changedAt !== undefined && {
        childrenUnchangedMs: Math.max(0, (this.#clusterNow(group) ?? 0) - changedAt),
      }),
      ...(job.isClosed === true && { isClosed: true }),
      ...(job.hasPlace === true && { hasParent: true }),
      ...(job.place !== undefined && this.#describeParent(job.place, mayRead)),
    };
  }

  /** A parent is never a follow-up message and never moves while it waits, so its id is derived from its address. */
  #describeParent(
    place: Place,
    mayRead: MayRead,
  ): Pick<JobDetails, "parentQueue" | "parentId" | "childIndex"> {
    const queue = this.#calls.directory.nameOf(place.queueId);
    return {
      ...(queue !== undefined && mayRead(queue) && { parentQueue: queue }),
      parentId: messageId(this.#calls.secret.get().bytes, place.queueId, place.sequence),
      childIndex: place.index,
    };
  }

  /** Returns a message's id, its state and the time left in that state. */
  #summarize(
    group: GroupId,
    view: InspectedMessage["view"],
  ): Pick<PeekedMessage, "messageId" | "state" | "remainingMs"> {
    const { bytes: secret } = this.#calls.secret.get();
    const { untilMs, state } = view;
    return {
      messageId: messageId(secret, view.originQueue, view.originSequence),
      state: state === "in-flight" ? "in_flight" : state,
      remainingMs: this.#remainingMs(group, untilMs),
    };
  }

  #describeRestriction(group: GroupId, { reason, untilMs }: Restriction): MessageRestriction {
    return { reason, remainingMs: this.#remainingMs(group, untilMs) };
  }

  #remainingMs(group: GroupId, untilMs: number | undefined): number | undefined {
    const nowMs = this.#clusterNow(group);
    return untilMs === undefined || nowMs === undefined ? undefined : Math.max(0, untilMs - nowMs);
  }

  #clusterNow(group: GroupId): number | undefined {
    return this.#calls.engine.clusterNow(group, this.#calls.host.monotonicMs());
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
