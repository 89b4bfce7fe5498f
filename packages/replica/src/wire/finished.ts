/** The wire format of the history of finished messages. */
import {
  blob,
  bool,
  copied,
  type FieldCodecs,
  list,
  nonZero,
  oneOf,
  optional,
  text,
  u8,
  u16,
  u32,
  u48,
  u53,
} from "@kqueuey/base";
import {
  FINISH_OUTCOMES,
  type FinishedPage,
  type FinishedQuery,
  PRIORITIES,
  sequence,
} from "@kqueuey/queue";
import { MESSAGE_ID, QUEUE_ID } from "./field-codecs.ts";
import { type FrozenFields, frozenStruct } from "./frozen-codecs.ts";

type FinishedRecord = FinishedPage["records"][number];

const ITEM_FIELDS = {
  originQueue: QUEUE_ID,
  originSequence: nonZero(u48, sequence),
  at: u48,
  wallMs: u48,
  receiveCount: u32,
};

const JOB = frozenStruct<NonNullable<FinishedRecord["job"]>>({
  priority: oneOf(PRIORITIES),
  slot: text,
  progress: text,
  keepsResult: bool,
  attempts: list(u8, frozenStruct({ number: u32, failedAtMs: u48, failure: text })),
});

const RECORD = frozenStruct<FinishedRecord>({
  ...ITEM_FIELDS,
  position: u53,
  sequence: u48,
  outcome: oneOf(FINISH_OUTCOMES),
  firstReceivedMs: u48,
  runMs: optional(u48),
  worker: text,
  failure: text,
  job: optional(JOB),
  excerpt: copied(blob),
});

/** The fields of a query for finished messages. */
export const FINISHED_QUERY_FIELDS: FieldCodecs<FinishedQuery> = {
  queueId: QUEUE_ID,
  before: u53,
  limit: u16,
  id: optional(MESSAGE_ID),
};

/** The fields of its result, in the frozen positional form. */
export const FINISHED_PAGE_FIELDS: FrozenFields<FinishedPage> = {
  records: list(u16, RECORD),
  traces: list(u16, frozenStruct<FinishedPage["traces"][number]>({ ...ITEM_FIELDS, stack: text })),
  hasMore: bool,
  periodMs: u32,
  startedAtMs: u48,
  lostUntilMs: u48,
  evicted: u48,
};
