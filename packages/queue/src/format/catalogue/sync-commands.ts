/**
 * The two commands that copy a remote queue from group 0 to its data group. Their versions make them idempotent, so
 * they have no request id.
 *
 *     syncQueue    u48 version · u48 created below · u8 form · [u32 placement · name · definition] · [role · u8 sealed]
 *     confirmSync  u48 version
 *
 * The definition of a topic is followed by two lists, each a u16 count and u48 ids: all its subscriptions, and those
 * that are draining.
 */
import { type ByteReader, type ByteWriter, list, u16, u48 } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { QueueId } from "../ids.ts";
import { decodeRole, encodeRole, type PartitionRole } from "../partitions/partition-role.ts";
import { isTopicName } from "../queues/topic-names.ts";
import { SUBSCRIPTION_LIMITS } from "../topics/subscription.ts";
import { decodeDefinition, encodeDefinition, type QueueDefinition } from "./remote-queue.ts";

/** What a `syncQueue` asks for. The last two need feature level 4. */
const FORM = { deletion: 0, queue: 1, partition: 2, retirement: 3 } as const;
/** Whether a partition is sealed. The last value needs feature level 6. */
const SEAL = { open: 0, sealed: 1, keepsGroups: 2 } as const;
const SUBSCRIPTION_IDS = list(u16, u48, SUBSCRIPTION_LIMITS.recordsPerTopic);

/** For group 0: records that the queue's data group has applied `version`. */
export interface ConfirmSyncCommand {
  readonly queueId: QueueId;
  readonly version: number;
}

/** For a data group: creates, updates, purges or deletes a queue, unless the group has this version or a later one. */
export interface SyncQueueCommand extends ConfirmSyncCommand {
  /** No queue with a lower id remains to be created in this group. */
  readonly createdBelow: number;
  /** Undefined deletes the queue. */
  readonly queue:
    | {
        readonly name: string;
        readonly placement: number;
        readonly definition: QueueDefinition;
        /** For a topic, the ascending ids of its subscriptions, including those that are draining. */
        readonly subscriptions?: readonly number[];
        /** For a topic, the ascending ids of its draining subscriptions. */
        readonly draining?: readonly number[];
        /** Present if the queue is a partition. */
        readonly partition?: {
          readonly role: PartitionRole;
          readonly isSealed: boolean;
          /** Set for a sealed partition whose generation is divided by message group. */
          readonly keepsGroups?: true;
        };
      }
    | undefined;
  /** Set if a drained partition is deleted while its queue lives on. */
  readonly isRetirement?: true;
}

/** Appends a `syncQueue`. */
export function encodeSyncQueue(writer: ByteWriter, command: SyncQueueCommand): void {
  const start = begin(writer, COMMAND.syncQueue, NO_REQUEST_ID, command.queueId);
  const { queue } = command;
  writer.u48(command.version);
  writer.u48(command.createdBelow);
  const absent = command.isRetirement === true ? FORM.retirement : FORM.deletion;
  const present = queue?.partition === undefined ? FORM.queue : FORM.partition;
  writer.u8(queue === undefined ? absent : present);
  if (queue !== undefined) {
    writer.u32(queue.placement);
    writer.text(queue.name);
    encodeDefinition(writer, queue.definition);
  }
  if (queue !== undefined && isTopicName(queue.name)) {
    SUBSCRIPTION_IDS.write(writer, queue.subscriptions ?? []);
    SUBSCRIPTION_IDS.write(writer, queue.draining ?? []);
  }
  if (queue?.partition !== undefined) {
    encodeRole(writer, queue.partition.role);
    const seal = queue.partition.keepsGroups ? SEAL.keepsGroups : SEAL.sealed;
    writer.u8(queue.partition.isSealed ? seal : SEAL.open);
  }
  end(writer, start);
}

/** Reads the fields of a `syncQueue`. Malformed fields fail the reader. */
export function decodeSyncQueue(reader: ByteReader): Omit<SyncQueueCommand, "queueId"> {
  const version = reader.u48();
  const createdBelow = reader.u48();
  const form = reader.u8();
  if (version === 0 || form > FORM.retirement) reader.fail();
  if (form === FORM.deletion) return { version, createdBelow, queue: undefined };
  if (form === FORM.retirement)
    return { version, createdBelow, queue: undefined, isRetirement: true };
  const placement = reader.u32();
  const name = reader.text();
  if (name === "") reader.fail();
  const definition = decodeDefinition(reader);
  const ofTopic = isTopicName(name) && {
    subscriptions: readIds(reader),
    draining: readIds(reader),
  };
  const queue = { name, placement, definition, ...ofTopic };
  if (form === FORM.queue) return { version, createdBelow, queue };
  const role = decodeRole(reader);
  const sealed = reader.u8();
  if (sealed > SEAL.keepsGroups) reader.fail();
  const keepsGroups = sealed === SEAL.keepsGroups;
  return {
    version,
    createdBelow,
    queue: {
      partition: { role, isSealed: sealed !== SEAL.open, ...(keepsGroups && { keepsGroups }) },
      ...queue,
    },
  };
}

function readIds(reader: ByteReader): readonly number[] {
  const ids = SUBSCRIPTION_IDS.read(reader) ?? [];
  if (ids.some((id, at) => id <= (ids[at - 1] ?? 0))) reader.fail();
  return ids;
}

/** Appends a `confirmSync`. */
export function encodeConfirmSync(writer: ByteWriter, command: ConfirmSyncCommand): void {
  const start = begin(writer, COMMAND.confirmSync, NO_REQUEST_ID, command.queueId);
  writer.u48(command.version);
  end(writer, start);
}
