/**
 * The commands that transfer messages between Raft groups. They address no queue and need no request id, because a
 * shipment's number makes them idempotent. See docs/internals/groups/courier.md.
 *
 *     ship            u16 target group · u48 number · u16 count · items · [u16 count · ranges]
 *     deliver         u16 source group · u48 number · u16 count · one message per item · [table of copies]
 *     settleShipment  u16 target group · u48 number · u16 count · one result byte per item of the shipment
 *     recall          u8 reason, plus 128 to dead-letter copies · u16 count · items
 *     reportRoom      u48 source queue · u48 target queue · u32 room
 *
 *     item     u48 source queue · u48 sequence · u48 target queue
 *     range    u48 topic · u48 lane · u16 number of copies
 *     message  u8 flags, and nothing more if they are 0 · u48 target queue · u48 origin queue · u48 origin sequence
 *              u48 source queue · u32 receive count · u48 first receive · u48 age · [16 bytes group key]
 *              text failure reason · [job record] · [notification] · [u48 topic version · matches] · body record
 *
 * A copy of a published message has the flags 0, and a row in the table of copy-table.ts.
 */

import type { ByteReader, ByteWriter, Crc32, GroupId } from "@kqueuey/base";
import { encodeUtf8, groupId } from "@kqueuey/base";
import { COMMAND, COMMAND_HEADER_BYTES, REQUEST_NONE } from "../commands/command.ts";
import { readNotification, writeNotification } from "../envelopes/notification.ts";
import type { Key } from "../keys.ts";
import { KEY_WORDS } from "../keys.ts";
import {
  ENTRY_OPERATIONS_MAX,
  FAILURE_BYTES_MAX,
  PUBLISH_COPIES_MAX,
  SHIPMENT_ITEMS_MAX,
} from "../limits.ts";
import { walkBodyRecord } from "../messages/body-record.ts";
import { decodeJob, encodeJob, type Job } from "../messages/job-record.ts";
import {
  countMatches,
  type LocatedPublish,
  type MatchedSubscription,
  readMatches,
  writeMatches,
} from "../topics/publish-commands.ts";
import { type CopyFields, type CopyTable, readCopyTable, writeCopyTable } from "./copy-table.ts";

/** The target group's result for one item of a shipment. These numbers are persisted. */
export const DELIVERY = {
  /** The target queue has stored the message. */
  stored: 0,
  /** The delivery did not contain the message, so the source still owns it. */
  omitted: 1,
  /** The target queue does not exist, or is not of the source queue's type. */
  noQueue: 2,
  /** The target is a FIFO queue that has reached its maximum number of message groups. */
  full: 3,
  /** The target has reached its maximum length, and the message is one that must wait for room. */
  queueFull: 4,
  /** The message is a copy that is too large for the target, or has too many attributes. */
  unsuitable: 5,
  /** The slot of a moved message has a message of unknown age, or one of the two is unique. */
  slotConflict: 6,
} as const;

/** Identifies a message in an outbox, together with the queue to which it is addressed. */
export interface OutboxItem {
  readonly queue: number;
  readonly sequence: number;
  readonly target: number;
}

/** Identifies a shipment in the stream between the group that applies the command and another group. */
export interface ShipmentId {
  /** The other group. */
  readonly group: GroupId;
  /** The shipment's position in the stream, from 1. */
  readonly number: number;
}

/**
 * Selects up to `count` messages at the head of a lane, and none from the first shipped one on. In a queue's lane, it
 * needs feature level 7, and ends before any message other than a follow-up message that is not keyed.
 */
export interface LaneRange extends Pick<OutboxItem, "queue" | "target"> {
  readonly count: number;
}

/** Assigns waiting outbox messages to the next shipment for a target group. */
export interface ShipCommand extends ShipmentId {
  readonly items: readonly OutboxItem[];
  /** They follow the items, and need feature level 6. */
  readonly ranges?: readonly LaneRange[] | undefined;
}

/** What a message takes along to its target queue, apart from its body record. */
export interface Envelope extends CopyFields {
  /** The queue that dead-lettered the message, or 0. */
  readonly sourceQueue: number;
  readonly receiveCount: number;
  /** In wall-clock ms. */
  readonly firstReceivedMs: number;
  /** The last failure reason, or "" if there is none. */
  readonly failure: string;
  /** The message's job record. That of a follow-up message has the options with which it was sent. */
  readonly job?: Job | undefined;
  /** Set for a single retried dead letter, which may exceed the target's maximum length. */
  readonly isRetry?: true;
}

