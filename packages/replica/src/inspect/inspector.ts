/**
 * Serves the read-only peek, explain and queue statistics queries on the leader, from its in-memory message index.
 * Message bodies are read within the same memory budget as those of receives.
 */

import { type MonotonicMs, monotonic } from "@kqueuey/base";
import {
  type ExplainView,
  type MessageView,
  type QueueId,
  type QueueMachine,
  readBodyRecord,
  type StoredMessage,
  shownRecord,
} from "@kqueuey/queue";
import { LOST_BODY } from "@kqueuey/storage";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { InspectedMessage, InspectQuery, InspectResult } from "../api/inspect-query.ts";
import { RESULT_IDS_MAX, type StatsQuery } from "../api/inspect-query.ts";
import type { Ticket } from "../api/ticket.ts";
import { followFinished, readFinished } from "../history/finished-reader.ts";
import type { ReceiveHandler } from "../receives/receive-handler.ts";
import type { WorkQueries } from "../workers/work-queries.ts";
import { MessageSearches } from "./message-searches.ts";
import { groupActivity } from "./queue-activity.ts";
import { QueueRates, readCounters, ZERO_RATES } from "./queue-rates.ts";
import type { QueueSamples } from "./queue-samples.ts";
import {
  groupDetails,
  groupOverview,
  listPartitionStats,
  listQueueStats,
  type QueueStatsSources,
} from "./queue-stats.ts";
import { type Sliced, SlicedWork } from "./sliced-work.ts";
import { TopicReporter } from "./topic-reporter.ts";

/** The maximum number of statistics queries that wait for their turn. */
export const WAITING_QUERIES_MAX = 256;

type Reply = (reply: EngineReply) => void;

/** The collaborators of {@link Inspector}. */
export interface InspectorDeps {
  machine(): QueueMachine;
  clusterNow(): number;
  readonly receives: Pick<
    ReceiveHandler,
    "readBodies" | "hasStoppedLeasing" | "waitingFor" | "lastReceiveMs" | "workersOf"
  > & { readonly work: Pick<WorkQueries, "execute" | "ledMs"> };
  readonly samples: Pick<QueueSamples, "read" | "recentFailures" | "countedMs">;
  /** Calls a function in the next run of the engine. */
  later(task: () => void): void;
}

/** Executes peek, explain and queue statistics queries. */
export class Inspector {
  readonly #deps: InspectorDeps;
  readonly #rates = new QueueRates();
  readonly #topics: TopicReporter;
  readonly #work: SlicedWork;
  readonly #searches: MessageSearches;
  #isSampling = false;
  /** The applied index at which the last sample began. */
  #sampledIndex: number | undefined;
  #nowMs: MonotonicMs | undefined;

