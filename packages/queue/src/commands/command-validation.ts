/**
 * Validates encoded commands without decoding them into objects. A command is validated before it enters the Raft log
 * and again before it is applied.
 */

import { ByteReader, decodeUtf8 } from "@kqueuey/base";
import { KEY_BYTES } from "../dedup/key-index.ts";
import type { QueueId } from "../ids.ts";
import {
  COMMAND_OPERATIONS_MAX,
  DELAY_MS_MAX,
  FAILURE_BYTES_MAX,
  LAYOUT_BYTES_MAX,
  LEASE_MS_MAX,
  LEVEL_MAX,
  MOVE_RATE_MAX,
  MOVE_SHARES_MAX,
  NAME_BYTES_MAX,
} from "../limits.ts";
import { TASK_ID_BYTES } from "../moves/move-tasks.ts";
import {
  readCandidates,
  readDrainStep,
  readPartitionCount,
  readPartitionQueue,
} from "../partitions/partition-commands.ts";
import { decodeAttributes, decodeTexts } from "./attributes.ts";
import { walkBodyRecord } from "./body-record.ts";
import {
  COMMAND,
  COMMAND_HEADER_BYTES,
  type CommandKind,
  DEAD_LETTER_NOW,
  EXTEND_REVIVES,
  isJobCommand,
  type JobCommandKind,
  PAUSE_FLAG,
  QUEUE_DEFAULT,
  RECEIVE_BOUNDED,
  REQUEST_HASH,
  REQUEST_NONE,
  REQUEST_SESSION,
} from "./command.ts";
import { durationMs } from "./duration.ts";
import { END_HOLD_BYTES, HOLD_BYTES } from "./hold-commands.ts";
import { walkJobCommand } from "./job-command-fields.ts";
import { readSendJobs } from "./job-commands.ts";
import { readRecoverGroup } from "./recover-command.ts";
import { decodeSyncQueue } from "./sync-commands.ts";
import { readDeliver, readRecall, readResults, readShip } from "./transfer-commands.ts";

/** The summary of a valid command that a leader needs, or the reason why the bytes are invalid. */
export type ValidateResult =
  | {
      readonly ok: true;
      readonly kind: CommandKind;
      /** 0 for commands that do not address an existing queue. */
      readonly queueId: QueueId | 0;
      /** The number of message operations: messages sent, receipts, or the limit of a receive. Otherwise 1. */
      readonly operations: number;
      /** The size of the whole command in bytes. */
      readonly length: number;
    }
  | { readonly ok: false; readonly error: string };

const WITHOUT_QUEUE: ReadonlySet<CommandKind> = new Set([
  "reserveQueue",
  "openSession",
  "hold",
  "endHold",
  "recoverGroup",
  "initCluster",
  "raiseLevel",
  "setLayout",
  "ship",
  "deliver",
  "settleShipment",
  "recall",
]);

const NAMES: ReadonlyMap<number, CommandKind> = new Map(
  Object.entries(COMMAND).map(([name, kind]) => [kind, name as CommandKind]),
);

/**
 * Validates the structure, lengths, counts and ranges of the command at `start`. Never throws, and does not verify the
 * CRC of bodies. For untrusted input, the caller must also compare `length` with the input size to detect trailing
 * bytes.
 */
export function validateCommand(bytes: Uint8Array, start = 0): ValidateResult {
  if (start + COMMAND_HEADER_BYTES > bytes.length) return invalid("command header is truncated");
  const head = new ByteReader(bytes, start);
  const kind = NAMES.get(head.u8());
  const length = head.u32();
  if (kind === undefined) return invalid("unknown command kind");
  if (length > head.remaining) return invalid("command length exceeds the available bytes");
  const reader = new ByteReader(bytes, head.position, head.position + length);
  if (!walkRequestId(reader)) return invalid("malformed request id");
  const queueId = reader.u48();
  if ((queueId === 0) !== WITHOUT_QUEUE.has(kind)) return invalid("malformed queue id");
  const operations = isJobCommand(kind)
    ? walkJobCommand(kind, reader).operations
    : walkFields(kind, reader);
  if (!reader.ok || reader.remaining !== 0) return invalid(`malformed ${kind}`);
  return {
    ok: true,
    kind,
    queueId: queueId as QueueId | 0,
    operations,
    length: length + COMMAND_HEADER_BYTES,
  };
}

function invalid(error: string): ValidateResult {
  return { ok: false, error };
}

