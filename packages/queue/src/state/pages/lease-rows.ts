/** Takes back the rows of a page's lease columns that no message uses. See sparse-rows.ts. */

import type { Page } from "./page.ts";
import { FLAG_LEASE, STATE, STATE_MASK } from "./page-layout.ts";
import {
  DENSE_SHARE_MIN,
  NO_ROW,
  relistLeaseRows,
  SPARSE_ROWS_MIN,
  sparseList,
} from "./sparse-rows.ts";

/**
 * Shrinks the lease columns to the messages that use them, and returns the number of those. If that is 0, the caller
 * must free the columns. No operation on a message of the page may be in progress.
 */
export function shrinkLeaseRows(page: Page): number {
  const list = page.leasePositions;
  if (list !== undefined) return shrinkSparse(page, list);
  const users: number[] = [];
  for (let position = 0; position < page.used; position++)
    if (usesRow(page, position)) users.push(position);
  if (users.length > 0 && users.length <= page.rowCount * DENSE_SHARE_MIN)
    relistLeaseRows(page, sparseList(users, users.length + 1));
  return users.length;
}

/** Whether at least half of the page's live messages are leased or in transit, and will therefore soon be deleted. */
export function isMostlyInFlight(page: Page): boolean {
  if (page.lease === undefined || page.leasePositions !== undefined) return false;
  let count = 0;
  for (let position = 0; position < page.used; position++) {
    const state = page.state(position);
    if (state === STATE.leased || state === STATE.outbox) count += 1;
  }
  return 2 * count >= page.live;
}

function shrinkSparse(page: Page, list: number[]): number {
  let count = 0;
  for (let row = 0; row < list.length; row++) {
    const position = list[row] ?? NO_ROW;
    if (position === NO_ROW) continue;
    if (usesRow(page, position)) {
      count += 1;
      continue;
    }
    list[row] = NO_ROW;
    if (page.marks !== undefined) page.marks[row] = 0;
    if (page.interruptions !== undefined) page.interruptions[row] = 0;
    if (page.receivers !== undefined) page.receivers[row] = undefined;
  }
  if (count > 0 && list.length > Math.max(SPARSE_ROWS_MIN, 4 * count)) {
    const users = list.filter((position) => position !== NO_ROW);
    relistLeaseRows(page, sparseList(users, 2 * count));
  }
  return count;
}

/** A message whose only receive was undone has no lease words, but may keep its interruptions and its receiver. */
function usesRow(page: Page, position: number): boolean {
  const flags = page.flags(position);
  const state = flags & STATE_MASK;
  if (state === STATE.dead) return false;
  if ((flags & FLAG_LEASE) !== 0 || state === STATE.delayed) return true;
  const row = page.leaseRow(position);
  return (page.interruptions?.[row] ?? 0) !== 0 || page.receivers?.[row] !== undefined;
}
