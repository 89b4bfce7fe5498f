/**
 * The compact form of a page whose messages have only been sent, like most pages of a backlog. Checkpoints store it,
 * and a loaded page keeps it until its rows are first needed. run-encoding.ts writes it.
 *
 * A run is a range of live positions with the same log entry, enqueue second and visible-at time, and ascending
 * offsets.
 *
 *     u16 length · for each live message (u8 size class · varint offset)
 *     u16 length · per run, varints (dead positions before it · messages · log index · enqueue second · visible-at)
 *
 * A log index and an enqueue second are differences from the previous run, and an offset is the difference from the
 * previous message of its run. The first second counts from the page's base, and the other first values from zero.
 *
 * The form can only express fresh messages in the order of the log and of time, so the first and the last run bound
 * all messages. `readRuns` validates every byte, and the other functions cannot fail.
 */

import { ByteReader } from "@kqueuey/base";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import { BASE_WORDS, PAGE_SECONDS_MAX, STATE } from "./page-layout.ts";

const HIGH = 0x1_0000_0000;
/** A row has 40 bits for a log index or a time. */
const U40_END = 0x100 * HIGH;
const OFFSET_MAX = 0xff_ffff;
/** The position of the bits in the fourth and last byte of an offset's varint. */
const OFFSET_SHIFT_MAX = 21;

/** The validated runs of a page, with the totals that are needed before its rows are. */
export interface PageRuns {
  readonly bytes: Uint8Array;
  /** The positions in `bytes` of the messages, and of the start and the end of the run table. */
  readonly messagesAt: number;
  readonly tableAt: number;
  readonly tableEnd: number;
  readonly bodyBytes: number;
  readonly firstEntry: number;
  readonly lastEntry: number;
  /** The enqueue times of the first and the last message, in seconds after the page's base. */
  readonly firstSecond: number;
  readonly lastSecond: number;
}

/** Returns undefined if the runs are malformed. The result refers to the reader's bytes, which must not change. */
export function readRuns(reader: ByteReader, used: number, live: number): PageRuns | undefined {
  const { bytes } = reader;
  const messagesAt = skipSection(reader);
  const messages = new ByteReader(bytes, messagesAt, reader.position);
  const tableAt = skipSection(reader);
  const tableEnd = reader.position;
  const run = new RunCursor(bytes, tableAt, tableEnd);
  if (!reader.ok || !run.next()) return undefined;
  const { entry: firstEntry, second: firstSecond } = run;
  let bodyBytes = 0;
  let count = 0;
  do {
    if (!run.isValid(used)) return undefined;
    bodyBytes += measureMessages(messages, run.count);
    count += run.count;
  } while (run.next());
  if (count !== live || !messages.ok || messages.remaining > 0) return undefined;
  const { entry: lastEntry, second: lastSecond } = run;
  return {
    bytes,
    messagesAt,
    tableAt,
    tableEnd,
    bodyBytes,
    firstEntry,
    lastEntry,
    firstSecond,
    lastSecond,
  };
}

/** Reports the log entry and the number of messages of each run. */
export function forEachRun(runs: PageRuns, each: (entry: number, count: number) => void): void {
  const run = new RunCursor(runs.bytes, runs.tableAt, runs.tableEnd);
  while (run.next()) each(run.entry, run.count);
}

/** Builds the base plane (see page-layout.ts) of a page with `size` positions. */
export function expandRuns(runs: PageRuns, size: number): Uint32Array {
  const base = new Uint32Array(size * BASE_WORDS);
  const messages = new ByteReader(runs.bytes, runs.messagesAt);
  const run = new RunCursor(runs.bytes, runs.tableAt, runs.tableEnd);
  while (run.next()) {
    const { entry, visibleAt, second, position, count } = run;
    const highs = (Math.floor(entry / HIGH) << 24) | (Math.floor(visibleAt / HIGH) << 16);
    let offset = 0;
    for (let at = position * BASE_WORDS; at < (position + count) * BASE_WORDS; at += BASE_WORDS) {
      const sizeClass = messages.u8();
      offset += messages.varint();
      base[at] = entry;
      base[at + 1] = (offset << 8) | STATE.fresh;
      base[at + 2] = visibleAt;
      base[at + 3] = sizeClass;
      base[at + 5] = highs | second;
    }
  }
  return base;
}

/** Advances past a section that has a length prefix, and returns the position of its contents. */
function skipSection(reader: ByteReader): number {
  const length = reader.u16();
  const { position } = reader;
  reader.skip(length);
  return position;
}

/** Iterates over a run table. Its fields describe the current run. */
class RunCursor {
  readonly #reader: ByteReader;
  position = 0;
  count = 0;
  entry = 0;
  second = 0;
  visibleAt = 0;

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.#reader = new ByteReader(bytes, start, end);
  }

  /** Advances to the next run. Returns false and changes nothing if there is none. */
  next(): boolean {
    const reader = this.#reader;
    if (reader.remaining === 0) return false;
    this.position += this.count + reader.varint();
    this.count = reader.varint();
    this.entry += reader.varint();
    this.second += reader.varint();
    this.visibleAt = reader.varint();
    return true;
  }

  isValid(used: number): boolean {
    return (
      this.#reader.ok &&
      this.count > 0 &&
      this.position + this.count <= used &&
      this.entry < U40_END &&
      this.second <= PAGE_SECONDS_MAX &&
      this.visibleAt < U40_END
    );
  }
}

/**
 * Advances past the messages of a run, and returns the size of their bodies. An invalid offset fails the reader. This
 * is the only loop over every message of a backlog at startup, so it reads the bytes directly.
 */
function measureMessages(reader: ByteReader, count: number): number {
  const { bytes, position } = reader;
  let at = position;
  let offset = 0;
  let bodyBytes = 0;
  for (let left = count; left > 0; left--) {
    bodyBytes += sizeOfClass(bytes[at++] ?? 0);
    let byte = bytes[at++] ?? 0;
    offset += byte & 0x7f;
    for (let shift = 7; byte >= 0x80; shift += 7) {
      if (shift > OFFSET_SHIFT_MAX) reader.fail();
      byte = bytes[at++] ?? 0;
      offset += (byte & 0x7f) << shift;
    }
  }
  if (offset > OFFSET_MAX) reader.fail();
  // This fails the reader if the loop has passed the end of the section.
  reader.skip(at - position);
  return bodyBytes;
}
