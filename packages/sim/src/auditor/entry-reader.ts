/**
 * Decodes the commands of a Raft log entry into plain objects for the auditor (the reference model). It shares no code
 * with the state machine's decoder, so that a bug in that decoder shows up as a difference.
 */

import { ByteReader, LEVEL_MAX, toHex } from "@kqueuey/base";
import { requestKeyOf } from "../workload/request-ids.ts";
import {
  type AttributeChanges,
  longMs,
  readAttributes,
  readTexts,
  type TextsByName,
} from "./attribute-reader.ts";
import { type AuditedRecord, readRecord } from "./body-record.ts";
import { type GroupCommand, readGroupCommand } from "./group-commands.ts";
import {
  type ParentCommand,
  type ReportCommand,
  readParentCommand,
  readReportCommand,
} from "./jobs/fan-in-commands.ts";
import { type ChangeGroups, readChangeGroups } from "./jobs/group-changes.ts";
import { type JobCommand, readJobCommand } from "./jobs/job-commands.ts";
import { readScheduleCommand, type ScheduleCommand } from "./jobs/schedule-commands.ts";
import { readFlags } from "./lease-flags.ts";
import { type RedrivePlan, readRedrivePlan } from "./redrive-plan.ts";
import { readStoredBatch } from "./stored-batch.ts";
import { readTopicCommand, type TopicFields } from "./topics/topic-commands.ts";

/** A message sent to a standard queue. */
export interface AuditedSend {
  /** The hash of the message group id in hex, or "" if the message has no group. */
  readonly group: string;
  /** Undefined means that the queue's default delay applies. */
  readonly delayMs: number | undefined;
  readonly body: string;
  readonly bytes: number;
  /** Offset of the body record in the entry. */
  readonly offset: number;
}

/** A message sent to a FIFO queue. */
export interface AuditedFifoSend {
  /** The hash of the message group id in hex. `deduplicationId` is hashed in the same way. */
  readonly group: string;
  readonly deduplicationId: string;
  readonly body: string;
  readonly bytes: number;
  /** Offset of the body record in the entry. */
  readonly offset: number;
}

/** A reference to a lease in a command that acknowledges, extends, releases, undoes or fails it. */
export interface AuditedLease {
  readonly sequence: number;
  readonly token: number;
  readonly ms: number;
  /** For an extension: whether it also applies to an expired lease. */
  readonly revives: boolean;
  /** Whether an extension is a claim, or a release or a failure reports a crash. */
  readonly isFlagged?: boolean;
  /** For a failure: whether the message is dead-lettered instead of retried. */
  readonly isDeadLetter?: boolean;
  /** For a failure: the error text that the next consumer sees. */
  readonly failure?: string;
  /** For a tombstone: the receipt may be that of an earlier delivery. */
  readonly acceptsEarlier?: boolean;
}

/** The commands that act on leases. */
export type SettleKind = "tombstone" | "extend" | "release" | "undelivered" | "fail";
/** The commands that have no fields besides the queue id. */
export type PlainKind = "deleteQueue" | "confirmQueue" | "markDeleting" | "forgetQueue";

interface Common {
  readonly queueId: number;
  /** Undefined if the command has no request id. */
  readonly requestKey: string | undefined;
  /** Set for the later parts of a keyed batch, which are executed only if the previous part is completely stored. */
  readonly followsPart?: true;
}

/** A command that starts or cancels a move task of the queue. */
export type MoveCommand = Common & { readonly taskId: string } & (
    | {
        readonly kind: "startMove";
        /** 0 means that each message returns to its source queue. */
        readonly destination: number;
        /** 0 means that no rate was specified. */
        readonly perSecond: number;
        /** The number of partitions that share the rate, or 1. */
        readonly shares: number;
        readonly plan?: RedrivePlan | undefined;
      }
    | { readonly kind: "cancelMove" }
  );

interface Reservation {
  readonly name: string;
  /** True if the queue's messages will be in data groups. */
  readonly isRemote: boolean;
  /** The number of partitions, or 0 for a queue without any. */
  readonly partitions: number;
  /** True for a FIFO queue that deduplicates across its message groups. */
  readonly isWide: boolean;
  readonly attributes: AttributeChanges;
}

interface AuditedReceive {
  readonly kind: "receive";
  readonly limit: number;
  readonly inFlightMax: number;
  readonly maxBytes: number;
  readonly leaseMs: number | undefined;
  /** The hash of the FIFO receive attempt id in hex. */
  readonly attempt: string | undefined;
  readonly worker: string;
  readonly claimsLastAttempts: boolean;
}

