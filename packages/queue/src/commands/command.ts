/**
 * Command types and their encoders. The API layer encodes a command once; the same bytes are then forwarded to the
 * leader, stored in the Raft log and applied. A command is self-delimiting and little-endian:
 *
 *     u8 kind · u32 length of what follows · request id · u48 queue id · fields of the kind
 *     request id: u8 0 | u8 1, 16 bytes of hash | u8 2, u64 session, u64 sequence
 *
 * The format version is stored in the entry (see entry.ts). The encoders trust their caller; `validateCommand` checks
 * their output as well as bytes from untrusted sources.
 */
import type { ByteWriter, Crc32, GroupId, WallTimeMs } from "@kqueuey/base";
import { assert } from "@kqueuey/base";
import { KEY_BYTES, type Key } from "../dedup/key-index.ts";
import type { FencingToken, QueueId, Sequence, SessionId } from "../ids.ts";
import { TASK_ID_BYTES } from "../moves/move-tasks.ts";
import type { QueueAttributeChanges, QueueAttributes, TextChanges, Texts } from "./attributes.ts";
import { encodeAttributes, encodeTexts } from "./attributes.ts";
import type { BodyRecord } from "./body-record.ts";
import { encodeBodyRecord, encodePlainRecord, plainRecordHead } from "./body-record.ts";
import { durationWord } from "./duration.ts";
import { RECEIPT_PART_BYTES } from "./receipt.ts";

/** The kind byte of each command. These numbers are persisted and must never be reused. */
export const COMMAND = {
  send: 1,
  receive: 2,
  tombstone: 3,
  extend: 4,
  release: 5,
  undelivered: 6,
  createQueue: 7,
  setQueue: 8,
  deleteQueue: 9,
  purgeQueue: 10,
  reserveQueue: 11,
  confirmQueue: 12,
  markDeleting: 13,
  forgetQueue: 14,
  openSession: 15,
  initCluster: 16,
  accept: 17,
  dropOutbox: 18,
  startMove: 19,
  cancelMove: 20,
  sendFifo: 21,
  sendGrouped: 22,
  fail: 23,
  raiseLevel: 24,
} as const;

/** The name of a command. */
export type CommandKind = keyof typeof COMMAND;

/** The commands that carry new message bodies. */
export const SENDS: ReadonlySet<CommandKind> = new Set(["send", "sendGrouped", "sendFifo"]);

/** A u32 sentinel in place of a duration: use the queue's default. */
export const QUEUE_DEFAULT = 0xffff_ffff;
/** A flag in the duration of an extension: the extension may revive an expired lease. */
export const EXTEND_REVIVES = 0x8000_0000;
/** A u32 sentinel in place of a failed message's delay: dead-letter it now if the queue has a dead-letter queue. */
export const DEAD_LETTER_NOW = 0xffff_ffff;
/** A flag in the limit of a receive: a u32 limit on in-flight messages follows. */
export const RECEIVE_BOUNDED = 0x8000;
/** The size of the kind and length fields, which precede the request id. */
export const COMMAND_HEADER_BYTES = 5;
/** The request id tag for a command without an id. */
export const REQUEST_NONE = 0;
/** The request id tag for a 16-byte hash. */
export const REQUEST_HASH = 1;
/** The request id tag for a session id and a sequence number. */
export const REQUEST_SESSION = 2;
/** The size of a hash or session request id, including its tag. */
const REQUEST_ID_BYTES = 17;

/** Identifies a request so that its retries are deduplicated. */
export type RequestId =
  | { readonly kind: "none" }
  /** A 16-byte hash of (principal, action, queue, request id), kept for the deduplication window. */
  | { readonly kind: "hash"; readonly hash: Uint8Array }
  /** A per-session counter from 1. It is recognised without a time limit while it is within 64 of the highest. */
  | { readonly kind: "session"; readonly session: SessionId; readonly sequence: number };

/** The request id of a command that is never deduplicated. */
export const NO_REQUEST_ID: RequestId = { kind: "none" };

/** Returns a view of a validated command's request id, including its tag, or undefined if it has none. */
export function requestIdBytes(command: Uint8Array): Uint8Array | undefined {
  const tag = command[COMMAND_HEADER_BYTES];
  if (tag !== REQUEST_HASH && tag !== REQUEST_SESSION) return undefined;
  return command.subarray(COMMAND_HEADER_BYTES, COMMAND_HEADER_BYTES + REQUEST_ID_BYTES);
}

