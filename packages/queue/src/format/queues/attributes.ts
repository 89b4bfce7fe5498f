/** Queue attributes and text maps (tags and extra attributes): their types, defaults, valid ranges and codec. */

import type { ByteReader, ByteWriter, GroupId } from "@kqueuey/base";
import { encodeUtf8, groupId } from "@kqueuey/base";
import { durationMs, durationWord } from "../duration.ts";
import type { QueueId } from "../ids.ts";
import {
  BODY_RECORD_BYTES_MAX,
  DELAY_MS_MAX,
  FAIR_IN_FLIGHT_MIN_MAX,
  LEASE_MS_MAX,
  MAXIMUM_RECEIVES_MAX,
  RECEIVE_WAIT_MS_MAX,
  RETENTION_MS_MAX,
  RETENTION_MS_MIN,
  TEXTS_BYTES_MAX,
  TEXTS_MAX,
} from "../limits.ts";
import {
  changeJobAttributes,
  decodeJobAttributes,
  encodeJobAttributes,
  type JobAttributes,
} from "./job-attributes.ts";

/** A dead-letter policy: where a message goes after too many receives without a tombstone. */
export interface DeadLetter {
  readonly queueId: QueueId;
  /**
   * The Raft group of the dead-letter queue. Within one Raft group, a message moves in a single apply. Between Raft
   * groups, it first waits in the source queue's outbox (its list of messages to transfer).
   */
  readonly group: GroupId;
  /** The number of receives after which a message is dead-lettered: 1 to 1,000. */
  readonly maximumReceives: number;
}

/** The attributes that only FIFO queues have. */
export interface FifoAttributes {
  /** Whether a deduplication id applies to the whole queue or to one message group. Fixed at creation. */
  readonly deduplicationScope: "queue" | "messageGroup";
  /** Stored for the API layer, which derives a missing deduplication id from the body. It can be changed. */
  readonly contentBasedDeduplication: boolean;
}

/** The thresholds above which a message group of a standard queue is noisy, so that other groups are served first. */
export interface Fairness {
  /** The minimum number of in-flight messages of a noisy group: 1 to 1,000,000. */
  readonly inFlightMin: number;
  /** A noisy group holds more than this percentage of all in-flight messages: 1 to 100. 100 disables fairness. */
  readonly inFlightPercent: number;
}

/** The attributes of a queue, with times in ms and sizes in bytes. The APIs allow narrower ranges than these. */
export interface QueueAttributes {
  /** 0 to 43,200,000. */
  readonly visibilityTimeoutMs: number;
  /** 0 to 31,536,000,000. A change applies to later sends; in a FIFO queue also to messages that are still delayed. */
  readonly delayMs: number;
  /** 1,000 to 63,072,000,000, rounded up to whole seconds. A change also applies to existing messages. */
  readonly retentionMs: number;
  /** 1 to 4,194,304. Stored for the API layer, which enforces it. */
  readonly maximumMessageBytes: number;
  /** The default long-poll duration: 0 to 900,000. Stored for the API layer, which does the waiting. */
  readonly receiveWaitMs: number;
  readonly deadLetter: DeadLetter | undefined;
  /** Undefined for a standard queue. The type of a queue never changes. */
  readonly fifo: FifoAttributes | undefined;
  /** Standard queues only. Undefined selects the defaults: at least 30 messages and more than 10 %. */
  readonly fairness: Fairness | undefined;
  /** Absent unless a job feature is turned on. A change lists only the job attributes that it changes. */
  readonly jobs?: JobAttributes;
}

/** A partial update of attributes. An absent key is left unchanged; `deadLetter: undefined` removes the policy. */
export type QueueAttributeChanges = {
  readonly [K in keyof QueueAttributes]?: QueueAttributes[K];
};

/** A text map: named strings, such as tags, that the state machine stores without interpreting them. */
export type Texts = ReadonlyMap<string, string>;
/** Changes to a text map. An undefined value removes the entry. */
export type TextChanges = ReadonlyMap<string, string | undefined>;

/** Most text maps are empty, and an empty map takes 184 bytes, so they share this one. */
const NO_TEXTS: Texts = new Map();

/**
 * The stored form of a retention that is off. It is the longest period, so that every release can read it, and below
 * feature level 10 it does end after two years.
 */
export const RETENTION_OFF_MS: number = RETENTION_MS_MAX;

