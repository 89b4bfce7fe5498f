/**
 * The two kinds of item in a history, and their decoders. recording.ts writes them. Both start with the id of their
 * message, so that a search can skip the rest. A worker and a stack trace are indexes into the texts of the chunk.
 *
 *     both    u16 length of the rest · u48 origin queue · u48 origin sequence · u48 cluster time · u48 wall-clock time
 *             varint receive count
 *     trace   varint stack trace · [varint worker]
 *     record  u53 position · varint sequence, or 0 if it is the origin sequence · u8 outcome and flags
 *             [u8 postponements · u8 interruptions] · u48 first receive
 *             varint run time + 1, or 0 · varint worker · text failure reason · optional job record
 *             for a copy with an envelope: u48 subscription · u48 sequence of the publish
 */

import { ByteReader } from "@kqueuey/base";
import type { EnvelopeOrigin } from "../envelopes/shown-record.ts";
import type { QueueId, Sequence } from "../ids.ts";
import { type Attempt, attemptOf } from "../messages/failed-attempts.ts";
import { decodeChoice, PRIORITIES, type Priority } from "../messages/message-options.ts";
import { decodeFlag } from "../queues/job-attributes.ts";

/** The ways in which a message leaves a queue. The order must not change, because the index is persisted. */
export const FINISH_OUTCOMES = ["done", "dead", "cancelled", "expired", "moved"] as const;
/** One of `FINISH_OUTCOMES`. */
export type FinishOutcome = (typeof FINISH_OUTCOMES)[number];

/** Added to the outcome if the message ended while it was in flight, from feature level 10. */
export const WAS_RUNNING = 64;
/** Added to the outcome if the numbers of postponements and interruptions follow it, from feature level 10. */
export const HAS_UNCOUNTED_RUNS = 128;

/** The position of a record is at least its wall-clock time multiplied by this number. */
export const POSITIONS_PER_MS = 1_024;

/** The fields that records and traces share. */
export interface HistoryItem {
  readonly originQueue: QueueId;
  readonly originSequence: Sequence;
  /** When the item was written, in cluster time and in wall-clock time. */
  readonly at: number;
  readonly wallMs: number;
  readonly receiveCount: number;
}

/** The stack trace of one attempt or, from feature level 10, the worker of a failed attempt. */
export interface HistoryTrace extends HistoryItem {
  readonly stack: string;
  /** If it is set, the item was written when the attempt failed, and `stack` is empty. */
  readonly worker?: string;
}

/** What a history keeps of a job record. */
export interface FinishedJob {
  readonly priority: Priority;
  readonly slot: string;
  readonly progress: string;
  readonly keepsResult: boolean;
  readonly attempts: readonly Attempt[];
}

/** A finished message, without its excerpt. A text that does not apply is empty. */
export interface HistoryRecord extends HistoryItem {
  /** It increases with every record. It follows the wall clock, so that it also orders the records of partitions. */
  readonly position: number;
  readonly sequence: number;
  readonly outcome: FinishOutcome;
  /** Set if the message was cancelled, or reached the end of its retention period, during an attempt. */
  readonly wasRunning?: true;
  /** The runs in this queue that used no attempt. Both are absent if there were none. */
  readonly postponements?: number;
  readonly interruptions?: number;
  readonly firstReceivedMs: number;
  readonly runMs: number | undefined;
  readonly worker: string;
  readonly failure: string;
  readonly job: FinishedJob | undefined;
}

/** Selects items by the id of their message. */
export type IdFilter = (originQueue: number, originSequence: number) => boolean;

/** Calls `visit` with a reader over each selected item, oldest first. Returns false if the bytes are malformed. */
export function scanItems(
  bytes: Uint8Array,
  isSelected: IdFilter,
  visit: (item: ByteReader, index: number) => void,
): boolean {
  const reader = new ByteReader(bytes);
  for (let index = 0; reader.remaining > 0; index++) {
    const length = reader.u16();
    const start = reader.position;
    const isWanted = isSelected(reader.u48(), reader.u48());
    reader.skip(length - 12);
    if (!isWanted || !reader.ok) continue;
    const item = new ByteReader(bytes, start, start + length);
    visit(item, index);
    if (!item.ok || item.remaining > 0) return false;
  }
  return reader.ok;
}

/** Decodes a trace. In both decoders, invalid fields fail the reader. */
export function readTrace(reader: ByteReader, texts: readonly string[]): HistoryTrace {
  const item = readItem(reader);
  const trace = { stack: readText(reader, texts), ...item };
  return reader.remaining === 0 ? trace : { worker: readText(reader, texts), ...trace };
}

/** Decodes a record. */
export function readRecord(reader: ByteReader, texts: readonly string[]): HistoryRecord {
  const record = readFields(reader, texts);
  readEnvelope(reader, record);
  return record;
}

/** Decodes a record, and returns the origin of its message's envelope. */
export function readRecordEnvelope(
  reader: ByteReader,
  texts: readonly string[],
): EnvelopeOrigin | undefined {
  return readEnvelope(reader, readFields(reader, texts));
}

function readEnvelope(reader: ByteReader, item: HistoryItem): EnvelopeOrigin | undefined {
  if (reader.remaining === 0) return undefined;
  const envelope = { topic: item.originQueue, subscription: reader.u48(), sequence: reader.u48() };
  if (envelope.sequence === 0) reader.fail();
  return envelope;
}

function readFields(reader: ByteReader, texts: readonly string[]): HistoryRecord {
  const item = readItem(reader);
  const position = reader.u53();
  const sequence = reader.varint() || item.originSequence;
  const ending = readEnding(reader);
  return {
    position,
    sequence,
    firstReceivedMs: reader.u48(),
    runMs: readRunMs(reader),
    worker: readText(reader, texts),
    failure: reader.text(),
    job: decodeFlag(reader) ? readJob(reader) : undefined,
    ...item,
    ...ending,
  };
}

function readEnding(
  reader: ByteReader,
): Pick<HistoryRecord, "outcome" | "wasRunning" | "postponements" | "interruptions"> {
  const byte = reader.u8();
  const outcome = FINISH_OUTCOMES[byte & ~(WAS_RUNNING | HAS_UNCOUNTED_RUNS)];
  if (outcome === undefined) reader.fail();
  return {
    outcome: outcome ?? "done",
    ...((byte & WAS_RUNNING) !== 0 && { wasRunning: true }),
    ...((byte & HAS_UNCOUNTED_RUNS) !== 0 && {
      postponements: reader.u8(),
      interruptions: reader.u8(),
    }),
  };
}

function readItem(reader: ByteReader): HistoryItem {
  const originQueue = reader.u48() as QueueId;
  const originSequence = reader.u48() as Sequence;
  if (originQueue === 0 || originSequence === 0) reader.fail();
  const [at, wallMs, receiveCount] = [reader.u48(), reader.u48(), reader.varint()];
  return { originQueue, originSequence, at, wallMs, receiveCount };
}

function readRunMs(reader: ByteReader): number | undefined {
  const stored = reader.varint();
  return stored === 0 ? undefined : stored - 1;
}

function readText(reader: ByteReader, texts: readonly string[]): string {
  const text = texts[reader.varint()];
  if (text === undefined) reader.fail();
  return text ?? "";
}

function readJob(reader: ByteReader): FinishedJob {
  return {
    priority: decodeChoice(reader, PRIORITIES),
    slot: reader.text(),
    progress: reader.text(),
    keepsResult: decodeFlag(reader),
    attempts: Array.from({ length: reader.u8() }, () =>
      attemptOf(reader.u32(), reader.u48(), reader.text()),
    ),
  };
}