/** A decoded command. */
export type AuditedCommand =
  | MoveCommand
  | (Common &
      (
        | {
            readonly kind: "send" | "sendGrouped";
            readonly messages: readonly AuditedSend[];
            /** Set for a stored batch, which also raises the group to feature level 6. */
            readonly isBatch?: true;
          }
        | { readonly kind: "sendFifo"; readonly messages: readonly AuditedFifoSend[] }
        | AuditedReceive
        | {
            readonly kind: SettleKind;
            readonly leases: readonly AuditedLease[];
            readonly hasRanges?: true;
          }
        | {
            readonly kind: "createQueue";
            readonly name: string;
            readonly attributes: AttributeChanges;
          }
        | ({ readonly kind: "reserveQueue" } & Reservation)
        | GroupCommand
        | ChangeGroups
        | TopicFields
        | ReportCommand
        | ParentCommand
        | (ScheduleCommand & { readonly kind: "schedule" })
        | (JobCommand & { readonly kind: "job" })
        | {
            readonly kind: "setQueue";
            readonly attributes: AttributeChanges;
            readonly texts: TextsByName;
            /** The precondition: the command changes nothing unless these values match. */
            readonly expected: TextsByName;
            /** Whether the command pauses or resumes the queue. Undefined if it does neither. */
            readonly isPaused: boolean | undefined;
          }
        /** `intervalMs` is the minimum time since the last purge that specified an interval; 0 means no minimum. */
        | { readonly kind: "purgeQueue"; readonly intervalMs: number }
        | { readonly kind: PlainKind }
        | { readonly kind: "initCluster" }
        | { readonly kind: "raiseLevel"; readonly level: number }
      ));

/** A decoded entry of commands. */
export interface AuditedEntry {
  readonly clusterTimeMs: number;
  /** The leader's wall clock. */
  readonly wallMs: number;
  readonly startsGrace: boolean;
  readonly commands: readonly AuditedCommand[];
}

const QUEUE_DEFAULT = 0xffff_ffff;
const REVIVES = 0x8000_0000;
const ENTRY_VERSION_MAX = LEVEL_MAX + 1;
const DEAD_LETTER_DELAY = 0xffff_ffff;
const TASK_ID_BYTES = 16;
/** Length of the hash that represents a message group, a deduplication id or an attempt id. */
const KEY_BYTES = 16;
const NO_GROUP = "00".repeat(KEY_BYTES);

/** Decodes an entry, or returns a description of why it cannot be decoded. */
export function readEntry(data: Uint8Array): AuditedEntry | string {
  const reader = new ByteReader(data);
  const version = reader.u8();
  if (version < 1 || version > ENTRY_VERSION_MAX) return "the entry has an unknown version";
  const startsGrace = (reader.u8() & 8) !== 0;
  const clusterTimeMs = reader.u48();
  const wallMs = reader.u48();
  const count = reader.u16();
  const commands: AuditedCommand[] = [];
  for (let i = 0; i < count; i++) {
    const isKeyedBatch = reader.peek() === 124 || reader.peek() === 125;
    for (const command of isKeyedBatch ? readParts(data, reader) : [readCommand(data, reader)]) {
      if (typeof command === "string") return command;
      commands.push(command);
    }
  }
  return reader.ok ? { clusterTimeMs, wallMs, startsGrace, commands } : "the entry is truncated";
}

/** Decodes the parts of a keyed batch. Its other fields affect only which messages are reported as duplicates. */
function readParts(data: Uint8Array, reader: ByteReader): (AuditedCommand | string)[] {
  reader.skip(1);
  const end = reader.u32() + reader.position;
  reader.skip(1 + 6 + KEY_BYTES + 6);
  const parts: (AuditedCommand | string)[] = [];
  while (reader.ok && reader.position < end) {
    const part = readCommand(data, reader);
    parts.push(
      typeof part === "string" || parts.length === 0 ? part : { followsPart: true, ...part },
    );
  }
  return parts;
}

function readCommand(data: Uint8Array, reader: ByteReader): AuditedCommand | string {
  const kind = reader.u8();
  const length = reader.u32();
  const end = reader.position + length;
  const tag = reader.u8();
  if (tag > 1) return `unknown request id tag ${tag}`;
  const requestKey = tag === 0 ? undefined : requestKeyOf(reader.raw(KEY_BYTES));
  const common = { requestKey, queueId: reader.u48() };
  const { position } = reader;
  const fieldsEnd = Math.max(position, Math.min(end, data.length));
  const fields = new ByteReader(data, position, fieldsEnd);
  const command = readFields(kind, common, data, fields);
  reader.skip(end - position);
  if (!reader.ok || !fields.ok) return `a command of kind ${kind} is truncated`;
  return command;
}