/** Returns a view of a validated receive's attempt key, or undefined if it has none. */
export function attemptKeyBytes(command: Uint8Array): Uint8Array | undefined {
  const limit = COMMAND_HEADER_BYTES + (requestIdBytes(command)?.length ?? 1) + 6;
  const isBounded = ((command[limit + 1] ?? 0) & (RECEIVE_BOUNDED >>> 8)) !== 0;
  const key = limit + 10 + (isBounded ? 4 : 0);
  return command.length < key + KEY_BYTES ? undefined : command.subarray(key, key + KEY_BYTES);
}

/** The fields common to all commands that address a queue. */
export interface QueueCommand {
  readonly requestId: RequestId;
  readonly queueId: QueueId;
}

/** A message to send. */
export interface SendMessage extends BodyRecord {
  /** 0 to 31,536,000,000. Defaults to the queue's delay at the time the command is applied. */
  readonly delayMs?: number | undefined;
}

/** Sends 1 to 1,000 messages to a standard queue. */
export interface SendCommand extends QueueCommand {
  readonly messages: readonly SendMessage[];
}

/** A message for a standard queue that may belong to a message group. */
export interface GroupedMessage extends SendMessage {
  /** A 16-byte hash of the message group id. Absent if the message has no group. */
  readonly groupKey?: Uint8Array | undefined;
}

/** Sends 1 to 1,000 messages with optional message groups to a standard queue. */
export interface SendGroupedCommand extends QueueCommand {
  readonly messages: readonly GroupedMessage[];
}

/** A message to send to a FIFO queue. */
export interface FifoMessage extends BodyRecord {
  /** A 16-byte hash of the message group id. */
  readonly groupKey: Uint8Array;
  /** A 16-byte hash of the deduplication id. */
  readonly deduplicationKey: Uint8Array;
}

/** Sends 1 to 1,000 messages to a FIFO queue, in the given order. */
export interface SendFifoCommand extends QueueCommand {
  readonly messages: readonly FifoMessage[];
}

/** Leases available messages to a consumer. */
export interface ReceiveCommand extends QueueCommand {
  /** The maximum number of messages: 1 to 1,000. */
  readonly limit: number;
  /** The maximum total size of the body records, each rounded up by at most 1/8. The first message may exceed it. */
  readonly maxBytes: number;
  /** 0 to 43,200,000. Defaults to the queue's timeout when applied. 0 issues tokens but leaves the messages visible. */
  readonly visibilityTimeoutMs?: number | undefined;
  /** The maximum number of in-flight messages in the queue, including this grant. Unlimited if absent. */
  readonly inFlightMax?: number | undefined;
  /** For FIFO queues, a 16-byte hash of the receive request attempt id. */
  readonly attemptKey?: Uint8Array | undefined;
}

/** Identifies a lease, as decoded from its receipt handle. */
export interface LeaseReference {
  readonly sequence: Sequence;
  readonly token: FencingToken;
}

/** The arguments of `tombstone` and `undelivered`: 1 to 1,000 leases. */
export interface LeasesCommand extends QueueCommand {
  readonly leases: readonly LeaseReference[];
}

/**
 * The arguments of `extend` and `release`: 1 to 1,000 leases. An extended lease lasts `ms` from now, and 0 releases it.
 * A released message becomes available after `ms`.
 */
export interface TimedLeasesCommand extends QueueCommand {
  /** For `extend` only: also extend an expired lease, provided that the message has not been leased again. */
  readonly revives?: boolean | undefined;
  readonly leases: readonly (LeaseReference & { readonly ms: number })[];
}

/** Creates a queue in its Raft group, under an id that the catalogue has reserved. */
export interface CreateQueueCommand extends QueueCommand {
  readonly name: string;
  /** The catalogue's placement generation. */
  readonly placement: number;
  readonly attributes: QueueAttributes;
  readonly extra: Texts;
  readonly tags: Texts;
}

