/** Decodes the commands of feature levels 3 and 4 for the auditor, independently of the state machine's decoders. */

import { type ByteReader, must, toHex } from "@kqueuey/base";
import type { AttributeChanges, TextsByName } from "./attribute-reader.ts";
import { readAttributes, readTexts } from "./attribute-reader.ts";
import type { AuditedRecord } from "./body-record.ts";
import { choose, readShippedJob, type ShippedJob } from "./jobs/job-commands.ts";
import type { LocatedBody } from "./located-body.ts";
import {
  type Matches,
  namesTopic,
  readCopies,
  readIds,
  readMatches,
  type ShippedCopy,
} from "./topics/topic-commands.ts";
import { RECALL_REASONS } from "./topics/topic-model.ts";

/** Copies a version of a queue from group 0 to the queue's data group. */
export interface SyncQueue {
  readonly kind: "syncQueue";
  readonly version: number;
  /** Undefined deletes the queue. */
  readonly wanted: Definition | undefined;
}

/** The state to which a `syncQueue` brings a queue or a partition. */
export interface Definition {
  readonly attributes: AttributeChanges;
  readonly texts: TextsByName;
  readonly isTopic: boolean;
  /** Counts all purges of the queue so far. */
  readonly purges: number;
  readonly isPaused: boolean;
  readonly partition?: {
    readonly parent: number;
    readonly firstNumber: number;
    readonly isSealed: boolean;
    readonly keepsGroups: boolean;
  };
}

/** Begins a new generation of partitions. */
export interface PartitionQueue {
  readonly kind: "partitionQueue";
  readonly count: number;
  readonly narrowsDeduplication: boolean;
  readonly isByGroup: boolean;
}

/** A message in an outbox, and the queue to which it is addressed. */
export interface OutboxItem {
  readonly queue: number;
  readonly sequence: number;
  readonly target: number;
}

/** Up to `count` copies or follow-up messages from the head of a lane. */
export interface LaneRange {
  readonly source: number;
  readonly lane: number;
  readonly count: number;
}

/** A message as it arrives from another Raft group. */
export interface Envelope extends LocatedBody {
  readonly target: number;
  readonly isFifo: boolean;
  readonly originQueue: number;
  readonly originSequence: number;
  /** The source queue of a dead letter, or 0. */
  readonly source: number;
  readonly count: number;
  readonly ageMs: number;
  /** The hash of the message group id in hex, or "" if the message has no group. */
  readonly group: string;
  readonly failure: string;
  readonly job: ShippedJob | undefined;
  readonly isRetry: boolean;
  /** Set for a follow-up message to a topic. */
  readonly publish: Matches | undefined;
}

/** Identifies a shipment by the other group and its number between the two groups. */
interface ShipmentId {
  readonly group: number;
  readonly number: number;
}

/** One step of a transfer between two Raft groups. */
export type TransferCommand =
  | (ShipmentId & {
      readonly step: "ship";
      readonly items: readonly OutboxItem[];
      readonly runs: readonly LaneRange[];
    })
  | (ShipmentId & {
      readonly step: "deliver";
      readonly envelopes: readonly Envelope[];
      readonly copies: readonly ShippedCopy[];
    })
  | (ShipmentId & { readonly step: "settle"; readonly results: Uint8Array })
  | {
      readonly step: "reportRoom";
      readonly source: number;
      readonly target: number;
      readonly room: number;
    }
  | {
      readonly step: "recall";
      readonly reason: (typeof RECALL_REASONS)[number];
      /** Whether copies pass to their dead-letter lanes. */
      readonly deadLetters: boolean;
      readonly items: readonly OutboxItem[];
    };

/** The fields of a decoded command. */
export type GroupCommand =
  | SyncQueue
  | (TransferCommand & { readonly kind: "transfer" })
  | { readonly kind: "confirmSync"; readonly version: number }
  | PartitionQueue
  /** Deletes a drained partition in its own group. */
  | { readonly kind: "retirePartition" }
  /** Records in group 0 that sends may skip a partition. */
  | { readonly kind: "quietPartition" }
  /** Marks a partition as drained in group 0. */
  | { readonly kind: "finishPartition" }
  /** Removes a deleted partition from the list in group 0. */
  | { readonly kind: "removePartition" }
  /** A new layout, or the start or end of a backup's hold. */
  | { readonly kind: "noQueueChange" };

const IS_FIFO = 2;
const HAS_GROUP = 4;
const HAS_JOB = 8;
const IS_RETRY = 16;
const IS_PUBLISH = 64;
const KEY_BYTES = 16;
const SYNC_FORM = { deletion: 0, partition: 2, retirement: 3 };
const DRAIN_STEPS = ["quietPartition", "finishPartition", "removePartition"] as const;
const DEAD_LETTERS = 128;

