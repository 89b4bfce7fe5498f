/**
 * The native API's read-only inspection methods (peek, explain, queue statistics and their history), on the generated
 * protobuf messages. Both transports share them.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { decodeUtf8 } from "@kqueuey/base";
import type {
  InspectService,
  PeekedMessageSchema,
  PeekMessagesRequest,
  QueueStatsSchema,
} from "@kqueuey/contract";
import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";
import type {
  HistoryCoverage,
  PeekedMessage,
  PeekedState,
  PeekQuery,
  QueueStats,
} from "../../broker/inspect-api.ts";
import { checkRange, contextFor } from "./caller.ts";
import { subjectOf } from "./dead-letters.ts";
import type { Handlers } from "./handler-types.ts";
import { toJobDetails } from "./job-conversion.ts";
import { toAttribute } from "./proto-conversion.ts";
import { toRunning, WORKER_HANDLERS } from "./workers.ts";

const STATES: readonly PeekedState[] = [
  "next",
  "ready",
  "delayed",
  "in_flight",
  "all",
  "dead_letters",
  "finished",
];
const PEEK_DEFAULT = 10;
const BODY_BYTES_DEFAULT = 1_024;
const STATS_LIMIT_DEFAULT = 100;

/** The handlers of InspectService. */
export const INSPECTION_HANDLERS: Handlers<
  Exclude<
    keyof typeof InspectService.method,
    "describeDeadLetters" | "findMessages" | "getQueueHealth"
  >
> = {
  async peekMessages(broker, caller, request) {
    const { queue: named, ...selected } = subjectOf(request);
    const context = contextFor(caller, named, "");
    const page = await broker.peekMessages(context, named, { ...queryOf(request), ...selected });
    const { nextAfter, queue } = page;
    return {
      messages: page.messages.map(toPeekedMessage),
      history: page.history && toCoverage(page.history),
      follow: page.follow,
      examined: page.examined,
      partlySearched: page.partlySearched ?? 0,
      queue,
      nextAfter: nextAfter === undefined ? undefined : BigInt(nextAfter),
    };
  },
  async explainMessage(broker, caller, { queue, messageId }) {
    const context = contextFor(caller, queue, "");
    const explanation = await broker.explainMessage(context, queue, messageId);
    const { text, reason, receiveCount, sequence, remainingMs, blockedBy, deadLetterQueue } =
      explanation;
    return {
      text,
      reason,
      receiveCount,
      sequence: sequence === undefined ? undefined : BigInt(sequence),
      remainingMs: remainingMs === undefined ? undefined : wholeMs(remainingMs),
      blockedBy,
      deadLetterQueue,
      heldBy: toRunning(explanation.heldBy),
      postponements: explanation.postponements,
      job: explanation.job && toJobDetails(explanation.job),
      record: explanation.record && toPeekedMessage(explanation.record),
      history: explanation.history && toCoverage(explanation.history),
    };
  },
  async listQueueStats(broker, caller, request) {
    const { search, descending, offset, omitManaged } = request;
    const sort = request.sort === "" ? "name" : request.sort;
    const limit = request.limit === 0 ? STATS_LIMIT_DEFAULT : request.limit;
    checkRange("limit", limit, RELAXED_LIMITS.listLimit);
    const query = { search, queues: request.queues, sort, descending, offset, limit, omitManaged };
    const page = await broker.listQueueStats(caller, query);
    const { found, queueCount } = page;
    const queues = page.queues.map(toQueueStats);
    const owners = page.ownerTotal && { ownerTotal: toQueueStats(page.ownerTotal) };
    return { queues, found, queueCount, total: toQueueStats(page.total), ...owners };
  },
  async listMessageGroups(broker, caller, { queue, groupId }) {
    const context = contextFor(caller, queue, "");
    const { groups, hasMore } = await broker.listMessageGroups(context, queue, groupId);
    return {
      groups: groups.map(({ limitedBy = "", remainingMs, ...counts }) => ({
        limitedBy,
        remainingMs: remainingMs === undefined ? undefined : wholeMs(remainingMs),
        ...counts,
      })),
      hasMore,
    };
  },
  ...WORKER_HANDLERS,
  async getQueueHistory(broker, caller, { queue, omitManaged }) {
    const context = queue === "" ? caller : contextFor(caller, queue, "");
    const samples = await broker.getQueueHistory(context, queue, omitManaged);
    return {
      samples: samples.map((sample) => ({
        ...sample,
        atMs: BigInt(Math.round(sample.atMs)),
        oldestMs: BigInt(Math.round(sample.oldestMs)),
      })),
    };
  },
};

