/**
 * The field walkers of the commands that have no decoder of their own. A walker advances a reader past the fields of a
 * command, fails the reader if they are invalid, and returns the number of message operations.
 */

import { type ByteReader, decodeUtf8 } from "@kqueuey/base";
import {
  DEAD_LETTER_NOW,
  EXTEND_REVIVES,
  PAUSE_FLAG,
  QUEUE_DEFAULT,
  RECEIVE_BOUNDED,
  RECEIVE_NAMED,
  RECEIVE_WORKER,
  WORKER_BYTES_MAX,
  WORKER_FLAGS,
} from "../commands/command.ts";
import { readLeaseFlags } from "../commands/lease-flags.ts";
import { decodeSubscribedQueues } from "../commands/subscribed-queues.ts";
import { REDRIVE_PLAN } from "../dead-letters/redrive-plan.ts";
import { durationMs } from "../duration.ts";
import { TASK_ID_BYTES } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { isKnownLevel } from "../level-rules.ts";
import {
  COMMAND_OPERATIONS_MAX,
  DELAY_MS_MAX,
  FAILURE_BYTES_MAX,
  LAYOUT_BYTES_MAX,
  LEASE_MS_MAX,
  MOVE_RATE_MAX,
  MOVE_SHARES_MAX,
  NAME_BYTES_MAX,
} from "../limits.ts";
import { walkBodyRecord } from "../messages/body-record.ts";
import { readCandidates, readPartitionCount } from "../partitions/partition-commands.ts";
import { decodeAttributes, decodeTexts } from "../queues/attributes.ts";
import { isTopicName, STORED_TOPIC_NAME_BYTES_MAX } from "../queues/topic-names.ts";

/** Walks a `send` or `sendGrouped`. `keyBytes` is the size of the message group key that precedes each record. */
export function walkSend(reader: ByteReader, keyBytes: number): number {
  const count = walkCount(reader);
  for (let i = 0; i < count && reader.ok; i++) {
    const delay = reader.u32();
    if (delay !== QUEUE_DEFAULT && durationMs(delay) > DELAY_MS_MAX) reader.fail();
    reader.skip(keyBytes);
    walkBodyRecord(reader);
  }
  return count;
}

/** Walks a `sendFifo`. */
export function walkSendFifo(reader: ByteReader): number {
  const count = walkCount(reader);
  for (let i = 0; i < count && reader.ok; i++) {
    reader.skip(2 * KEY_BYTES);
    walkBodyRecord(reader);
  }
  return count;
}

/** Walks a `receive`, whose limit counts as its number of operations. */
export function walkReceive(reader: ByteReader): number {
  const word = reader.u16();
  const workerFlags = (word & RECEIVE_WORKER) === 0 ? 0 : RECEIVE_WORKER | RECEIVE_NAMED;
  const limit = checkCount(reader, word & ~(RECEIVE_BOUNDED | WORKER_FLAGS | workerFlags));
  reader.skip(4);
  walkDuration(reader, true);
  if ((word & RECEIVE_BOUNDED) !== 0) reader.skip(4);
  if (workerFlags !== 0 && (reader.peek() > WORKER_BYTES_MAX || reader.text() === ""))
    reader.fail();
  // An attempt id may follow.
  if (reader.remaining > 0) reader.skip(KEY_BYTES);
  return limit;
}

function walkDuration(reader: ByteReader, mayBeDefault: boolean): void {
  const ms = reader.u32();
  if (ms > LEASE_MS_MAX && !(mayBeDefault && ms === QUEUE_DEFAULT)) reader.fail();
}

/** Walks a command that consists of a list of leases. */
export function walkLeases(
  kind: "tombstone" | "undelivered" | "extend" | "release" | "fail",
  reader: ByteReader,
): number {
  if (kind === "tombstone" || kind === "undelivered") {
    const receipts = walkCount(reader);
    reader.skip(12 * receipts);
    return receipts;
  }
  const count = readLeaseFlags(reader).length;
  for (let i = 0; i < count && reader.ok; i++) {
    reader.skip(12);
    if (kind === "fail") walkFailure(reader);
    else walkLeaseMs(reader, kind);
  }
  return count;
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

/** Walks a `createQueue`. */
export function walkCreateQueue(reader: ByteReader): number {
  reader.skip(4);
  walkNewQueue(reader);
  return 1;
}

/** Walks a `reserveQueue`. */
export function walkReserveQueue(reader: ByteReader): number {
  reader.skip(2);
  walkNewQueue(reader);
  if (reader.remaining > 0) readCandidates(reader);
  if (reader.remaining > 0 && readPartitionCount(reader) < 2) reader.fail();
  return 1;
}

function walkNewQueue(reader: ByteReader): void {
  const nameStart = reader.position;
  const name = reader.text();
  const bytesMax = isTopicName(name) ? STORED_TOPIC_NAME_BYTES_MAX : NAME_BYTES_MAX;
  if (name === "" || reader.position - nameStart > bytesMax + 2) reader.fail();
  decodeAttributes(reader);
  for (let texts = 0; texts < 2; texts++) {
    for (const value of decodeTexts(reader).values()) if (value === undefined) reader.fail();
  }
}

/** Walks a `setQueue`. */
export function walkSetQueue(reader: ByteReader): number {
  decodeAttributes(reader);
  decodeTexts(reader);
  decodeTexts(reader);
  // A conditional update has a third text map, which holds the expected values. A pause flag may follow it.
  if (reader.remaining > 0) decodeTexts(reader);
  if (reader.remaining > 0) walkPauseFlag(reader);
  return 1;
}

function walkPauseFlag(reader: ByteReader): void {
  const flag = reader.u8();
  if (flag !== PAUSE_FLAG.pause && flag !== PAUSE_FLAG.resume) reader.fail();
}

/** Walks a `purgeQueue`, whose minimum interval is optional. */
export function walkPurgeQueue(reader: ByteReader): number {
  if (reader.remaining === 0) return 1;
  const ms = reader.u32();
  if (ms < 1 || ms > LEASE_MS_MAX) reader.fail();
  return 1;
}

/** Walks a `confirmSync`. */
export function walkConfirmSync(reader: ByteReader): number {
  if (reader.u48() === 0) reader.fail();
  return 1;
}

/** Walks a `raiseLevel`. */
export function walkRaiseLevel(reader: ByteReader): number {
  const level = reader.u8();
  if (level === 1 || !isKnownLevel(level)) reader.fail();
  return 1;
}

/** Walks a `startMove`. */
export function walkStartMove(reader: ByteReader): number {
  reader.skip(TASK_ID_BYTES);
  reader.u48();
  if (reader.u32() > MOVE_RATE_MAX) reader.fail();
  const shares = reader.remaining > 0 ? reader.u16() : 2;
  const hasSource = reader.remaining > 0;
  const source = hasSource ? reader.u48() : undefined;
  if (source === 0 && reader.remaining === 0) reader.fail();
  if (reader.remaining > 0 && decodeSubscribedQueues(reader) === undefined) {
    // Only a plan may follow an empty list, and it takes the place of the source.
    if (source !== 0) reader.fail();
    REDRIVE_PLAN.read(reader);
  }
  if (shares < (hasSource ? 1 : 2) || shares > MOVE_SHARES_MAX) reader.fail();
  return 1;
}

/** Walks a `setLayout`. */
export function walkLayout(reader: ByteReader): number {
  const version = reader.u32();
  const length = reader.u32();
  if (version === 0 || length > LAYOUT_BYTES_MAX) reader.fail();
  reader.skip(length);
  return 1;
}
