/**
 * The partitions of a queue, as group 0 records them. A partition is an ordinary queue in one Raft group, with an id of
 * its own. Changing the number of partitions adds a generation and drains the earlier ones. Each partition passes
 * through the stages in order:
 *
 *     creating --> open --> sealing --> sealed --> quiet --> finished --> (removed)
 *
 * See docs/internals/groups/partitions.md.
 */
import { type ByteReader, type ByteWriter, type GroupId, groupId } from "@kqueuey/base";
import type { QueueId } from "../ids.ts";
import { GENERATION_MAX, GENERATIONS_MAX, PARTITIONS_MAX } from "../limits.ts";

/** The group that the catalogue names for a partitioned queue. No Raft group has this id. */
export const PARTITIONED: GroupId = groupId(0xffff);

/** The stages of a partition. The order must not change, because the index is persisted. */
export const PARTITION_STAGES = [
  /** Not every partition of this generation is known to have the queue's current version. No call may use it yet. */
  "creating",
  /** It belongs to the newest generation, and stores every send. */
  "open",
  /** A newer generation is open, but this partition may still store sends. */
  "sealing",
  /** It stores only the messages of the message groups and slots that it still holds, and recognises retries. */
  "sealed",
  /** It is too old to know the retry of a send, unless that has a deduplication key. */
  "quiet",
  /** It is empty and knows no send, so no call needs it. Its group has yet to delete it. */
  "finished",
] as const;
/** One of `PARTITION_STAGES`. */
export type PartitionStage = (typeof PARTITION_STAGES)[number];

/** One partition of a queue. */
export interface Partition {
  /** The queue's own id for the partition that held its messages before it was partitioned. */
  readonly queueId: QueueId;
  readonly group: GroupId;
  /** 0 for the partition that has the queue's own id. */
  readonly generation: number;
  /** The position in the generation, from 0. */
  readonly index: number;
  /** The number of partitions with which the generation began. */
  readonly count: number;
  readonly stage: PartitionStage;
  /** The first sequence number and fencing token. */
  readonly firstNumber: number;
  /** The version of the queue's definition that created the partition or, from the stage `sealing` on, sealed it. */
  readonly awaited: number;
  /** The highest version that the group is known to have applied, or 0. */
  readonly confirmed: number;
  /**
   * Set if the generation is divided by message group, and keeps each group after the seal until the group has no
   * messages, token bucket or hold. It never changes, except that a generation which has every group in one partition
   * anyway may gain it when it is sealed.
   */
  readonly isByGroup?: true;
}

/** Added to the encoded stage of a partition with `isByGroup`, from feature level 6. */
const BY_GROUP = 0x80;

/** Returns the partitions that calls may use, oldest generation first. */
export function usablePartitions(partitions: readonly Partition[]): readonly Partition[] {
  return partitions.filter(({ stage }) => stage !== "creating" && stage !== "finished");
}

/** Returns the numbers of the generations of these partitions, oldest first. */
export function generationsOf(partitions: readonly Partition[]): readonly number[] {
  return [...new Set(partitions.map(({ generation }) => generation))];
}

/**
 * Returns the usable partitions to which a route leads, oldest first. A route is a 32-bit hash, and selects one
 * partition of each generation.
 */
export function partitionsOnRoute(
  partitions: readonly Partition[],
  route: number,
): readonly Partition[] {
  return usablePartitions(partitions.filter(({ index, count }) => route % count === index));
}

/** Appends a list of partitions. */
export function encodePartitions(writer: ByteWriter, partitions: readonly Partition[]): void {
  writer.u16(partitions.length);
  for (const partition of partitions) {
    writer.u48(partition.queueId);
    writer.u16(partition.group);
    writer.u16(partition.generation);
    writer.u8(partition.index);
    writer.u8(partition.count);
    writer.u8(PARTITION_STAGES.indexOf(partition.stage) + (partition.isByGroup ? BY_GROUP : 0));
    writer.u48(partition.firstNumber);
    writer.u48(partition.awaited);
    writer.u48(partition.confirmed);
  }
}

/** Reads a list of partitions. Malformed bytes fail the reader. */
export function decodePartitions(reader: ByteReader): readonly Partition[] {
  const partitions: Partition[] = [];
  const length = reader.u16();
  if (length === 0 || length > PARTITIONS_MAX * GENERATIONS_MAX) reader.fail();
  for (let at = 0; at < length && reader.ok; at++) {
    const partition = decodePartition(reader);
    const last = partitions.at(-1);
    if (last !== undefined && !follows(partition, last)) reader.fail();
    partitions.push(partition);
  }
  return partitions;
}

function decodePartition(reader: ByteReader): Partition {
  const queueId = reader.u48() as QueueId;
  const group = groupId(reader.u16());
  const [generation, index, count] = [reader.u16(), reader.u8(), reader.u8()];
  const stageByte = reader.u8();
  const stage = PARTITION_STAGES[stageByte % BY_GROUP];
  const [firstNumber, awaited, confirmed] = [reader.u48(), reader.u48(), reader.u48()];
  const isInRange = index < count && count <= PARTITIONS_MAX && generation <= GENERATION_MAX;
  if (queueId === 0 || firstNumber === 0 || group === PARTITIONED) reader.fail();
  if (!isInRange || stage === undefined) reader.fail();
  const position = {
    generation,
    index,
    count,
    ...(stageByte >= BY_GROUP && { isByGroup: true as const }),
  };
  return { queueId, group, stage: stage ?? "open", firstNumber, awaited, confirmed, ...position };
}

function follows(partition: Partition, last: Partition): boolean {
  if (partition.queueId <= last.queueId) return false;
  if (partition.generation !== last.generation) return partition.generation > last.generation;
  return partition.index > last.index && partition.count === last.count;
}
