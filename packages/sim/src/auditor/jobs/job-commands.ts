/** Decodes the commands of job control (feature level 5), independently of the state machine's decoders. */
import { type ByteReader, decodeUtf8, must, toHex } from "@kqueuey/base";
import { longMs } from "../attribute-reader.ts";
import { readFlags } from "../lease-flags.ts";
import type { LocatedBody } from "../located-body.ts";
import { type FanInOptions, readFanInOptions, readShippedFanIn } from "./fan-in-commands.ts";
import { readScanStep, type ScanStep } from "./scan-step.ts";

/** The priorities in the order of delivery. */
export const PRIORITIES = ["high", "normal", "low"] as const;
/** One of `PRIORITIES`. */
export type Priority = (typeof PRIORITIES)[number];

/** The options of a new message. A number that is 0 and a text that is empty do not apply. */
export interface SendOptions extends FanInOptions {
  /** Undefined means that the queue's default delay applies. */
  readonly delayMs: number | undefined;
  readonly retainsFromDue: boolean;
  /** The hash of the message group id in hex. `deduplicationId` is hashed in the same way. */
  readonly group: string;
  readonly deduplicationId: string;
  readonly priority: Priority;
  readonly ttlMs: number;
  readonly slot: string;
  readonly isUnique?: boolean;
  readonly maxDelayMs: number | undefined;
  readonly keepResultMs: number;
  /** The access key that owns the result. */
  readonly owner?: string | undefined;
  /** Undefined means a cost of 1. */
  readonly cost?: number | undefined;
}

/** A message with job options. */
export type JobSend = SendOptions & LocatedBody;

/** One failed attempt: the receive count and the failure reason. */
export interface FailedAttempt {
  readonly number: number;
  readonly failure: string;
  /** Whether a redrive has since reset the receive count. */
  readonly isBeforeRedrive?: boolean;
}

/** The job record that travels with a message to another Raft group. */
export interface ShippedJob extends Pick<SendOptions, "place" | "children" | "cost"> {
  readonly ttlMs?: number;
  readonly isUnique?: boolean;
  readonly movedSlot?: { readonly name: string; readonly leftAtMs: number };
  readonly priority: Priority;
  readonly keepResultMs: number;
  /** The access key that owns the result. */
  readonly owner?: string | undefined;
  readonly attempts: readonly FailedAttempt[];
  /** Set for a follow-up message. */
  readonly followUp: SendOptions | undefined;
}

/** A lease with the arguments of an `extendJobs` or a `releaseJobs`. */
export interface JobLease {
  readonly sequence: number;
  readonly token: number;
  /** The new duration or the delay. Undefined keeps the deadline, or asks for the message to be dead-lettered. */
  readonly ms: number | undefined;
  /** The progress report or the failure reason. */
  readonly text: string;
  readonly usesRetryPolicy: boolean;
  readonly isPostponed: boolean;
  /** Whether an extension says that its worker is stopping, or a release reports an interruption. */
  readonly isInterrupted: boolean;
  /** Whether an extension is a claim, or a release reports a crash. */
  readonly isFlagged: boolean;
  readonly holdGroupMs: number;
}

/** The hold of a message group in another partition. */
export interface CopiedHold {
  readonly group: string;
  readonly ms: number;
  /** The versions of the source's latest resume of any group, and of this group. Each is 0 if there is none. */
  readonly seen: number;
  readonly needed: number;
}

/** A run of a schedule that group 0 offers to a queue or partition. */
export interface RunOffer {
  readonly number: number;
  /** The sequence numbers of the messages that the run must not overlap. */
  readonly previous: readonly number[];
  readonly action: (typeof RUN_ACTIONS)[number];
  readonly message: JobSend | undefined;
}

/** Acknowledges a message, stores its result and sends its follow-up messages. */
export interface Completion {
  readonly step: "complete";
  readonly sequence: number;
  readonly token: number;
  readonly result: string;
  readonly messages: readonly (JobSend & { readonly target: number })[];
}

/** Cancels, reschedules or retries the message with a sequence number, or the last message of a slot. */
export interface MessageChange {
  readonly step: "changeMessage";
  readonly action: (typeof MESSAGE_ACTIONS)[number];
  readonly delayMs: number;
  readonly retainsFromDue: boolean;
  readonly includesRunning: boolean;
  readonly acceptsIncomplete: boolean;
  readonly message: number | string;
}

/** The fields of a decoded command of job control. */
export type JobCommand =
  | { readonly step: "sendJobs"; readonly messages: readonly JobSend[] }
  | { readonly step: "storeExcerpts" }
  | { readonly step: "extendJobs" | "releaseJobs"; readonly leases: readonly JobLease[] }
  | { readonly step: "holdGroups"; readonly holds: readonly CopiedHold[] }
  | { readonly step: "claimKey"; readonly isRevocation: boolean }
  | { readonly step: "limitMemory"; readonly isCapped: boolean }
  | {
      readonly step: "removeMessages";
      readonly messages: readonly { readonly sequence: number; readonly id: string }[];
    }
  | Completion
  | { readonly step: "completeBatch"; readonly completions: readonly Completion[] }
  | MessageChange
  | ScanStep
  | { readonly step: "storeRuns"; readonly offers: readonly RunOffer[] };

