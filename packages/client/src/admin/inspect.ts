/** The read-only inspection calls: peek at messages, find them, explain a message and list queue statistics. */

import {
  effectiveLimit,
  type HistoryCoverage,
  KQueueyError,
  type MessageGroup,
  type PeekedMessage as PeekedMessageMessage,
  RELAXED_LIMITS,
  type QueueStats as StatsMessage,
} from "@kqueuey/contract";
import type { DeadLetterSelection } from "../api/dead-letter-types.ts";
import type { FindOptions, FoundPage } from "../api/find-types.ts";
import type { GroupList, ListedGroup, ListGroupsOptions } from "../api/group-list-types.ts";
import type {
  Explanation,
  ListQueueStatsOptions,
  PeekedMessage,
  PeekedPage,
  PeekOptions,
  QueueHistoryOptions,
  QueueSample,
  QueueStats,
  QueueStatsPage,
} from "../api/inspect-types.ts";
import type { CallOptions } from "../api/types.ts";
import type { ListWorkersOptions, WorkerList } from "../api/worker-list-types.ts";
import {
  CALL_RULES,
  checkMessageId,
  checkOptions,
  checkQueueName,
  integerInRange,
  invalidValue,
  isId,
  isString,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";
import type { Admin } from "./admin.ts";
import { checkTarget, isSelection, overridesFor } from "./dead-letter-targets.ts";
import { childCountsOf, jobDetailsOf } from "./job-details.ts";
import { jobHolderOf, listedWorkerOf, queueWorkOf } from "./worker-lists.ts";

/** The native API's names for the states that it names differently. */
const API_STATES: ReadonlyMap<string, string> = new Map([
  ["available", "ready"],
  ["dead", "dead_letters"],
]);
const PEEK: RulesOf<PeekOptions> = {
  ...CALL_RULES,
  state: oneOf("next", "available", "ready", "delayed", "in_flight", "all", "dead", "finished"),
  search: isString,
  after: integerInRange({ min: 0, max: Number.MAX_SAFE_INTEGER }),
  limit: integerInRange(RELAXED_LIMITS.peekMessages),
  bodyBytes: integerInRange(RELAXED_LIMITS.peekBodyBytes),
  cursor: isString,
  sinceMs: integerInRange({ min: 0, max: Number.MAX_SAFE_INTEGER }),
};
const QUEUE_STATS: RulesOf<ListQueueStatsOptions> = {
  ...CALL_RULES,
  search: isString,
  queues: (names) =>
    Array.isArray(names) ? undefined : 'an array of queue names, such as ["orders"]',
  sort: oneOf(
    "name",
    "available",
    "in_flight",
    "delayed",
    "oldest",
    "sent",
    "received",
    "deleted",
    "failed",
  ),
  descending: oneOf(true, false),
  omitManaged: oneOf(true, false),
  offset: integerInRange({ min: 0, max: 2 ** 32 - 1 }),
  limit: integerInRange(RELAXED_LIMITS.listLimit),
};
const FIND: RulesOf<FindOptions> = {
  ...CALL_RULES,
  by: oneOf("id", "key", "group"),
  queues: QUEUE_STATS.queues,
  sinceMs: integerInRange({ min: 0, max: Number.MAX_SAFE_INTEGER }),
  untilMs: integerInRange({ min: 1, max: Number.MAX_SAFE_INTEGER }),
  cursor: isString,
};
const GROUPS: RulesOf<ListGroupsOptions> = { ...CALL_RULES, groupId: isId };
const WORKERS: RulesOf<ListWorkersOptions> = { ...CALL_RULES, after: isString };
const HISTORY: RulesOf<QueueHistoryOptions> = { ...CALL_RULES, queue: isString };

/** Implements the client's inspection calls, none of which leases a message. */
export class Inspector {
  readonly #admin: Admin;

  constructor(admin: Admin) {
    this.#admin = admin;
  }

  async peekMessages(from: string | DeadLetterSelection, given: PeekOptions): Promise<PeekedPage> {
    const options = checkOptions("peekMessages", given, PEEK);
    const target = checkTarget(from);
    if (typeof target !== "string" && !isSelection(target))
      throw invalidValue("the queue", from, "a name, or the selection from describeDeadLetters");
    if (isSelection(target) && !["all", "dead"].includes(options.state ?? "all"))
      throw invalidValue("state", options.state, '"all" or "dead" for selected dead letters');
    const { search = "", after = 0, limit = 0, bodyBytes, cursor } = options;
    const sinceMs = options.sinceMs === undefined ? undefined : BigInt(options.sinceMs);
    const state = options.state ?? (search === "" ? "next" : "all");
    const response = await this.#admin.exchange(
      "peekMessages",
      {
        search,
        after: BigInt(after),
        limit,
        bodyBytes,
        cursor,
        sinceMs,
        ...(isSelection(target)
          ? { selection: target }
          : { queue: target, state: API_STATES.get(state) ?? state }),
      },
      options,
      isSelection(target) ? overridesFor(target) : {},
    );
    const { nextAfter, follow, partlySearched } = response;
    return {
      messages: response.messages.map(peekedOf),
      nextAfter: nextAfter === undefined ? undefined : Number(nextAfter),
      queue: response.queue,
      ...(partlySearched > 0 && { partlySearched }),
      ...(follow && {
        follow: { cursor: follow.cursor, hasMore: follow.hasMore, hasGap: follow.hasGap },
      }),
      ...coverageOf(response.history),
    };
  }

  async findMessages(text: string, given: FindOptions): Promise<FoundPage> {
    const options = checkOptions("findMessages", given, FIND);
    if (typeof text !== "string" || text === "")
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        'the text to find must be a non-empty string, such as "4711"',
      );
    const { by = "", sinceMs = 0, untilMs = 0, cursor = "" } = options;
    const queues = (options.queues ?? []).map(checkQueueName);
    const response = await this.#admin.exchange(
      "findMessages",
      { text, by, queues, sinceMs: BigInt(sinceMs), untilMs: BigInt(untilMs), cursor },
      options,
    );
    return {
      matches: response.matches.flatMap(({ queue, state, holder, message }) =>
        message === undefined ? [] : { queue, state, holder, message: peekedOf(message) },
      ),
      gaps: response.gaps.map(({ $typeName, $unknown, ...gap }) => gap),
      examined: response.examined,
      queuesSearched: response.queuesSearched,
      cursor: response.cursor || undefined,
    };
  }

  async explainMessage(name: string, messageId: string, given: CallOptions): Promise<Explanation> {
    const options = checkOptions("explainMessage", given, CALL_RULES);
    const queue = checkQueueName(name);
    checkMessageId(messageId);
    const response = await this.#admin.exchange("explainMessage", { queue, messageId }, options);
    const { text, reason, receiveCount, sequence, remainingMs, postponements } = response;
    return {
      text,
      reason,
      attempts: receiveCount,
      sequence: sequence === undefined ? undefined : Number(sequence),
      remainingMs: remainingMs === undefined ? undefined : Number(remainingMs),
      blockedBy: response.blockedBy,
      deadLetterQueue: response.deadLetterQueue,
      ...(postponements !== undefined && { postponements }),
      ...(response.job === undefined ? {} : { job: jobDetailsOf(response.job) }),
      ...(response.job?.children && { children: childCountsOf(response.job.children) }),
      ...(response.heldBy && { heldBy: jobHolderOf(response.heldBy) }),
      ...(response.record && { record: peekedOf(response.record) }),
      ...coverageOf(response.history),
    };
  }

  async listQueueStats(given: ListQueueStatsOptions): Promise<QueueStatsPage> {
    const options = checkOptions("listQueueStats", given, QUEUE_STATS);
    const { search = "", sort = "name", descending = false, offset = 0, limit = 0 } = options;
    const queues = (options.queues ?? []).map(checkQueueName);
    const response = await this.#admin.exchange(
      "listQueueStats",
      {
        search,
        queues,
        sort,
        descending,
        offset,
        limit,
        omitManaged: options.omitManaged === true,
      },
      options,
    );
    return {
      queues: response.queues.map(queueRowOf),
      found: response.found,
      total: statsOf(response.total),
      ...(response.ownerTotal && { ownerTotal: statsOf(response.ownerTotal) }),
      queueCount: response.queueCount,
    };
  }

  async listGroups(name: string, given: ListGroupsOptions): Promise<GroupList> {
    const options = checkOptions("listGroups", given, GROUPS);
    const request = { queue: checkQueueName(name), groupId: options.groupId ?? "" };
    const { groups, hasMore } = await this.#admin.exchange("listMessageGroups", request, options);
    return { groups: groups.map(listedGroupOf), hasMore };
  }

  async listWorkers(queue: string, given: ListWorkersOptions): Promise<WorkerList> {
    if (queue === "*") return this.#listClusterWorkers(given);
    const options = checkOptions("listWorkers", given, CALL_RULES);
    const request = { queue: checkQueueName(queue) };
    const response = await this.#admin.exchange("listWorkers", request, options);
    const { work, hasMore } = response;
    const workers = response.workers.map(listedWorkerOf);
    return { workers, hasMore, ...(work && { work: queueWorkOf(work) }) };
  }

  async #listClusterWorkers(given: ListWorkersOptions): Promise<WorkerList> {
    const options = checkOptions("listWorkers", given, WORKERS);
    const request = { after: options.after ?? "" };
    const response = await this.#admin.exchange("listClusterWorkers", request, options);
    const workers = response.workers.map(listedWorkerOf);
    const { nextAfter, isIncomplete } = response;
    return { workers, nextAfter, hasMore: isIncomplete || nextAfter !== undefined };
  }

  async queueHistory(given: QueueHistoryOptions): Promise<readonly QueueSample[]> {
    const options = checkOptions("queueHistory", given, HISTORY);
    const queue = options.queue === undefined ? "" : checkQueueName(options.queue);
    // Every replica keeps the history, so the call is not routed to the leader of the queue.
    const overrides = { queue: "" };
    const { samples } = await this.#admin.exchange(
      "getQueueHistory",
      { queue },
      options,
      overrides,
    );
    return samples.map(({ $typeName, $unknown, atMs, oldestMs, ...others }) => ({
      atMs: Number(atMs),
      oldestMs: Number(oldestMs),
      ...others,
    }));
  }
}

