/** Decodes queue attributes for the auditor, independently of the state machine's decoders. */
import type { ByteReader } from "@kqueuey/base";
import { type JobAttributes, readJobAttributes } from "./jobs/job-attributes.ts";

/** The attribute changes in a command. Numeric attributes are keyed by name. */
export interface AttributeChanges {
  readonly numbers: ReadonlyMap<string, number>;
  /** "keep" means that the command does not change the policy. */
  readonly deadLetter: DeadLetterPolicy | "none" | "keep";
  /** The deduplication scope of a FIFO queue; undefined if the command does not set it. */
  readonly deduplicationScope: DeduplicationScope | undefined;
  /** Undefined if the command does not set it. */
  readonly fairness: FairnessSettings | undefined;
  /** Absent if the command sets no job attribute. */
  readonly jobs?: Partial<JobAttributes>;
}

/** String attributes by name. An undefined value means that the attribute is unset. */
export type TextsByName = ReadonlyMap<string, string | undefined>;

/** Whether deduplication ids apply to the whole queue or to one message group. */
export type DeduplicationScope = "queue" | "messageGroup";

/** The thresholds above which a message group of a standard queue counts as noisy. */
export interface FairnessSettings {
  readonly inFlightMin: number;
  readonly inFlightPercent: number;
}

/** The dead-letter queue of a queue, and the receive count at which messages move there. */
export interface DeadLetterPolicy {
  readonly queueId: number;
  readonly group: number;
  readonly maximumReceives: number;
}

/** The longest retention period, which stands for no retention from feature level 10. */
export const LONGEST_RETENTION_MS: number = 730 * 86_400_000;

/** The tag that precedes fairness settings, in the byte where a FIFO queue has its flags. */
const FAIRNESS = 4;
/** Takes the place of the mask if job attributes precede it. */
const JOBS_FIRST = 0x60;
const NUMBERS = [
  "visibilityTimeoutMs",
  "delayMs",
  "retentionMs",
  "maximumMessageBytes",
  "receiveWaitMs",
] as const;

/** Decodes the attributes that a command sets. */
export function readAttributes(reader: ByteReader): AttributeChanges {
  const mask = reader.u8();
  if (mask === JOBS_FIRST) return { jobs: readJobAttributes(reader), ...readAttributes(reader) };
  const numbers = new Map<string, number>();
  NUMBERS.forEach((name, bit) => {
    if ((mask & (1 << bit)) !== 0) numbers.set(name, longMs(reader.u32()));
  });
  const deadLetter = readPolicy(mask, reader);
  const isOfOneKind = (mask & (4 << NUMBERS.length)) !== 0;
  const bits = isOfOneKind ? reader.u8() : undefined;
  if (bits === FAIRNESS) {
    const fairness = { inFlightMin: reader.u32(), inFlightPercent: reader.u8() };
    return { numbers, deadLetter, deduplicationScope: undefined, fairness };
  }
  const deduplicationScope = bits === undefined ? undefined : scopeOf(bits);
  return { numbers, deadLetter, deduplicationScope, fairness: undefined };
}

/** Decodes string attributes or tags. */
export function readTexts(reader: ByteReader): TextsByName {
  const texts = new Map<string, string | undefined>();
  const count = reader.u16();
  for (let i = 0; i < count && reader.ok; i++) {
    const name = reader.text();
    texts.set(name, reader.u8() === 1 ? reader.text() : undefined);
  }
  return texts;
}

function readPolicy(mask: number, reader: ByteReader): AttributeChanges["deadLetter"] {
  if ((mask & (2 << NUMBERS.length)) !== 0) return "none";
  if ((mask & (1 << NUMBERS.length)) === 0) return "keep";
  const queueId = reader.u48();
  const group = reader.u16();
  return { queueId, group, maximumReceives: reader.u16() };
}

function scopeOf(bits: number): DeduplicationScope {
  return (bits & 1) === 0 ? "queue" : "messageGroup";
}

/** Decodes a duration: milliseconds, or seconds if the highest bit is set. */
export function longMs(word: number): number {
  return word < 0x8000_0000 ? word : (word - 0x8000_0000) * 1_000;
}