/** The options of a message that was sent without job control. */
export const NO_OPTIONS: SendOptions = {
  delayMs: undefined,
  retainsFromDue: false,
  group: "",
  deduplicationId: "",
  priority: "normal",
  ttlMs: 0,
  slot: "",
  maxDelayMs: undefined,
  keepResultMs: 0,
};

const MESSAGE_ACTIONS = ["cancel", "reschedule", "retry"] as const;
const RUN_ACTIONS = ["tick", "manual", "check", "skip"] as const;
const KEY_BYTES = 16;
const DEAD_LETTER_DELAY = 0xffff_ffff;
const STOPPING_DURATION = 0xffff_fffe;
/** Added to the priority of a job record that has further fields. */
const HAS_FIELDS = 4;
/** These mark a unique message in the priority of its job record and in that of its options. */
const UNIQUE_RECORD = 0x80;
const UNIQUE_OPTION = 0x20;
/** Added to the priority of options if those of fan-in follow. */
const FAN_IN_OPTION = 0x08;
/** Added to the priority of options if a cost follows. */
const COST_OPTION = 0x04;
const MOVED_SLOT = 2;
const COST_TAG = 128;
/** Added to the time for which a result is kept if its owner follows. */
const HAS_OWNER = 0x8000_0000;

/** Returns undefined if the kind does not belong to job control. `readBody` reads a body record from `reader`. */
export function readJobCommand(
  kind: number,
  reader: ByteReader,
  readBody: () => LocatedBody,
): JobCommand | undefined {
  const readSend = (): JobSend => ({ ...readOptions(reader), ...readBody() });
  switch (kind) {
    case 37:
    case 38:
      return { step: "sendJobs", messages: Array.from({ length: reader.u16() }, readSend) };
    case 70:
      reader.skip(reader.remaining);
      return { step: "storeExcerpts" };
    case 80:
      return { step: "limitMemory", isCapped: reader.u8() === 1 };
    case 39:
      return { step: "extendJobs", leases: readLeases(reader, false) };
    case 40:
      return { step: "releaseJobs", leases: readLeases(reader, true) };
    case 41:
      return readCompletion(reader, readSend);
    case 128: {
      const read = (): Completion => readCompletion(reader, readSend);
      return { step: "completeBatch", completions: Array.from({ length: reader.u16() }, read) };
    }
    case 42: {
      const byte = reader.u8();
      const action = must(MESSAGE_ACTIONS[byte % 32], "a known action");
      const retainsFromDue = byte >= 128;
      const delayMs = retainsFromDue ? reader.u48() : reader.u32();
      const message = reader.u8() === 1 ? reader.text() : reader.u48();
      return {
        step: "changeMessage",
        action,
        delayMs,
        retainsFromDue,
        includesRunning: (byte & 64) !== 0,
        acceptsIncomplete: (byte & 32) !== 0,
        message,
      };
    }
    case 133:
      return readScanStep(reader);
    case 123:
      return readRemoveMessages(reader);
    case 53:
      // Any other fingerprint only tells the sender where to look for the message.
      return { step: "claimKey", isRevocation: reader.u32() === 0 };
    case 52:
    case 131:
      return { step: "holdGroups", holds: readHolds(reader, kind === 131) };
    case 56: {
      const offers = Array.from({ length: reader.u8() }, () => {
        const [number, previous, action] = [
          reader.u48(),
          Array.from({ length: reader.u8() }, () => reader.u48()),
          choose(reader, RUN_ACTIONS),
        ];
        const message = action === "tick" || action === "manual" ? readSend() : undefined;
        return { number, previous, action, message };
      });
      return { step: "storeRuns", offers };
    }
    default:
      return undefined;
  }
}

function readCompletion(reader: ByteReader, readSend: () => JobSend): Completion {
  const [sequence, token] = [reader.u48(), reader.u48()];
  const result = decodeUtf8(reader.blob()) ?? "";
  const messages = Array.from({ length: reader.u8() }, () => {
    const target = reader.u48();
    // Skip the type of the target, which the workload always states correctly.
    reader.skip(1);
    return { target, ...readSend() };
  });
  return { step: "complete", sequence, token, result, messages };
}

function readHolds(reader: ByteReader, hasOrder: boolean): CopiedHold[] {
  const holds: CopiedHold[] = [];
  while (reader.ok && reader.remaining > 0) {
    const [group, ms] = [toHex(reader.raw(KEY_BYTES)), reader.u32()];
    const [seen, needed] = hasOrder ? [reader.u48(), reader.u48()] : [0, 0];
    holds.push({ group, ms, seen, needed });
  }
  return holds;
}

