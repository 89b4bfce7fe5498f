/**
 * The table with which a `deliver` ends if its shipment has copies of published messages. It has the body of each
 * message once, and a row of a fixed size for each copy, which is decoded without an allocation.
 *
 *     table    u16 count · published messages · u16 count · rows, by ascending position · [u16 count · failures]
 *              [u48 source queue, or 0, for each failure]
 *     message  u8 flags · u48 topic · u48 sequence · u48 age · [16 bytes group key] · body record
 *     row      u16 position in the shipment · u16 index of the message · u48 target queue
 *              u16 distance, plus 32,768 for a dead letter and 16,384 more if that is raw
 *              u48 subscription, or 0 for a raw copy that is not a dead letter
 *     failure  u16 position · text
 *
 * A failure gives the reason of the copies from its position up to that of the next failure, so the dead letters of a
 * lane share one text. Failures need feature level 7. A source applies to the same copies, and needs level 10.
 */

import { type ByteReader, type ByteWriter, type Crc32, encodeUtf8 } from "@kqueuey/base";
import type { Notification } from "../envelopes/notification.ts";
import { ID_END } from "../ids.ts";
import type { Key } from "../keys.ts";
import { KEY_WORDS } from "../keys.ts";
import { FAILURE_BYTES_MAX } from "../limits.ts";
import { appendWithPublishId, walkBodyRecord } from "../messages/body-record.ts";
import type { UndeliverableCause } from "../topics/undeliverable-cause.ts";

const FIFO = 1;
const GROUPED = 2;
const DEAD_LETTER = 0x8000;
const RAW_DEAD_LETTER = 0x4000;
const ROW_BYTES = 18;

/** The members of an `Envelope` that the table stores. */
export interface CopyFields {
  readonly target: number;
  /** Whether the target must be a FIFO queue. For a copy, it says whether the target may be one. */
  readonly isFifo: boolean;
  /** With `originSequence`, where the message was first enqueued. Its id is derived from the two. */
  readonly originQueue: number;
  readonly originSequence: number;
  /** The time since the message was enqueued. It is a duration because each Raft group has its own cluster time. */
  readonly ageMs: number;
  readonly groupKey: Key | undefined;
  /** Set for a copy that leaves its topic. Its publish has the sequence number `originSequence - distance`. */
  readonly copy?:
    | {
        readonly distance: number;
        readonly isDeadLetter: boolean;
        /** The cause of a dead letter. The table stores only the failure reason that the courier derives from it. */
        readonly cause?: UndeliverableCause | undefined;
        /** The subscription of a dead letter that has no notification. */
        readonly subscription?: number | undefined;
        /** The queue to which a dead letter belongs, if a redrive may return it there without its subscription. */
        readonly source?: number | undefined;
      }
    | undefined;
  /** Set for a message that is received in an SNS envelope. */
  readonly notification?: Notification | undefined;
}

interface MessageToWrite {
  readonly envelope: CopyFields & { readonly failure: string };
  readonly record: Uint8Array;
}

/** A published message of the table, with the location of its body record in the reader's bytes. */
export interface SharedMessage extends Pick<CopyFields, "isFifo" | "ageMs" | "groupKey"> {
  readonly topic: number;
  readonly sequence: number;
  readonly offset: number;
  readonly length: number;
}

/** A decoded table. The rows share memory with the reader. */
export interface CopyTable {
  readonly messages: readonly SharedMessage[];
  readonly rows: Uint8Array;
  /** The failure reasons, by the position of the first copy to which each applies. */
  readonly failures: ReadonlyMap<number, string> | undefined;
  /** The queues to which dead letters belong, by the positions of `failures`. */
  readonly sources: ReadonlyMap<number, number> | undefined;
}

/** A cursor over the rows of a table. It decodes only the fields that are read. */
export class CopyRow {
  readonly #view: DataView;
  readonly #end: number;
  readonly #failures: CopyTable["failures"];
  readonly #sources: CopyTable["sources"];
  #at = -ROW_BYTES;
  #failure = "";
  #source = 0;