/** Converts the statistics of one queue. */
export function queueRowOf(stats: StatsMessage): QueueStatsPage["queues"][number] {
  const { queue: name, isPaused, deadLetterQueue } = stats;
  const isUnknown =
    deadLetterQueue !== undefined && stats.deadLetters === 0 && !stats.hasExactDeadLetters;
  const row = { name, isPaused, deadLetterQueue, ...statsOf(stats) };
  return isUnknown ? { ...row, hasUnknownDeadLetters: true } : row;
}

function statsOf(stats: StatsMessage | undefined): QueueStats {
  const { failedPerSecond = 0, deadLetters = 0, workers = 0, limitedBy = "" } = stats ?? {};
  return {
    available: stats?.available ?? 0,
    inFlight: stats?.inFlight ?? 0,
    delayed: stats?.delayed ?? 0,
    oldestMs: Number(stats?.oldestMs ?? 0),
    sentPerSecond: stats?.sentPerSecond ?? 0,
    receivedPerSecond: stats?.receivedPerSecond ?? 0,
    deletedPerSecond: stats?.deletedPerSecond ?? 0,
    receivesWaiting: stats?.receivesWaiting ?? 0,
    ...(stats?.lastExpiredAtMs === undefined
      ? {}
      : { expired: Number(stats.expired), lastExpiredAtMs: Number(stats.lastExpiredAtMs) }),
    ...(failedPerSecond === 0 ? {} : { failedPerSecond }),
    ...(stats?.recentFailures ? { recentFailures: stats.recentFailures } : {}),
    ...(stats?.recentExpiries ? { recentExpiries: stats.recentExpiries } : {}),
    ...(stats?.recentFailures || stats?.recentExpiries
      ? { recentDeliveries: stats.recentDeliveries }
      : {}),
    ...(stats?.lastExpiredAgoMs === undefined
      ? {}
      : { lastExpiredAgoMs: Number(stats.lastExpiredAgoMs) }),
    ...(stats?.maxMessages ? { maxMessages: stats.maxMessages } : {}),
    ...(stats?.isAuditQueue ? { isAuditQueue: true } : {}),
    ...(stats?.stalledParents ? { stalledParents: stats.stalledParents } : {}),
    ...(deadLetters === 0 ? {} : { deadLetters }),
    ...(deadLetters > 0 && !stats?.hasExactDeadLetters ? { mayHaveFewerDeadLetters: true } : {}),
    ...(stats?.heldDeadLetters ? { heldDeadLetters: stats.heldDeadLetters } : {}),
    ...(workers === 0 ? {} : { workers }),
    ...(limitedBy === "" ? {} : { limitedBy }),
  };
}

