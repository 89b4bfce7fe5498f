/**
 * The wire format of the read-only inspection queries (peek, explain and queue statistics) and their results. A query
 * is positional. A result is self-describing, so it can gain fields. See docs/internals/wire.md.
 */

import type { Codec } from "@kqueuey/base";
import {
  bool,
  copied,
  custom,
  groupId,
  list,
  mapped,
  nonZero,
  oneOf,
  optional,
  raw,
  struct,
  text,
  u8,
  u16,
  u32,
  u48,
  u53,
  union,
  zeroAs,
} from "@kqueuey/base";
import {
  HOLDER_PARENTS_MAX,
  type HolderCursor,
  type HolderScope,
  PEEK_ORDERS,
  type PlaceRange,
  queueId,
  RECORDED_SOURCE,
  SELECTED_SOURCES_MAX,
  type StoredMessage,
  SUBSCRIPTION_LIMITS,
  sequence,
} from "@kqueuey/queue";
import {
  BACKLOG_KEYS_MAX,
  type InspectQuery,
  type InspectResult,
  QUEUE_STATS_SORTS,
  RESULT_IDS_MAX,
} from "../api/inspect-query.ts";
import { TOPIC_SELECTIONS_MAX, type TopicSelection } from "../api/topic-report.ts";
import type { SoughtMessage } from "../api/worker-activity.ts";
import { MESSAGE_ID, QUEUE_ID } from "./field-codecs.ts";
import { readPlainData, writePlainData } from "./self-describing.ts";

const REQUEST_HASH = copied(raw(16));
const GROUP_KEY = copied(raw(16));
const STORED_MESSAGE = struct<StoredMessage>({
  queueId: QUEUE_ID,
  sequence: nonZero(u48, sequence),
});
const RESULT_IDS = list(u16, STORED_MESSAGE, RESULT_IDS_MAX);
const SOUGHT = struct<SoughtMessage>({ messageId: text, sequence: u48, failedAtMs: list(u8, u48) });
const TOPIC_SELECTION = struct<TopicSelection>({
  queueId: QUEUE_ID,
  subscriptions: list(u16, u48, SUBSCRIPTION_LIMITS.recordsPerTopic),
});
const SOURCES = optional(list(u16, RECORDED_SOURCE, SELECTED_SOURCES_MAX));
const PLACE_RANGE = struct<PlaceRange>({
  group: mapped(u16, groupId, (group: number) => group),
  queueId: QUEUE_ID,
  sequence: nonZero(u48, sequence),
  from: u32,
  end: u32,
});
const HOLDER_FIELDS = {
  scope: union<HolderScope>({
    places: [1, { ranges: list(u16, PLACE_RANGE, HOLDER_PARENTS_MAX) }],
    queue: [2, { queueId: QUEUE_ID, before: optional(u48), sources: SOURCES }],
  }),
  listed: oneOf(["all", "parents", "with-endings"] as const),
  from: struct<HolderCursor>({ queueId: u48, sequence: u48 }),
};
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

/** An inspection query. The tag 26 belonged to a query of release 1.3.0, and must not be reused. */
export const INSPECT_QUERY: Codec<InspectQuery> = union<InspectQuery>({
  peek: [1, PEEK_FIELDS],
  explain: [2, { queueId: QUEUE_ID, id: MESSAGE_ID }],
  stats: [3, STATS_FIELDS],
  history: [16, { queueId: zeroAs(0, u48, queueId) }],
  largestGroups: [30, { queueId: QUEUE_ID }],
  groupBacklogs: [31, { queueId: QUEUE_ID, keys: list(u16, GROUP_KEY, BACKLOG_KEYS_MAX) }],
  peekGroup: [32, { groupKey: GROUP_KEY, ...PEEK_FIELDS }],
  ownerStats: [33, STATS_FIELDS],
  find: [34, { queueId: QUEUE_ID, id: MESSAGE_ID }],
  sources: [80, { queueIds: list(u16, QUEUE_ID, RESULT_IDS_MAX) }],
  peekSources: [
    81,
    {
      before: u48,
      sources: SOURCES,
      groupKey: optional(GROUP_KEY),
      ...PEEK_FIELDS,
    },
  ],
  placeHolders: [82, HOLDER_FIELDS],
  finished: [24, { queueId: QUEUE_ID, before: u53, limit: u16, id: optional(MESSAGE_ID) }],
  follow: [25, { queueId: QUEUE_ID, after: u53, limit: u16 }],
  ownerHistory: [27, {}],
  work: [70, { queueId: QUEUE_ID }],
  groupWorkers: [71, { afterQueue: u48, afterName: text }],
  messageWorkers: [72, { queueId: QUEUE_ID, messages: list(u16, SOUGHT) }],
  fates: [19, { queueId: QUEUE_ID }],
  results: [18, { queueId: QUEUE_ID, among: RESULT_IDS }],
  cancelled: [40, { among: RESULT_IDS, callHash: REQUEST_HASH }],
  keyed: [41, { queueId: QUEUE_ID, keyHash: REQUEST_HASH }],
  slot: [42, { queueId: QUEUE_ID, slot: text, hasEnded: bool }],
  jobStanding: [43, { queueId: QUEUE_ID, sequence: nonZero(u48, sequence), token: u48 }],
  topics: [50, { selections: list(u16, TOPIC_SELECTION, TOPIC_SELECTIONS_MAX) }],
  appliedIndex: [51, {}],
  recoveredParents: [56, {}],
  awaitCopies: [55, { queueId: QUEUE_ID }],
  export: [60, { queueId: QUEUE_ID, after: u48, limit: u16 }],
});

/** The result of an inspection query, with every field that it has. */
export const INSPECT_RESULT: Codec<InspectResult> = custom(
  writePlainData<InspectResult>,
  (reader) => {
    const value = readPlainData(reader);
    return isResult(value) ? value : undefined;
  },
);

/**
 * A wrong field fails only the call that reads it, except in the results that the engine's own tasks read, where it
 * would stop the node. Every field that such a task reads must therefore be checked here.
 */
function isResult(value: unknown): value is InspectResult {
  if (!isRecord(value)) return false;
  const { kind, fates, messages, reports } = value;
  if (kind === "fates") return typeof fates === "string";
  if (kind === "results") return isListOf(messages, isStoredMessage);
  if (kind === "topics") return isListOf(reports, ({ rows }) => isListOf(rows, isTopicRow));
  return typeof kind === "string";
}

type Fields = Readonly<Record<string, unknown>>;

function isRecord(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}

function isListOf(value: unknown, isItem: (item: Fields) => boolean): boolean {
  return Array.isArray(value) && value.every((item) => isRecord(item) && isItem(item));
}

function isStoredMessage(message: Fields): boolean {
  return [message["queueId"], message["sequence"]].every((id) => isUnsigned(id, 48));
}

/** A task archives the counters of a row in the Raft log, and removes a subscription if no copies are waiting. */
function isTopicRow(row: Fields): boolean {
  const { id, lastDropAtMs, waiting, published, filtered, delivered, deadLettered, dropped } = row;
  const counts = [waiting, published, filtered, delivered, deadLettered, dropped];
  return (
    isUnsigned(id, 48) &&
    isUnsigned(lastDropAtMs, 48) &&
    counts.every((count) => isUnsigned(count, 53))
  );
}

function isUnsigned(value: unknown, bits: number): boolean {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value < 2 ** bits;
}
