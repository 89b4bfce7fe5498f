/** The records that job control keeps in a queue's tables: the buckets of message groups, results and schedules. */
import { type ByteReader, type ByteWriter, encodeUtf8 } from "@kqueuey/base";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import { sequence as asSequence, queueId } from "../../format/ids.ts";
import { RESULT_BYTES_MAX } from "../../format/limits.ts";
import { decodeShortText } from "../../format/messages/job-record.ts";
import { decodeOwner } from "../../format/messages/message-options.ts";
import {
  decodeScheduleDefinition,
  decodeScheduleName,
} from "../../format/schedules/schedule-commands.ts";
import { KEY_BYTES, type Key } from "../dedup/key-index.ts";
import type { Bucket } from "../limits/rate-bucket.ts";
import { PREVIOUS_MESSAGES, type PreviousMessage } from "../schedules/run-records.ts";
import { NOT_SET, type Timer } from "../timers/timer-heap.ts";
import type { RecordChunk, TableRecord } from "../units/record-table.ts";

/** The estimated memory of a record, apart from its texts and bytes. */
const RECORD_BYTES = 256;

/** The fields that the table and the timer heap of a record own. */
abstract class TimedRecord implements Timer {
  dueAt = 0;
  position: number = NOT_SET;
  chunk: RecordChunk | undefined = undefined;
}

/** Packs a group key into a string, for use as the key of a map. */
export function keyText(key: Key): string {
  const [a, b, c, d] = [key[0] ?? 0, key[1] ?? 0, key[2] ?? 0, key[3] ?? 0];
  // Each argument is truncated to its low 16 bits.
  return String.fromCharCode(a, a >>> 16, b, b >>> 16, c, c >>> 16, d, d >>> 16);
}

/** The token bucket and the hold of a message group. It outlives the group's messages until it has no effect. */
export class GroupBucket extends TimedRecord implements TableRecord<string>, Bucket {
  readonly key: string;
  readonly bytes: number = RECORD_BYTES;
  fullAtUs = 0;
  takenAt = 0;
  /** The group gets no lease before this cluster time. */
  heldUntil = 0;

  /** `key` is the `keyText` of the group. */
  constructor(key: string) {
    super();
    this.key = key;
  }

  /** The cluster time from which the record has no effect. */
  get idleAt(): number {
    return Math.max(Math.ceil(this.fullAtUs / 1_000), this.heldUntil);
  }

  encode(writer: ByteWriter): void {
    for (let at = 0; at < this.key.length; at++) writer.u16(this.key.charCodeAt(at));
    writer.u53(this.fullAtUs);
    writer.u48(this.takenAt);
    writer.u48(this.heldUntil);
  }
}

/** Reads a `GroupBucket`. */
export function decodeGroupBucket(reader: ByteReader): GroupBucket {
  const codes = Array.from({ length: KEY_BYTES / 2 }, () => reader.u16());
  const bucket = new GroupBucket(String.fromCharCode(...codes));
  bucket.fullAtUs = reader.u53();
  bucket.takenAt = reader.u48();
  bucket.heldUntil = reader.u48();
  return bucket;
}

/** How a message can end. The order must not change, because the index is persisted. */
export const ENDINGS = ["done", "dead", "cancelled", "expired"] as const;
/** One of `ENDINGS`. */
export type Ending = (typeof ENDINGS)[number];

/** What is kept of a message that has ended. */
export interface Result {
  readonly status: Ending;
  readonly value: Uint8Array;
  readonly progress: string;
  readonly failure: string;
  readonly owner?: string | undefined;
}

/** Added to the index of the status if the owner follows. */
const HAS_OWNER = 128;

/** A message's sequence number, or its id in hex if it was sent to another partition of the queue. */
export type ResultKey = number | string;

/** Takes the place of the sequence number in a record whose key is an id, which then follows with its origin. */
const KEY_IS_ID = 0;

/** The result of a message. It is kept until `dueAt`. */
export class ResultRecord extends TimedRecord implements TableRecord<ResultKey> {
  readonly key: ResultKey;
  readonly bytes: number;
  readonly result: Result;
  /** If the key is an id, the two numbers from which that id is derived. */
  readonly origin: StoredMessage | undefined;

  constructor(key: ResultKey, result: Result, origin: StoredMessage | undefined) {
    super();
    this.origin = origin;
    this.key = key;
    this.result = result;
    const texts = encodeUtf8(result.progress + result.failure + (result.owner ?? "")).length;
    this.bytes = RECORD_BYTES + result.value.length + texts;
  }

  encode(writer: ByteWriter): void {
    writer.u48(typeof this.key === "number" ? this.key : KEY_IS_ID);
    if (typeof this.key === "string") writer.text(this.key);
    if (this.origin !== undefined) {
      writer.u48(this.origin.queueId);
      writer.u48(this.origin.sequence);
    }
    const { status, owner } = this.result;
    writer.u8(ENDINGS.indexOf(status) + (owner === undefined ? 0 : HAS_OWNER));
    if (owner !== undefined) writer.text(owner);
    writer.blob(this.result.value);
    writer.text(this.result.progress);
    writer.text(this.result.failure);
    writer.u48(this.dueAt);
  }
}