function readFields(
  kind: number,
  common: Common,
  data: Uint8Array,
  reader: ByteReader,
): AuditedCommand | string {
  const { requestKey, queueId } = common;
  switch (kind) {
    case 1:
    case 22: {
      const messages = readMessages(reader, kind === 22);
      const name = kind === 22 ? "sendGrouped" : "send";
      return { requestKey, queueId, kind: name, messages };
    }
    case 2:
      return { requestKey, queueId, ...readReceive(reader) };
    case 3:
      return { requestKey, queueId, kind: "tombstone", leases: readLeases(reader, false) };
    case 4:
      return { requestKey, queueId, kind: "extend", leases: readLeases(reader, true) };
    case 5:
      return { requestKey, queueId, kind: "release", leases: readLeases(reader, true) };
    case 6:
      return { requestKey, queueId, kind: "undelivered", leases: readLeases(reader, false) };
    case 7: {
      reader.skip(4);
      const name = reader.text();
      return { requestKey, queueId, kind: "createQueue", name, attributes: readAttributes(reader) };
    }
    case 8:
    case 10:
      return readChange(kind, common, reader);
    case 11:
      return { requestKey, queueId, kind: "reserveQueue", ...readReservation(reader) };
    case 16:
      return { requestKey, queueId, kind: "initCluster" };
    case 21:
      return { requestKey, queueId, kind: "sendFifo", messages: readGrouped(reader) };
    case 19:
    case 20:
      return readMove(kind, common, reader);
    case 23:
      return { requestKey, queueId, kind: "fail", leases: readFailures(reader) };
    default:
      return readOther(kind, common, data, reader);
  }
}

function readOther(
  kind: number,
  common: Common,
  data: Uint8Array,
  reader: ByteReader,
): AuditedCommand | string {
  if (kind === 120)
    return { kind: "tombstone", hasRanges: true, leases: readLeaseRanges(reader), ...common };
  if (kind === 122) {
    const leases = readLeases(reader, false).map((each) => ({ acceptsEarlier: true, ...each }));
    return { kind: "tombstone", leases, ...common };
  }
  if (kind === 129) return { ...common, ...readChangeGroups(reader) };
  if (kind === 121) {
    const messages = readStoredBatch(data, reader).map((each) => ({
      delayMs: undefined,
      group: "",
      ...each,
    }));
    return { kind: "send", isBatch: true, messages, ...common };
  }
  const readBody = (): AuditedRecord => readRecord(reader);
  const ofJobs = readJobCommand(kind, reader, readBody);
  if (ofJobs !== undefined) return { kind: "job", ...common, ...ofJobs };
  const ofSchedules = readScheduleCommand(kind, { reader, data }, readBody);
  if (ofSchedules !== undefined) return { kind: "schedule", ...common, ...ofSchedules };
  const ofGroups =
    readGroupCommand(kind, reader, readBody) ??
    readTopicCommand(kind, reader, readBody) ??
    readReportCommand(kind, reader) ??
    readParentCommand(kind, reader);
  return ofGroups === undefined ? readPlain(kind, common, reader) : { ...common, ...ofGroups };
}

/** Decodes a queue update (kind 8) or a purge (kind 10), each with an optional precondition. */
function readChange(kind: 8 | 10, common: Common, reader: ByteReader): AuditedCommand {
  const { requestKey, queueId } = common;
  if (kind === 10) {
    const intervalMs = reader.remaining > 0 ? reader.u32() : 0;
    return { requestKey, queueId, kind: "purgeQueue", intervalMs };
  }
  const attributes = readAttributes(reader);
  const texts = readTexts(reader);
  // Skip the tags, which no rule depends on.
  readTexts(reader);
  const expected = reader.remaining > 0 ? readTexts(reader) : new Map();
  const isPaused = reader.remaining > 0 ? reader.u8() === 1 : undefined;
  return { requestKey, queueId, kind: "setQueue", attributes, texts, expected, isPaused };
}

function readReservation(reader: ByteReader): Reservation {
  const group = reader.u16();
  const name = reader.text();
  const attributes = readAttributes(reader);
  const isWide = attributes.deduplicationScope === "queue";
  readTexts(reader);
  readTexts(reader);
  // Group 0 chooses among the candidate groups. No rule depends on its choice.
  const candidates = reader.remaining > 0 ? reader.u16() : 0;
  reader.skip(2 * candidates);
  const partitions = reader.remaining > 0 ? reader.u8() : 0;
  return { name, isRemote: group !== 0 || candidates > 0, partitions, isWide, attributes };
}

