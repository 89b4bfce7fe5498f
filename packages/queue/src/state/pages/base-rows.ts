/**
 * Writes rows of a page's base plane (see page-layout.ts) to a checkpoint. Each is stored as its position and its
 * six words, with zero in place of the link in word 4, which differs between replicas.
 */
import type { ByteWriter } from "@kqueuey/base";

const WORDS = 6;
const LINK_WORD = 4;
const ENCODED_ROW_BYTES = 2 + 4 * WORDS;
/** Holds the rows of the largest page. */
const scratch = new Uint8Array(512 * ENCODED_ROW_BYTES);
const scratchView = new DataView(scratch.buffer);

/** Writes the rows of the positions `first` to `last`, all of which must be live. */
export function writeBaseRows(
  writer: ByteWriter,
  page: { readonly base: Uint32Array; row(position: number): number },
  first: number,
  last: number,
): void {
  const { base } = page;
  // Consecutive live positions have consecutive rows, even in a packed page.
  let from = page.row(first) * WORDS;
  if (first === last) {
    writer.u16(first);
    for (let word = 0; word < WORDS; word++)
      writer.u32(word === LINK_WORD ? 0 : (base[from + word] ?? 0));
    return;
  }
  // A backlog consists of long ranges, for which one copy is faster than a call of the writer for each word.
  const view = scratchView;
  let at = 0;
  for (let position = first; position <= last; position++, from += WORDS, at += ENCODED_ROW_BYTES) {
    view.setUint16(at, position, true);
    view.setUint32(at + 2, base[from] ?? 0, true);
    view.setUint32(at + 6, base[from + 1] ?? 0, true);
    view.setUint32(at + 10, base[from + 2] ?? 0, true);
    view.setUint32(at + 14, base[from + 3] ?? 0, true);
    view.setUint32(at + 22, base[from + 5] ?? 0, true);
  }
  writer.raw(scratch.subarray(0, at));
}