/** Updates the attributes, extra attributes and tags of a queue. */
export interface SetQueueCommand extends QueueCommand {
  readonly attributes: QueueAttributeChanges;
  readonly extra: TextChanges;
  readonly tags: TextChanges;
  /** Makes the update conditional on these values of `extra`. An undefined value requires the entry to be absent. */
  readonly expected?: TextChanges | undefined;
}

/** Deletes all messages of a queue. */
export interface PurgeQueueCommand extends QueueCommand {
  /** 1 to 43,200,000. The purge is rejected if another purge with an interval ran less than this long ago. */
  readonly intervalMs?: number | undefined;
}

/**
 * For Raft group 0: assigns a queue id to a name and stores the queue's settings, so that any node can finish the
 * creation.
 */
export interface ReserveQueueCommand {
  readonly requestId: RequestId;
  readonly name: string;
  /** The Raft group that will hold the queue. */
  readonly group: GroupId;
  readonly attributes: QueueAttributes;
  readonly extra: Texts;
  readonly tags: Texts;
}

/** Stores one message from the outbox of a queue in another Raft group. */
export interface AcceptCommand extends QueueCommand {
  readonly sourceQueue: QueueId;
  /** The message's number in the source's outbox, from 1. Messages are accepted in this order. */
  readonly outboxSequence: number;
  readonly originQueue: QueueId;
  readonly originSequence: Sequence;
  readonly receiveCount: number;
  readonly firstReceivedMs: WallTimeMs;
  /**
   * The time since the message was first enqueued. It is a duration because each Raft group has its own cluster time.
   */
  readonly ageMs: number;
  /** The whole body record. */
  readonly record: Uint8Array;
  /** The key of the message's group, if it has one. */
  readonly groupKey?: Key | undefined;
}

/** Reports failed processing. Each message is redelivered after a delay or dead-lettered, and keeps the reason. */
export interface FailCommand extends QueueCommand {
  readonly leases: readonly (LeaseReference & {
    /** The retry delay: 0 to 43,200,000, or `DEAD_LETTER_NOW`. */
    readonly ms: number;
    /** The reason, at most 256 bytes of UTF-8. Empty if unknown. */
    readonly failure: string;
  })[];
}

/** Removes the messages up to and including `throughSequence` from the source queue's outbox. */
export interface DropOutboxCommand extends QueueCommand {
  readonly throughSequence: number;
  /** "accepted" deletes the messages. "returned" makes them available again because the target no longer exists. */
  readonly disposition: "accepted" | "returned";
}

/** Starts a move task for the messages that are in the queue now. */
export interface StartMoveCommand extends QueueCommand {
  /** The 16-byte id of the task. */
  readonly taskId: Uint8Array;
  /** The destination queue. If absent, each message returns to the queue that dead-lettered it. */
  readonly destination?: QueueId | undefined;
  /** Messages per second: 1 to 100,000. Defaults to `MOVE_RATE_DEFAULT`. */
  readonly perSecond?: number | undefined;
}

/** Cancels a running move task. Messages that were already moved stay in their destination. */
export interface CancelMoveCommand extends QueueCommand {
  readonly taskId: Uint8Array;
}

function begin(writer: ByteWriter, kind: number, requestId: RequestId, queueId: number): number {
  const start = writer.length;
  writer.u8(kind);
  writer.u32(0);
  switch (requestId.kind) {
    case "none":
      writer.u8(REQUEST_NONE);
      break;
    case "hash":
      assert(requestId.hash.length === 16, "a request id hash must have 16 bytes");
      writer.u8(REQUEST_HASH);
      writer.raw(requestId.hash);
      break;
    case "session":
      writer.u8(REQUEST_SESSION);
      writer.u53(requestId.session);
      writer.u53(requestId.sequence);
      break;
  }
  writer.u48(queueId);
  return start;
}

function end(writer: ByteWriter, start: number): void {
  writer.setU32(start + 1, writer.length - start - COMMAND_HEADER_BYTES);
}

/** Appends a `send`. Body records are encoded in place, so each body is copied only once. */
export function encodeSend(writer: ByteWriter, command: SendCommand, crc32: Crc32): void {
  const start = begin(writer, COMMAND.send, command.requestId, command.queueId);
  writer.u16(command.messages.length);
  for (const message of command.messages) {
    const { delayMs } = message;
    writer.u32(delayMs === undefined ? QUEUE_DEFAULT : durationWord(delayMs));
    encodeBodyRecord(writer, message, crc32);
  }
  end(writer, start);
}

