/**
 * The wire format of the read-only inspection queries (peek, explain and queue statistics) and their results. A result
 * is self-describing, so it can gain fields. Only nodes of release 1.3.0 exchange the positional form, which is frozen.
 * See docs/internals/wire.md.
 */

import type { ByteReader, Codec } from "@kqueuey/base";
import {
  ByteWriter,
  bool,
  clusterTime,
  copied,
  custom,
  list,
  oneOf,
  optional,
  raw,
  text,
  u16,
  u32,
  u48,
  u53,
  union,
  zeroAs,
} from "@kqueuey/base";
import {
  type GroupBacklog,
  LISTED_GROUPS_MAX,
  MESSAGE_STATES,
  PEEK_ORDERS,
  type QueueId,
  queueId,
  type StoredMessage,
  sequence,
} from "@kqueuey/queue";
import {
  type InspectedMessage,
  type InspectQuery,
  type InspectResult,
  QUEUE_STATS_SORTS,
  RESULT_IDS_MAX,
} from "../api/inspect-query.ts";
import { MESSAGE_ID, QUEUE_ID } from "./field-codecs.ts";
import { FINISHED_PAGE_FIELDS, FINISHED_QUERY_FIELDS } from "./finished.ts";
import { frozenStruct, frozenUnion } from "./frozen-codecs.ts";
import { HISTORY_FIELDS, WORKER_LIST_FIELDS } from "./inspect-activity.ts";
import { readStatsResult, STATS_TAGS, writeStatsResult } from "./inspect-stats.ts";
import { WORK_QUERIES, WORK_RESULTS } from "./inspect-workers.ts";
import { JOB_VIEW, RESTRICTION } from "./jobs.ts";
import { RESEND_OPTIONS } from "./resend-options.ts";
import { readPlainData, writePlainData } from "./self-describing.ts";
import { TOPIC_REPORTS, TOPIC_SELECTIONS } from "./topic-report.ts";

/** Added to the state of a message if its job record follows. */
const HAS_JOB = 0x80;
const EXPLAINED = 2;
const REQUEST_HASH = copied(raw(16));
const RESULT_IDS = list(u16, custom(writeStored, readStored), RESULT_IDS_MAX);
const PEEK_FIELDS = {
  queueId: QUEUE_ID,
  order: oneOf(PEEK_ORDERS),
  after: u48,
  limit: u16,
  bodyBytes: u32,
};
const STATS_FIELDS = {
  search: text,
  names: list(u16, text),
  sort: oneOf(QUEUE_STATS_SORTS),
  descending: bool,
  offset: u32,
  limit: u16,
};
const GROUP_KEY = copied(raw(16));
const GROUP_BACKLOG = frozenStruct<GroupBacklog>({
  messages: u32,
  inFlight: u32,
  restriction: optional(RESTRICTION),
});
const GROUP_SIZE = frozenStruct<{ groupId: string; messages: number }>({
  groupId: text,
  messages: u32,
});

/** An inspection query. */
export const INSPECT_QUERY: Codec<InspectQuery> = union<InspectQuery>({
  peek: [1, PEEK_FIELDS],
  explain: [2, { queueId: QUEUE_ID, id: MESSAGE_ID }],
  stats: [3, STATS_FIELDS],
  history: [16, { queueId: zeroAs(0, u48, queueId) }],
  largestGroups: [30, { queueId: QUEUE_ID }],
  groupBacklogs: [31, { queueId: QUEUE_ID, keys: list(u16, GROUP_KEY, LISTED_GROUPS_MAX) }],
  peekGroup: [32, { groupKey: GROUP_KEY, ...PEEK_FIELDS }],
  ownerStats: [33, STATS_FIELDS],
  find: [34, { queueId: QUEUE_ID, id: MESSAGE_ID }],
  finished: [24, FINISHED_QUERY_FIELDS],
  follow: [25, { queueId: QUEUE_ID, after: u53, limit: u16 }],
  workers: [26, { queueId: QUEUE_ID }],
  ownerHistory: [27, {}],
  ...WORK_QUERIES,
  fates: [19, { queueId: QUEUE_ID }],
  results: [18, { queueId: QUEUE_ID, among: RESULT_IDS }],
  cancelled: [40, { among: RESULT_IDS, callHash: REQUEST_HASH }],
  keyed: [41, { queueId: QUEUE_ID, keyHash: REQUEST_HASH }],
  slot: [42, { queueId: QUEUE_ID, slot: text, hasEnded: bool }],
  topics: [50, { selections: TOPIC_SELECTIONS }],
  appliedIndex: [51, {}],
  awaitCopies: [55, { queueId: QUEUE_ID }],
  export: [60, { queueId: QUEUE_ID, after: u48, limit: u16 }],
});

