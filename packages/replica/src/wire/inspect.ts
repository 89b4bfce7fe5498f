/**
 * The wire format of the read-only inspection queries (peek, explain and queue statistics) and their results. Queries
 * are sent only to peers that report the `INSPECT_QUERIES` feature.
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { clusterTime, groupId } from "@kqueuey/base";
import {
  MESSAGE_ID_BYTES,
  MESSAGE_STATES,
  PEEK_ORDERS,
  type QueueId,
  queueId,
  sequence,
} from "@kqueuey/queue";
import {
  type Expired,
  type GroupDetails,
  type InspectedMessage,
  type InspectQuery,
  type InspectResult,
  type PartitionStatsRow,
  QUEUE_STATS_SORTS,
  type QueueStatsRow,
} from "../api/inspect-query.ts";
import { readActivity, readHistory, writeActivity, writeHistory } from "./inspect-activity.ts";
import { decodeJobView, decodeRestriction, encodeJobView, encodeRestriction } from "./jobs.ts";

/** Added to the state of a message if its job record follows. It occurs only from feature level 5 on. */
const HAS_JOB = 0x80;
const PEEK = 1;
const EXPLAIN = 2;
const STATS = 3;
/** Needs feature level 5. */
const HISTORY = 16;

/** Encodes an inspection query. */
export function encodeInspectQuery(writer: ByteWriter, query: InspectQuery): void {
  switch (query.kind) {
    case "peek":
      writer.u8(PEEK);
      writer.u48(query.queueId);
      writer.u8(PEEK_ORDERS.indexOf(query.order));
      writer.u48(query.after);
      writer.u16(query.limit);
      writer.u32(query.bodyBytes);
      return;
    case "explain":
      writer.u8(EXPLAIN);
      writer.u48(query.queueId);
      writer.raw(query.id);
      return;
    case "stats":
      writer.u8(STATS);
      writer.text(query.search);
      writer.u16(query.names.length);
      for (const name of query.names) writer.text(name);
      writer.u8(QUEUE_STATS_SORTS.indexOf(query.sort));
      writer.u8(query.descending ? 1 : 0);
      writer.u32(query.offset);
      writer.u16(query.limit);
      return;
    case "history":
      writer.u8(HISTORY);
      writer.u48(query.queueId);
      return;
  }
}

/** Decodes a query. Returns undefined if the bytes are malformed. */
export function decodeInspectQuery(reader: ByteReader): InspectQuery | undefined {
  const query = readQuery(reader);
  return reader.ok && reader.remaining === 0 ? query : undefined;
}

function readQuery(reader: ByteReader): InspectQuery | undefined {
  switch (reader.u8()) {
    case PEEK: {
      const id = readId(reader);
      const order = PEEK_ORDERS[reader.u8()];
      const after = reader.u48();
      const limit = reader.u16();
      const bodyBytes = reader.u32();
      if (id === undefined || order === undefined) return undefined;
      return { kind: "peek", queueId: id, order, after, limit, bodyBytes };
    }
    case EXPLAIN: {
      const id = readId(reader);
      const bytes = reader.raw(MESSAGE_ID_BYTES).slice();
      return id === undefined ? undefined : { kind: "explain", queueId: id, id: bytes };
    }
    case STATS: {
      const search = reader.text();
      const names = readList(reader, (each) => each.text());
      const sort = QUEUE_STATS_SORTS[reader.u8()];
      const descending = reader.u8() === 1;
      const offset = reader.u32();
      const limit = reader.u16();
      if (sort === undefined || names === undefined) return undefined;
      return { kind: "stats", search, names, sort, descending, offset, limit };
    }
    case HISTORY:
      return { kind: "history", queueId: readId(reader) ?? 0 };
    default:
      return undefined;
  }
}

const NO_QUEUE = 0;
/** A result of statistics that is followed by the details of its group. */
const STATS_WITH_DETAILS = 4;
/** From feature level 5, the activity of a group precedes a result of statistics. */
const STATS_WITH_ACTIVITY = 17;