/** The all-zero key, which marks a message without a group. */
const NO_GROUP: Uint8Array = new Uint8Array(KEY_BYTES);

/** Appends a `sendGrouped`: a send with message groups to a standard queue. */
export function encodeSendGrouped(
  writer: ByteWriter,
  command: SendGroupedCommand,
  crc32: Crc32,
): void {
  const start = begin(writer, COMMAND.sendGrouped, command.requestId, command.queueId);
  writer.u16(command.messages.length);
  for (const message of command.messages) {
    const { delayMs, groupKey } = message;
    writer.u32(delayMs === undefined ? QUEUE_DEFAULT : durationWord(delayMs));
    writeKey(writer, groupKey ?? NO_GROUP);
    encodeBodyRecord(writer, message, crc32);
  }
  end(writer, start);
}

/** Appends a `sendFifo`. */
export function encodeSendFifo(writer: ByteWriter, command: SendFifoCommand, crc32: Crc32): void {
  const start = begin(writer, COMMAND.sendFifo, command.requestId, command.queueId);
  writer.u16(command.messages.length);
  for (const message of command.messages) {
    writeKey(writer, message.groupKey);
    writeKey(writer, message.deduplicationKey);
    encodeBodyRecord(writer, message, crc32);
  }
  end(writer, start);
}

function writeKey(writer: ByteWriter, key: Uint8Array): void {
  assert(key.length === KEY_BYTES, "a group, deduplication or attempt key must have 16 bytes");
  writer.raw(key);
}

/** A send of plain bodies that are concatenated in one buffer, which avoids an object per message. */
export interface PackedSendCommand {
  readonly requestId: RequestId;
  readonly queueId: QueueId;
  readonly bodies: Uint8Array;
  /** The length of each body. */
  readonly lengths: Uint32Array;
  readonly sentAtMs: WallTimeMs;
  readonly sender: string;
}

/** Appends a `send` of packed bodies. The bytes equal those that `encodeSend` produces for the same messages. */
export function encodePackedSend(
  writer: ByteWriter,
  command: PackedSendCommand,
  crc32: Crc32,
): void {
  const start = begin(writer, COMMAND.send, command.requestId, command.queueId);
  writer.u16(command.lengths.length);
  const head = plainRecordHead(command.sentAtMs, command.sender, crc32);
  const { bodies: bytes } = command;
  let from = 0;
  for (const length of command.lengths) {
    writer.u32(QUEUE_DEFAULT);
    encodePlainRecord(writer, head, bytes.subarray(from, from + length), crc32);
    from += length;
  }
  end(writer, start);
}

/** The receipts of one grant in the form that `packReceipts` produces. */
export interface LeaseRun {
  readonly grantFirst: FencingToken;
  readonly parts: Uint8Array;
}

/** Appends a `tombstone` of packed receipts. The bytes equal those of `encodeTombstone` for the same leases. */
export function encodePackedTombstone(
  writer: ByteWriter,
  command: {
    readonly requestId: RequestId;
    readonly queueId: QueueId;
    readonly runs: readonly LeaseRun[];
  },
): void {
  const start = begin(writer, COMMAND.tombstone, command.requestId, command.queueId);
  let bytes = 0;
  for (const { parts } of command.runs) bytes += parts.length;
  writer.u16(bytes / RECEIPT_PART_BYTES);
  for (const { grantFirst, parts } of command.runs) {
    for (let at = 0; at < parts.length; at += RECEIPT_PART_BYTES) {
      let number = 0;
      for (let i = 5; i >= 0; i--) number = number * 0x100 + (parts[at + i] ?? 0);
      writer.u48(number);
      writer.u48(grantFirst + (parts[at + 6] ?? 0) + (parts[at + 7] ?? 0) * 0x100);
    }
  }
  end(writer, start);
}

