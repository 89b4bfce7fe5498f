/** The wire format of the query for the counters of topics, and of its result. */
import { bool, type Codec, list, struct, u16, u32, u48, u53 } from "@kqueuey/base";
import { COUNTER_ROW_FIELDS, SUBSCRIPTION_LIMITS } from "@kqueuey/queue";
import type { TopicReport, TopicRow, TopicSelection } from "../api/topic-report.ts";
import { TOPIC_SELECTIONS_MAX } from "../api/topic-report.ts";
import { QUEUE_ID } from "./field-codecs.ts";
import { frozenStruct } from "./frozen-codecs.ts";

const SELECTION = struct<TopicSelection>({
  queueId: QUEUE_ID,
  subscriptions: list(u16, u48, SUBSCRIPTION_LIMITS.recordsPerTopic),
});
const ROW = frozenStruct<TopicRow>({
  ...COUNTER_ROW_FIELDS,
  discarded: u53,
  waiting: u32,
  waitingBytes: u48,
  oldestAgeMs: u48,
  isFull: bool,
  publishedRate: u53,
  deliveredRate: u53,
});
const REPORT = frozenStruct<TopicReport>({
  queueId: QUEUE_ID,
  nextOutboxNumber: u53,
  rows: list(u16, ROW),
});

/** The selections of a query. */
export const TOPIC_SELECTIONS: Codec<readonly TopicSelection[]> = list(
  u16,
  SELECTION,
  TOPIC_SELECTIONS_MAX,
);

/** The reports of a result. */
export const TOPIC_REPORTS: Codec<readonly TopicReport[]> = list(u16, REPORT, TOPIC_SELECTIONS_MAX);
