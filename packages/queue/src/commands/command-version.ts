/** Determines the entry format version that a command requires. An entry uses the highest version of its commands. */

import { ByteReader } from "@kqueuey/base";
import { decodeAttributes, decodeTexts, hasKindAttributes } from "./attributes.ts";
import { COMMAND, COMMAND_HEADER_BYTES, REQUEST_HASH, REQUEST_SESSION } from "./command.ts";
import { decodeSyncQueue, isPartitionSync } from "./sync-commands.ts";
import { DELIVERY, readDeliver, readResults, usesJobFields } from "./transfer-commands.ts";

/** The first command kinds that require entry versions 2 to 5. */
const FIRST_KIND_OF_2 = 19;
const FIRST_KIND_OF_3 = 23;
const FIRST_KIND_OF_4 = 25;
const FIRST_KIND_OF_5 = 35;
/** The size of the fields of a `startMove` without the optional number of shares. */
const START_MOVE_BYTES = 26;
/** The size of a receive's fields without the optional in-flight limit and attempt id. */
const RECEIVE_BYTES = 10;
/** The offset, within the fields of an `extend`, of the most significant byte of the first lease's duration. */
const LEASE_MS_HIGH_BYTE = 2 + 12 + 3;
const QUEUE_ID_BYTES = 6;

/**
 * Returns the entry version that a validated command requires.
 *
 * - 2: FIFO queues, message groups, fairness, move tasks, receives with an in-flight limit, extensions that revive an
 *   expired lease, conditional updates, and purges with a minimum interval.
 * - 3: `fail` commands.
 * - 4: the commands for data groups, reservations with candidate groups, and pauses.
 * - 5: everything that creates, changes or addresses partitions.
 * - 6: job control: its commands, its queue attributes, and shipments with job records or a full queue's results.
 * - The feature level plus 1: `raiseLevel`.
 * - 1: everything else.
 */
export function commandVersion(command: Uint8Array): number {
  const kind = command[0] ?? 0;
  if (kind === COMMAND.raiseLevel) return (command.at(-1) ?? 0) + 1;
  const tag = command[COMMAND_HEADER_BYTES];
  const requestBytes = tag === REQUEST_HASH || tag === REQUEST_SESSION ? 17 : 1;
  const fields = COMMAND_HEADER_BYTES + requestBytes + QUEUE_ID_BYTES;
  if (usesJobControl(command, fields)) return 6;
  if (kind >= FIRST_KIND_OF_5) return 5;
  if (kind === COMMAND.syncQueue) return isPartitionSync(command, fields) ? 5 : 4;
  if (kind === COMMAND.startMove) return command.length > fields + START_MOVE_BYTES ? 5 : 2;
  if (kind >= FIRST_KIND_OF_4) return 4;
  if (kind >= FIRST_KIND_OF_3) return 3;
  if (kind >= FIRST_KIND_OF_2) return 2;
  switch (kind) {
    case COMMAND.receive:
      return command.length > fields + RECEIVE_BYTES ? 2 : 1;
    // All leases of a command have the same `EXTEND_REVIVES` bit, so checking the first lease is enough.
    case COMMAND.extend:
      return (command[fields + LEASE_MS_HIGH_BYTE] ?? 0) >= 0x80 ? 2 : 1;
    case COMMAND.createQueue:
    case COMMAND.reserveQueue:
      return creationVersion(command, fields + (kind === COMMAND.createQueue ? 4 : 2));
    case COMMAND.setQueue:
      return updateVersion(command, fields);
    case COMMAND.purgeQueue:
      return command.length > fields ? 2 : 1;
    default:
      return 1;
  }
}

/** `fields` is the offset of the command's own fields. */
function usesJobControl(command: Uint8Array, fields: number): boolean {
  const kind = command[0] ?? 0;
  switch (kind) {
    case COMMAND.createQueue:
    case COMMAND.reserveQueue: {
      const reader = new ByteReader(command, fields + (kind === COMMAND.createQueue ? 4 : 2));
      reader.text();
      return decodeAttributes(reader).jobs !== undefined;
    }
    case COMMAND.setQueue:
      return decodeAttributes(new ByteReader(command, fields)).jobs !== undefined;
    case COMMAND.syncQueue: {
      const { queue } = decodeSyncQueue(new ByteReader(command, fields));
      return queue?.definition.attributes.jobs !== undefined;
    }
    case COMMAND.deliver:
      return readDeliver(new ByteReader(command, fields)).messages.some(
        (message) => message !== undefined && usesJobFields(message.envelope),
      );
    case COMMAND.settleShipment:
      return readResults(new ByteReader(command, fields)).results.includes(DELIVERY.queueFull);
    default:
      return kind >= COMMAND.sendJobs;
  }
}

/**
 * `name` is the offset of the name in a `createQueue` or `reserveQueue`. Candidate groups and the number of partitions
 * follow the tags.
 */
function creationVersion(command: Uint8Array, name: number): number {
  const reader = new ByteReader(command, name);
  reader.text();
  const hasKind = hasKindAttributes(new ByteReader(command, reader.position));
  skipSettings(reader);
  if (reader.remaining === 0) return hasKind ? 2 : 1;
  reader.skip(2 * reader.u16());
  return reader.remaining > 0 ? 5 : 4;
}

/** The expected texts of a conditional update follow the tags, and a pause flag follows those. */
function updateVersion(command: Uint8Array, fields: number): number {
  const reader = new ByteReader(command, fields);
  skipSettings(reader);
  if (reader.remaining === 0) return hasKindAttributes(new ByteReader(command, fields)) ? 2 : 1;
  decodeTexts(reader);
  return reader.remaining > 0 ? 4 : 2;
}

function skipSettings(reader: ByteReader): void {
  decodeAttributes(reader);
  decodeTexts(reader);
  decodeTexts(reader);
}