/** Appends a `receive`. */
export function encodeReceive(writer: ByteWriter, command: ReceiveCommand): void {
  const start = begin(writer, COMMAND.receive, command.requestId, command.queueId);
  const { inFlightMax } = command;
  writer.u16(inFlightMax === undefined ? command.limit : command.limit | RECEIVE_BOUNDED);
  writer.u32(Math.min(command.maxBytes, 0xffff_ffff));
  writer.u32(command.visibilityTimeoutMs ?? QUEUE_DEFAULT);
  if (inFlightMax !== undefined) writer.u32(inFlightMax);
  if (command.attemptKey !== undefined) writeKey(writer, command.attemptKey);
  end(writer, start);
}

function encodeLeases(writer: ByteWriter, kind: number, command: LeasesCommand): void {
  const start = begin(writer, kind, command.requestId, command.queueId);
  writer.u16(command.leases.length);
  for (const lease of command.leases) {
    writer.u48(lease.sequence);
    writer.u48(lease.token);
  }
  end(writer, start);
}

function encodeTimedLeases(writer: ByteWriter, kind: number, command: TimedLeasesCommand): void {
  const start = begin(writer, kind, command.requestId, command.queueId);
  writer.u16(command.leases.length);
  for (const lease of command.leases) {
    writer.u48(lease.sequence);
    writer.u48(lease.token);
    writer.u32(command.revives === true ? lease.ms + EXTEND_REVIVES : lease.ms);
  }
  end(writer, start);
}

/** Appends a `tombstone`, which acknowledges messages and deletes them permanently. */
export function encodeTombstone(writer: ByteWriter, command: LeasesCommand): void {
  encodeLeases(writer, COMMAND.tombstone, command);
}

/** Appends an `undelivered`, which undoes a grant that never reached a consumer and restores the receive counts. */
export function encodeUndelivered(writer: ByteWriter, command: LeasesCommand): void {
  encodeLeases(writer, COMMAND.undelivered, command);
}

/** Appends an `extend`, which changes the deadlines of leases. */
export function encodeExtend(writer: ByteWriter, command: TimedLeasesCommand): void {
  encodeTimedLeases(writer, COMMAND.extend, command);
}

/** Appends a `release`, which ends leases early. */
export function encodeRelease(writer: ByteWriter, command: TimedLeasesCommand): void {
  encodeTimedLeases(writer, COMMAND.release, command);
}

/** Appends a `fail`, which ends leases and records why processing failed. */
export function encodeFail(writer: ByteWriter, command: FailCommand): void {
  const start = begin(writer, COMMAND.fail, command.requestId, command.queueId);
  writer.u16(command.leases.length);
  for (const lease of command.leases) {
    writer.u48(lease.sequence);
    writer.u48(lease.token);
    writer.u32(lease.ms);
    writer.text(lease.failure);
  }
  end(writer, start);
}

/**
 * Appends a `raiseLevel` for Raft group 0, which records that every node can read the formats of this feature level.
 */
export function encodeRaiseLevel(
  writer: ByteWriter,
  command: { readonly requestId: RequestId; readonly level: number },
): void {
  const start = begin(writer, COMMAND.raiseLevel, command.requestId, 0);
  writer.u8(command.level);
  end(writer, start);
}

/** Appends a `createQueue`. */
export function encodeCreateQueue(writer: ByteWriter, command: CreateQueueCommand): void {
  const start = begin(writer, COMMAND.createQueue, command.requestId, command.queueId);
  writer.u32(command.placement);
  writer.text(command.name);
  encodeAttributes(writer, command.attributes);
  encodeTexts(writer, command.extra);
  encodeTexts(writer, command.tags);
  end(writer, start);
}

/** Appends a `setQueue`. */
export function encodeSetQueue(writer: ByteWriter, command: SetQueueCommand): void {
  const start = begin(writer, COMMAND.setQueue, command.requestId, command.queueId);
  encodeAttributes(writer, command.attributes);
  encodeTexts(writer, command.extra);
  encodeTexts(writer, command.tags);
  if (command.expected !== undefined) encodeTexts(writer, command.expected);
  end(writer, start);
}

function encodePlain(writer: ByteWriter, kind: number, command: QueueCommand): void {
  end(writer, begin(writer, kind, command.requestId, command.queueId));
}

/** Appends a `deleteQueue`, which deletes the queue and its messages in the queue's Raft group. */
export function encodeDeleteQueue(writer: ByteWriter, command: QueueCommand): void {
  encodePlain(writer, COMMAND.deleteQueue, command);
}