/** The attributes that a command or a checkpoint leaves out. They equal the defaults of SQS, and must never change. */
export const DEFAULT_ATTRIBUTES: QueueAttributes = {
  visibilityTimeoutMs: 30_000,
  delayMs: 0,
  retentionMs: 345_600_000,
  maximumMessageBytes: 1_048_576,
  receiveWaitMs: 0,
  deadLetter: undefined,
  fifo: undefined,
  fairness: undefined,
};

const NUMBERS = [
  ["visibilityTimeoutMs", 0, LEASE_MS_MAX],
  ["delayMs", 0, DELAY_MS_MAX],
  ["retentionMs", RETENTION_MS_MIN, RETENTION_MS_MAX],
  ["maximumMessageBytes", 1, BODY_RECORD_BYTES_MAX],
  ["receiveWaitMs", 0, RECEIVE_WAIT_MS_MAX],
] as const;
const DEAD_LETTER_SET = 1 << NUMBERS.length;
const DEAD_LETTER_REMOVED = 2 << NUMBERS.length;
/** Mask bit: attributes specific to the queue type follow, either the FIFO attributes or the fairness thresholds. */
const KIND_SET = 4 << NUMBERS.length;
/** A byte that is no valid mask. It announces job attributes, which precede the real mask. */
const JOBS_FIRST = DEAD_LETTER_SET | DEAD_LETTER_REMOVED;
const GROUP_SCOPE = 1;
const CONTENT_BASED = 2;
const FAIRNESS = 4;

/** Returns `attributes` with `changes` applied. The queue type (standard or FIFO) is preserved. */
export function changeAttributes(
  attributes: QueueAttributes,
  changes: QueueAttributeChanges,
): QueueAttributes {
  const jobs = changeJobAttributes(attributes.jobs, changes.jobs);
  const changed = withJobs({ ...attributes, ...changes, fifo: attributes.fifo }, jobs);
  if (attributes.fifo === undefined) return changed;
  if (changes.fifo === undefined) return { ...changed, fairness: undefined };
  const { contentBasedDeduplication } = changes.fifo;
  const fifo = { ...attributes.fifo, contentBasedDeduplication };
  return { ...changed, fifo, fairness: undefined };
}

/** Returns `attributes` with all of its job attributes replaced. */
export function withJobs(
  { jobs: _, ...attributes }: QueueAttributes,
  jobs: JobAttributes | undefined,
): QueueAttributes {
  return jobs === undefined ? attributes : { jobs, ...attributes };
}

/** Decodes a complete set of attributes. Those that are absent get their defaults. */
export function decodeAllAttributes(reader: ByteReader): QueueAttributes {
  const decoded = decodeAttributes(reader);
  const jobs = changeJobAttributes(undefined, decoded.jobs);
  return withJobs({ ...DEFAULT_ATTRIBUTES, ...decoded }, jobs);
}

/**
 * Encodes attribute changes, or a complete set of attributes. Ranges are not checked here: a value that is out of range
 * is rejected as malformed when it is decoded.
 */
export function encodeAttributes(writer: ByteWriter, changes: QueueAttributeChanges): void {
  if (changes.jobs !== undefined) {
    writer.u8(JOBS_FIRST);
    encodeJobAttributes(writer, changes.jobs);
  }
  let mask = 0;
  NUMBERS.forEach(([name], bit) => {
    if (changes[name] !== undefined) mask |= 1 << bit;
  });
  const deadLetter = changes.deadLetter;
  if (deadLetter !== undefined) mask |= DEAD_LETTER_SET;
  else if (Object.hasOwn(changes, "deadLetter")) mask |= DEAD_LETTER_REMOVED;
  if (changes.fifo !== undefined || changes.fairness !== undefined) mask |= KIND_SET;
  writer.u8(mask);
  for (const [name] of NUMBERS) {
    const value = changes[name];
    if (value !== undefined) writer.u32(durationWord(value));
  }
  if (deadLetter !== undefined) {
    writer.u48(deadLetter.queueId);
    writer.u16(deadLetter.group);
    writer.u16(deadLetter.maximumReceives);
  }
  if (changes.fifo === undefined) {
    if (changes.fairness !== undefined) encodeFairness(writer, changes.fairness);
    return;
  }
  const scope = changes.fifo.deduplicationScope === "messageGroup" ? GROUP_SCOPE : 0;
  writer.u8(scope | (changes.fifo.contentBasedDeduplication ? CONTENT_BASED : 0));
}

function encodeFairness(writer: ByteWriter, fairness: Fairness): void {
  writer.u8(FAIRNESS);
  writer.u32(fairness.inFlightMin);
  writer.u8(fairness.inFlightPercent);
}

