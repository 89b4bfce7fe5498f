/**
 * The layout of a page's mark plane, which is allocated when a worker first leases one of its messages. It has one byte
 * per row, which is 0 for a message that no worker has leased. See worker-leases.ts and lease-grace.ts.
 *
 *     bits 0, 1    the number of consecutive counted attempts that ended in a crash, up to 3
 *     bit 2        the current fencing token was granted to a worker
 *     bit 3        the lease is a last attempt that its worker has not claimed
 *     bits 4 to 7  how often a grace has moved the deadline since the last renewal
 */

/** Extracts the number of crashes, and is also its maximum. */
export const CRASHES_MASK = 3;
/** The current fencing token was granted to a worker. */
export const MARK_WORKER = 4;
/** The lease is a last attempt that has not been claimed. */
export const MARK_UNCLAIMED = 8;
/** Adds 1 to the number of graces. */
export const ONE_GRACE = 0x10;
/** Extracts the number of graces, and is also its maximum. */
export const GRACES_MASK = 0xf0;

/** The parts of a `Page` that hold marks. */
export interface MarkedPage {
  readonly rowCount: number;
  readonly leasePositions: readonly number[] | undefined;
  marks: Uint8Array | undefined;
  leaseRow(position: number): number;
}

/** Returns the marks of a message. */
export function marksOf(page: MarkedPage, position: number): number {
  return page.marks?.[page.leaseRow(position)] ?? 0;
}

/** Replaces the marks of a message, which must have a lease row unless they are 0. */
export function setMarks(page: MarkedPage, position: number, marks: number): void {
  if (page.marks === undefined && marks === 0) return;
  page.marks ??= new Uint8Array(page.leasePositions?.length ?? page.rowCount);
  page.marks[page.leaseRow(position)] = marks;
}

/** Clears the marks of a message that are not in `mask`. */
export function keepMarks(page: MarkedPage, position: number, mask: number): void {
  if (page.marks !== undefined) setMarks(page, position, marksOf(page, position) & mask);
}