/** Appends a `purgeQueue`. */
export function encodePurgeQueue(writer: ByteWriter, command: PurgeQueueCommand): void {
  const start = begin(writer, COMMAND.purgeQueue, command.requestId, command.queueId);
  if (command.intervalMs !== undefined) writer.u32(command.intervalMs);
  end(writer, start);
}

/** Appends a `reserveQueue`, the first step of creating a queue. */
export function encodeReserveQueue(writer: ByteWriter, command: ReserveQueueCommand): void {
  const start = begin(writer, COMMAND.reserveQueue, command.requestId, 0);
  writer.u16(command.group);
  writer.text(command.name);
  encodeAttributes(writer, command.attributes);
  encodeTexts(writer, command.extra);
  encodeTexts(writer, command.tags);
  end(writer, start);
}

/** Appends a `confirmQueue`, which records in the catalogue that the queue was created in its Raft group. */
export function encodeConfirmQueue(writer: ByteWriter, command: QueueCommand): void {
  encodePlain(writer, COMMAND.confirmQueue, command);
}

/** Appends a `markDeleting`, which hides the name in the catalogue before the queue is deleted in its Raft group. */
export function encodeMarkDeleting(writer: ByteWriter, command: QueueCommand): void {
  encodePlain(writer, COMMAND.markDeleting, command);
}

/** Appends a `forgetQueue`, which frees the name in the catalogue after the queue was deleted in its Raft group. */
export function encodeForgetQueue(writer: ByteWriter, command: QueueCommand): void {
  encodePlain(writer, COMMAND.forgetQueue, command);
}

/** Appends an `openSession`. No API proposes this command, but it is part of the log format. */
export function encodeOpenSession(
  writer: ByteWriter,
  command: { readonly requestId: RequestId },
): void {
  end(writer, begin(writer, COMMAND.openSession, command.requestId, 0));
}

/** Appends an `initCluster`, with which the first leader sets the 32-byte cluster secret. Later ones have no effect. */
export function encodeInitCluster(
  writer: ByteWriter,
  command: { readonly requestId: RequestId; readonly secret: Uint8Array },
): void {
  assert(command.secret.length === 32, "the cluster secret must have 32 bytes");
  const start = begin(writer, COMMAND.initCluster, command.requestId, 0);
  writer.raw(command.secret);
  end(writer, start);
}

/** Appends an `accept`. */
export function encodeAccept(writer: ByteWriter, command: AcceptCommand): void {
  const start = begin(writer, COMMAND.accept, command.requestId, command.queueId);
  writer.u48(command.sourceQueue);
  writer.u53(command.outboxSequence);
  writer.u48(command.originQueue);
  writer.u48(command.originSequence);
  writer.u32(command.receiveCount);
  writer.u48(command.firstReceivedMs);
  writer.u48(command.ageMs);
  writer.raw(command.record);
  if (command.groupKey !== undefined) for (const word of command.groupKey) writer.u32(word);
  end(writer, start);
}

/** Appends a `dropOutbox`. */
export function encodeDropOutbox(writer: ByteWriter, command: DropOutboxCommand): void {
  const start = begin(writer, COMMAND.dropOutbox, command.requestId, command.queueId);
  writer.u53(command.throughSequence);
  writer.u8(command.disposition === "accepted" ? 0 : 1);
  end(writer, start);
}

/** Appends a `startMove`. */
export function encodeStartMove(writer: ByteWriter, command: StartMoveCommand): void {
  const start = begin(writer, COMMAND.startMove, command.requestId, command.queueId);
  assert(command.taskId.length === TASK_ID_BYTES, "a move task id must have 16 bytes");
  writer.raw(command.taskId);
  writer.u48(command.destination ?? 0);
  writer.u32(command.perSecond ?? 0);
  end(writer, start);
}

/** Appends a `cancelMove`. */
export function encodeCancelMove(writer: ByteWriter, command: CancelMoveCommand): void {
  const start = begin(writer, COMMAND.cancelMove, command.requestId, command.queueId);
  assert(command.taskId.length === TASK_ID_BYTES, "a move task id must have 16 bytes");
  writer.raw(command.taskId);
  end(writer, start);
}
