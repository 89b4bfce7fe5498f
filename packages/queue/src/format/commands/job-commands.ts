/**
 * The job control commands that concern messages. They need feature level 5. A count of leases may be followed by
 * their flags: see lease-flags.ts.
 *
 *     sendJobs, sendFifoJobs  u16 count · for each message: options · body record
 *     extendJobs              u16 count · for each lease: u48 sequence · u48 token · u32 duration · text progress
 *     releaseJobs             u16 count · for each lease: u48 sequence · u48 token · u32 delay
 *                             u8 mode · u32 hold of the group · text failure reason
 *                             with the mode "split", which needs level 8: u16 batch cap
 *     complete                u48 sequence · u48 token · blob result · u8 count
 *                             with `OMITS_RESULT` added to the count, which needs level 9: text omission reason
 *                             for each message: u48 target queue · u8 is FIFO · options · body record
 *                             for each predecessor, which needs level 9: 16 bytes request id
 *     completeBatch           needs level 10: u16 count · for each delivery: a `complete`'s fields without predecessors
 *     changeMessage           u8 action · u32 delay · u8 selector · (u48 sequence | text slot)
 *                             with the selector "origin", which needs level 6: u48 queue · u48 sequence
 *                             with `RETAINS_FROM_DUE` added to the action, which needs level 6, the delay is a u48
 *                             `INCLUDES_RUNNING`, which also needs level 6, is added in the same way
 *                             and so is `ACCEPTS_INCOMPLETE`, which needs level 10
 */

import { ByteReader, type ByteWriter, type Crc32 } from "@kqueuey/base";
import { KEY_BYTES } from "../keys.ts";
import {
  COMMAND_OPERATIONS_MAX,
  DUE_MS_MAX,
  ENTRY_OPERATIONS_MAX,
  FOLLOW_UPS_MAX,
  GROUP_HOLD_MS_MAX,
  LEASE_MS_MAX,
  RESULT_BYTES_MAX,
  RETRY_DELAY_MS_MAX,
} from "../limits.ts";
import { type BodyRecord, encodeBodyRecord, walkBodyRecord } from "../messages/body-record.ts";
import { decodeBatchCap, decodeShortText } from "../messages/job-record.ts";
import {
  decodeChoice,
  decodeOptions,
  decodeSlotName,
  encodeOptions,
  type MessageOptions,
  writeKey,
} from "../messages/message-options.ts";
import { decodeFlag } from "../queues/job-attributes.ts";
import {
  COMMAND,
  DEAD_LETTER_NOW,
  fieldsOffset,
  type LeaseFlag,
  type LeaseReference,
  type QueueCommand,
} from "./command.ts";
import { begin, end } from "./command-encoders.ts";
import { readLeaseFlags, writeLeaseFlags } from "./lease-flags.ts";

/** A message with job options. */
export type JobMessage = BodyRecord & MessageOptions;

/** Sends 1 to 1,000 messages, of which at least one should have job options. Other sends are cheaper. */
export interface SendJobsCommand extends QueueCommand {
  /** If true, every message needs a group key and a deduplication key. */
  readonly isFifo: boolean;
  readonly messages: readonly JobMessage[];
}

/** A decoded message, with the location of its body record in the reader's bytes. */
export interface LocatedJob {
  readonly options: MessageOptions;
  readonly offset: number;
  readonly length: number;
}

/** The duration of an extension that leaves the deadline as it is, and only checks the lease. It needs level 6. */
export const KEEP_DEADLINE = 0xffff_ffff;
/** Like `KEEP_DEADLINE`, and also records that the worker of the lease is stopping. It needs level 10. */
export const KEEP_DEADLINE_STOPPING = 0xffff_fffe;

/** The extension of one lease to `ms` from now. An empty `progress` leaves the last report as it is. */
export interface JobExtension extends LeaseFlag {
  readonly sequence: number;
  readonly token: number;
  readonly ms: number;
  /** At most 256 bytes of UTF-8. */
  readonly progress: string;
}