/** Advances the reader past a request id. Returns false if the id is malformed. */
export function walkRequestId(reader: ByteReader): boolean {
  switch (reader.u8()) {
    case REQUEST_NONE:
      return reader.ok;
    case REQUEST_HASH:
      reader.skip(16);
      return reader.ok;
    case REQUEST_SESSION: {
      const session = reader.u53();
      const sequence = reader.u53();
      return reader.ok && session > 0 && session < 0x1_0000_0000_0000 && sequence > 0;
    }
    default:
      return false;
  }
}

/** Advances past the fields and returns the number of message operations. Invalid fields fail the reader. */
function walkFields(kind: Exclude<CommandKind, JobCommandKind>, reader: ByteReader): number {
  switch (kind) {
    case "send":
      return walkSend(reader, 0);
    case "sendGrouped":
      return walkSend(reader, KEY_BYTES);
    case "sendFifo":
      return walkSendFifo(reader);
    case "receive":
      return walkReceive(reader);
    case "tombstone":
    case "undelivered":
    case "extend":
    case "release":
    case "fail":
      return walkLeases(kind, reader);
    case "hold":
    case "endHold":
      reader.skip(kind === "hold" ? HOLD_BYTES : END_HOLD_BYTES);
      return 1;
    case "raiseLevel": {
      const level = reader.u8();
      if (level < 2 || level > LEVEL_MAX) reader.fail();
      return 1;
    }
    case "recoverGroup":
      readRecoverGroup(reader);
      return 1;
    case "setLayout":
      return walkLayout(reader);
    case "createQueue":
    case "reserveQueue":
    case "setQueue":
    case "syncQueue":
    case "confirmSync":
    case "partitionQueue":
    case "advancePartition":
      walkQueueChange(kind, reader);
      return 1;
    case "initCluster":
      reader.skip(32);
      return 1;
    case "ship":
    case "deliver":
    case "settleShipment":
    case "recall":
      return walkTransfer(kind, reader);
    case "startMove":
      return walkStartMove(reader);
    case "cancelMove":
      reader.skip(TASK_ID_BYTES);
      return 1;
    case "purgeQueue":
      if (reader.remaining > 0) walkInterval(reader);
      return 1;
    case "deleteQueue":
    case "confirmQueue":
    case "markDeleting":
    case "forgetQueue":
    case "openSession":
      return 1;
  }
}

function walkLeases(
  kind: "tombstone" | "undelivered" | "extend" | "release" | "fail",
  reader: ByteReader,
): number {
  const count = walkCount(reader);
  if (kind === "tombstone" || kind === "undelivered") {
    reader.skip(12 * count);
    return count;
  }
  for (let i = 0; i < count && reader.ok; i++) {
    reader.skip(12);
    if (kind === "fail") walkFailure(reader);
    else walkLeaseMs(reader, kind);
  }
  return count;
}

function walkReceive(reader: ByteReader): number {
  const word = reader.u16();
  const limit = checkCount(reader, word & ~RECEIVE_BOUNDED);
  reader.skip(4);
  walkDuration(reader, true);
  if ((word & RECEIVE_BOUNDED) !== 0) reader.skip(4);
  // An attempt id may follow.
  if (reader.remaining > 0) reader.skip(KEY_BYTES);
  return limit;
}

function walkInterval(reader: ByteReader): void {
  const ms = reader.u32();
  if (ms < 1 || ms > LEASE_MS_MAX) reader.fail();
}

function walkFailure(reader: ByteReader): void {
  const ms = reader.u32();
  const text = reader.blob();
  const isText = text.length <= FAILURE_BYTES_MAX && decodeUtf8(text) !== undefined;
  if ((ms > LEASE_MS_MAX && ms !== DEAD_LETTER_NOW) || !isText) reader.fail();
}

function walkLeaseMs(reader: ByteReader, kind: "extend" | "release"): void {
  const word = reader.u32();
  const revives = kind === "extend" && word >= EXTEND_REVIVES;
  if ((revives ? word - EXTEND_REVIVES : word) > LEASE_MS_MAX) reader.fail();
}

function walkCount(reader: ByteReader): number {
  return checkCount(reader, reader.u16());
}

function checkCount(reader: ByteReader, count: number): number {
  if (count < 1 || count > COMMAND_OPERATIONS_MAX) {
    reader.fail();
    return 0;
  }
  return count;
}

function walkDuration(reader: ByteReader, mayBeDefault: boolean): void {
  const ms = reader.u32();
  if (ms > LEASE_MS_MAX && !(mayBeDefault && ms === QUEUE_DEFAULT)) reader.fail();
}

