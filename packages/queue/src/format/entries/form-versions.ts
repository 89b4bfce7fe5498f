/**
 * The entry versions of the commands that have several forms, because later releases added optional fields to them.
 * Each function takes a validated command and the offset of its fields. Every form that names a topic has version 7.
 */

import { ByteReader } from "@kqueuey/base";
import { decodeSyncQueue } from "../catalogue/sync-commands.ts";
import { RECEIVE_WORKER, receiveFlags } from "../commands/command.ts";
import {
  KEEP_DEADLINE,
  KEEP_DEADLINE_STOPPING,
  type LocatedJob,
  readChangeMessage,
  readCompleteBatch,
  readCompletion,
  readExtendJobs,
  readPredecessors,
  readReleaseJobs,
  readSendJobs,
} from "../commands/job-commands.ts";
import { hasWorkerFlags } from "../commands/lease-flags.ts";
import { usesFanIn } from "../fan-in/place.ts";
import { entryVersionOfLevel } from "../level-rules.ts";
import { SHIPMENT_MESSAGES_MAX } from "../limits.ts";
import { hasCopyCost } from "../messages/body-record.ts";
import { hasFanIn } from "../messages/job-record.ts";
import { readPartitionQueue } from "../partitions/partition-commands.ts";
import { decodeAttributes, decodeTexts, type QueueAttributeChanges } from "../queues/attributes.ts";
import { jobAttributesLevel } from "../queues/job-attributes.ts";
import { retentionOriginOf } from "../queues/retention-origin.ts";
import { isTopicName } from "../queues/topic-names.ts";
import { readStoreRuns } from "../schedules/run-commands.ts";
import { definitionOf, readPutSchedule } from "../schedules/schedule-commands.ts";
import { hasKeptMatch } from "../topics/publish-commands.ts";
import { isKeyedFollowUp } from "../transfers/keyed-follow-up.ts";
import {
  DELIVERY,
  isOnlyForCopies,
  readDeliver,
  readRecall,
  readResults,
  readShip,
  usesJobFields,
} from "../transfers/transfer-commands.ts";

/** The size of the fields of a `startMove` without the optional number of shares. */
const START_MOVE_BYTES = 26;
/** The size of a receive's fields without the optional in-flight limit and attempt id. */
const RECEIVE_BYTES = 10;
/** The offset, within the fields of an `extend`, of the most significant byte of the first lease's duration. */
const LEASE_MS_HIGH_BYTE = 2 + 12 + 3;

type FormVersion = (command: Uint8Array, fields: number) => number;

/** A command with the flags of a worker needs `version`, and at least version 10. */
export function unlessFlagged(version: number | FormVersion): FormVersion {
  return (command, fields) => {
    const unflagged = typeof version === "number" ? version : version(command, fields);
    return hasWorkerFlags(command) ? Math.max(10, unflagged) : unflagged;
  };
}

/** A `receive` needs version 2 if it has an in-flight limit or an attempt id, and version 7 with a worker. */
export function receiveVersion(command: Uint8Array, fields: number): number {
  if ((receiveFlags(command) & RECEIVE_WORKER) !== 0) return 7;
  return command.length > fields + RECEIVE_BYTES ? 2 : 1;
}

/** An `extend` needs version 2 if it revives expired leases. All of its leases have the same `EXTEND_REVIVES` bit. */
export function extendVersion(command: Uint8Array, fields: number): number {
  return (command[fields + LEASE_MS_HIGH_BYTE] ?? 0) >= 0x80 ? 2 : 1;
}

/** A `createQueue` needs the version of its attributes. */
export function createVersion(command: Uint8Array, fields: number): number {
  const reader = new ByteReader(command, fields + 4);
  if (isTopicName(reader.text())) return 7;
  return readSettingsVersion(reader);
}

/** A `reserveQueue` needs the version of its attributes, and at least 4 with candidate groups or 5 with partitions. */
export function reserveVersion(command: Uint8Array, fields: number): number {
  const reader = new ByteReader(command, fields + 2);
  if (isTopicName(reader.text())) return 7;
  const version = readSettingsVersion(reader);
  if (reader.remaining === 0) return version;
  reader.skip(2 * reader.u16());
  return Math.max(version, reader.remaining > 0 ? 5 : 4);
}

/** A `setQueue` needs the version of its attributes, and at least 2 with expected texts or 4 with a pause flag. */
export function updateVersion(command: Uint8Array, fields: number): number {
  const reader = new ByteReader(command, fields);
  const version = readSettingsVersion(reader);
  if (reader.remaining === 0) return version;
  decodeTexts(reader);
  return Math.max(version, reader.remaining > 0 ? 4 : 2);
}

/**
 * A `syncQueue` needs the version of its attributes, and at least 4, 5 for a partition, or 7 if that keeps groups. It
 * needs version 12 with the origin of a retention period, which a data group below feature level 11 would ignore.
 */