/** A message of a delivery. */
export interface DeliveredMessage {
  readonly envelope: Envelope;
  /** The whole body record. */
  readonly record: Uint8Array;
  /** For a follow-up message to a topic, the subscriptions that it matches in one version of the topic. */
  readonly publish?: { readonly version: number; readonly matches: readonly MatchedSubscription[] };
}

/** Stores the messages of a shipment in the target group. An undefined element omits the item at that position. */
export interface DeliverCommand<Message = DeliveredMessage> extends ShipmentId {
  readonly messages: readonly (Message | undefined)[];
}

/** A decoded message of a delivery, with the location of its body record in the reader's bytes. */
export interface LocatedMessage {
  readonly envelope: Envelope;
  readonly offset: number;
  readonly length: number;
  readonly publish?: Pick<LocatedPublish, "version" | "matches">;
}

/** Ends a shipment in the source group with the target's results, one `DELIVERY` value per item. */
export interface SettleShipmentCommand extends ShipmentId {
  readonly results: Uint8Array;
}

/** The reasons for a recall. The order must not change, because the index is persisted. */
const RECALL_REASONS = ["target-gone", "discarded", "forbidden", "full"] as const;
/** The flag for `deadLetters` in the reason byte. */
const DEAD_LETTERS = 128;

/**
 * Takes waiting messages out of an outbox without shipping them. They become available again if their target is gone,
 * and are deleted if an operator has discarded them. Copies are dropped for any reason.
 */
export interface RecallCommand {
  readonly reason: (typeof RECALL_REASONS)[number];
  /** Moves copies to the dead-letter lanes of their subscriptions instead of dropping them. */
  readonly deadLetters?: boolean | undefined;
  readonly items: readonly OutboxItem[];
}

/** Tells the move task of a queue how many more messages its destination can take. */
export interface RoomReport {
  readonly source: number;
  readonly target: number;
  readonly room: number;
}

const PRESENT = 1;
const FIFO = 2;
const GROUPED = 4;
const HAS_JOB = 8;
const RETRY = 16;
const HAS_NOTIFICATION = 32;
const PUBLISHES = 64;

/** Whether a recall leaves all messages but copies where they are. */
export function isOnlyForCopies({ reason, deadLetters }: RecallCommand): boolean {
  return deadLetters === true || reason === "forbidden" || reason === "full";
}

/** Whether an envelope needs feature level 5. */
export function usesJobFields({ job, isRetry }: Envelope): boolean {
  return job !== undefined || isRetry === true;
}

/** Returns the slot that the message joins in its target, if any. A dead letter joins none. */
export function slotToJoin({ job, sourceQueue }: Envelope): string | undefined {
  return job?.followUp?.options.slot ?? (sourceQueue === 0 ? job?.movedSlot?.name : undefined);
}

/** Appends a `ship`. */
export function encodeShip(writer: ByteWriter, command: ShipCommand): void {
  encode(writer, COMMAND.ship, () => {
    writeShipmentId(writer, command);
    writeItems(writer, command.items);
    writeRanges(writer, command.ranges ?? []);
  });
}

/** Appends a `deliver`. With `crc32`, it adds the id of each publish to the body record of its copies. */
export function encodeDeliver(writer: ByteWriter, command: DeliverCommand, crc32?: Crc32): void {
  encode(writer, COMMAND.deliver, () => {
    writeShipmentId(writer, command);
    writer.u16(command.messages.length);
    for (const message of command.messages) {
      if (message === undefined || message.envelope.copy !== undefined) writer.u8(0);
      else writeMessage(writer, message);
    }
    writeCopyTable(writer, command.messages, crc32);
  });
}

/** Appends a `settleShipment`. */
export function encodeSettleShipment(writer: ByteWriter, command: SettleShipmentCommand): void {
  encode(writer, COMMAND.settleShipment, () => writeResults(writer, command));
}

/** Appends a `recall`. */
export function encodeRecall(writer: ByteWriter, command: RecallCommand): void {
  encode(writer, COMMAND.recall, () => {
    writer.u8(
      RECALL_REASONS.indexOf(command.reason) + (command.deadLetters === true ? DEAD_LETTERS : 0),
    );
    writeItems(writer, command.items);
  });
}

/** Appends a `reportRoom`. A room that does not fit in 32 bits is reduced. */
export function encodeReportRoom(writer: ByteWriter, report: RoomReport): void {
  encode(writer, COMMAND.reportRoom, () => {
    writer.u48(report.source);
    writer.u48(report.target);
    writer.u32(Math.min(report.room, 0xffff_ffff));
  });
}