/** The end of one lease. It counts as a failed attempt if it has a failure reason or uses the retry policy. */
export interface JobRelease extends LeaseFlag {
  readonly sequence: number;
  readonly token: number;
  /** The delay: 0 to 30 days, or `DEAD_LETTER_NOW`. */
  readonly ms: number;
  /** Replaces the delay with that of the queue's retry policy, if it has one. */
  readonly usesRetryPolicy: boolean;
  /** From feature level 6: the delivery is not counted, and has no failure reason or retry policy. */
  readonly isPostponed?: boolean | undefined;
  /** From feature level 8, and only with `isPostponed`: the new `Job.batchCap`. */
  readonly batchCap?: number | undefined;
  /**
   * From feature level 10, and never with `isPostponed`: a shutdown has cut the job short. The other fields apply only
   * if the interruption counts as a crash.
   */
  readonly isInterrupted?: boolean | undefined;
  /** Suspends the leases of the message's group for 0 to 86,400,000 ms. */
  readonly holdGroupMs: number;
  /** At most 256 bytes of UTF-8. */
  readonly failure: string;
}

/** The modes of a `JobRelease`. The order must not change, because the index is persisted. */
const RELEASE_MODES = [
  "delay",
  "policy",
  "postpone",
  "split",
  "interrupt",
  "interrupt-policy",
] as const;

/** The queue to which a follow-up message is sent. For a partitioned queue, `target` is not the id of a partition. */
export interface FollowUpTarget {
  readonly target: number;
  readonly isFifo: boolean;
}

/** Acknowledges one lease, stores the result and sends up to 100 messages, or does none of these. */
export interface CompletionFields {
  readonly lease: LeaseReference;
  /** At most 65,536 bytes. */
  readonly result: Uint8Array;
  /** Why `result` is empty, in at most 256 bytes of UTF-8. A reason that is not empty needs feature level 9. */
  readonly omissionReason?: string | undefined;
  readonly messages: readonly (JobMessage & FollowUpTarget)[];
}

/** Completes one delivery. */
export interface CompleteCommand extends QueueCommand, CompletionFields {
  /** The 16-byte request ids of up to 100 commands that must have been applied. They need feature level 9. */
  readonly predecessors?: readonly Uint8Array[] | undefined;
}

/** The flag for `omissionReason` in the count of follow-up messages. */
const OMITS_RESULT = 128;

/** The decoded completion of one delivery. */
export interface Completion {
  readonly sequence: number;
  readonly token: number;
  readonly result: Uint8Array;
  /** Empty unless the result was omitted. */
  readonly omissionReason: string;
  readonly messages: readonly (LocatedJob & FollowUpTarget)[];
}

/** The order must not change, because the index is persisted. */
const MESSAGE_ACTIONS = ["cancel", "reschedule", "retry"] as const;

/** An action on one message. */
export interface MessageChange {
  readonly action: (typeof MESSAGE_ACTIONS)[number];
  /** A sequence number, or the name of a slot. No message has the sequence number 0. */
  readonly message: number | string;
  /** With a sequence number, the id that the message must have. A replacement may have taken its position. */
  readonly origin?: { readonly queue: number; readonly sequence: number } | undefined;
  /** For "reschedule", the new delay from now: 0 to 2^32 - 1, or to 366 days with `retainsFromDue`. */
  readonly delayMs?: number | undefined;
  /** For "reschedule", restarts the retention period at the new due time. */
  readonly retainsFromDue?: true | undefined;
  /** For "cancel", also cancels a message in flight. For a slot, it cancels both of its messages. */
  readonly includesRunning?: true | undefined;
  /** For "reschedule", also releases a parent that still waits for its children. */
  readonly acceptsIncomplete?: true | undefined;
  /** For "retry", the queue to which the message goes, whatever source it records. It needs feature level 11. */
  readonly destination?: number | undefined;
}

/** The flag for `retainsFromDue` in the action byte. */
const RETAINS_FROM_DUE = 128;
/** The flag for `includesRunning` in the action byte. */
const INCLUDES_RUNNING = 64;
/** The flag for `acceptsIncomplete` in the action byte. */
const ACCEPTS_INCOMPLETE = 32;
/** The flag in the action byte that says that the command ends with a `destination`. */
const HAS_DESTINATION = 16;