/** The results without flags or optional parts. Their tags must differ from `EXPLAINED` and `STATS_TAGS`. */
const REGULAR_RESULT = frozenUnion<Exclude<InspectResult, { kind: "explained" | "stats" }>>({
  "no-queue": [0, {}],
  peeked: [
    1,
    {
      nextAfter: zeroAs(undefined, u48, sequence),
      messages: list(u16, custom(writeMessage, readMessage)),
    },
  ],
  history: [16, HISTORY_FIELDS],
  largestGroups: [30, { groups: list(u16, GROUP_SIZE, LISTED_GROUPS_MAX), hasMore: bool }],
  groupBacklogs: [31, { groups: list(u16, GROUP_BACKLOG, LISTED_GROUPS_MAX) }],
  finished: [24, FINISHED_PAGE_FIELDS],
  followed: [25, { resumesAfter: u53, ...FINISHED_PAGE_FIELDS }],
  workers: [26, WORKER_LIST_FIELDS],
  ...WORK_RESULTS,
  fates: [19, { fates: text }],
  results: [18, { messages: RESULT_IDS }],
  topics: [50, { reports: TOPIC_REPORTS }],
  exported: [
    60,
    {
      nowMs: u48,
      isPaused: bool,
      options: list(u16, RESEND_OPTIONS),
      nextAfter: zeroAs(undefined, u48, sequence),
      messages: list(u16, custom(writeMessage, readMessage)),
    },
  ],
});

/** The result of an inspection query, with every field that it has. */
export const INSPECT_RESULT: Codec<InspectResult> = custom(
  writePlainData<InspectResult>,
  (reader) => {
    const value = readPlainData(reader);
    return isResult(value) && isSafeForTasks(value) ? value : undefined;
  },
);

/** A result with only the fields of release 1.3.0. It must be the last part of its frame. */
export const POSITIONAL_RESULT: Codec<InspectResult> = custom(writeResult, readResult);

function isResult(value: unknown): value is InspectResult {
  return (
    typeof value === "object" && value !== null && "kind" in value && typeof value.kind === "string"
  );
}

/**
 * A wrong field fails only the call that reads it, except in the results that the engine's own tasks read, where it
 * would stop the node. The positional codec declares every field that they read, and throws for most wrong ones.
 */
function isSafeForTasks(result: InspectResult): boolean {
  if (result.kind === "fates") return typeof result.fates === "string";
  if (result.kind !== "topics" && result.kind !== "results") return true;
  try {
    writeResult(new ByteWriter(), result);
    // The codec also accepts a string as a list, and writes a missing count as 0.
    if (result.kind === "results") return Array.isArray(result.messages);
    return result.reports.every(({ rows }) => rows.every(({ waiting }) => waiting >= 0));
  } catch {
    return false;
  }
}

function writeResult(writer: ByteWriter, result: InspectResult): void {
  if (result.kind === "explained") writeExplained(writer, result);
  else if (result.kind === "stats") writeStatsResult(writer, result);
  else REGULAR_RESULT.write(writer, result);
}

function readResult(reader: ByteReader): InspectResult | undefined {
  const tag = reader.peek();
  if (tag === EXPLAINED) return readExplained(reader);
  return STATS_TAGS.includes(tag) ? readStatsResult(reader) : REGULAR_RESULT.read(reader);
}

function writeExplained(
  writer: ByteWriter,
  result: Extract<InspectResult, { kind: "explained" }>,
): void {
  const { why, message, blocker } = result;
  writer.u8(EXPLAINED);
  writer.u48(why.deadLetterQueue ?? 0);
  writer.u48(why.ahead);
  writer.u8(
    flagsOf([
      why.isAheadInGroups,
      why.isNoisy,
      why.isFull,
      why.fate === "expired",
      why.fate === "removed",
      why.restriction !== undefined,
      why.fate === "ttl-expired",
      why.postponements !== undefined,
    ]),
  );
  if (why.restriction !== undefined) RESTRICTION.write(writer, why.restriction);
  if (why.postponements !== undefined) writer.u8(why.postponements);
  writer.u32(result.waiting);
  writer.u48(result.lastReceiveAgoMs === undefined ? 0 : Math.floor(result.lastReceiveAgoMs) + 1);
  writer.u8(message === undefined ? 0 : 1);
  if (message !== undefined) writeMessage(writer, message);
  writer.u8(blocker === undefined ? 0 : 1);
  if (blocker !== undefined) writeView(writer, blocker);
}

