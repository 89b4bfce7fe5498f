/**
 * Shrinks sparse pages of the message index. A page lives as long as its last message, so a page that accepts no more
 * messages and has few live ones is packed. Its planes (typed arrays) then keep one row per live message, and a table
 * maps positions to rows. Packing is local to a replica and changes neither positions, sequence numbers nor the
 * checkpoint encoding.
 */

import { LEASE_WORDS } from "./lease-plane.ts";
import { NOTIFICATION_WORDS } from "./notifications.ts";
import type { Page } from "./page.ts";
import { BASE_WORDS, ORIGIN_WORDS, STATE, TREE_WORDS } from "./page-layout.ts";

/** By default, a page is packed when it has at least this many positions per live message. */
export const SPARSE_POSITIONS = 8;

/** Returns the live message count at which a page of `size` positions is first packed, or 0 for never. */
export function firstPackedAt(size: number, sparsePositions: number): number {
  // Row numbers have 8 bits, and row 0 is reserved.
  return Math.min(255, Math.floor(size / sparsePositions));
}

/** Shrinks the page's planes to the rows of its live messages. No operation on those messages may be in progress. */
export function packPage(page: Page): void {
  const rows = new Uint8Array(page.size);
  /** The old row for each new row. */
  const from = [0];
  for (let position = 0; position < page.used; position++) {
    if (page.state(position) === STATE.dead) continue;
    rows[position] = from.length;
    from.push(page.row(position));
  }
  const pick = (plane: Uint32Array | undefined, words: number): Uint32Array | undefined =>
    plane && pickRows(plane, new Uint32Array(from.length * words), from);
  const pickHighs = (highs: Uint16Array | undefined): Uint16Array | undefined =>
    highs && pickRows(highs, new Uint16Array(from.length), from);
  page.base = pickRows(page.base, new Uint32Array(from.length * BASE_WORDS), from);
  page.lease = pick(page.lease, LEASE_WORDS);
  page.tokenHighs = pickHighs(page.tokenHighs);
  page.firstReceivedHighs = pickHighs(page.firstReceivedHighs);
  page.marks &&= pickRows(page.marks, new Uint8Array(from.length), from);
  page.interruptions &&= pickRows(page.interruptions, new Uint8Array(from.length), from);
  page.origin = pick(page.origin, ORIGIN_WORDS);
  page.notifications = pick(page.notifications, NOTIFICATION_WORDS);
  page.chain = pick(page.chain, 1);
  page.tree = pick(page.tree, TREE_WORDS);
  page.receivers &&= from.map((row, at) => (at === 0 ? undefined : page.receivers?.[row]));
  if (page.jobs?.count === 0) page.jobs = undefined;
  page.rows = rows;
  // Repack only at a quarter of this size, so that all repackings together cost little more than the first.
  page.packAt = (from.length - 1) >>> 2;
}

/** Copies the rows listed in `from` to `into`, whose row 0 stays zero. */
function pickRows<Plane extends Uint8Array | Uint16Array | Uint32Array>(
  plane: Plane,
  into: Plane,
  from: readonly number[],
): Plane {
  const words = into.length / from.length;
  for (let row = 1; row < from.length; row++) {
    const at = (from[row] ?? 0) * words;
    for (let word = 0; word < words; word++) into[row * words + word] = plane[at + word] ?? 0;
  }
  return into;
}