/** `keyBytes` is the size of the message group key between the delay and the record of each message. */
function walkSend(reader: ByteReader, keyBytes: number): number {
  const count = walkCount(reader);
  for (let i = 0; i < count && reader.ok; i++) {
    const delay = reader.u32();
    if (delay !== QUEUE_DEFAULT && durationMs(delay) > DELAY_MS_MAX) reader.fail();
    reader.skip(keyBytes);
    walkBodyRecord(reader);
  }
  return count;
}

/**
 * Counts the messages of a valid send to a standard queue that have no delay and are therefore available as soon as it
 * is applied. `queueDelayMs` is the queue's default delay. Returns 0 for other commands, including FIFO sends, for
 * which availability depends on the state of the message groups.
 */
export function countUndelayedMessages(command: Uint8Array, queueDelayMs: number): number {
  const reader = new ByteReader(command);
  const kind = NAMES.get(reader.u8());
  if (kind !== "send" && kind !== "sendGrouped" && kind !== "sendJobs") return 0;
  reader.skip(4);
  walkRequestId(reader);
  reader.u48();
  if (kind === "sendJobs") {
    // A message in a slot may replace another, or have to wait for one.
    return readSendJobs(reader, false).filter(
      ({ options }) => (options.delayMs ?? queueDelayMs) === 0 && options.slot === undefined,
    ).length;
  }
  const count = walkCount(reader);
  let undelayed = 0;
  for (let i = 0; i < count && reader.ok; i++) {
    const delay = reader.u32();
    const delayMs = delay === QUEUE_DEFAULT ? queueDelayMs : durationMs(delay);
    if (delayMs === 0) undelayed += 1;
    if (kind === "sendGrouped") reader.skip(KEY_BYTES);
    walkBodyRecord(reader);
  }
  return undelayed;
}

function walkSendFifo(reader: ByteReader): number {
  const count = walkCount(reader);
  for (let i = 0; i < count && reader.ok; i++) {
    reader.skip(2 * KEY_BYTES);
    walkBodyRecord(reader);
  }
  return count;
}

function walkQueueChange(
  kind:
    | "createQueue"
    | "reserveQueue"
    | "setQueue"
    | "syncQueue"
    | "confirmSync"
    | "partitionQueue"
    | "advancePartition",
  reader: ByteReader,
): void {
  switch (kind) {
    case "createQueue":
      reader.skip(4);
      walkNewQueue(reader);
      return;
    case "reserveQueue":
      reader.skip(2);
      walkNewQueue(reader);
      if (reader.remaining > 0) readCandidates(reader);
      if (reader.remaining > 0 && readPartitionCount(reader) < 2) reader.fail();
      return;
    case "setQueue":
      decodeAttributes(reader);
      decodeTexts(reader);
      decodeTexts(reader);
      // A conditional update has a third text map, which holds the expected values. A pause flag may follow it.
      if (reader.remaining > 0) decodeTexts(reader);
      if (reader.remaining > 0) walkPauseFlag(reader);
      return;
    case "syncQueue":
      decodeSyncQueue(reader);
      return;
    case "confirmSync":
      if (reader.u48() === 0) reader.fail();
      return;
    case "partitionQueue":
      readPartitionQueue(reader);
      return;
    case "advancePartition":
      readDrainStep(reader);
      return;
  }
}

function walkPauseFlag(reader: ByteReader): void {
  const flag = reader.u8();
  if (flag !== PAUSE_FLAG.pause && flag !== PAUSE_FLAG.resume) reader.fail();
}

function walkStartMove(reader: ByteReader): number {
  reader.skip(TASK_ID_BYTES);
  reader.u48();
  if (reader.u32() > MOVE_RATE_MAX) reader.fail();
  const shares = reader.remaining > 0 ? reader.u16() : 2;
  if (shares < 2 || shares > MOVE_SHARES_MAX) reader.fail();
  return 1;
}

function walkNewQueue(reader: ByteReader): void {
  const nameStart = reader.position;
  const name = reader.text();
  if (name === "" || reader.position - nameStart > NAME_BYTES_MAX + 2) reader.fail();
  decodeAttributes(reader);
  for (let texts = 0; texts < 2; texts++) {
    for (const value of decodeTexts(reader).values()) if (value === undefined) reader.fail();
  }
}

function walkTransfer(
  kind: "ship" | "deliver" | "settleShipment" | "recall",
  reader: ByteReader,
): number {
  if (kind === "deliver") return readDeliver(reader).messages.length;
  if (kind === "settleShipment") return readResults(reader).results.length;
  return (kind === "ship" ? readShip(reader) : readRecall(reader)).items.length;
}

function walkLayout(reader: ByteReader): number {
  const version = reader.u32();
  const length = reader.u32();
  if (version === 0 || length > LAYOUT_BYTES_MAX) reader.fail();
  reader.skip(length);
  return 1;
}