function queryOf(request: PeekMessagesRequest): Parameters<Broker["peekMessages"]>[2] {
  const { search, groupId } = request;
  const isFiltered = search !== "" || groupId !== "";
  const isSelected = request.selection !== undefined;
  if (isSelected && request.state !== "" && request.state !== "all")
    throw new KQueueyError("INVALID_ARGUMENT", "a selection replaces the state: omit it");
  const wanted = request.state || (isFiltered || isSelected ? "all" : "next");
  // The client, the command line and the console all call the state `ready` "available".
  const state = wanted === "available" ? "ready" : STATES.find((each) => each === wanted);
  if (state === undefined) {
    const text = `state is "${request.state}"; it must be one of ${STATES.join(", ")}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const limit = request.limit === 0 ? PEEK_DEFAULT : request.limit;
  const bodyBytes = request.bodyBytes ?? BODY_BYTES_DEFAULT;
  const after = Number(request.after);
  checkRange("limit", limit, RELAXED_LIMITS.peekMessages);
  checkRange("body_bytes", bodyBytes, RELAXED_LIMITS.peekBodyBytes);
  checkRange("after", after, { min: 0, max: 2 ** (state === "finished" ? 53 : 48) - 1 });
  if (state === "next" && (after > 0 || isFiltered)) {
    const text = `${after > 0 ? "after" : "a filter"} requires a state other than "next", which cannot be paginated`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  return { state, limit, bodyBytes, after, search, groupId, ...followOptionsOf(request) };
}

function followOptionsOf(request: PeekMessagesRequest): Pick<PeekQuery, "cursor" | "sinceMs"> {
  const { cursor, sinceMs, state, after, search, groupId } = request;
  if (cursor === undefined && sinceMs === undefined) return {};
  if (cursor === undefined)
    throw new KQueueyError("INVALID_ARGUMENT", "since_ms requires a cursor: pass an empty one");
  if (state !== "finished" || after > 0n || search !== "" || groupId !== "") {
    const text =
      'cursor requires the state "finished", and cannot be combined with after or a filter';
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  return { cursor, sinceMs: sinceMs === undefined ? undefined : Number(sinceMs) };
}

function toCoverage({ sinceMs, evicted }: HistoryCoverage): Record<keyof HistoryCoverage, bigint> {
  return { sinceMs: BigInt(sinceMs), evicted: BigInt(evicted) };
}

function wholeMs(ms: number): bigint {
  return BigInt(Math.ceil(ms));
}

/** Converts a peeked message to its protobuf form. */
export function toPeekedMessage(
  message: PeekedMessage,
): MessageInitShape<typeof PeekedMessageSchema> {
  const { messageId, state, body, bodyLength, sender, receiveCount, isLost } = message;
  const { traceHeader, firstReceivedAtMs, remainingMs, finished } = message;
  const { groupId, deduplicationId, deadLetterSource, lastFailure, restriction } = message;
  const text = textOf(body, bodyLength);
  return {
    messageId,
    sequence: BigInt(message.sequence),
    state,
    body: text === undefined ? { case: "data", value: body } : { case: "text", value: text },
    bodyLength,
    attributes: message.attributes.map(toAttribute),
    sender,
    sentAtMs: BigInt(message.sentAtMs),
    receiveCount,
    isLost,
    traceHeader,
    firstReceivedAtMs: firstReceivedAtMs === undefined ? undefined : BigInt(firstReceivedAtMs),
    remainingMs: remainingMs === undefined ? undefined : wholeMs(remainingMs),
    groupId,
    deduplicationId,
    isDeadLetter: message.isDeadLetter,
    deadLetterSource,
    heldBy: toRunning(message.heldBy),
    restriction: restriction && {
      reason: restriction.reason.replaceAll("-", "_"),
      remainingMs:
        restriction.remainingMs === undefined ? undefined : wholeMs(restriction.remainingMs),
    },
    publishId: message.publishId,
    lastFailure,
    job: message.job && toJobDetails(message.job),
    finished: finished && {
      ...finished,
      omittedAttributes: message.omittedAttributes ?? 0,
      finishedAtMs: BigInt(finished.finishedAtMs),
      waitMs: BigInt(finished.waitMs),
      runMs: finished.runMs === undefined ? undefined : BigInt(finished.runMs),
    },
  };
}

/** Decodes a body as UTF-8. If the body was truncated in the middle of a character, that character is dropped. */
function textOf(body: Uint8Array, length: number): string | undefined {
  const isTruncated = body.length < length;
  for (let dropped = 0; dropped <= (isTruncated ? 3 : 0) && dropped <= body.length; dropped++) {
    const text = decodeUtf8(body.subarray(0, body.length - dropped));
    if (text !== undefined) return text;
  }
  return undefined;
}

/** Converts the statistics of a queue to their protobuf form. */
export function toQueueStats(stats: QueueStats): MessageInitShape<typeof QueueStatsSchema> {
  const { lastExpiredAtMs, lastExpiredAgoMs, ...rest } = stats;
  const oldestMs = BigInt(Math.round(stats.oldestMs));
  return {
    ...rest,
    oldestMs,
    expired: BigInt(stats.expired),
    lastExpiredAtMs: lastExpiredAtMs === undefined ? undefined : BigInt(lastExpiredAtMs),
    lastExpiredAgoMs: lastExpiredAgoMs === undefined ? undefined : BigInt(lastExpiredAgoMs),
  };
}