/** How a `changeMessage` names its message. The order must not change, because the index is persisted. */
const SELECTORS = ["sequence", "slot", "origin"] as const;

/** Appends a `sendJobs` or a `sendFifoJobs`. */
export function encodeSendJobs(writer: ByteWriter, command: SendJobsCommand, crc32: Crc32): void {
  const kind = command.isFifo ? COMMAND.sendFifoJobs : COMMAND.sendJobs;
  const start = begin(writer, kind, command.requestId, command.queueId);
  writer.u16(command.messages.length);
  for (const message of command.messages) {
    encodeOptions(writer, message);
    encodeBodyRecord(writer, message, crc32);
  }
  end(writer, start);
}

/** Reads the fields of a `sendJobs` or a `sendFifoJobs`. In all of these readers, invalid fields fail the reader. */
export function readSendJobs(reader: ByteReader, isFifo: boolean): LocatedJob[] {
  const messages = readEach(reader, () => readMessage(reader, isFifo));
  if (isFifo && messages.some(({ options }) => options.deduplicationKey === undefined))
    reader.fail();
  return messages;
}

function readMessage(reader: ByteReader, isFifo: boolean): LocatedJob {
  const options = decodeOptions(reader);
  if (isFifo && (options.groupKey === undefined || options.retainsFromDue)) reader.fail();
  if (isFifo && options.children !== undefined) reader.fail();
  const offset = reader.position;
  walkBodyRecord(reader);
  return { options, offset, length: reader.position - offset };
}

/** Appends an `extendJobs`, which extends leases and stores progress reports. */
export function encodeExtendJobs(
  writer: ByteWriter,
  command: QueueCommand & { readonly leases: readonly JobExtension[] },
): void {
  const start = begin(writer, COMMAND.extendJobs, command.requestId, command.queueId);
  writeLeaseFlags(writer, command.leases);
  for (const lease of command.leases) {
    writer.u48(lease.sequence);
    writer.u48(lease.token);
    writer.u32(lease.ms);
    writer.text(lease.progress);
  }
  end(writer, start);
}

/** Reads the fields of an `extendJobs`. */
export function readExtendJobs(reader: ByteReader): JobExtension[] {
  return readLeases(reader, (isFlagged) => {
    const [sequence, token, ms] = [reader.u48(), reader.u48(), reader.u32()];
    if (ms > LEASE_MS_MAX && ms < KEEP_DEADLINE_STOPPING) reader.fail();
    return { sequence, token, ms, isFlagged, progress: decodeShortText(reader) };
  });
}

/** Appends a `releaseJobs`, which ends leases with long delays, the retry policy or a hold of their groups. */
export function encodeReleaseJobs(
  writer: ByteWriter,
  command: QueueCommand & { readonly leases: readonly JobRelease[] },
): void {
  const start = begin(writer, COMMAND.releaseJobs, command.requestId, command.queueId);
  writeLeaseFlags(writer, command.leases);
  for (const lease of command.leases) {
    writer.u48(lease.sequence);
    writer.u48(lease.token);
    writer.u32(lease.ms);
    writer.u8(RELEASE_MODES.indexOf(modeOf(lease)));
    writer.u32(lease.holdGroupMs);
    writer.text(lease.failure);
    if (lease.isPostponed === true && lease.batchCap !== undefined) writer.u16(lease.batchCap);
  }
  end(writer, start);
}

function modeOf(lease: JobRelease): (typeof RELEASE_MODES)[number] {
  if (lease.isPostponed === true) return lease.batchCap === undefined ? "postpone" : "split";
  if (lease.isInterrupted === true) return lease.usesRetryPolicy ? "interrupt-policy" : "interrupt";
  return lease.usesRetryPolicy ? "policy" : "delay";
}