/** Encodes the result of an inspection query. */
export function encodeInspectResult(writer: ByteWriter, result: InspectResult): void {
  switch (result.kind) {
    case "no-queue":
      writer.u8(NO_QUEUE);
      return;
    case "peeked":
      writer.u8(PEEK);
      writer.u48(result.nextAfter ?? 0);
      writer.u16(result.messages.length);
      for (const message of result.messages) writeMessage(writer, message);
      return;
    case "explained": {
      const { why, message, blocker } = result;
      writer.u8(EXPLAIN);
      writer.u48(why.deadLetterQueue ?? 0);
      writer.u48(why.ahead);
      // Earlier versions ignore the flags of the fate, and never set them. A restriction needs feature level 5.
      writer.u8(
        flagsOf([
          why.isAheadInGroups,
          why.isNoisy,
          why.isFull,
          why.fate === "expired",
          why.fate === "removed",
          why.restriction !== undefined,
          why.fate === "ttl-expired",
        ]),
      );
      if (why.restriction !== undefined) encodeRestriction(writer, why.restriction);
      writer.u32(result.waiting);
      writer.u48(
        result.lastReceiveAgoMs === undefined ? 0 : Math.floor(result.lastReceiveAgoMs) + 1,
      );
      writer.u8(message === undefined ? 0 : 1);
      if (message !== undefined) writeMessage(writer, message);
      writer.u8(blocker === undefined ? 0 : 1);
      if (blocker !== undefined) writeView(writer, blocker);
      return;
    }
    case "stats":
      writeStatsResult(writer, result);
      return;
    case "history":
      writer.u8(HISTORY);
      writeHistory(writer, result);
      return;
  }
}

/** Decodes a result. Returns undefined if the bytes are malformed. The caller checks for trailing bytes. */
export function decodeInspectResult(reader: ByteReader): InspectResult | undefined {
  const kind = reader.u8();
  switch (kind) {
    case NO_QUEUE:
      return { kind: "no-queue" };
    case PEEK: {
      const next = reader.u48();
      const messages = readList(reader, readMessage);
      const nextAfter = next === 0 ? undefined : sequence(next);
      return messages && { kind: "peeked", messages, nextAfter };
    }
    case EXPLAIN:
      return readExplained(reader);
    case STATS:
    case STATS_WITH_DETAILS:
      return readStatsResult(reader, kind);
    case STATS_WITH_ACTIVITY: {
      const activity = readActivity(reader);
      const result = readStatsResult(reader, reader.u8());
      return activity && result && { activity, ...result };
    }
    case HISTORY: {
      const history = readHistory(reader);
      return history && { kind: "history", ...history };
    }
    default:
      return undefined;
  }
}

type StatsResult = Extract<InspectResult, { kind: "stats" }>;

function writeStatsResult(writer: ByteWriter, result: StatsResult): void {
  if (result.activity !== undefined) {
    writer.u8(STATS_WITH_ACTIVITY);
    writeActivity(writer, result.activity);
  }
  writer.u8(result.details === undefined ? STATS : STATS_WITH_DETAILS);
  writer.u32(result.found);
  writer.u32(result.queueCount);
  writeStats(writer, result.total);
  writer.u16(result.queues.length);
  for (const queue of result.queues) writeRow(writer, queue);
  if (result.details !== undefined) writeDetails(writer, result.details);
}

function readStatsResult(reader: ByteReader, kind: number): StatsResult | undefined {
  if (kind !== STATS && kind !== STATS_WITH_DETAILS) return undefined;
  const found = reader.u32();
  const queueCount = reader.u32();
  const total = readStats(reader);
  const queues = readList(reader, readRow);
  if (queues === undefined) return undefined;
  const result = { kind: "stats", queues, found, total, queueCount } as const;
  if (kind === STATS) return result;
  const details = readDetails(reader);
  return details && { details, ...result };
}

function writeRow(writer: ByteWriter, queue: QueueStatsRow): void {
  writer.u48(queue.id);
  writer.text(queue.name);
  writer.u48(queue.deadLetterQueue);
  writeStats(writer, queue);
}