  constructor(deps: InspectorDeps) {
    this.#deps = deps;
    this.#topics = new TopicReporter(deps);
    this.#work = new SlicedWork((task) => deps.later(task));
    this.#searches = new MessageSearches(
      () => deps.machine(),
      (task) => deps.later(task),
    );
  }

  /** Samples the counters of queues and topics if a sample is due. The leader calls it for every request. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    if (this.#isSampling || !this.#rates.isDue(nowMs)) return;
    this.#isSampling = true;
    this.#work.add(this.#sample());
  }

  *#sample(): Sliced {
    const machine = this.#deps.machine();
    const nowMs = this.#nowMs ?? monotonic(0);
    if (machine.appliedIndex === this.#sampledIndex) {
      this.#rates.repeatSample(nowMs);
      this.#topics.repeatSample();
    } else {
      this.#sampledIndex = machine.appliedIndex;
      yield* this.#rates.sample(nowMs, yield* readCounters(machine));
      yield* this.#topics.sample();
    }
    this.#isSampling = false;
  }

  /** Executes a query and replies once, after reading any bodies that it needs. Cancelling `ticket` stops a search. */
  execute(query: InspectQuery, reply: Reply, ticket?: Pick<Ticket, "cancelled">): void {
    const respond = (result: InspectResult): void => reply({ kind: "inspected", result });
    switch (query.kind) {
      case "largestGroups":
        this.#largestGroups(query, respond, reply);
        return;
      case "peek":
      case "peekGroup":
      case "peekSources":
        this.#peek(query, respond, reply);
        return;
      case "sources":
        respond(this.#countSources(query));
        return;
      case "export":
        this.#export(query, respond, reply);
        return;
      case "explain":
      case "find":
        this.#searches.start({
          ...query,
          omitsOrder: query.kind === "find",
          ticket,
          done: (view) => this.#explain(query.queueId, view, respond, reply),
          fail: reply,
        });
        return;
      case "finished":
        readFinished(this.#deps, query, this.#deps.clusterNow(), reply);
        return;
      case "follow":
        followFinished(this.#deps, query, this.#deps.clusterNow(), reply);
        return;
      case "work":
      case "groupWorkers":
      case "messageWorkers":
        respond(this.#deps.receives.work.execute(query));
        return;
      case "stats":
      case "ownerStats":
        if (this.#work.size < WAITING_QUERIES_MAX) this.#work.add(this.#queueStats(query, respond));
        else
          reply(
            failure("THROTTLED", "too many requests for statistics are waiting: retry shortly"),
          );
        return;
      case "topics":
        respond({ kind: "topics", reports: this.#topics.report(query.selections) });
        return;
      case "awaitCopies":
      case "appliedIndex":
        reply({ kind: "applied", index: this.#deps.machine().appliedIndex });
        return;
      case "fates":
      case "groupBacklogs":
      case "jobStanding":
      case "placeHolders":
      case "recoveredParents":
        respond(this.#readView(query));
        return;
      case "keyed":
        respond(this.#lookUpKey(query));
        return;
      case "cancelled":
      case "slot":
      case "results":
        respond({ kind: "results", messages: this.#findJobs(query) });
        return;
      case "history":
      case "ownerHistory":
        respond(this.#readHistory(query.kind === "history" ? query.queueId : "owners"));
        return;
    }
  }

  #readView(
    query: Extract<
      InspectQuery,
      { kind: "fates" | "groupBacklogs" | "jobStanding" | "recoveredParents" | "placeHolders" }
    >,
  ): InspectResult {
    const { partitions, messageGroups, leases, jobs } = this.#deps.machine();
    if (query.kind === "recoveredParents")
      return { kind: query.kind, parents: jobs.recoveredParents };
    if (query.kind === "placeHolders")
      return { kind: query.kind, ...this.#deps.machine().placeHolders(query) };
    const { kind, queueId } = query;
    if (kind === "fates") return { kind, fates: partitions.fates(queueId) };
    if (kind === "jobStanding")
      return { kind, standing: leases.standing(queueId, query.sequence, query.token) };
    const groups = messageGroups.byKeys(queueId, query.keys);
    return groups === undefined ? { kind: "no-queue" } : { kind, groups };
  }

  #readHistory(queue: QueueId | 0 | "owners"): InspectResult {
    return { kind: "history", ...this.#deps.samples.read(queue, this.#nowMs ?? monotonic(0)) };
  }

  #countSources({ queueIds }: Extract<InspectQuery, { kind: "sources" }>): InspectResult {
    const machine = this.#deps.machine();
    return { kind: "sources", queues: queueIds.flatMap((id) => machine.sources(id) ?? []) };
  }

  #lookUpKey({ queueId, keyHash }: Extract<InspectQuery, { kind: "keyed" }>): InspectResult {
    const { jobs } = this.#deps.machine();
    const messages = jobs.messagesOfKey(queueId, keyHash);
    const unindexed = messages.length === 0 ? jobs.unindexedRanges(queueId, keyHash) : undefined;
    return { kind: "results", messages, ...(unindexed && { unindexed }) };
  }

  #findJobs(
    query: Extract<InspectQuery, { kind: "cancelled" | "slot" | "results" }>,
  ): readonly StoredMessage[] {
    const { jobs } = this.#deps.machine();
    if (query.kind === "slot")
      return jobs.messagesOfSlot(query.queueId, query.slot, query.hasEnded);
    if (query.kind === "cancelled")
      return query.among.filter((each) => jobs.wasCancelledBefore(each, query.callHash));
    return query.among.length === 0
      ? jobs.foreignResults(query.queueId, RESULT_IDS_MAX)
      : query.among.filter((message) => jobs.hasResult(query.queueId, message));
  }

  #peek(
    query: Extract<InspectQuery, { kind: "peek" | "peekGroup" | "peekSources" }>,
    respond: (result: InspectResult) => void,
    reply: Reply,
  ): void {
    const { queueId, bodyBytes, ...options } = query;
    const peeked = this.#deps.machine().peek(queueId, options);
    if (peeked === undefined) {
      respond({ kind: "no-queue" });
      return;
    }
    if (peeked.hasGivenUp) {
      const text =
        'the search for the next messages gave up, because too many messages without attempts left come first: peek with the state "all"';
      reply(failure("LIMIT_REACHED", text));
      return;
    }
    const { messages: views, nextAfter } = peeked;
    const { messageGroups } = this.#deps.machine();
    const restrictions = views.map(({ sequence }) =>
      messageGroups.restrictionOf(queueId, sequence),
    );
    this.#readMessages(views, { bodyBytes, reply }, (read) => {
      const messages = read.map((message, at) => {
        const restriction = restrictions[at];
        return restriction === undefined ? message : { restriction, ...message };
      });
      respond({ kind: "peeked", messages, nextAfter });
    });
  }

  #export(
    { queueId, after, limit }: Extract<InspectQuery, { kind: "export" }>,
    respond: (result: InspectResult) => void,
    reply: Reply,
  ): void {
    const machine = this.#deps.machine();
    const peeked = machine.peek(queueId, { order: "all", after, limit });
    if (peeked === undefined) {
      respond({ kind: "no-queue" });
      return;
    }
    const views = peeked.messages.filter(({ state }) => state !== "moving");
    const state = {
      options: views.map(({ sequence }) => machine.jobs.resendOptions({ queueId, sequence })),
      nextAfter: peeked.nextAfter,
      nowMs: Math.floor(this.#deps.clusterNow()),
      isPaused: this.#deps.receives.hasStoppedLeasing(queueId),
    };
    this.#readMessages(views, { bodyBytes: Number.POSITIVE_INFINITY, reply }, (messages) =>
      respond({ kind: "exported", messages, ...state }),
    );
  }

  #largestGroups(
    { queueId }: Extract<InspectQuery, { kind: "largestGroups" }>,
    respond: (result: InspectResult) => void,
    reply: Reply,
  ): void {
    const largest = this.#deps.machine().messageGroups.largest(queueId);
    if (largest === undefined) {
      respond({ kind: "no-queue" });
      return;
    }
    const views = largest.groups.map(({ sample }) => sample);
    this.#readMessages(views, { bodyBytes: 0, reply }, (samples) => {
      const groups = largest.groups.flatMap(({ messages, standing }, at) => {
        const record = samples[at]?.record;
        const groupId = record && readBodyRecord(record)?.groupId;
        return groupId === undefined ? [] : { groupId, messages, standing };
      });
      const hasMore = largest.hasMore || groups.length < views.length;
      respond({ kind: "largestGroups", groups, hasMore });
    });
  }

  #explain(
    queueId: QueueId,
    explained: ExplainView | undefined,
    respond: (result: InspectResult) => void,
    reply: Reply,
  ): void {
    const { receives } = this.#deps;
    if (explained === undefined) {
      respond({ kind: "no-queue" });
      return;
    }
    const { message: view, blocker, ...why } = explained;
    const receivedMs = receives.lastReceiveMs(queueId);
    const lastReceiveAgoMs =
      receivedMs === undefined || this.#nowMs === undefined ? undefined : this.#nowMs - receivedMs;
    this.#readMessages(view === undefined ? [] : [view], { bodyBytes: 0, reply }, ([message]) =>
      respond({
        kind: "explained",
        why,
        message,
        blocker: blocker && withoutBodyRef(blocker),
        waiting: receives.waitingFor(queueId),
        lastReceiveAgoMs,
      }),
    );
  }

  *#queueStats(query: StatsQuery, respond: (result: InspectResult) => void): Sliced {
    const nowMs = this.#nowMs;
    const machine = this.#deps.machine();
    const { receives } = this.#deps;
    const sources: QueueStatsSources = {
      all: yield* readCounters(machine),
      ratesOf: (queues) => (nowMs === undefined ? ZERO_RATES : this.#rates.of(queues, nowMs)),
      oldestSecond: (queue) => machine.oldestSecond(queue),
      waiting: (queue) => receives.waitingFor(queue),
      recentFailures: (queue) => this.#deps.samples.recentFailures(queue),
    };
    const result = yield* listQueueStats(sources, query);
    const partitions = yield* listPartitionStats(sources, query);
    const details = groupDetails(machine, result.queues, partitions);
    const listed = [...result.queues, ...partitions];
    const activity = yield* groupActivity(
      {
        machine,
        rateOf: (counter, queues) =>
          nowMs === undefined ? 0 : this.#rates.rateOf(counter, queues, nowMs),
        workersOf: (queue) => receives.workersOf(queue),
        ...sources,
      },
      listed,
    );
    const overview = yield* groupOverview(sources, query, listed);
    const countedMs = nowMs === undefined ? 0 : this.#deps.samples.countedMs(nowMs);
    const periods = { ledMs: receives.work.ledMs(), countedMs };
    respond({
      details,
      activity: { ...activity, ...periods },
      ...result,
      ...(overview && { overview }),
    });
  }

  /** Reads the messages' bodies and truncates them. The bytes are copied because the records are shared. */
  #readMessages(
    views: readonly MessageView[],
    { bodyBytes, reply }: { readonly bodyBytes: number; readonly reply: Reply },
    done: (messages: readonly InspectedMessage[]) => void,
  ): void {
    this.#deps.receives.readBodies(views, (records) => {
      if (records === undefined) {
        reply(
          failure("UNAVAILABLE", "the leader could not read the message bodies: retry the request"),
        );
        return;
      }
      const { secret } = this.#deps.machine();
      const messages = views.map((view, at) => {
        const record = shownRecord(records[at] ?? LOST_BODY, view.envelope, secret);
        return toInspectedMessage(view, record, bodyBytes);
      });
      done(messages);
    });
  }
}

function withoutBodyRef(message: MessageView): InspectedMessage["view"] {
  // A rest pattern is many times slower, which matters for exports.
  const { sequence, state, receiveCount, firstReceivedMs, untilMs } = message;
  const { originQueue, originSequence, sourceQueue, recordedSource, failure, job } = message;
  return {
    sequence,
    state,
    receiveCount,
    firstReceivedMs,
    untilMs,
    originQueue,
    originSequence,
    sourceQueue,
    recordedSource,
    failure,
    ...(job !== undefined && { job }),
  };
}

function toInspectedMessage(
  message: MessageView,
  record: Uint8Array,
  bodyBytes: number,
): InspectedMessage {
  const view = withoutBodyRef(message);
  const read = record === LOST_BODY ? undefined : readBodyRecord(record);
  if (read === undefined) return { view, record: undefined, bodyLength: 0 };
  const bodyLength = read.body.length;
  const cut = record.length - Math.max(0, bodyLength - bodyBytes);
  return { view, record: record.slice(0, cut), bodyLength };
}