/** Reads the fields of a `releaseJobs`. */
export function readReleaseJobs(reader: ByteReader): JobRelease[] {
  return readLeases(reader, (isFlagged) => {
    const [sequence, token, ms] = [reader.u48(), reader.u48(), reader.u32()];
    const mode = decodeChoice(reader, RELEASE_MODES);
    const usesRetryPolicy = mode === "policy" || mode === "interrupt-policy";
    const isInterrupted = mode === "interrupt" || mode === "interrupt-policy";
    const isPostponed = mode === "postpone" || mode === "split";
    const holdGroupMs = reader.u32();
    if (ms > RETRY_DELAY_MS_MAX && (isPostponed || isInterrupted || ms !== DEAD_LETTER_NOW))
      reader.fail();
    if (holdGroupMs > GROUP_HOLD_MS_MAX) reader.fail();
    return {
      sequence,
      token,
      ms,
      usesRetryPolicy,
      isPostponed,
      isInterrupted,
      isFlagged,
      holdGroupMs,
      failure: decodeShortText(reader),
      batchCap: mode === "split" ? decodeBatchCap(reader) : undefined,
    };
  });
}

/** Appends a `complete`. */
export function encodeComplete(writer: ByteWriter, command: CompleteCommand, crc32: Crc32): void {
  const start = begin(writer, COMMAND.complete, command.requestId, command.queueId);
  writeCompletion(writer, command, crc32);
  for (const hash of command.predecessors ?? []) writeKey(writer, hash);
  end(writer, start);
}

/**
 * Appends a `completeBatch`, which completes 1 to 1,000 deliveries independently of each other. Its outcome has a
 * `SETTLED` result for each, where `notInFlight` stands for any rejection, and has no ids of follow-up messages.
 */
export function encodeCompleteBatch(
  writer: ByteWriter,
  command: QueueCommand & { readonly completions: readonly CompletionFields[] },
  crc32: Crc32,
): void {
  const start = begin(writer, COMMAND.completeBatch, command.requestId, command.queueId);
  writer.u16(command.completions.length);
  for (const completion of command.completions) writeCompletion(writer, completion, crc32);
  end(writer, start);
}

function writeCompletion(writer: ByteWriter, fields: CompletionFields, crc32: Crc32): void {
  const { lease, result, omissionReason = "", messages } = fields;
  writer.u48(lease.sequence);
  writer.u48(lease.token);
  writer.blob(result);
  writer.u8(messages.length + (omissionReason === "" ? 0 : OMITS_RESULT));
  if (omissionReason !== "") writer.text(omissionReason);
  for (const message of messages) {
    writer.u48(message.target);
    writer.u8(Number(message.isFifo));
    encodeOptions(writer, message);
    encodeBodyRecord(writer, message, crc32);
  }
}

/** Reads the predecessors of a `complete`, which follow its completion. */
export function readPredecessors(reader: ByteReader): Uint8Array[] {
  const predecessors: Uint8Array[] = [];
  while (reader.remaining > 0 && reader.ok && predecessors.length < FOLLOW_UPS_MAX)
    predecessors.push(reader.raw(KEY_BYTES));
  return predecessors;
}

/** Reads the fields of a `completeBatch`. */
export function readCompleteBatch(reader: ByteReader): Completion[] {
  const completions = readEach(reader, () => readCompletion(reader));
  if (operationsOfCompletions(completions) > ENTRY_OPERATIONS_MAX) reader.fail();
  return completions;
}

/** Counts one operation for each delivery, and one for each follow-up message. */
export function operationsOfCompletions(
  completions: readonly { readonly messages: readonly unknown[] }[],
): number {
  let operations = completions.length;
  for (const { messages } of completions) operations += messages.length;
  return operations;
}

/** Whether a command is a `complete` or a `completeBatch`. */
export function isCompletion(command: Uint8Array): boolean {
  return command[0] === COMMAND.complete || command[0] === COMMAND.completeBatch;
}

/** Returns the completions of a valid `complete` or `completeBatch`. */
export function completionsOf(command: Uint8Array): Completion[] {
  const reader = new ByteReader(command, fieldsOffset(command));
  return command[0] === COMMAND.complete ? [readCompletion(reader)] : readCompleteBatch(reader);
}