function readRow(reader: ByteReader): QueueStatsRow | undefined {
  const id = readId(reader);
  const name = reader.text();
  const deadLetterQueue = readId(reader) ?? 0;
  return id && { id, name, deadLetterQueue, ...readStats(reader) };
}

/** The fields for partitions are the last of a frame, and are present only if there are any. */
function writeDetails(writer: ByteWriter, details: GroupDetails): void {
  writer.u16(details.dataGroups.length);
  for (const group of details.dataGroups) writer.u16(group);
  writer.u16(details.expiries.length);
  for (const queue of details.expiries) {
    writer.u48(queue.id);
    writeExpired(writer, queue);
  }
  writeExpired(writer, details.expired);
  writer.u16(details.moveSources.length);
  for (const name of details.moveSources) writer.text(name);
  const { partitions = [], partitionedQueues = 0 } = details;
  if (partitions.length + partitionedQueues === 0) return;
  writer.u32(partitionedQueues);
  writer.u32(partitions.length);
  for (const partition of partitions) {
    writer.u48(partition.parent);
    writeRow(writer, partition);
  }
}

function readDetails(reader: ByteReader): GroupDetails | undefined {
  const dataGroups = readList(reader, (each) => groupId(each.u16()));
  const expiries = readList(reader, (each) => {
    const id = readId(each);
    return id && { id, ...readExpired(each) };
  });
  const expired = readExpired(reader);
  const moveSources = readList(reader, (each) => each.text());
  if (!(dataGroups && expiries && moveSources)) return undefined;
  const details = { dataGroups, expiries, expired, moveSources };
  if (reader.remaining === 0) return details;
  const partitionedQueues = reader.u32();
  const partitions: PartitionStatsRow[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const [parent, row] = [readId(reader), readRow(reader)];
    if (parent === undefined || row === undefined) return undefined;
    partitions.push({ parent, ...row });
  }
  return {
    ...details,
    ...(partitions.length > 0 && { partitions }),
    ...(partitionedQueues > 0 && { partitionedQueues }),
  };
}

function writeExpired(writer: ByteWriter, { count, lastAtMs }: Expired): void {
  writer.u48(count);
  writer.u48(lastAtMs);
}

function readExpired(reader: ByteReader): Expired {
  return { count: reader.u48(), lastAtMs: reader.u48() };
}

function readExplained(reader: ByteReader): InspectResult | undefined {
  const deadLetterId = reader.u48();
  const ahead = reader.u48();
  const flags = reader.u8();
  const restriction = (flags & 32) === 0 ? undefined : decodeRestriction(reader);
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

function readList<T>(
  reader: ByteReader,
  read: (reader: ByteReader) => T | undefined,
): T[] | undefined {
  const count = reader.u16();
  const values: T[] = [];
  for (let i = 0; i < count; i++) {
    const value = read(reader);
    if (value === undefined || !reader.ok) return undefined;
    values.push(value);
  }
  return values;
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
  if (view.job !== undefined) encodeJobView(writer, view.job);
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
  const job = (stateByte & HAS_JOB) === 0 ? undefined : decodeJobView(reader);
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

type Stats = StatsResult["total"];

function writeStats(writer: ByteWriter, stats: Stats): void {
  writer.u48(stats.available);
  writer.u48(stats.inFlight);
  writer.u48(stats.delayed);
  // The time is negative for a message that was moved here from before this cluster's time began.
  writer.u48(stats.oldestSecond === undefined ? 0 : Math.max(0, stats.oldestSecond) + 1);
  writer.u48(stats.sent);
  writer.u48(stats.received);
  writer.u48(stats.deleted);
  writer.u32(stats.waiting);
}

function readStats(reader: ByteReader): Stats {
  const available = reader.u48();
  const inFlight = reader.u48();
  const delayed = reader.u48();
  const oldest = reader.u48();
  const sent = reader.u48();
  const received = reader.u48();
  const deleted = reader.u48();
  const waiting = reader.u32();
  const oldestSecond = oldest === 0 ? undefined : oldest - 1;
  return { available, inFlight, delayed, oldestSecond, sent, received, deleted, waiting };
}