/** Reads a `ResultRecord`. */
export function decodeResultRecord(reader: ByteReader): ResultRecord {
  const sequence = reader.u48();
  const key = sequence === KEY_IS_ID ? reader.text() : sequence;
  const origin = sequence === KEY_IS_ID ? decodeOrigin(reader) : undefined;
  const first = reader.u8();
  const status = ENDINGS[first % HAS_OWNER];
  if (status === undefined) reader.fail();
  const result = {
    status: status ?? "done",
    owner: first < HAS_OWNER ? undefined : decodeOwner(reader),
    value: new Uint8Array(reader.blob()),
    progress: decodeShortText(reader),
    failure: decodeShortText(reader),
  };
  const record = new ResultRecord(key, result, origin);
  record.dueAt = reader.u48();
  if (record.result.value.length > RESULT_BYTES_MAX) reader.fail();
  return record;
}

function decodeOrigin(reader: ByteReader): StoredMessage | undefined {
  const [id, number] = [reader.u48(), reader.u48()];
  if (id > 0 && number > 0) return { queueId: queueId(id), sequence: asSequence(number) };
  reader.fail();
  return undefined;
}

/** How far a schedule has run. Times are in wall-clock ms. */
export interface ScheduleProgress {
  /** Changes with the definition and with a pause, so that a tick that the leader proposed before is rejected. */
  readonly version: number;
  readonly isPaused: boolean;
  /** When the timing was set or the schedule was resumed. The first tick is the first one after this time. */
  readonly fromMs: number;
  /** 0 until the leader has planned the first tick. */
  readonly nextTickMs: number;
  /** The last tick that sent a message, or 0. */
  readonly lastTickMs: number;
  /** The sequence number of the last message, or 0. */
  readonly lastSequence: number;
  /** The queue or partition that stored the last message. Only the registry in group 0 records it. */
  readonly lastPartition?: number;
  /** The messages before the last one that a tick must not overlap either, because a manual run has followed them. */
  readonly earlier?: readonly PreviousMessage[];
  /** When the last message was sent if a manual run sent it, and otherwise 0. */
  readonly manualRunMs?: number;
}

/** The flags of a stored schedule. */
const IS_PAUSED = 1;
const HAS_PARTITION = 2;
const HAS_MANUAL_RUN = 4;

/** A schedule, whose `key` is its name. */
export class ScheduleRecord extends TimedRecord implements TableRecord<string> {
  readonly key: string;
  readonly bytes: number;
  /** The encoded `ScheduleDefinition`. */
  readonly definition: Uint8Array;
  progress: ScheduleProgress;

  constructor(name: string, definition: Uint8Array, progress: ScheduleProgress) {
    super();
    this.key = name;
    this.definition = new Uint8Array(definition);
    this.bytes = RECORD_BYTES + definition.length;
    this.progress = progress;
  }

  encode(writer: ByteWriter): void {
    const { progress } = this;
    writer.text(this.key);
    writer.blob(this.definition);
    writer.u48(progress.version);
    const { isPaused, lastPartition, earlier = [], manualRunMs = 0 } = progress;
    const hasManualRun = manualRunMs > 0 || earlier.length > 0;
    writer.u8(
      (isPaused ? IS_PAUSED : 0) |
        (lastPartition === undefined ? 0 : HAS_PARTITION) |
        (hasManualRun ? HAS_MANUAL_RUN : 0),
    );
    writer.u48(progress.fromMs);
    writer.u48(progress.nextTickMs);
    writer.u48(progress.lastTickMs);
    writer.u48(progress.lastSequence);
    if (lastPartition !== undefined) writer.u48(lastPartition);
    if (!hasManualRun) return;
    writer.u48(manualRunMs);
    PREVIOUS_MESSAGES.write(writer, earlier);
  }
}

/** Reads a `ScheduleRecord`. */
export function decodeScheduleRecord(reader: ByteReader): ScheduleRecord {
  const [name, definition] = [decodeScheduleName(reader), reader.blob()];
  const [version, flags] = [reader.u48(), reader.u8()];
  if (flags > (IS_PAUSED | HAS_PARTITION | HAS_MANUAL_RUN)) reader.fail();
  const record = new ScheduleRecord(name, definition, {
    version,
    isPaused: (flags & IS_PAUSED) !== 0,
    fromMs: reader.u48(),
    nextTickMs: reader.u48(),
    lastTickMs: reader.u48(),
    lastSequence: reader.u48(),
    ...((flags & HAS_PARTITION) !== 0 && { lastPartition: reader.u48() }),
    ...((flags & HAS_MANUAL_RUN) !== 0 && {
      manualRunMs: reader.u48(),
      earlier: PREVIOUS_MESSAGES.read(reader) ?? [],
    }),
  });
  if (decodeScheduleDefinition(record.definition) === undefined) reader.fail();
  return record;
}
