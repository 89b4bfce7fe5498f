/** One encoded sample of each command that only clusters with data groups use. */
import { ByteWriter, groupId, logIndex } from "@kqueuey/base";
import type { QueueDefinition } from "../src/format/catalogue/remote-queue.ts";
import { encodeConfirmSync, encodeSyncQueue } from "../src/format/catalogue/sync-commands.ts";
import { endFreezeCommand, freezeCommand } from "../src/format/cluster/freeze-commands.ts";
import { encodeRecoverGroup } from "../src/format/cluster/recover-command.ts";
import { NO_REQUEST_ID } from "../src/format/commands/command.ts";
import { encodeSetLayout } from "../src/format/commands/command-encoders.ts";
import { queueId } from "../src/format/ids.ts";
import {
  type DrainStep,
  encodeAdvancePartition,
  encodePartitionQueue,
} from "../src/format/partitions/partition-commands.ts";
import { DEFAULT_ATTRIBUTES } from "../src/format/queues/attributes.ts";
import { encodeCommand } from "./commands.ts";
import { arriving, deliver, itemsOf, recall, settle, ship } from "./transfer-commands.ts";

/** Returns the bytes that `write` produces. */
export function encoded(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  write(writer);
  return writer.take();
}

/** Encodes a `setLayout` whose layout consists of the given bytes. */
export function setLayout(version: number, ...bytes: readonly number[]): Uint8Array {
  return encoded((writer) => encodeSetLayout(writer, { version, bytes: Uint8Array.from(bytes) }));
}

/** Encodes a `syncQueue` whose definition has the given fields, or a deletion. */
export function syncQueue(
  id: number,
  version: number,
  fields: Partial<QueueDefinition> | "deleted",
  createdBelow = 0,
): Uint8Array {
  const texts = { extra: new Map(), tags: new Map() };
  const times = { createdAtMs: 1, modifiedAtMs: 1, pausedAtMs: undefined };
  const defaults = { attributes: DEFAULT_ATTRIBUTES, purges: 0, ...texts, ...times };
  const queue =
    fields === "deleted"
      ? undefined
      : { name: `q${id}`, placement: 1, definition: { ...defaults, ...fields } };
  const command = { queueId: queueId(id), version, createdBelow, queue };
  return encoded((writer) => encodeSyncQueue(writer, command));
}

/** Encodes a `confirmSync`. */
export function confirmSync(id: number, version: number): Uint8Array {
  return encoded((writer) => encodeConfirmSync(writer, { queueId: queueId(id), version }));
}

/** Encodes a `partitionQueue`. */
export function partitionQueue(
  id: number,
  count: number,
  groups: readonly number[] = [1, 2],
): Uint8Array {
  const command = {
    requestId: NO_REQUEST_ID,
    queueId: queueId(id),
    count,
    narrowsDeduplication: false,
  };
  return encoded((writer) =>
    encodePartitionQueue(writer, { candidates: groups.map(groupId), ...command }),
  );
}

/** Encodes an `advancePartition`. */
export function advancePartition(id: number, step: DrainStep): Uint8Array {
  return encoded((writer) => encodeAdvancePartition(writer, { queueId: queueId(id), step }));
}

/** The samples. */
export const GROUP_COMMANDS: readonly Uint8Array[] = [
  setLayout(1, 7, 8, 9),
  syncQueue(1, 1, {}),
  confirmSync(1, 1),
  partitionQueue(1, 3),
  advancePartition(1, "quiet"),
  freezeCommand(5, 250),
  endFreezeCommand(5, logIndex(9)),
  encoded((writer) =>
    encodeRecoverGroup(writer, { shipmentFloor: 7, targets: [groupId(2)], queueIds: [queueId(1)] }),
  ),
  ...[
    ship(1, itemsOf(1, 2, 3, 4)),
    deliver(2, arriving(1, { group: "g", failure: "why" }), undefined),
    settle(1, 0, 3),
    recall(itemsOf(1, 2, 3)),
  ].map(encodeCommand),
];