/** Reads the fields of a `ship`. In this and the other readers, invalid fields fail the reader. */
export function readShip(reader: ByteReader): ShipCommand {
  const ship = {
    ...readShipmentId(reader),
    items: readItems(reader, 0),
    ranges: readRanges(reader),
  };
  const count = countShipped(ship);
  if (count === 0 || count > SHIPMENT_ITEMS_MAX) reader.fail();
  return ship;
}

/** Returns the maximum number of messages that a `ship` selects. */
export function countShipped({ items, ranges = [] }: ShipCommand): number {
  return ranges.reduce((sum, { count }) => sum + count, items.length);
}

/** Reads the fields of a `deliver`, with which the reader must end. The message at a copy's position is undefined. */
export function readDeliver(
  reader: ByteReader,
): DeliverCommand<LocatedMessage> & { readonly copies?: CopyTable } {
  const { messages, ...id } = readDeliveredMessages(reader);
  return {
    messages,
    ...id,
    ...(reader.remaining > 0 && { copies: readCopyTable(reader, messages) }),
  };
}

/** Like `readDeliver`, but stops before the table of copies. */
export function readDeliveredMessages(reader: ByteReader): DeliverCommand<LocatedMessage> {
  const id = readShipmentId(reader);
  const messages: (LocatedMessage | undefined)[] = [];
  for (let left = readCount(reader); left > 0; left--) messages.push(readMessage(reader));
  return { messages, ...id };
}

/** Validates a `deliver` and returns its operations, which include the copies that it publishes. */
export function walkDeliver(reader: ByteReader): number {
  const { messages } = readDeliver(reader);
  let copies = 0;
  for (const message of messages)
    if (message?.publish !== undefined) copies += countMatches([message.publish]);
  if (copies > PUBLISH_COPIES_MAX) reader.fail();
  return Math.min(ENTRY_OPERATIONS_MAX, messages.length + copies);
}

/** Writes the fields of a `settleShipment`. */
export function writeResults(writer: ByteWriter, command: SettleShipmentCommand): void {
  writeShipmentId(writer, command);
  writer.u16(command.results.length);
  writer.raw(command.results);
}

/** Reads the fields of a `settleShipment`. The results are a copy. */
export function readResults(reader: ByteReader): SettleShipmentCommand {
  const id = readShipmentId(reader);
  const results = new Uint8Array(reader.raw(readCount(reader)));
  for (const result of results) if (result > DELIVERY.slotConflict) reader.fail();
  return { ...id, results };
}

/** Reads the fields of a `recall`. */
export function readRecall(reader: ByteReader): RecallCommand {
  const byte = reader.u8();
  const reason = RECALL_REASONS[byte % DEAD_LETTERS];
  if (reason === undefined) reader.fail();
  return {
    reason: reason ?? "target-gone",
    deadLetters: byte >= DEAD_LETTERS,
    items: readItems(reader),
  };
}

/** Reads the fields of a `reportRoom`. */
export function readRoomReport(reader: ByteReader): RoomReport {
  return { source: readPositive(reader), target: readPositive(reader), room: reader.u32() };
}

/** Reads the group and the number with which the fields of a shipment's commands begin. */
export function readShipmentId(reader: ByteReader): ShipmentId {
  return { group: groupId(reader.u16()), number: readPositive(reader) };
}

function encode(writer: ByteWriter, kind: number, writeFields: () => void): void {
  const start = writer.length;
  writer.u8(kind);
  writer.u32(0);
  writer.u8(REQUEST_NONE);
  writer.u48(0);
  writeFields();
  writer.setU32(start + 1, writer.length - start - COMMAND_HEADER_BYTES);
}

function writeShipmentId(writer: ByteWriter, id: ShipmentId): void {
  writer.u16(id.group);
  writer.u48(id.number);
}

function writeItems(writer: ByteWriter, items: readonly OutboxItem[]): void {
  writer.u16(items.length);
  for (const { queue, sequence, target } of items) {
    writer.u48(queue);
    writer.u48(sequence);
    writer.u48(target);
  }
}

function writeRanges(writer: ByteWriter, ranges: readonly LaneRange[]): void {
  if (ranges.length > 0) writer.u16(ranges.length);
  for (const { queue, target, count } of ranges) {
    writer.u48(queue);
    writer.u48(target);
    writer.u16(count);
  }
}