function decodeFairness(reader: ByteReader): Fairness {
  const inFlightMin = reader.u32();
  const inFlightPercent = reader.u8();
  const fits = inFlightMin >= 1 && inFlightMin <= FAIR_IN_FLIGHT_MIN_MAX;
  if (!fits || inFlightPercent < 1 || inFlightPercent > 100) reader.fail();
  return { inFlightMin, inFlightPercent };
}

/** Decodes the output of `encodeAttributes`. A value that is out of range fails the reader. */
export function decodeAttributes(reader: ByteReader): QueueAttributeChanges {
  const changes: { -readonly [K in keyof QueueAttributes]?: QueueAttributes[K] } = {};
  let mask = reader.u8();
  if (mask === JOBS_FIRST) {
    changes.jobs = decodeJobAttributes(reader);
    mask = reader.u8();
  }
  const both = DEAD_LETTER_SET | DEAD_LETTER_REMOVED;
  if ((mask & both) === both) reader.fail();
  NUMBERS.forEach(([name, from, to], bit) => {
    if ((mask & (1 << bit)) === 0) return;
    // The size attribute is not a duration, but it is far below 2^31, where `durationMs` starts to change values.
    const value = durationMs(reader.u32());
    if (value < from || value > to) reader.fail();
    changes[name] = value;
  });
  if ((mask & DEAD_LETTER_REMOVED) !== 0) changes.deadLetter = undefined;
  if ((mask & DEAD_LETTER_SET) !== 0) {
    const id = reader.u48();
    const group = groupId(reader.u16());
    const maximumReceives = reader.u16();
    if (id === 0) reader.fail();
    if (maximumReceives < 1 || maximumReceives > MAXIMUM_RECEIVES_MAX) reader.fail();
    changes.deadLetter = { queueId: id as QueueId, group, maximumReceives };
  }
  if ((mask & KIND_SET) !== 0) {
    const bits = reader.u8();
    if (bits > FAIRNESS) reader.fail();
    if (bits === FAIRNESS) {
      changes.fairness = decodeFairness(reader);
      return changes;
    }
    changes.fifo = {
      deduplicationScope: (bits & GROUP_SCOPE) === 0 ? "queue" : "messageGroup",
      contentBasedDeduplication: (bits & CONTENT_BASED) !== 0,
    };
  }
  return changes;
}

/** Encodes a text map sorted by name, so that equal maps produce equal bytes. */
export function encodeTexts(writer: ByteWriter, texts: TextChanges): void {
  const names = [...texts.keys()].sort();
  writer.u16(names.length);
  for (const name of names) {
    const value = texts.get(name);
    writer.text(name);
    writer.u8(value === undefined ? 0 : 1);
    if (value !== undefined) writer.text(value);
  }
}

/** Decodes the output of `encodeTexts`. Too many entries, too many bytes or a duplicate name fail the reader. */
export function decodeTexts(reader: ByteReader): Map<string, string | undefined> {
  const texts = new Map<string, string | undefined>();
  const count = reader.u16();
  const start = reader.position;
  if (count > TEXTS_MAX) reader.fail();
  for (let i = 0; i < count && reader.ok; i++) {
    const name = reader.text();
    const present = reader.u8();
    if (present > 1 || texts.has(name)) reader.fail();
    texts.set(name, present === 1 ? reader.text() : undefined);
  }
  if (reader.position - start > TEXTS_BYTES_MAX) reader.fail();
  return texts;
}

/** Returns `texts` with `changes` applied, or undefined if the result would exceed the limits. */
export function changeTexts(texts: Texts, changes: TextChanges): Texts | undefined {
  const result = new Map(texts);
  for (const [name, value] of changes) {
    if (value === undefined) result.delete(name);
    else result.set(name, value);
  }
  if (result.size === 0) return NO_TEXTS;
  if (result.size > TEXTS_MAX) return undefined;
  let bytes = 0;
  for (const [name, value] of result)
    bytes += encodeUtf8(name).length + encodeUtf8(value).length + 7;
  return bytes > TEXTS_BYTES_MAX ? undefined : result;
}

/** Converts changes to a plain text map. Returns undefined if any change is a removal. */
export function textsWithoutRemovals(
  texts: ReadonlyMap<string, string | undefined>,
): Texts | undefined {
  if (texts.size === 0) return NO_TEXTS;
  const present = new Map<string, string>();
  for (const [name, value] of texts) {
    if (value === undefined) return undefined;
    present.set(name, value);
  }
  return present;
}