export function syncVersion(command: Uint8Array, fields: number): number {
  const { queue, isRetirement } = decodeSyncQueue(new ByteReader(command, fields));
  if (queue !== undefined && retentionOriginOf(queue.definition.extra) !== undefined) return 12;
  const version = attributesVersion(queue?.definition.attributes ?? {});
  if (queue?.partition?.keepsGroups === true || queue?.subscriptions !== undefined)
    return Math.max(version, 7);
  const isPartition = isRetirement === true || queue?.partition !== undefined;
  return Math.max(version, isPartition ? 5 : 4);
}

/** A `partitionQueue` needs version 7 if it has a flag that concerns job control. */
export function partitionVersion(command: Uint8Array, fields: number): number {
  const { isByGroup, keepsCount, removesLimit, removesMaxMessages } = readPartitionQueue(
    new ByteReader(command, fields),
  );
  return [isByGroup, keepsCount, removesLimit, removesMaxMessages].includes(true) ? 7 : 5;
}

/**
 * A `changeMessage` needs version 7 if it has the id of its message or a flag in its action byte, and version 11 if it
 * accepts incomplete work.
 */
export function changeMessageVersion(command: Uint8Array, fields: number): number {
  const change = readChangeMessage(new ByteReader(command, fields));
  const { origin, retainsFromDue, includesRunning, acceptsIncomplete } = change;
  if (change.destination !== undefined) return 12;
  if (acceptsIncomplete) return 11;
  return origin !== undefined || retainsFromDue || includesRunning ? 7 : 6;
}

/** An `extendJobs` needs version 7 if it keeps a deadline, and version 11 if it reports a stopping worker. */
export function extendJobsVersion(command: Uint8Array, fields: number): number {
  const leases = readExtendJobs(new ByteReader(command, fields));
  if (leases.some(({ ms }) => ms === KEEP_DEADLINE_STOPPING)) return 11;
  return leases.some(({ ms }) => ms === KEEP_DEADLINE) ? 7 : 6;
}

/** A `releaseJobs` needs version 7 for a postponement, 9 for a batch cap, and 11 for an interruption. */
export function releaseJobsVersion(command: Uint8Array, fields: number): number {
  const leases = readReleaseJobs(new ByteReader(command, fields));
  if (leases.some(({ isInterrupted }) => isInterrupted)) return 11;
  if (leases.some(({ batchCap }) => batchCap !== undefined)) return 9;
  return leases.some(({ isPostponed }) => isPostponed) ? 7 : 6;
}

/**
 * A `sendJobs` needs version 7 if a message has an owner, or its retention period counts from its due time. It needs
 * version 8 if a message has a time in transit, version 9 if one is imported or unique, and version 10 if one has its
 * order in an outbox. The options of fan-in need version 11, and a cost or `needsFreeSlot` version 12.
 */
export function sendJobsVersion(command: Uint8Array, fields: number): number {
  const messages = readSendJobs(new ByteReader(command, fields), false);
  if (messages.some(hasVersion12Option)) return 12;
  if (messages.some(({ options }) => usesFanIn(options))) return 11;
  if (messages.some(({ options }) => options.outboxOrder !== undefined)) return 10;
  if (messages.some(({ options }) => options.imported !== undefined || options.isUnique)) return 9;
  if (messages.some(({ options }) => options.transitMs !== undefined)) return 8;
  return messages.some((each) => isRetainedFromDue(each) || each.options.owner !== undefined)
    ? 7
    : 6;
}

/**
 * A `complete` needs version 7 if a follow-up message is keyed or retained from its due time, and 9 if it is unique.
 * With predecessors or an omission reason, it needs version 10, and with the options of fan-in version 11. A cost
 * needs version 12.
 */
export function completeVersion(command: Uint8Array, fields: number): number {
  const reader = new ByteReader(command, fields);
  const { messages, omissionReason } = readCompletion(reader);
  if (messages.some(hasVersion12Option)) return 12;
  if (messages.some(({ options }) => usesFanIn(options))) return 11;
  if (readPredecessors(reader).length > 0 || omissionReason !== "") return 10;
  if (messages.some(({ options }) => options.isUnique)) return 9;
  return messages.some((each) => isRetainedFromDue(each) || isKeyedFollowUp(each)) ? 7 : 6;
}

/** A `completeBatch` needs version 12 if a follow-up message has a cost. */
export function completeBatchVersion(command: Uint8Array, fields: number): number {
  const completions = readCompleteBatch(new ByteReader(command, fields));
  return completions.some(({ messages }) => messages.some(hasVersion12Option)) ? 12 : 11;
}

function hasVersion12Option(message: Pick<LocatedJob, "options"> | undefined): boolean {
  return (message?.options.cost ?? message?.options.needsFreeSlot) !== undefined;
}

function isRetainedFromDue(message: Pick<LocatedJob, "options"> | undefined): boolean {
  return message?.options.retainsFromDue === true;
}

/** A `putSchedule` needs version 9 if its message is unique, and version 12 if it has a cost. */
export function putScheduleVersion(command: Uint8Array, fields: number): number {
  const { definition } = readPutSchedule(new ByteReader(command, fields));
  const { cost, isUnique } = definitionOf(definition).message;
  if (cost !== undefined) return 12;
  return isUnique ? 9 : 6;
}