function readRanges(reader: ByteReader): LaneRange[] | undefined {
  if (reader.remaining === 0) return undefined;
  return Array.from({ length: readCount(reader) }, () => ({
    queue: readPositive(reader),
    target: readPositive(reader),
    count: readCount(reader),
  }));
}

function readItems(reader: ByteReader, countMin = 1): OutboxItem[] {
  const items: OutboxItem[] = [];
  for (let left = readCount(reader, countMin); left > 0; left--) {
    const queue = readPositive(reader);
    items.push({ queue, sequence: readPositive(reader), target: readPositive(reader) });
  }
  return items;
}

/** The offset of the age within what `writeMessage` appends. */
export const AGE_OFFSET = 35;

function writeMessage(writer: ByteWriter, { envelope, record, publish }: DeliveredMessage): void {
  const { groupKey, job, notification } = envelope;
  const kind = (envelope.isFifo ? FIFO : 0) | (groupKey === undefined ? 0 : GROUPED);
  const parts = (job === undefined ? 0 : HAS_JOB) | (notification ? HAS_NOTIFICATION : 0);
  writer.u8(PRESENT | kind | parts | (envelope.isRetry ? RETRY : 0) | (publish ? PUBLISHES : 0));
  writer.u48(envelope.target);
  writer.u48(envelope.originQueue);
  writer.u48(envelope.originSequence);
  writer.u48(envelope.sourceQueue);
  writer.u32(envelope.receiveCount);
  writer.u48(envelope.firstReceivedMs);
  writer.u48(envelope.ageMs);
  for (const word of groupKey ?? []) writer.u32(word);
  writer.text(envelope.failure);
  if (job !== undefined) encodeJob(writer, job);
  if (notification !== undefined) writeNotification(writer, notification);
  if (publish !== undefined) {
    writer.u48(publish.version);
    writeMatches(writer, publish.matches);
  }
  writer.raw(record);
}

function readMessage(reader: ByteReader): LocatedMessage | undefined {
  const flags = reader.u8();
  if (flags === 0) return undefined;
  if ((flags & ~(FIFO | GROUPED | HAS_JOB | RETRY | HAS_NOTIFICATION | PUBLISHES)) !== PRESENT)
    reader.fail();
  let envelope: Envelope = {
    isFifo: (flags & FIFO) !== 0,
    target: readPositive(reader),
    originQueue: readPositive(reader),
    originSequence: readPositive(reader),
    sourceQueue: reader.u48(),
    receiveCount: reader.u32(),
    firstReceivedMs: reader.u48(),
    ageMs: reader.u48(),
    groupKey: (flags & GROUPED) === 0 ? undefined : readKey(reader),
    failure: reader.text(),
    job: (flags & HAS_JOB) === 0 ? undefined : decodeJob(reader),
  };
  if ((flags & RETRY) !== 0) envelope = { isRetry: true, ...envelope };
  if ((flags & HAS_NOTIFICATION) !== 0) {
    envelope = { notification: readNotification(reader, envelope.originSequence), ...envelope };
    if (envelope.notification === undefined) reader.fail();
  }
  const { failure, job } = envelope;
  // A waiting parent never leaves its queue, because its children know it by its address.
  if (job?.children?.isWaiting) reader.fail();
  if (failure !== "" && encodeUtf8(failure).length > FAILURE_BYTES_MAX) reader.fail();
  const publish = (flags & PUBLISHES) === 0 ? undefined : readPublishPart(reader, envelope);
  const offset = reader.position;
  walkBodyRecord(reader);
  const length = reader.position - offset;
  return publish ? { envelope, offset, length, publish } : { envelope, offset, length };
}

/** Only a follow-up message can be published, and its keys must suit the type of the topic. */
function readPublishPart(reader: ByteReader, { job, isFifo }: Envelope): LocatedMessage["publish"] {
  const options = job?.followUp?.options;
  const hasKeys = isFifo
    ? options?.groupKey !== undefined
    : options?.deduplicationKey === undefined;
  if (options === undefined || !hasKeys) reader.fail();
  return { version: readPositive(reader), matches: readMatches(reader) };
}

function readKey(reader: ByteReader): Key {
  const key = new Uint32Array(KEY_WORDS);
  reader.u32s(key, 0, KEY_WORDS);
  return key;
}

function readCount(reader: ByteReader, countMin = 1): number {
  const count = reader.u16();
  if (count >= countMin && count <= SHIPMENT_ITEMS_MAX) return count;
  reader.fail();
  return 0;
}

function readPositive(reader: ByteReader): number {
  const number = reader.u48();
  if (number === 0) reader.fail();
  return number;
}