/** Reads the completion of one delivery. Its result shares memory with the reader. */
export function readCompletion(reader: ByteReader): Completion {
  const sequence = reader.u48();
  const token = reader.u48();
  const result = reader.blob();
  const byte = reader.u8();
  const count = byte % OMITS_RESULT;
  const omitsResult = byte >= OMITS_RESULT;
  const omissionReason = omitsResult ? decodeShortText(reader) : "";
  if (omitsResult && (omissionReason === "" || result.length > 0)) reader.fail();
  if (result.length > RESULT_BYTES_MAX || count > FOLLOW_UPS_MAX) reader.fail();
  const messages: (LocatedJob & FollowUpTarget)[] = [];
  while (messages.length < count && reader.ok) {
    const target = reader.u48();
    const isFifo = decodeFlag(reader);
    if (target === 0) reader.fail();
    const { options, offset, length } = readMessage(reader, isFifo);
    if (options.children !== undefined) reader.fail();
    if (options.inheritsParent && messages.some((each) => each.options.inheritsParent))
      reader.fail();
    messages.push({ target, isFifo, options, offset, length });
  }
  return { sequence, token, result, omissionReason, messages };
}

/** Appends a `changeMessage`. */
export function encodeChangeMessage(
  writer: ByteWriter,
  command: MessageChange & QueueCommand,
): void {
  const start = begin(writer, COMMAND.changeMessage, command.requestId, command.queueId);
  const { message, origin, delayMs = 0, retainsFromDue } = command;
  writer.u8(
    MESSAGE_ACTIONS.indexOf(command.action) +
      (retainsFromDue ? RETAINS_FROM_DUE : 0) +
      (command.includesRunning ? INCLUDES_RUNNING : 0) +
      (command.acceptsIncomplete ? ACCEPTS_INCOMPLETE : 0) +
      (command.destination === undefined ? 0 : HAS_DESTINATION),
  );
  if (retainsFromDue) writer.u48(delayMs);
  else writer.u32(delayMs);
  if (typeof message === "string") {
    writer.u8(SELECTORS.indexOf("slot"));
    writer.text(message);
  } else {
    writer.u8(SELECTORS.indexOf(origin === undefined ? "sequence" : "origin"));
    writer.u48(message);
    if (origin !== undefined) {
      writer.u48(origin.queue);
      writer.u48(origin.sequence);
    }
  }
  if (command.destination !== undefined) writer.u48(command.destination);
  end(writer, start);
}

/** Reads the fields of a `changeMessage`. */
export function readChangeMessage(reader: ByteReader): MessageChange {
  const byte = reader.u8();
  const action = MESSAGE_ACTIONS[byte % HAS_DESTINATION];
  const includesRunning = (byte & INCLUDES_RUNNING) !== 0 || undefined;
  if (includesRunning && (action === "reschedule" || action === "retry")) reader.fail();
  const acceptsIncomplete = (byte & ACCEPTS_INCOMPLETE) !== 0 || undefined;
  if (acceptsIncomplete && action !== "reschedule") reader.fail();
  const retainsFromDue = byte >= RETAINS_FROM_DUE || undefined;
  const delayMs = retainsFromDue ? reader.u48() : reader.u32();
  if (action === undefined || delayMs > DUE_MS_MAX) reader.fail();
  const selector = decodeChoice(reader, SELECTORS);
  const message = selector === "slot" ? decodeSlotName(reader) : reader.u48();
  const origin =
    selector === "origin" ? { queue: reader.u48(), sequence: reader.u48() } : undefined;
  const destination = (byte & HAS_DESTINATION) === 0 ? undefined : reader.u48();
  if (destination !== undefined && (action !== "retry" || destination === 0)) reader.fail();
  const flags = { retainsFromDue, includesRunning, acceptsIncomplete };
  return { action: action ?? "cancel", delayMs, message, origin, destination, ...flags };
}

function readLeases<Item>(reader: ByteReader, read: (isFlagged: true | undefined) => Item): Item[] {
  const flags = readLeaseFlags(reader);
  const items: Item[] = [];
  while (items.length < flags.length && reader.ok)
    items.push(read(flags[items.length] === 1 || undefined));
  return items;
}

function readEach<Item>(reader: ByteReader, read: () => Item): Item[] {
  const count = reader.u16();
  if (count < 1 || count > COMMAND_OPERATIONS_MAX) reader.fail();
  const items: Item[] = [];
  while (items.length < count && reader.ok) items.push(read());
  return items;
}
