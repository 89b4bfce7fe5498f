/**
 * Shrinks pages of the message index. A page lives as long as its last message, so a page that accepts no more messages
 * and has lost many is packed. Its planes (typed arrays) then keep one row per live message, and a table maps positions
 * to rows. Packing is local to a replica and changes neither positions, sequence numbers nor the checkpoint encoding.
 */

import { NOTIFICATION_WORDS } from "./notifications.ts";
import type { Page } from "./page.ts";
import { BASE_WORDS, FLAG_ORIGIN, ORIGIN_WORDS, STATE, TREE_WORDS } from "./page-layout.ts";
import {
  DENSE_SHARE_MIN,
  NO_ROW,
  pickLeaseRows,
  pickRows,
  relistOriginRows,
  sparseList,
} from "./sparse-rows.ts";

/** By default, a page is packed when it has at least this many positions per live message. */
export const SPARSE_POSITIONS = 8;

/** Returns the live message count at which a page of `size` positions is packed at the latest, or 0 for never. */
export function firstPackedAt(size: number, sparsePositions: number): number {
  return Math.floor(size / sparsePositions);
}

/** Shrinks the page's planes to the rows of its live messages. No operation on those messages may be in progress. */
export function packPage(page: Page): void {
  shrinkOriginPlane(page);
  // Row 0 is reserved.
  const rows = page.live < 0x100 ? new Uint8Array(page.size) : new Uint16Array(page.size);
  /** The old row for each new row. */
  const from = [NO_ROW];
  for (let position = 0; position < page.used; position++) {
    if (page.state(position) === STATE.dead) continue;
    rows[position] = from.length;
    from.push(page.row(position));
  }
  const pick = (plane: Uint32Array | undefined, words: number): Uint32Array | undefined =>
    plane && pickRows(plane, new Uint32Array(from.length * words), from);
  page.base = pickRows(page.base, new Uint32Array(from.length * BASE_WORDS), from);
  if (page.leasePositions === undefined) pickLeaseRows(page, from);
  if (page.originPositions === undefined) page.origin = pick(page.origin, ORIGIN_WORDS);
  page.notifications = pick(page.notifications, NOTIFICATION_WORDS);
  page.chain = pick(page.chain, 1);
  page.tree = pick(page.tree, TREE_WORDS);
  shrinkJobs(page);
  page.rows = rows;
  // Repack only at a quarter of this size, so that all repackings together cost little more than the first.
  page.packAt = (from.length - 1) >>> 2;
}

/** Makes the origin plane sparse if few live messages have an origin, and frees it if none has. */
export function shrinkOriginPlane(page: Page): void {
  if (page.origin === undefined) return;
  const users: number[] = [];
  for (let position = 0; position < page.used; position++) {
    if (page.state(position) === STATE.dead || (page.flags(position) & FLAG_ORIGIN) === 0) continue;
    const isDense = users.push(position) > page.rowCount * DENSE_SHARE_MIN;
    if (isDense && page.originPositions === undefined) return;
  }
  if (users.length === 0) page.origin = undefined;
  relistOriginRows(page, users.length === 0 ? undefined : sparseList(users, users.length));
}

/** Frees the page's table of job records if it is empty, and shrinks it if it has few. */
export function shrinkJobs(page: Page): void {
  if (page.jobs?.count === 0) page.jobs = undefined;
  page.queue.jobRecordBytes += page.jobs?.shrink() ?? 0;
}
