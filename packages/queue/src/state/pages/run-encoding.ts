/**
 * Writes the messages of a page in the form that page-runs.ts describes. Their message groups follow the runs:
 *
 *     u8 has groups · [for each live message, varint message group]
 */

import { ByteWriter } from "@kqueuey/base";
import { BASE_WORDS, STATE } from "./page-layout.ts";

/** Collects the run table while the messages, which precede it, are written. */
const table = new ByteWriter();

/** The parts of a `Page` that runs store. */
export interface RunPage {
  readonly baseSecond: number;
  readonly used: number;
  readonly live: number;
  readonly base: Uint32Array;
  row(position: number): number;
  state(position: number): number;
  flags(position: number): number;
  entry(position: number): number;
  enqueuedSecond(position: number): number;
  visibleAt(position: number): number;
  group(position: number): number;
}

/** Appends the messages as runs. Returns false if runs cannot express them, and the output must then be discarded. */
export function encodeRuns(writer: ByteWriter, page: RunPage): boolean {
  const lengthAt = writer.length;
  writer.u16(0);
  table.truncate(0);
  let end = 0;
  let entry = 0;
  let second = page.baseSecond;
  let hasGroups = false;
  for (let position = nextLive(page, 0); position < page.used; position = nextLive(page, end)) {
    const entryDelta = page.entry(position) - entry;
    const secondDelta = page.enqueuedSecond(position) - second;
    if (page.flags(position) !== STATE.fresh || entryDelta < 0 || secondDelta < 0) return false;
    table.varint(position - end);
    end = endOfRun(page, position);
    table.varint(end - position);
    table.varint(entryDelta);
    table.varint(secondDelta);
    table.varint(page.visibleAt(position));
    // Consecutive live positions have consecutive rows, even in a packed page.
    if (encodeMessages(writer, page.base, page.row(position), end - position)) hasGroups = true;
    entry += entryDelta;
    second += secondDelta;
  }
  writer.setU16(lengthAt, writer.length - lengthAt - 2);
  writer.u16(table.length);
  writer.raw(table.view());
  writer.u8(Number(hasGroups));
  if (hasGroups) encodeGroups(writer, page);
  return page.live > 0;
}

/** Returns the first live position at or after `from`, or the number of used positions. */
function nextLive(page: RunPage, from: number): number {
  let position = from;
  while (position < page.used && page.state(position) === STATE.dead) position++;
  return position;
}

/** Returns the position after the run that starts at `first`. */
function endOfRun(page: RunPage, first: number): number {
  const { base, used } = page;
  let before = page.row(first) * BASE_WORDS;
  for (let position = first + 1; position < used; position++) {
    const at = page.row(position) * BASE_WORDS;
    const offsetAndFlags = base[at + 1] ?? 0;
    const continues =
      (offsetAndFlags & 0xff) === STATE.fresh &&
      offsetAndFlags >= (base[before + 1] ?? 0) &&
      base[at] === base[before] &&
      base[at + 2] === base[before + 2] &&
      base[at + 5] === base[before + 5];
    if (!continues) return position;
    before = at;
  }
  return used;
}

/** Appends the size classes and offsets of a run, and returns whether one of its messages has a group. */
function encodeMessages(
  writer: ByteWriter,
  base: Uint32Array,
  row: number,
  count: number,
): boolean {
  const end = (row + count) * BASE_WORDS;
  let offset = 0;
  let groups = 0;
  for (let at = row * BASE_WORDS; at < end; at += BASE_WORDS) {
    const groupAndSize = base[at + 3] ?? 0;
    const delta = ((base[at + 1] ?? 0) >>> 8) - offset;
    // The rows of a stored batch are four bytes apart, so most varints have one byte.
    if (delta < 0x80) writer.u16((delta << 8) | (groupAndSize & 0xff));
    else {
      writer.u8(groupAndSize & 0xff);
      writer.varint(delta);
    }
    offset += delta;
    groups |= groupAndSize >>> 8;
  }
  return groups !== 0;
}

function encodeGroups(writer: ByteWriter, page: RunPage): void {
  for (
    let position = nextLive(page, 0);
    position < page.used;
    position = nextLive(page, position + 1)
  )
    writer.varint(page.group(position));
}