function readRemoveMessages(reader: ByteReader): JobCommand {
  const messages = Array.from({ length: reader.remaining / 18 }, () => ({
    sequence: reader.u48(),
    id: `${reader.u48()}/${reader.u48()}`,
  }));
  return { step: "removeMessages", messages };
}

/** Decodes the job record of a message in a shipment. */
export function readShippedJob(reader: ByteReader): ShippedJob {
  const first = reader.u8();
  const priority = PRIORITIES[first % HAS_FIELDS] ?? "normal";
  if (first < HAS_FIELDS) return { priority, keepResultMs: 0, attempts: [], followUp: undefined };
  // The expiry, the place in the slot and the progress report stay in the source queue, so their fields are skipped.
  const ttlMs = reader.u32();
  reader.skip(6);
  const { keepResultMs, owner } = readResultOptions(reader);
  reader.text();
  reader.skip(12);
  reader.text();
  const attempts = Array.from({ length: reader.u8() }, () => {
    // The highest bit of the number marks an attempt before a redrive.
    const stored = reader.u32();
    reader.skip(6);
    return { number: stored % 2 ** 31, failure: reader.text(), isBeforeRedrive: stored >= 2 ** 31 };
  });
  const isUnique = first >= UNIQUE_RECORD;
  const cost = reader.peek() === COST_TAG ? readTaggedCost(reader) : undefined;
  const kept = { priority, keepResultMs, attempts, cost, ...readShippedFanIn(reader) };
  const job = { isUnique, ttlMs, owner, followUp: undefined, ...kept };
  const tag = reader.u8();
  if (tag === 0) return job;
  if (tag === MOVED_SLOT)
    return { movedSlot: { name: reader.text(), leftAtMs: reader.u48() }, ...job };
  reader.skip(1);
  return { followUp: readOptions(reader), ...kept };
}

function readTaggedCost(reader: ByteReader): number {
  reader.skip(1);
  return reader.u32();
}

/** Decodes the options of a message. */
export function readOptions(reader: ByteReader): SendOptions {
  const mask = reader.u8();
  const has = (bit: number): boolean => (mask & (1 << bit)) !== 0;
  const word = has(0) ? reader.u32() : 0;
  const retainsFromDue = word === 0xffff_ffff;
  const delayMs = retainsFromDue ? reader.u48() : longMs(word);
  return {
    delayMs: has(0) ? delayMs : undefined,
    retainsFromDue,
    group: has(1) ? toHex(reader.raw(KEY_BYTES)) : "",
    deduplicationId: has(2) ? toHex(reader.raw(KEY_BYTES)) : "",
    ...(has(3) ? readPriority(reader) : { priority: "normal" }),
    ttlMs: has(4) ? reader.u32() : 0,
    slot: has(5) ? reader.text() : "",
    maxDelayMs: has(6) ? reader.u32() : undefined,
    ...(has(7) ? readResultOptions(reader) : { keepResultMs: 0 }),
  };
}

function readPriority(
  reader: ByteReader,
): Pick<SendOptions, "priority" | "isUnique" | "cost"> & FanInOptions {
  const byte = reader.u8();
  const flags = UNIQUE_OPTION | FAN_IN_OPTION | COST_OPTION;
  const priority = must(PRIORITIES[byte & ~flags], "a known priority");
  const cost = (byte & COST_OPTION) !== 0 && { cost: reader.u32() };
  const fanIn = (byte & FAN_IN_OPTION) !== 0 && readFanInOptions(reader);
  return { priority, isUnique: byte >= UNIQUE_OPTION, ...cost, ...fanIn };
}

function readResultOptions(reader: ByteReader): Pick<SendOptions, "keepResultMs" | "owner"> {
  const word = reader.u32();
  return word < HAS_OWNER
    ? { keepResultMs: word }
    : { keepResultMs: word - HAS_OWNER, owner: reader.text() };
}

function readLeases(reader: ByteReader, isRelease: boolean): JobLease[] {
  return readFlags(reader).map((isFlagged) => {
    const [sequence, token, word] = [reader.u48(), reader.u48(), reader.u32()];
    const mode = isRelease ? reader.u8() : 0;
    const [usesRetryPolicy, isPostponed] = [mode === 1 || mode === 5, mode === 2];
    const holdGroupMs = isRelease ? reader.u32() : 0;
    const ms = word === DEAD_LETTER_DELAY || word === STOPPING_DURATION ? undefined : word;
    return {
      sequence,
      token,
      ms,
      usesRetryPolicy,
      isPostponed,
      isInterrupted: word === STOPPING_DURATION || mode === 4 || mode === 5,
      holdGroupMs,
      isFlagged,
      text: reader.text(),
    };
  });
}

/** Decodes a byte that selects one of `choices`. */
export function choose<Choice>(
  reader: ByteReader,
  choices: readonly [Choice, ...Choice[]],
): Choice {
  const choice = choices[reader.u8()];
  if (choice === undefined) reader.fail();
  return choice ?? choices[0];
}
