/**
 * Validates encoded commands without decoding them into objects. A command is validated before it enters the Raft log
 * and again before it is applied.
 */

import { ByteReader } from "@kqueuey/base";
import {
  COMMAND_HEADER_BYTES,
  type CommandKind,
  fieldsOffset,
  QUEUE_DEFAULT,
  REQUEST_HASH,
  REQUEST_NONE,
} from "../commands/command.ts";
import { readSendJobs } from "../commands/job-commands.ts";
import { partsOf } from "../commands/keyed-batch.ts";
import { durationMs } from "../duration.ts";
import type { QueueId } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { walkBodyRecord } from "../messages/body-record.ts";
import { commandSpec, findCommandSpec } from "./command-spec.ts";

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

/**
 * Validates the structure, lengths, counts and ranges of the command at `start`. Never throws, and does not verify the
 * CRC of bodies. For untrusted input, the caller must also compare `length` with the input size to detect trailing
 * bytes.
 */
export function validateCommand(bytes: Uint8Array, start = 0): ValidateResult {
  if (start + COMMAND_HEADER_BYTES > bytes.length) return invalid("command header is truncated");
  const head = new ByteReader(bytes, start);
  const spec = findCommandSpec(head.u8());
  const length = head.u32();
  if (spec === undefined) return invalid("unknown command kind");
  if (length > head.remaining) return invalid("command length exceeds the available bytes");
  const reader = new ByteReader(bytes, head.position, head.position + length);
  if (!walkRequestId(reader)) return invalid("malformed request id");
  const queueId = reader.u48();
  if ((queueId === 0) !== (spec.target === "group")) return invalid("malformed queue id");
  const operations = spec.walk(reader);
  if (!reader.ok || reader.remaining !== 0) return invalid(`malformed ${spec.kind}`);
  return {
    ok: true,
    kind: spec.kind,
    queueId: queueId as QueueId | 0,
    operations,
    length: length + COMMAND_HEADER_BYTES,
  };
}

function invalid(error: string): ValidateResult {
  return { ok: false, error };
}

/** Advances the reader past a request id. Returns false if the id is malformed. */
function walkRequestId(reader: ByteReader): boolean {
  switch (reader.u8()) {
    case REQUEST_NONE:
      return reader.ok;
    case REQUEST_HASH:
      reader.skip(16);
      return reader.ok;
    default:
      return false;
  }
}

/**
 * Counts the messages of a valid send to a standard queue that have no delay and are therefore available as soon as it
 * is applied. `queueDelayMs` is the queue's default delay. Returns 0 for other commands, including FIFO sends, for
 * which availability depends on the state of the message groups.
 */
export function countUndelayedMessages(command: Uint8Array, queueDelayMs: number): number {
  const { kind } = commandSpec(command);
  if (kind === "sendKeyed")
    return partsOf(command).reduce(
      (sum, part) => sum + countUndelayedMessages(part, queueDelayMs),
      0,
    );
  if (kind === "sendBatch" && queueDelayMs === 0)
    return new ByteReader(command, fieldsOffset(command)).u16();
  if (kind !== "send" && kind !== "sendGrouped" && kind !== "sendJobs") return 0;
  const reader = new ByteReader(command, fieldsOffset(command));
  if (kind === "sendJobs") {
    // A message in a slot may replace another, or have to wait for one. A parent waits for its children.
    return readSendJobs(reader, false).filter(
      ({ options }) =>
        (options.delayMs ?? queueDelayMs) === 0 &&
        options.slot === undefined &&
        (options.children ?? 0) === 0,
    ).length;
  }
  const count = reader.u16();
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
