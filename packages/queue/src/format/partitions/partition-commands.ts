/**
 * The commands with which group 0 changes the partitions of a queue.
 *
 *     partitionQueue    u8 count · u8 flags · u16 count of candidates · u16 each
 *     advancePartition  u8 step
 */
import { type ByteReader, type ByteWriter, type GroupId, groupId } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID, type QueueCommand } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { QueueId } from "../ids.ts";
import { COMMAND_OPERATIONS_MAX, PARTITIONS_MAX } from "../limits.ts";
import { PARTITIONED } from "./partition.ts";

const FLAG = {
  narrowsDeduplication: 1,
  isByGroup: 2,
  keepsCount: 4,
  removesLimit: 8,
  removesMaxMessages: 16,
} as const;

/** Begins a new generation, unless the newest one already has this size and division, and is not in group 0. */
export interface PartitionQueueCommand extends QueueCommand {
  /** 1 to 64. */
  readonly count: number;
  /** Changes the deduplication scope of a FIFO queue to the message group, which partitions require. */
  readonly narrowsDeduplication: boolean;
  /** Divides the generation by message group, because the caller is about to set a group limit. Needs level 6. */
  readonly isByGroup?: boolean;
  /** Rejects the command unless the queue already has `count` partitions. Needs level 6. */
  readonly keepsCount?: boolean;
  /** Turns off the queue-wide limit, which several partitions cannot enforce. Needs level 6. */
  readonly removesLimit?: boolean;
  /** Turns off the maximum length, for the same reason. Needs level 6. */
  readonly removesMaxMessages?: boolean;
  /** The data groups that may hold the partitions. There must be at least one. */
  readonly candidates: readonly GroupId[];
}

/** What a sealed partition has reported, or that its group has deleted it. The order must not change. */
export const DRAIN_STEPS = ["quiet", "finished", "removed"] as const;
/** One of `DRAIN_STEPS`. */
export type DrainStep = (typeof DRAIN_STEPS)[number];

/** Appends a `partitionQueue`. */
export function encodePartitionQueue(writer: ByteWriter, command: PartitionQueueCommand): void {
  const start = begin(writer, COMMAND.partitionQueue, command.requestId, command.queueId);
  writer.u8(command.count);
  writer.u8(
    (command.narrowsDeduplication ? FLAG.narrowsDeduplication : 0) |
      (command.isByGroup === true ? FLAG.isByGroup : 0) |
      (command.keepsCount === true ? FLAG.keepsCount : 0) |
      (command.removesLimit === true ? FLAG.removesLimit : 0) |
      (command.removesMaxMessages === true ? FLAG.removesMaxMessages : 0),
  );
  writer.u16(command.candidates.length);
  for (const group of command.candidates) writer.u16(group);
  end(writer, start);
}

/** Reads the fields of a `partitionQueue`. Malformed fields fail the reader. */
export function readPartitionQueue(
  reader: ByteReader,
): Omit<PartitionQueueCommand, keyof QueueCommand> {
  const count = readPartitionCount(reader);
  const flags = reader.u8();
  if (flags >= 2 * FLAG.removesMaxMessages) reader.fail();
  return {
    count,
    narrowsDeduplication: (flags & FLAG.narrowsDeduplication) !== 0,
    isByGroup: (flags & FLAG.isByGroup) !== 0,
    keepsCount: (flags & FLAG.keepsCount) !== 0,
    removesLimit: (flags & FLAG.removesLimit) !== 0,
    removesMaxMessages: (flags & FLAG.removesMaxMessages) !== 0,
    candidates: readCandidates(reader),
  };
}

/** Reads a number of partitions. A number that is out of range fails the reader. */
export function readPartitionCount(reader: ByteReader): number {
  const count = reader.u8();
  if (count < 1 || count > PARTITIONS_MAX) reader.fail();
  return count;
}

/** Reads a non-empty list of data groups. Malformed bytes fail the reader. */
export function readCandidates(reader: ByteReader): readonly GroupId[] {
  const length = reader.u16();
  if (length < 1 || length > COMMAND_OPERATIONS_MAX) reader.fail();
  const groups = Array.from({ length: reader.ok ? length : 0 }, () => groupId(reader.u16()));
  if (groups.some((group) => group === 0 || group === PARTITIONED)) reader.fail();
  return groups;
}

/** Appends an `advancePartition`, which is idempotent. `queueId` is the id of the partition. */
export function encodeAdvancePartition(
  writer: ByteWriter,
  { queueId, step }: { readonly queueId: QueueId; readonly step: DrainStep },
): void {
  const start = begin(writer, COMMAND.advancePartition, NO_REQUEST_ID, queueId);
  writer.u8(DRAIN_STEPS.indexOf(step));
  end(writer, start);
}

/** Reads the step of an `advancePartition`. An unknown step fails the reader. */
export function readDrainStep(reader: ByteReader): DrainStep {
  const step = DRAIN_STEPS[reader.u8()];
  if (step === undefined) reader.fail();
  return step ?? "quiet";
}
