/**
 * A chunk holds up to 256 consecutive records of a history as encoded bytes. It is one checkpoint unit, and is expired
 * or evicted as a whole. Its first `copied` records have an excerpt, and each of the others has a pending body.
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { countExcerpts } from "../../format/history/history-commands.ts";
import { readRecord, readTrace, scanItems } from "../../format/history/history-record.ts";
import type { QueueId } from "../../format/ids.ts";
import { RECORD_UNIT_VERSION } from "../units/record-table.ts";
import { TrackedUnit, UNIT_KIND, unitKey } from "../units/units.ts";

/** The content byte of a chunk's checkpoint unit. It continues those of the record tables. */
export const HISTORY_CONTENT = 20;
const RECORDS_MAX = 256;
const BYTES_MAX = 128 * 1024;
/** The estimated memory of an empty chunk, of a text without its characters, and of a pending body. */
const OVERHEAD_BYTES = { chunk: 1_024, text: 32, body: 32 } as const;

/** One chunk of a queue's history. */
export class HistoryChunk extends TrackedUnit {
  readonly key: number;
  readonly number: number;
  readonly queueId: QueueId;
  /** The cluster times of the first and the last item, and the wall-clock time of the last. */
  firstAt = 0;
  lastAt = 0;
  lastWallMs = 0;
  /** The positions of all records in the chunk are above this one. */
  afterPosition = 0;
  records: ByteWriter = new ByteWriter(0);
  traces: ByteWriter = new ByteWriter(0);
  excerpts: ByteWriter = new ByteWriter(0);
  copied = 0;
  /** The log index of each pending body, and its offset * 256 + its size class. */
  entries: number[] = [];
  places: number[] = [];
  /** The distinct worker names and stack traces. */
  readonly texts: string[] = [];
  /** The size that the budget has counted for this chunk. */
  charged = 0;
  #textBytes = 0;
  #recentText = 0;

  constructor(number: number, queueId: QueueId) {
    super();
    this.key = unitKey(UNIT_KIND.fifo, number);
    this.number = number;
    this.queueId = queueId;
  }

  get count(): number {
    return this.copied + this.entries.length;
  }

  /** The size that counts against the limits. It follows from the replicated fields. */
  get bytes(): number {
    const encoded = this.records.length + this.traces.length + this.excerpts.length;
    const pending = this.entries.length * OVERHEAD_BYTES.body;
    return OVERHEAD_BYTES.chunk + encoded + pending + this.#textBytes;
  }

  get isFull(): boolean {
    return this.count >= RECORDS_MAX || this.charged >= BYTES_MAX;
  }

  /** Returns the index of a text, and adds the text if it is new. */
  indexOf(text: string): number {
    if (this.texts[this.#recentText] === text) return this.#recentText;
    this.#recentText = this.texts.indexOf(text);
    if (this.#recentText < 0) {
      this.#recentText = this.texts.push(text) - 1;
      this.#textBytes += OVERHEAD_BYTES.text + 2 * text.length;
    }
    return this.#recentText;
  }

  /** Frees the spare capacity of the buffers. */
  trim(): void {
    for (const name of ["records", "traces", "excerpts"] as const) {
      if (this[name].capacity > this[name].length) this[name] = writerOf(this[name].view());
    }
  }

  encode(writer: ByteWriter): void {
    writer.u8(RECORD_UNIT_VERSION);
    writer.u8(HISTORY_CONTENT);
    writer.u48(this.queueId);
    writer.u48(this.firstAt);
    writer.u48(this.lastAt);
    writer.u48(this.lastWallMs);
    writer.u53(this.afterPosition);
    writer.u16(this.texts.length);
    for (const text of this.texts) writer.text(text);
    writer.blob(this.records.view());
    writer.blob(this.traces.view());
    writer.blob(this.excerpts.view());
    for (const [at, entry] of this.entries.entries()) {
      writer.u48(entry);
      writer.u32(this.places[at] ?? 0);
    }
  }

  /** Loads the fields after the queue id into an empty chunk. Returns false if they are malformed. */
  decode(reader: ByteReader): boolean {
    this.firstAt = reader.u48();
    this.lastAt = reader.u48();
    this.lastWallMs = reader.u48();
    this.afterPosition = reader.u53();
    for (let at = 0, count = reader.u16(); at < count; at++)
      if (this.indexOf(reader.text()) !== at) return false;
    this.records = writerOf(reader.blob());
    this.traces = writerOf(reader.blob());
    this.excerpts = writerOf(reader.blob());
    while (reader.remaining > 0) {
      this.entries.push(reader.u48());
      this.places.push(reader.u32());
    }
    const excerpts = new ByteReader(this.excerpts.view());
    this.copied = countExcerpts(excerpts);
    return reader.ok && excerpts.ok && this.count <= RECORDS_MAX && this.#hasValidItems();
  }

  #hasValidItems(): boolean {
    let records = 0;
    const visitRecord = (item: ByteReader): void => {
      if (readRecord(item, this.texts).position <= this.afterPosition) item.fail();
      records += 1;
    };
    const visitTrace = (item: ByteReader): void => void readTrace(item, this.texts);
    return (
      scanItems(this.records.view(), () => true, visitRecord) &&
      scanItems(this.traces.view(), () => true, visitTrace) &&
      records === this.count
    );
  }
}

function writerOf(bytes: Uint8Array): ByteWriter {
  const writer = new ByteWriter(bytes.length);
  writer.raw(bytes);
  return writer;
}
