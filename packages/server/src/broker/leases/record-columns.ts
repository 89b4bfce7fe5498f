/**
 * Collects the columns of a packed response from the records of a grant. A batch record contributes one slice of bodies
 * and one of metadata, whatever the number of its messages. The slices share the records' memory.
 */
import { decodeUtf8 } from "@kqueuey/base";
import {
  BatchRecord,
  type PackableRecord,
  PLAIN_SENDER_START,
  readPackableRecord,
} from "@kqueuey/queue";
import type { PackedMessages } from "../broker.ts";

/** The first byte of a metadata item without and with a trace header. */
const UNTRACED = Uint8Array.of(0);
const TRACED = Uint8Array.of(1);

/** A scratch object that is reused for every record and never retained. */
const fields: PackableRecord = {
  sentAtMs: 0,
  senderEnd: 0,
  bodyStart: 0,
  metadataStart: 0,
  isTraced: false,
};

/** The stored fields of the messages of one response. */
export class RecordColumns {
  readonly bodyLengths: Uint32Array;
  readonly bodySlices: Uint8Array[] = [];
  readonly sentAt: Float64Array;
  bodyBytes = 0;
  /** The number of messages that have been added. */
  count = 0;
  /** Undefined until a message has attributes or a trace header. */
  metadata: { readonly slices: Uint8Array[]; readonly lengths: Uint32Array } | undefined;
  readonly #senderNames: string[] = [];
  /** Undefined while all messages have the first sender. */
  #senderIndexes: Uint32Array | undefined;
  /** The sender of the previous record, in UTF-8, and its index in `#senderNames`. */
  #lastSender: Uint8Array | undefined;
  #lastSenderIndex = 0;

  constructor(messages: number) {
    this.bodyLengths = new Uint32Array(messages);
    this.sentAt = new Float64Array(messages);
  }

  /** The sender of all messages, or "" if they differ. */
  get sender(): string {
    return this.#senderIndexes === undefined ? (this.#senderNames[0] ?? "") : "";
  }

  /** The sender of each message if they differ. */
  get senders(): PackedMessages["senders"] {
    return this.#senderIndexes && { names: this.#senderNames, indexes: this.#senderIndexes };
  }

  /** Whether the response needs more than the bodies and one sender. */
  get needsMetadata(): boolean {
    return (this.metadata ?? this.#senderIndexes) !== undefined;
  }

  /** Adds the messages of a verified record. Returns false if the record has a field that cannot be packed. */
  add(record: Uint8Array): boolean {
    const batch = BatchRecord.read(record);
    return batch === undefined ? this.#addOrdinary(record) : this.#addBatch(batch);
  }

  #addBatch(batch: BatchRecord): boolean {
    if (!this.#selectSender(batch.sender, 0, batch.sender.length)) return false;
    const from = this.count;
    this.count += batch.count;
    this.#senderIndexes?.fill(this.#lastSenderIndex, from, this.count);
    this.sentAt.fill(batch.sentAtMs, from, this.count);
    batch.copyBodyLengths(this.bodyLengths, from);
    this.#addBodies(batch.bodies());
    if (batch.hasMetadata) {
      const { slices, lengths } = this.#metadataColumn();
      slices.push(batch.metadata());
      batch.copyMetadataLengths(lengths, from);
    }
    return true;
  }

  #addOrdinary(record: Uint8Array): boolean {
    if (!readPackableRecord(record, fields)) return false;
    if (!this.#selectSender(record, PLAIN_SENDER_START, fields.senderEnd)) return false;
    const { metadataStart, bodyStart } = fields;
    const at = this.count;
    this.count += 1;
    if (this.#senderIndexes !== undefined) this.#senderIndexes[at] = this.#lastSenderIndex;
    this.sentAt[at] = fields.sentAtMs;
    this.bodyLengths[at] = record.length - bodyStart;
    this.#addBodies(record.subarray(bodyStart));
    // A record without metadata has only its attribute count there.
    if (bodyStart - metadataStart > 1) {
      const { slices, lengths } = this.#metadataColumn();
      slices.push(fields.isTraced ? TRACED : UNTRACED, record.subarray(metadataStart, bodyStart));
      lengths[at] = 1 + bodyStart - metadataStart;
    }
    return true;
  }

  #addBodies(slice: Uint8Array): void {
    this.bodySlices.push(slice);
    this.bodyBytes += slice.length;
  }

  #metadataColumn(): NonNullable<RecordColumns["metadata"]> {
    this.metadata ??= { slices: [], lengths: new Uint32Array(this.bodyLengths.length) };
    return this.metadata;
  }

  /** Makes the bytes from `start` up to `end` the last sender. Returns false if they are not UTF-8. */
  #selectSender(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#isLastSender(bytes, start, end)) return true;
    this.#lastSender = bytes.subarray(start, end);
    const name = decodeUtf8(this.#lastSender);
    if (name === undefined) return false;
    const known = this.#senderNames.indexOf(name);
    this.#lastSenderIndex = known < 0 ? this.#senderNames.push(name) - 1 : known;
    if (this.#lastSenderIndex > 0) this.#senderIndexes ??= new Uint32Array(this.bodyLengths.length);
    return true;
  }

  #isLastSender(bytes: Uint8Array, start: number, end: number): boolean {
    const last = this.#lastSender;
    if (last?.length !== end - start) return false;
    for (let at = start; at < end; at++) if (bytes[at] !== last[at - start]) return false;
    return true;
  }
}