/** Returns undefined if the kind does not belong to these levels. `readBody` reads a body record from `reader`. */
export function readGroupCommand(
  kind: number,
  reader: ByteReader,
  readBody: () => AuditedRecord,
): GroupCommand | undefined {
  switch (kind) {
    case 25:
    case 32:
    case 33:
    case 104:
      return { kind: "noQueueChange" };
    case 26:
      return readSync(reader);
    case 27:
      return { kind: "confirmSync", version: reader.u48() };
    case 28:
      return {
        kind: "transfer",
        step: "ship",
        ...readShipmentId(reader),
        items: readItems(reader),
        runs: readRuns(reader),
      };
    case 29: {
      const id = readShipmentId(reader);
      return {
        kind: "transfer",
        step: "deliver",
        ...id,
        envelopes: readEnvelopes(reader, readBody),
        copies: readCopies(reader, readBody),
      };
    }
    case 30: {
      const id = readShipmentId(reader);
      return { kind: "transfer", step: "settle", ...id, results: reader.raw(reader.u16()) };
    }
    case 31: {
      const byte = reader.u8();
      const reason = must(RECALL_REASONS[byte % DEAD_LETTERS], "a known reason");
      const deadLetters = byte >= DEAD_LETTERS;
      return { kind: "transfer", step: "recall", reason, deadLetters, items: readItems(reader) };
    }
    case 35: {
      const [count, flags] = [reader.u8(), reader.u8()];
      return {
        kind: "partitionQueue",
        count,
        narrowsDeduplication: (flags & 1) !== 0,
        isByGroup: (flags & 2) !== 0,
      };
    }
    case 36:
      return { kind: choose(reader, DRAIN_STEPS) };
    case 62: {
      const [source, target, room] = [reader.u48(), reader.u48(), reader.u32()];
      return { kind: "transfer", step: "reportRoom", source, target, room };
    }
    default:
      return undefined;
  }
}

function readShipmentId(reader: ByteReader): ShipmentId {
  return { group: reader.u16(), number: reader.u48() };
}

function readItems(reader: ByteReader): OutboxItem[] {
  return Array.from({ length: reader.u16() }, () => ({
    queue: reader.u48(),
    sequence: reader.u48(),
    target: reader.u48(),
  }));
}

function readRuns(reader: ByteReader): LaneRange[] {
  return Array.from({ length: reader.remaining > 0 ? reader.u16() : 0 }, () => ({
    source: reader.u48(),
    lane: reader.u48(),
    count: reader.u16(),
  }));
}

/** Skips the positions of the shipment whose message was omitted. */
function readEnvelopes(reader: ByteReader, readBody: () => LocatedBody): Envelope[] {
  const envelopes: Envelope[] = [];
  for (let left = reader.u16(); left > 0 && reader.ok; left--) {
    const flags = reader.u8();
    if (flags === 0) continue;
    const [target, originQueue, originSequence] = [reader.u48(), reader.u48(), reader.u48()];
    const [source, count] = [reader.u48(), reader.u32()];
    // Skip the time of the first receive, which no rule depends on.
    reader.skip(6);
    const ageMs = reader.u48();
    const group = (flags & HAS_GROUP) === 0 ? "" : toHex(reader.raw(KEY_BYTES));
    const kind = { isFifo: (flags & IS_FIFO) !== 0, isRetry: (flags & IS_RETRY) !== 0 };
    const route = { target, originQueue, originSequence, source, ...kind };
    const failure = reader.text();
    const job = (flags & HAS_JOB) === 0 ? undefined : readShippedJob(reader);
    const publish = (flags & IS_PUBLISH) === 0 ? undefined : readMatches(reader);
    envelopes.push({ ...route, count, ageMs, group, failure, job, publish, ...readBody() });
  }
  return envelopes;
}

function readSync(reader: ByteReader): GroupCommand {
  const version = reader.u48();
  // The model remembers every deleted queue, so it skips the bound on the ids that may still be created.
  reader.skip(6);
  const form = reader.u8();
  if (form === SYNC_FORM.retirement) return { kind: "retirePartition" };
  if (form === SYNC_FORM.deletion) return { kind: "syncQueue", version, wanted: undefined };
  reader.skip(4);
  const isTopic = namesTopic(reader.text());
  const attributes = readAttributes(reader);
  const texts = readTexts(reader);
  readTexts(reader);
  // Skip the times of creation, modification and pausing.
  reader.skip(12);
  const isPaused = reader.u8() === 1;
  if (isPaused) reader.skip(6);
  const wanted = { attributes, texts, isTopic, isPaused, purges: reader.u48() };
  // Skip the two lists of subscriptions, which only decide which counters a topic shows.
  for (let lists = isTopic ? 2 : 0; lists > 0; lists--) readIds(reader);
  if (form !== SYNC_FORM.partition) return { kind: "syncQueue", version, wanted };
  const [parent, firstNumber] = [reader.u48(), reader.u48()];
  // Skip the offset of the counters after a restore.
  reader.skip(6);
  const seal = reader.u8();
  const partition = { parent, firstNumber, isSealed: seal > 0, keepsGroups: seal === 2 };
  return { kind: "syncQueue", version, wanted: { partition, ...wanted } };
}