function readExplained(reader: ByteReader): InspectResult | undefined {
  reader.skip(1);
  const deadLetterId = reader.u48();
  const ahead = reader.u48();
  const flags = reader.u8();
  const restriction = (flags & 32) === 0 ? undefined : RESTRICTION.read(reader);
  const postponements = (flags & 128) === 0 ? undefined : reader.u8();
  const waiting = reader.u32();
  const lastReceive = reader.u48();
  const message = reader.u8() === 0 ? undefined : readMessage(reader);
  const blocker = reader.u8() === 0 ? undefined : readView(reader);
  if (!reader.ok) return undefined;
  const why = {
    deadLetterQueue: deadLetterId === 0 ? undefined : queueId(deadLetterId),
    ahead,
    isAheadInGroups: (flags & 1) !== 0,
    isNoisy: (flags & 2) !== 0,
    isFull: (flags & 4) !== 0,
    ...((flags & 8) === 0 ? {} : { fate: "expired" as const }),
    ...((flags & 16) === 0 ? {} : { fate: "removed" as const }),
    ...((flags & 64) === 0 ? {} : { fate: "ttl-expired" as const }),
    ...(restriction && { restriction }),
    ...(postponements !== undefined && { postponements }),
  };
  const lastReceiveAgoMs = lastReceive === 0 ? undefined : lastReceive - 1;
  return { kind: "explained", why, message, blocker, waiting, lastReceiveAgoMs };
}

function flagsOf(flags: readonly boolean[]): number {
  return flags.reduce((bits, flag, at) => bits | (flag ? 1 << at : 0), 0);
}

function readId(reader: ByteReader): QueueId | undefined {
  const id = reader.u48();
  return id === 0 ? undefined : queueId(id);
}

function writeStored(writer: ByteWriter, message: StoredMessage): void {
  writer.u48(message.queueId);
  writer.u48(message.sequence);
}

function readStored(reader: ByteReader): StoredMessage | undefined {
  const [id, number] = [readId(reader), reader.u48()];
  return id === undefined || number === 0 ? undefined : { queueId: id, sequence: sequence(number) };
}

function writeMessage(writer: ByteWriter, message: InspectedMessage): void {
  writeView(writer, message.view);
  writer.u32(message.bodyLength);
  writer.u8(message.record === undefined ? 0 : 1);
  if (message.record !== undefined) writer.blob(message.record);
}

function readMessage(reader: ByteReader): InspectedMessage | undefined {
  const view = readView(reader);
  const bodyLength = reader.u32();
  const record = reader.u8() === 0 ? undefined : reader.blob().slice();
  return view && { view, record, bodyLength };
}

function writeView(writer: ByteWriter, view: InspectedMessage["view"]): void {
  writer.u48(view.sequence);
  writer.u8(MESSAGE_STATES.indexOf(view.state) | (view.job === undefined ? 0 : HAS_JOB));
  writer.u32(view.receiveCount);
  writer.u48(view.firstReceivedMs);
  writer.u48(view.untilMs === undefined ? 0 : view.untilMs + 1);
  writer.u48(view.originQueue);
  writer.u48(view.originSequence);
  writer.u48(view.sourceQueue ?? 0);
  writer.text(view.failure);
  if (view.job !== undefined) JOB_VIEW.write(writer, view.job);
}

function readView(reader: ByteReader): InspectedMessage["view"] | undefined {
  const at = reader.u48();
  const stateByte = reader.u8();
  const state = MESSAGE_STATES[stateByte & ~HAS_JOB];
  const receiveCount = reader.u32();
  const firstReceivedMs = reader.u48();
  const until = reader.u48();
  const originQueue = readId(reader);
  const originSequence = reader.u48();
  const sourceQueue = readId(reader);
  const failure = reader.text();
  const job = (stateByte & HAS_JOB) === 0 ? undefined : JOB_VIEW.read(reader);
  if (at === 0 || state === undefined || originQueue === undefined || originSequence === 0) {
    return undefined;
  }
  return {
    sequence: sequence(at),
    state,
    receiveCount,
    firstReceivedMs,
    untilMs: until === 0 ? undefined : clusterTime(until - 1),
    originQueue,
    originSequence: sequence(originSequence),
    sourceQueue,
    failure,
    ...(job && { job }),
  };
}