function listedGroupOf(group: MessageGroup): ListedGroup {
  const { groupId, messages, inFlight, isPaused, limitedBy, limit } = group;
  return {
    groupId,
    messages,
    inFlight,
    isPaused,
    ...(limitedBy !== "" && { limitedBy }),
    ...remainderOf(group),
    ...(limit && { limit: effectiveLimit(limit) }),
  };
}

function remainderOf({
  remainingMs,
}: Pick<MessageGroup, "remainingMs">): Pick<ListedGroup, "remainingMs"> {
  return remainingMs === undefined ? {} : { remainingMs: Number(remainingMs) };
}

function coverageOf(history: HistoryCoverage | undefined): Pick<PeekedPage, "history"> {
  if (history === undefined) return {};
  return { history: { sinceMs: Number(history.sinceMs), evicted: Number(history.evicted) } };
}

const encoder = new TextEncoder();

function peekedOf(message: PeekedMessageMessage): PeekedMessage {
  const { messageId: id, body, firstReceivedAtMs, remainingMs, finished, restriction } = message;
  const { state, bodyLength, traceHeader, sender, receiveCount } = message;
  const { groupId, deduplicationId, deadLetterSource, isLost, lastFailure } = message;
  return {
    id,
    sequence: Number(message.sequence),
    state,
    body: body.case === "text" ? encoder.encode(body.value) : (body.value ?? new Uint8Array(0)),
    text: body.case === "data" ? undefined : (body.value ?? ""),
    bodyLength,
    attributes: Object.fromEntries(
      message.attributes.map(({ name, value }) => [name, value.value ?? ""]),
    ),
    traceHeader,
    sender,
    sentAtMs: Number(message.sentAtMs),
    firstReceivedAtMs: firstReceivedAtMs === undefined ? undefined : Number(firstReceivedAtMs),
    attempts: receiveCount,
    remainingMs: remainingMs === undefined ? undefined : Number(remainingMs),
    ...(restriction && {
      restriction: { reason: restriction.reason, ...remainderOf(restriction) },
    }),
    groupId,
    deduplicationId,
    deadLetterSource,
    ...(message.isDeadLetter && { isDeadLetter: true }),
    isLost,
    lastError: lastFailure,
    ...(message.publishId !== undefined && { publishId: message.publishId }),
    ...(message.job === undefined ? {} : { job: jobDetailsOf(message.job) }),
    ...(message.heldBy && { heldBy: jobHolderOf(message.heldBy) }),
    ...(finished && {
      finished: {
        outcome: finished.outcome,
        finishedAtMs: Number(finished.finishedAtMs),
        waitMs: Number(finished.waitMs),
        runMs: finished.runMs === undefined ? undefined : Number(finished.runMs),
        worker: finished.worker,
        ...(finished.wasRunning && { wasRunning: true }),
        ...(finished.postponements > 0 && { postponements: finished.postponements }),
        ...(finished.interruptions > 0 && { interruptions: finished.interruptions }),
        ...(finished.omittedAttributes > 0 && { omittedAttributes: finished.omittedAttributes }),
      },
    }),
  };
}
