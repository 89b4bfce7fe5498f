/** The frozen positional form of queue statistics. Its tags say which optional parts a result has. */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { groupId, list, mapped, optional, text, u16, u32, u48, zeroAs } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import type {
  Expired,
  GroupDetails,
  GroupOverview,
  InspectResult,
  PartitionStatsRow,
  QueueStatsRow,
} from "../api/inspect-query.ts";
import { optionalTime, QUEUE_ID } from "./field-codecs.ts";
import { type FrozenFields, frozenStruct } from "./frozen-codecs.ts";
import { ACTIVITY } from "./inspect-activity.ts";

type StatsResult = Extract<InspectResult, { kind: "stats" }>;

const STATS = 3;
/** A result of statistics that is followed by the details of its group. */
const STATS_WITH_DETAILS = 4;
/** The activity of a group precedes a result of statistics. */
const STATS_WITH_ACTIVITY = 17;
/** The overview of a group precedes all other parts. */
const STATS_WITH_OVERVIEW = 27;

/** The tags with which a result of statistics can begin. */
export const STATS_TAGS: readonly number[] = [
  STATS,
  STATS_WITH_DETAILS,
  STATS_WITH_ACTIVITY,
  STATS_WITH_OVERVIEW,
];

const COUNT_FIELDS: FrozenFields<StatsResult["total"]> = {
  available: u48,
  inFlight: u48,
  delayed: u48,
  // The time is negative for a message that was moved here from before this cluster's time began.
  oldestSecond: optionalTime((second) => Math.max(0, second)),
  sent: u48,
  received: u48,
  deleted: u48,
  waiting: u32,
};
const ROW_FIELDS: FrozenFields<QueueStatsRow> = {
  id: QUEUE_ID,
  name: text,
  deadLetterQueue: zeroAs(0, u48, queueId),
  ...COUNT_FIELDS,
};
const PAGE = frozenStruct<Omit<StatsResult, "kind" | "details" | "activity" | "overview">>({
  found: u32,
  queueCount: u32,
  total: frozenStruct(COUNT_FIELDS),
  queues: list(u16, frozenStruct(ROW_FIELDS)),
});

type Failing = GroupOverview["failing"];
const FAILING_ROWS = list(u32, frozenStruct({ id: QUEUE_ID, failures: u48, deliveries: u48 }));

/**
 * Puts a row whose `failures` are the expiries before the row of each queue that has any, as release 1.3.0 expects.
 * New counters need nothing like it, because they travel only in the self-describing form.
 */
function splitExpiries(queues: Failing): Failing {
  return queues.flatMap(({ expiries, ...row }) =>
    expiries === undefined ? row : [{ id: row.id, failures: expiries, deliveries: 0 }, row],
  );
}

function joinExpiries(rows: Failing): Failing {
  return rows.flatMap((row, at) => {
    if (rows[at + 1]?.id === row.id) return [];
    const before = rows[at - 1];
    return before?.id === row.id ? { expiries: before.failures, ...row } : row;
  });
}

const OVERVIEW = frozenStruct<GroupOverview>({
  failing: mapped(FAILING_ROWS, joinExpiries, splitExpiries),
  ownerTotal: optional(frozenStruct(COUNT_FIELDS)),
});

const EXPIRED_FIELDS: FrozenFields<Expired> = { count: u48, lastAtMs: u48 };
const DETAILS = frozenStruct<Omit<GroupDetails, "partitions" | "partitionedQueues">>({
  dataGroups: list(u16, mapped(u16, groupId, Number)),
  expiries: list(u16, frozenStruct({ id: QUEUE_ID, ...EXPIRED_FIELDS })),
  expired: frozenStruct(EXPIRED_FIELDS),
  moveSources: list(u16, text),
});
const PARTITIONS = list(u32, frozenStruct<PartitionStatsRow>({ parent: QUEUE_ID, ...ROW_FIELDS }));

/** Encodes a result of statistics, including its tags. */
export function writeStatsResult(writer: ByteWriter, result: StatsResult): void {
  if (result.overview !== undefined) {
    writer.u8(STATS_WITH_OVERVIEW);
    OVERVIEW.write(writer, result.overview);
  }
  if (result.activity !== undefined) {
    writer.u8(STATS_WITH_ACTIVITY);
    ACTIVITY.write(writer, result.activity);
  }
  writer.u8(result.details === undefined ? STATS : STATS_WITH_DETAILS);
  PAGE.write(writer, result);
  if (result.details !== undefined) writeDetails(writer, result.details);
}

/** Decodes a result of statistics. The result is valid only if it is defined and `reader.ok` is true. */
export function readStatsResult(reader: ByteReader): StatsResult | undefined {
  if (reader.peek() !== STATS_WITH_OVERVIEW) return readWithoutOverview(reader);
  reader.skip(1);
  const overview = OVERVIEW.read(reader);
  const result = readWithoutOverview(reader);
  return overview && result && { overview, ...result };
}

function readWithoutOverview(reader: ByteReader): StatsResult | undefined {
  const firstTag = reader.u8();
  const activity = firstTag === STATS_WITH_ACTIVITY ? ACTIVITY.read(reader) : undefined;
  const tag = firstTag === STATS_WITH_ACTIVITY ? reader.u8() : firstTag;
  if (tag !== STATS && tag !== STATS_WITH_DETAILS) return undefined;
  const page = PAGE.read(reader);
  const details = tag === STATS_WITH_DETAILS ? readDetails(reader) : undefined;
  return (
    page && { kind: "stats", ...page, ...(details && { details }), ...(activity && { activity }) }
  );
}

/** The fields for partitions are the last of a frame, and are present only if there are any. */
function writeDetails(writer: ByteWriter, details: GroupDetails): void {
  DETAILS.write(writer, details);
  const { partitions = [], partitionedQueues = 0 } = details;
  if (partitions.length + partitionedQueues === 0) return;
  writer.u32(partitionedQueues);
  PARTITIONS.write(writer, partitions);
}

function readDetails(reader: ByteReader): GroupDetails | undefined {
  const details = DETAILS.read(reader);
  if (details === undefined || reader.remaining === 0) return details;
  const partitionedQueues = reader.u32();
  const partitions = PARTITIONS.read(reader) ?? [];
  return {
    ...details,
    ...(partitions.length > 0 && { partitions }),
    ...(partitionedQueues > 0 && { partitionedQueues }),
  };
}