  constructor({ rows, failures, sources }: CopyTable) {
    this.#view = new DataView(rows.buffer, rows.byteOffset, rows.length);
    this.#end = rows.length;
    this.#failures = failures;
    this.#sources = sources;
  }

  /** Moves to the next row, or returns false at the end. */
  next(): boolean {
    this.#at += ROW_BYTES;
    if (this.#at + ROW_BYTES > this.#end) return false;
    this.#failure = this.#failures?.get(this.position) ?? this.#failure;
    this.#source = this.#sources?.get(this.position) ?? this.#source;
    return true;
  }

  /** The failure reason, or "" if there is none. */
  get failure(): string {
    return this.#failure;
  }

  /** The queue to which a dead letter belongs, or 0 if only its subscription says so. */
  get source(): number {
    return this.#source;
  }

  get position(): number {
    return this.#view.getUint16(this.#at, true);
  }

  get index(): number {
    return this.#view.getUint16(this.#at + 2, true);
  }

  get target(): number {
    return this.#u48(this.#at + 4);
  }

  get distance(): number {
    return this.#view.getUint16(this.#at + 10, true) & ~(DEAD_LETTER | RAW_DEAD_LETTER);
  }

  get isDeadLetter(): boolean {
    return this.#view.getUint16(this.#at + 10, true) >= DEAD_LETTER;
  }

  get hasEnvelope(): boolean {
    return (
      this.subscription !== 0 && (this.#view.getUint16(this.#at + 10, true) & RAW_DEAD_LETTER) === 0
    );
  }

  get subscription(): number {
    return this.#u48(this.#at + 12);
  }

  /** A small id stays a small integer, which is a faster key of a map than the result of a multiplication. */
  #u48(at: number): number {
    const low = this.#view.getUint32(at, true);
    const high = this.#view.getUint16(at + 4, true);
    return high === 0 ? low : low + high * 0x1_0000_0000;
  }
}

/** Appends the table for the copies among the messages of a shipment. It writes nothing if there are none. */
export function writeCopyTable(
  writer: ByteWriter,
  messages: readonly (MessageToWrite | undefined)[],
  crc32?: Crc32,
): void {
  const { distinct, indexes } = findDistinct(messages);
  if (distinct.length === 0) return;
  writer.u16(distinct.length);
  for (const { envelope, record } of distinct) {
    writer.u8((envelope.isFifo ? FIFO : 0) | (envelope.groupKey === undefined ? 0 : GROUPED));
    writer.u48(envelope.originQueue);
    writer.u48(publishSequenceOf(envelope));
    writer.u48(envelope.ageMs);
    for (const word of envelope.groupKey ?? []) writer.u32(word);
    const id = { queue: envelope.originQueue, sequence: publishSequenceOf(envelope) };
    if (crc32 === undefined) writer.raw(record);
    else appendWithPublishId(writer, record, id, crc32);
  }
  writer.u16(indexes.length);
  for (let position = 0, row = 0; position < messages.length; position++) {
    const envelope = messages[position]?.envelope;
    if (envelope?.copy === undefined) continue;
    writer.u16(position);
    writer.u16(indexes[row++] ?? 0);
    writer.u48(envelope.target);
    const { distance, isDeadLetter, subscription = 0 } = envelope.copy;
    writer.u16(
      distance + (isDeadLetter ? DEAD_LETTER : 0) + (subscription === 0 ? 0 : RAW_DEAD_LETTER),
    );
    writer.u48(envelope.notification?.subscription ?? subscription);
  }
  writeFailures(writer, messages);
}

function writeFailures(
  writer: ByteWriter,
  messages: readonly (MessageToWrite | undefined)[],
): void {
  const failures: [position: number, text: string, source: number][] = [];
  for (let position = 0, text = "", source = 0; position < messages.length; position++) {
    const envelope = messages[position]?.envelope;
    if (envelope?.copy === undefined) continue;
    if (envelope.failure === text && (envelope.copy.source ?? 0) === source) continue;
    [text, source] = [envelope.failure, envelope.copy.source ?? 0];
    failures.push([position, text, source]);
  }
  if (failures.length > 0) writer.u16(failures.length);
  for (const [position, text] of failures) {
    writer.u16(position);
    writer.text(text);
  }
  if (failures.some(([, , source]) => source !== 0))
    for (const [, , source] of failures) writer.u48(source);
}

/** Returns the first copy of each published message, and for every copy the index of its message among those. */
function findDistinct(messages: readonly (MessageToWrite | undefined)[]): {
  readonly distinct: readonly MessageToWrite[];
  readonly indexes: readonly number[];
} {
  const byTopic = new Map<number, Map<number, number>>();
  const distinct: MessageToWrite[] = [];
  const indexes: number[] = [];
  for (const message of messages) {
    if (message?.envelope.copy === undefined) continue;
    const { originQueue } = message.envelope;
    const sequence = publishSequenceOf(message.envelope);
    const known = byTopic.get(originQueue);
    let index = known?.get(sequence);
    if (index === undefined) {
      index = distinct.push(message) - 1;
      byTopic.set(originQueue, (known ?? new Map<number, number>()).set(sequence, index));
    }
    indexes.push(index);
  }
  return { distinct, indexes };
}

function publishSequenceOf({ originSequence, copy }: CopyFields): number {
  return originSequence - (copy?.distance ?? 0);
}

/** Reads a table. Each row must have a position at which `others` is undefined. Invalid fields fail the reader. */
export function readCopyTable(reader: ByteReader, others: readonly unknown[]): CopyTable {
  const count = reader.u16();
  if (count > others.length) reader.fail();
  const messages: SharedMessage[] = [];
  while (messages.length < count && reader.ok) messages.push(readShared(reader));
  const rows = reader.raw(reader.u16() * ROW_BYTES);
  if (rows.length === 0) reader.fail();
  const failures = readFailures(reader);
  const table = { messages, rows, failures, sources: failures && readSources(reader, failures) };
  let failuresWithoutRow = table.failures?.size ?? 0;
  for (let row = new CopyRow(table), least = 0; row.next(); least = row.position + 1) {
    const { position, target, distance } = row;
    const isFree = position >= least && position < others.length && others[position] === undefined;
    const sequence = (messages[row.index]?.sequence ?? ID_END) + distance;
    if (!isFree || target === 0 || distance === 0 || sequence >= ID_END) reader.fail();
    if (table.failures?.has(position)) failuresWithoutRow -= 1;
  }
  if (failuresWithoutRow > 0) reader.fail();
  return table;
}

function readFailures(reader: ByteReader): CopyTable["failures"] {
  if (reader.remaining === 0) return undefined;
  const failures = new Map<number, string>();
  for (let left = reader.u16(), least = 0; left > 0 && reader.ok; left--) {
    const position = reader.u16();
    const text = reader.text();
    if (position < least || encodeUtf8(text).length > FAILURE_BYTES_MAX) reader.fail();
    failures.set(position, text);
    least = position + 1;
  }
  if (failures.size === 0) reader.fail();
  return failures;
}

function readSources(
  reader: ByteReader,
  failures: ReadonlyMap<number, string>,
): CopyTable["sources"] {
  if (reader.remaining === 0) return undefined;
  return new Map([...failures.keys()].map((position) => [position, reader.u48()]));
}

function readShared(reader: ByteReader): SharedMessage {
  const flags = reader.u8();
  const topic = reader.u48();
  const sequence = reader.u48();
  const ageMs = reader.u48();
  if (flags > FIFO + GROUPED || topic === 0 || sequence === 0) reader.fail();
  const groupKey = (flags & GROUPED) === 0 ? undefined : new Uint32Array(KEY_WORDS);
  if (groupKey !== undefined) reader.u32s(groupKey, 0, KEY_WORDS);
  const offset = reader.position;
  walkBodyRecord(reader);
  const length = reader.position - offset;
  return { isFifo: (flags & FIFO) !== 0, topic, sequence, ageMs, groupKey, offset, length };
}
