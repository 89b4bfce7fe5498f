/**
 * Encodes each command in the layout that command.ts describes. The encoders trust their caller; `validateCommand`
 * checks their output as well as bytes from untrusted sources.
 */

import type { ByteWriter, Crc32 } from "@kqueuey/base";
import { assert } from "@kqueuey/base";
import { REDRIVE_PLAN } from "../dead-letters/redrive-plan.ts";
import { durationWord } from "../duration.ts";
import type { QueueId } from "../ids.ts";
import { TASK_ID_BYTES } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { encodeBodyRecord, encodePlainRecord, plainRecordHead } from "../messages/body-record.ts";
import { writeKey } from "../messages/message-options.ts";
import { RECEIPT_PART_BYTES, sequenceOfPart, tokenOffsetOfPart } from "../messages/receipt.ts";
import { encodeAttributes, encodeTexts } from "../queues/attributes.ts";
import type {
  CancelMoveCommand,
  CreateQueueCommand,
  FailCommand,
  LeaseRun,
  LeasesCommand,
  PackedSendCommand,
  PurgeQueueCommand,
  QueueCommand,
  ReceiveCommand,
  RequestId,
  ReserveQueueCommand,
  SendCommand,
  SendFifoCommand,
  SendGroupedCommand,
  SetQueueCommand,
  StartMoveCommand,
  StoredLayout,
  TimedLeasesCommand,
} from "./command.ts";
import {
  COMMAND,
  COMMAND_HEADER_BYTES,
  EXTEND_REVIVES,
  NO_REQUEST_ID,
  PAUSE_FLAG,
  QUEUE_DEFAULT,
  RECEIVE_BOUNDED,
  RECEIVE_NAMED,
  RECEIVE_WORKER,
  REQUEST_HASH,
  REQUEST_NONE,
  WORKER_FLAGS,
} from "./command.ts";
import { writeLeaseFlags } from "./lease-flags.ts";
import { writeSubscribedQueues } from "./subscribed-queues.ts";

/** Appends the start of a command, and returns its offset for `end`. */
export function begin(
  writer: ByteWriter,
  kind: number,
  requestId: RequestId,
  queueId: number,
): number {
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
  }
  writer.u48(queueId);
  return start;
}

/** Completes the command at `start` by filling in its length. */
export function end(writer: ByteWriter, start: number): void {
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
  writer.reserve(2 * bytes);
  writer.u16(bytes / RECEIPT_PART_BYTES);
  for (const { grantFirst, parts } of command.runs) {
    for (let at = 0; at < parts.length; at += RECEIPT_PART_BYTES) {
      writer.u48(sequenceOfPart(parts, at));
      writer.u48(grantFirst + tokenOffsetOfPart(parts, at));
    }
  }
  end(writer, start);
}

/** Appends a `receive`. */
export function encodeReceive(writer: ByteWriter, command: ReceiveCommand): void {
  const start = begin(writer, COMMAND.receive, command.requestId, command.queueId);
  const { inFlightMax, worker } = command;
  const workerFlags = worker ? RECEIVE_WORKER | (worker.isName ? RECEIVE_NAMED : 0) : 0;
  const claims = command.claimsLastAttempts === true ? WORKER_FLAGS : 0;
  writer.u16(
    command.limit | workerFlags | claims | (inFlightMax === undefined ? 0 : RECEIVE_BOUNDED),
  );
  writer.u32(Math.min(command.maxBytes, 0xffff_ffff));
  writer.u32(command.visibilityTimeoutMs ?? QUEUE_DEFAULT);
  if (inFlightMax !== undefined) writer.u32(inFlightMax);
  if (worker !== undefined) writer.text(worker.text);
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
  writeLeaseFlags(writer, command.leases);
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

/** Appends a `tombstoneEarlier`, which is a `tombstone` that also accepts the receipts of earlier deliveries. */
export function encodeTombstoneEarlier(writer: ByteWriter, command: LeasesCommand): void {
  encodeLeases(writer, COMMAND.tombstoneEarlier, command);
}

/** Appends an `undelivered`, which undoes leases that never reached a consumer and restores the receive counts. */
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
  writeLeaseFlags(writer, command.leases);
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

/**
 * Appends a retry marker, a command that only records the request id `hash`. It is stored as a `raiseLevel` to a level
 * that every serving group already has.
 */
export function encodeRetryMarker(writer: ByteWriter, hash: Uint8Array): void {
  encodeRaiseLevel(writer, { requestId: { kind: "hash", hash }, level: 2 });
}

/** Appends a `setLayout`. It needs no request id, because its version makes it idempotent. */
export function encodeSetLayout(writer: ByteWriter, { version, bytes }: StoredLayout): void {
  const start = begin(writer, COMMAND.setLayout, NO_REQUEST_ID, 0);
  writer.u32(version);
  writer.u32(bytes.length);
  writer.raw(bytes);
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
  const { expected, isPaused } = command;
  if (expected !== undefined || isPaused !== undefined) encodeTexts(writer, expected ?? new Map());
  if (isPaused !== undefined) writer.u8(isPaused ? PAUSE_FLAG.pause : PAUSE_FLAG.resume);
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
  const { candidates = [] } = command;
  if (candidates.length > 0) writer.u16(candidates.length);
  for (const group of candidates) writer.u16(group);
  if (command.partitions !== undefined) writer.u8(command.partitions);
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

/**
 * Appends an `initCluster`, with which the first leader sets the 32-byte cluster secret. Any later `initCluster` has no
 * effect.
 */
export function encodeInitCluster(
  writer: ByteWriter,
  command: { readonly requestId: RequestId; readonly secret: Uint8Array },
): void {
  assert(command.secret.length === 32, "the cluster secret must have 32 bytes");
  const start = begin(writer, COMMAND.initCluster, command.requestId, 0);
  writer.raw(command.secret);
  end(writer, start);
}

/** Appends a `startMove`. */
export function encodeStartMove(writer: ByteWriter, command: StartMoveCommand): void {
  const start = begin(writer, COMMAND.startMove, command.requestId, command.queueId);
  assert(command.taskId.length === TASK_ID_BYTES, "a move task id must have 16 bytes");
  writer.raw(command.taskId);
  writer.u48(command.destination ?? 0);
  writer.u32(command.perSecond ?? 0);
  const { shares, source, subscribedQueues, plan } = command;
  if ((shares ?? source ?? subscribedQueues ?? plan) !== undefined) writer.u16(shares ?? 1);
  if ((source ?? subscribedQueues ?? plan) !== undefined) writer.u48(source ?? 0);
  if ((subscribedQueues ?? plan) !== undefined) writeSubscribedQueues(writer, subscribedQueues);
  if (plan !== undefined) REDRIVE_PLAN.write(writer, plan);
  end(writer, start);
}

/** Appends a `cancelMove`. */
export function encodeCancelMove(writer: ByteWriter, command: CancelMoveCommand): void {
  const start = begin(writer, COMMAND.cancelMove, command.requestId, command.queueId);
  assert(command.taskId.length === TASK_ID_BYTES, "a move task id must have 16 bytes");
  writer.raw(command.taskId);
  end(writer, start);
}
