/**
 * The wire format of a queue's description: its attributes, tags and message counts. It may end with a byte of flags
 * and the fields that they announce, so a description must be the last part of its frame.
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { groupId } from "@kqueuey/base";
import type { FifoAttributes, JobCounts, QueueAttributes, QueueView, Texts } from "@kqueuey/queue";
import { decodeJobAttributes, encodeJobAttributes, queueId } from "@kqueuey/queue";
import { decodeJobCounts, encodeJobCounts } from "./jobs.ts";

const SEALED = 1;
/** This flag and the next one are set only from feature level 5 on. */
const JOB_ATTRIBUTES = 2;
const JOB_COUNTS = 4;
const TEXTS_MAX = 64;
/** The largest 32-bit duration, 49.7 days. Longer ones are clamped, as they are in the native API. */
const LONGEST_MS = 0xffff_ffff;
/** A deduplication scope is encoded as its position in this list. Position 0 means a standard queue. */
const FIFO_KINDS: readonly (FifoAttributes["deduplicationScope"] | undefined)[] = [
  undefined,
  "queue",
  "messageGroup",
];

/** Encodes a queue's description. */
export function encodeView(writer: ByteWriter, view: QueueView, counts?: JobCounts): void {
  const { attributes } = view;
  writer.u48(view.id);
  writer.text(view.name);
  writer.u32(view.placement);
  writer.u32(attributes.visibilityTimeoutMs);
  writer.u32(Math.min(attributes.delayMs, LONGEST_MS));
  writer.u32(Math.min(attributes.retentionMs, LONGEST_MS));
  writer.u32(attributes.maximumMessageBytes);
  writer.u32(attributes.receiveWaitMs);
  writer.u48(attributes.deadLetter?.queueId ?? 0);
  writer.u16(attributes.deadLetter?.group ?? 0);
  writer.u16(attributes.deadLetter?.maximumReceives ?? 0);
  writer.u8(FIFO_KINDS.indexOf(attributes.fifo?.deduplicationScope));
  writer.u8(attributes.fifo?.contentBasedDeduplication === true ? 1 : 0);
  writer.u32(attributes.fairness?.inFlightMin ?? 0);
  writer.u8(attributes.fairness?.inFlightPercent ?? 0);
  encodeTexts(writer, view.extra);
  encodeTexts(writer, view.tags);
  writer.u48(view.createdAtMs);
  writer.u48(view.modifiedAtMs);
  writer.u48(view.available);
  writer.u48(view.inFlight);
  writer.u48(view.delayed);
  writer.u48(view.outbox);
  writer.u32(view.noisyGroups);
  writer.u48(view.availableQuiet);
  const flags =
    (view.isSealed === true ? SEALED : 0) |
    (attributes.jobs === undefined ? 0 : JOB_ATTRIBUTES) |
    (counts === undefined ? 0 : JOB_COUNTS);
  if (flags !== 0) writer.u8(flags);
  if (attributes.jobs !== undefined) encodeJobAttributes(writer, attributes.jobs);
  if (counts !== undefined) encodeJobCounts(writer, counts);
}

/** Decodes a queue's description. Returns undefined if the bytes are malformed. */
export function decodeView(
  reader: ByteReader,
): { readonly view: QueueView; readonly jobCounts?: JobCounts } | undefined {
  const id = reader.u48();
  const name = reader.text();
  const placement = reader.u32();
  const attributes = decodeAttributes(reader);
  const extra = decodeTexts(reader);
  const tags = decodeTexts(reader);
  const createdAtMs = reader.u48();
  const modifiedAtMs = reader.u48();
  const available = reader.u48();
  const inFlight = reader.u48();
  const delayed = reader.u48();
  const outbox = reader.u48();
  const noisyGroups = reader.u32();
  const availableQuiet = reader.u48();
  const flags = reader.remaining > 0 ? readFlags(reader) : 0;
  const jobs = (flags & JOB_ATTRIBUTES) === 0 ? undefined : decodeJobAttributes(reader);
  const jobCounts = (flags & JOB_COUNTS) === 0 ? undefined : decodeJobCounts(reader);
  if (!reader.ok || id === 0) return undefined;
  const view: QueueView = {
    ...((flags & SEALED) !== 0 && { isSealed: true }),
    id: queueId(id),
    name,
    placement,
    attributes: jobs === undefined ? attributes : { jobs, ...attributes },
    extra,
    tags,
    createdAtMs,
    modifiedAtMs,
    available,
    inFlight,
    delayed,
    outbox,
    noisyGroups,
    availableQuiet,
  };
  return jobCounts === undefined ? { view } : { view, jobCounts };
}

function readFlags(reader: ByteReader): number {
  const flags = reader.u8();
  if (flags === 0 || flags > (SEALED | JOB_ATTRIBUTES | JOB_COUNTS)) reader.fail();
  return flags;
}

function decodeAttributes(reader: ByteReader): QueueAttributes {
  const visibilityTimeoutMs = reader.u32();
  const delayMs = reader.u32();
  const retentionMs = reader.u32();
  const maximumMessageBytes = reader.u32();
  const receiveWaitMs = reader.u32();
  const target = reader.u48();
  const group = groupId(reader.u16());
  const maximumReceives = reader.u16();
  const deduplicationScope = FIFO_KINDS[reader.u8()];
  const contentBasedDeduplication = reader.u8() === 1;
  const inFlightMin = reader.u32();
  const inFlightPercent = reader.u8();
  return {
    visibilityTimeoutMs,
    delayMs,
    retentionMs,
    maximumMessageBytes,
    receiveWaitMs,
    deadLetter: target === 0 ? undefined : { queueId: queueId(target), group, maximumReceives },
    fifo:
      deduplicationScope === undefined
        ? undefined
        : { deduplicationScope, contentBasedDeduplication },
    fairness: inFlightMin === 0 ? undefined : { inFlightMin, inFlightPercent },
  };
}

function encodeTexts(writer: ByteWriter, texts: Texts): void {
  writer.u16(texts.size);
  for (const [name, value] of texts) {
    writer.text(name);
    writer.text(value);
  }
}

function decodeTexts(reader: ByteReader): Texts {
  const texts = new Map<string, string>();
  const count = reader.u16();
  if (count > TEXTS_MAX) reader.fail();
  for (let i = 0; i < count && reader.ok; i++) texts.set(reader.text(), reader.text());
  return texts;
}