/** A `storeRuns` needs version 9 if a message is unique, and version 12 if one has a cost. */
export function storeRunsVersion(command: Uint8Array, fields: number): number {
  const offers = readStoreRuns(new ByteReader(command, fields));
  if (offers.some(({ message }) => hasVersion12Option(message))) return 12;
  return offers.some(({ message }) => message?.options.isUnique) ? 9 : 7;
}

/** A `purgeQueue` needs version 2 if it has a minimum interval. */
export function purgeVersion(command: Uint8Array, fields: number): number {
  return command.length > fields ? 2 : 1;
}

/**
 * A `startMove` needs version 5 if several partitions share its rate, 7 if it has a source or subscriptions, and 12 if
 * it has a plan, which follows an empty list of subscriptions.
 */
export function startMoveVersion(command: Uint8Array, fields: number): number {
  const list = fields + START_MOVE_BYTES + 2 + 6;
  if (command[list] === 0 && command[list + 1] === 0) return 12;
  if (command.length > fields + START_MOVE_BYTES + 2) return 7;
  return command.length > fields + START_MOVE_BYTES ? 5 : 2;
}

/** A `raiseLevel` has the version that its level introduces, so that a release without that level stops at it. */
export function raiseLevelVersion(command: Uint8Array, fields: number): number {
  return entryVersionOfLevel(command[fields] ?? 0);
}

/**
 * A `deliver` needs version 6 if a message uses job control, version 7 for a moved slot or as a `complete` does, and
 * version 8 if a copy has a failure reason. A moved slot needs version 9 if it has an order or changes its queue,
 * and so does a unique message. The sources of dead letters and the matches that keep their copies need version 11,
 * and so do children and parents. A cost needs version 12.
 */
export function deliverVersion(command: Uint8Array, fields: number): number {
  const { messages, copies } = readDeliver(new ByteReader(command, fields));
  if (copies !== undefined && hasCopyCost(command, copies.messages)) return 12;
  for (const message of messages) {
    const job = message?.envelope.job;
    if (job?.cost !== undefined || hasVersion12Option(job?.followUp)) return 12;
  }
  if (copies?.sources !== undefined) return 11;
  if (messages.some((each) => each?.publish !== undefined && hasKeptMatch(each.publish))) return 11;
  if (messages.some((each) => hasFanIn(each?.envelope.job))) return 11;
  for (const message of messages) {
    const job = message?.envelope.job;
    if (job?.isUnique || job?.followUp?.options.isUnique) return 9;
    const moved = job?.movedSlot;
    if ((moved?.order ?? moved?.changesQueue) !== undefined) return 9;
  }
  if (copies?.failures !== undefined) return 8;
  if (messages.length > SHIPMENT_MESSAGES_MAX) return 7;
  if (copies !== undefined || messages.some((each) => each?.envelope.notification ?? each?.publish))
    return 7;
  if (messages.some((each) => each?.envelope.job?.owner !== undefined)) return 7;
  if (messages.some((each) => isRetainedFromDue(each?.envelope.job?.followUp))) return 7;
  if (messages.some((each) => each?.envelope.job?.movedSlot !== undefined)) return 7;
  return messages.some((each) => each !== undefined && usesJobFields(each.envelope)) ? 6 : 4;
}

/** A `settleShipment` needs version 6 if it reports a full queue, 7 for copies, and 9 for a slot conflict. */
export function settleShipmentVersion(command: Uint8Array, fields: number): number {
  const { results } = readResults(new ByteReader(command, fields));
  if (results.includes(DELIVERY.slotConflict)) return 9;
  if (results.length > SHIPMENT_MESSAGES_MAX || results.includes(DELIVERY.unsuitable)) return 7;
  return results.includes(DELIVERY.queueFull) ? 6 : 4;
}

/** A `ship` needs version 7 if it has ranges or more than 500 items. */
export function shipVersion(command: Uint8Array, fields: number): number {
  const { items, ranges } = readShip(new ByteReader(command, fields));
  return ranges !== undefined || items.length > SHIPMENT_MESSAGES_MAX ? 7 : 4;
}

/** A `recall` needs version 7 if it has more than 500 items, or a form that only applies to copies. */
export function recallVersion(command: Uint8Array, fields: number): number {
  const recall = readRecall(new ByteReader(command, fields));
  return recall.items.length > SHIPMENT_MESSAGES_MAX || isOnlyForCopies(recall) ? 7 : 4;
}

/** Advances past the attributes, extra attributes and tags of a queue, and returns the version that they need. */
function readSettingsVersion(reader: ByteReader): number {
  const attributes = decodeAttributes(reader);
  decodeTexts(reader);
  decodeTexts(reader);
  return attributesVersion(attributes);
}

function attributesVersion({ jobs, fifo, fairness }: QueueAttributeChanges): number {
  if (jobs !== undefined) return entryVersionOfLevel(jobAttributesLevel(jobs));
  return fifo !== undefined || fairness !== undefined ? 2 : 1;
}