function readPlain(kind: number, common: Common, reader: ByteReader): AuditedCommand | string {
  const { requestKey, queueId } = common;
  if (kind === 24) {
    return { requestKey, queueId, kind: "raiseLevel", level: reader.u8() };
  }
  const plain = PLAIN.get(kind);
  if (plain === undefined) return `unknown command kind ${kind}`;
  return { requestKey, queueId, kind: plain };
}

function readMove(kind: number, common: Common, reader: ByteReader): MoveCommand {
  const { requestKey, queueId } = common;
  const taskId = toHex(reader.raw(TASK_ID_BYTES));
  if (kind === 20) return { requestKey, queueId, kind: "cancelMove", taskId };
  const destination = reader.u48();
  const perSecond = reader.u32();
  const shares = reader.remaining > 0 ? reader.u16() : 1;
  const plan = readRedrivePlan(reader);
  return { requestKey, queueId, kind: "startMove", taskId, destination, perSecond, shares, plan };
}

const PLAIN: ReadonlyMap<number, PlainKind> = new Map([
  [9, "deleteQueue"],
  [12, "confirmQueue"],
  [13, "markDeleting"],
  [14, "forgetQueue"],
]);

function readReceive(reader: ByteReader): AuditedReceive {
  const limit = reader.u16();
  const maxBytes = reader.u32();
  const leaseMs = readDuration(reader);
  const isBounded = limit >= 0x8000;
  const inFlightMax = isBounded ? reader.u32() : Number.POSITIVE_INFINITY;
  const worker = (limit & 0x4000) === 0 ? "" : reader.text();
  const attempt = reader.remaining > 0 ? toHex(reader.raw(KEY_BYTES)) : undefined;
  return {
    kind: "receive",
    limit: limit % 0x1000,
    claimsLastAttempts: (limit & 0x1000) !== 0,
    worker,
    maxBytes,
    leaseMs,
    inFlightMax,
    attempt,
  };
}

function readDuration(reader: ByteReader): number | undefined {
  const word = reader.u32();
  return word === QUEUE_DEFAULT ? undefined : longMs(word);
}

function readMessages(reader: ByteReader, hasGroups: boolean): AuditedSend[] {
  const count = reader.u16();
  const messages: AuditedSend[] = [];
  for (let i = 0; i < count && reader.ok; i++) {
    const delayMs = readDuration(reader);
    const key = hasGroups ? toHex(reader.raw(KEY_BYTES)) : NO_GROUP;
    const group = key === NO_GROUP ? "" : key;
    messages.push({ delayMs, group, ...readRecord(reader) });
  }
  return messages;
}

function readGrouped(reader: ByteReader): AuditedFifoSend[] {
  const count = reader.u16();
  const messages: AuditedFifoSend[] = [];
  for (let i = 0; i < count && reader.ok; i++) {
    const group = toHex(reader.raw(KEY_BYTES));
    const deduplicationId = toHex(reader.raw(KEY_BYTES));
    messages.push({ group, deduplicationId, ...readRecord(reader) });
  }
  return messages;
}

function readFailures(reader: ByteReader): AuditedLease[] {
  const leases: AuditedLease[] = [];
  for (const isFlagged of readFlags(reader)) {
    const [sequence, token, ms] = [reader.u48(), reader.u48(), reader.u32()];
    const isDeadLetter = ms === DEAD_LETTER_DELAY;
    const lease = { sequence, token, ms: isDeadLetter ? 0 : ms, revives: false, isDeadLetter };
    leases.push({ failure: reader.text(), isFlagged, ...lease });
  }
  return leases;
}

/** Expands the ranges of a tombstone, so that the rules judge each receipt separately. */
function readLeaseRanges(reader: ByteReader): AuditedLease[] {
  const count = reader.u16();
  const leases: AuditedLease[] = [];
  while (leases.length < count && reader.ok) {
    const [sequence, token, length] = [reader.u48(), reader.u48(), reader.u16()];
    for (let i = 0; i < length; i++)
      leases.push({ sequence: sequence + i, token: token + i, ms: 0, revives: false });
  }
  return leases;
}

function readLeases(reader: ByteReader, timed: boolean): AuditedLease[] {
  const leases: AuditedLease[] = [];
  for (const isFlagged of readFlags(reader)) {
    const sequence = reader.u48();
    const token = reader.u48();
    const word = timed ? reader.u32() : 0;
    const revives = word >= REVIVES;
    leases.push({ sequence, token, ms: revives ? word - REVIVES : word, revives, isFlagged });
  }
  return leases;
}
