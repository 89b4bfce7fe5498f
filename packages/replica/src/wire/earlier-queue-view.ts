/**
 * The wire format of a queue's description for nodes without the feature `level-6`. It may end with a byte of flags
 * and the fields that they announce, so a description must be the last part of its frame.
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { groupId } from "@kqueuey/base";
import type { FifoAttributes, JobCounts, QueueAttributes, QueueView } from "@kqueuey/queue";
import { decodeJobAttributes, encodeJobAttributes, queueId } from "@kqueuey/queue";
import { JOB_COUNTS } from "./jobs.ts";
import { TEXTS } from "./queue-view.ts";

const SEALED = 1;
/** This flag and the next one are set only from feature level 5 on. */
const HAS_JOB_ATTRIBUTES = 2;
const HAS_JOB_COUNTS = 4;
/** The largest 32-bit duration, 49.7 days. Longer ones are clamped, as they are in the native API. */
const LONGEST_MS = 0xffff_ffff;
/** A deduplication scope is encoded as its position in this list. Position 0 means a standard queue. */
const FIFO_KINDS: readonly (FifoAttributes["deduplicationScope"] | undefined)[] = [
  undefined,
  "queue",
  "messageGroup",
];

/** Encodes a queue's description. */
export function encodeEarlierView(writer: ByteWriter, view: QueueView, counts?: JobCounts): void {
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
  TEXTS.write(writer, view.extra);
  TEXTS.write(writer, view.tags);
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
    (attributes.jobs === undefined ? 0 : HAS_JOB_ATTRIBUTES) |
    (counts === undefined ? 0 : HAS_JOB_COUNTS);
  if (flags !== 0) writer.u8(flags);
  if (attributes.jobs !== undefined) encodeJobAttributes(writer, attributes.jobs);
  if (counts !== undefined) JOB_COUNTS.write(writer, counts);
}

/** Decodes a queue's description. Returns undefined if the bytes are malformed. */
export function decodeEarlierView(
  reader: ByteReader,
): { readonly view: QueueView; readonly jobCounts?: JobCounts } | undefined {
  const id = reader.u48();
  const name = reader.text();
  const placement = reader.u32();
  const attributes = decodeAttributes(reader);
  const extra = TEXTS.read(reader);
  const tags = TEXTS.read(reader);
  const createdAtMs = reader.u48();
  const modifiedAtMs = reader.u48();
  const available = reader.u48();
  const inFlight = reader.u48();
  const delayed = reader.u48();
  const outbox = reader.u48();
  const noisyGroups = reader.u32();
  const availableQuiet = reader.u48();
  const flags = reader.remaining > 0 ? readFlags(reader) : 0;
  const jobs = (flags & HAS_JOB_ATTRIBUTES) === 0 ? undefined : decodeJobAttributes(reader);
  const jobCounts = (flags & HAS_JOB_COUNTS) === 0 ? undefined : JOB_COUNTS.read(reader);
  if (!reader.ok || id === 0 || extra === undefined || tags === undefined) return undefined;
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
  if (flags === 0 || flags > (SEALED | HAS_JOB_ATTRIBUTES | HAS_JOB_COUNTS)) reader.fail();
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
