/**
 * The sparse form of a page's optional planes. Turns between groups, priorities and retries can use one message of
 * every page at once, and a full plane for each would add half to the memory of a backlog. A *sparse* plane therefore
 * has rows only for the messages that need them, and a list with the position of each row. A *dense* plane has the
 * same rows as the base plane. The form is local to a replica, and appears in no checkpoint.
 *
 * The lease plane, its wide columns, the marks, the interruptions and the receivers share one list. The origin plane
 * has another. A row may be added at any time, but is taken away only between entries, because a command may still
 * read the row of a message that it has deleted.
 */

import { LEASE_WORDS } from "./lease-plane.ts";
import { ORIGIN_WORDS } from "./page-layout.ts";

/** The row of a position that has none in a sparse plane, and the position of a free row. */
export const NO_ROW = -1;
/** The number of rows of a new sparse plane. V8 keeps a typed array of up to 64 bytes on its heap, which is cheaper. */
export const SPARSE_ROWS_MIN = 3;
/** A sparse plane becomes dense instead of growing beyond this fraction of the base plane's rows. */
const SPARSE_SHARE_MAX = 1 / 4;
/** A dense plane becomes sparse when at most this fraction of its rows is in use. */
export const DENSE_SHARE_MIN: number = 1 / 8;

/** The parts of a `Page` that can be sparse. */
export interface SparsePage {
  readonly used: number;
  readonly rowCount: number;
  readonly rows: Uint8Array | Uint16Array | undefined;
  leasePositions: number[] | undefined;
  lease: Uint32Array | undefined;
  tokenHighs: Uint16Array | undefined;
  firstReceivedHighs: Uint16Array | undefined;
  marks: Uint8Array | undefined;
  interruptions: Uint8Array | undefined;
  receivers: unknown[] | undefined;
  originPositions: number[] | undefined;
  origin: Uint32Array | undefined;
  row(position: number): number;
  leaseRow(position: number): number;
  originRow(position: number): number;
}

/** Returns the list of a sparse plane that has rows for `positions`, and `rowCount` rows in all. */
export function sparseList(positions: readonly number[], rowCount: number): number[] {
  const list = new Array<number>(Math.max(SPARSE_ROWS_MIN, rowCount)).fill(NO_ROW);
  positions.forEach((position, row) => {
    list[row] = position;
  });
  return list;
}

/** Gives a position a row in a sparse list, unless it has one. Returns false if the list is full. */
export function takeRow(list: number[], position: number): boolean {
  if (list.includes(position)) return true;
  const row = list.indexOf(NO_ROW);
  if (row >= 0) list[row] = position;
  return row >= 0;
}

/** Returns the list that replaces a full one and also has `position`, or undefined if the plane should be dense. */
export function grownList(
  page: SparsePage,
  list: readonly number[],
  position: number,
): number[] | undefined {
  const rowCount = Math.min(2 * list.length, Math.floor(page.rowCount * SPARSE_SHARE_MAX));
  return rowCount > list.length ? sparseList([...list, position], rowCount) : undefined;
}

/** Moves the lease columns to the rows of a sparse list, or of the base plane if `list` is undefined. */
export function relistLeaseRows(page: SparsePage, list: number[] | undefined): void {
  pickLeaseRows(
    page,
    formerRows(page, list, (position) => page.leaseRow(position)),
  );
  page.leasePositions = list;
}

/** Replaces each lease column with a copy of its rows `from`. */
export function pickLeaseRows(page: SparsePage, from: readonly number[]): void {
  const { length } = from;
  const { receivers } = page;
  page.lease &&= pickRows(page.lease, new Uint32Array(length * LEASE_WORDS), from);
  page.tokenHighs &&= pickRows(page.tokenHighs, new Uint16Array(length), from);
  page.firstReceivedHighs &&= pickRows(page.firstReceivedHighs, new Uint16Array(length), from);
  page.marks &&= pickRows(page.marks, new Uint8Array(length), from);
  page.interruptions &&= pickRows(page.interruptions, new Uint8Array(length), from);
  page.receivers = receivers && from.map((row) => (row === NO_ROW ? undefined : receivers[row]));
}

/** Moves the origin plane to the rows of a sparse list, or of the base plane if `list` is undefined. */
export function relistOriginRows(page: SparsePage, list: number[] | undefined): void {
  const from = formerRows(page, list, (position) => page.originRow(position));
  page.origin &&= pickRows(page.origin, new Uint32Array(from.length * ORIGIN_WORDS), from);
  page.originPositions = list;
}

/** Copies the rows listed in `from` to `into`. A row that is listed as `NO_ROW` stays zero. */
export function pickRows<Plane extends Uint8Array | Uint16Array | Uint32Array>(
  plane: Plane,
  into: Plane,
  from: readonly number[],
): Plane {
  const words = into.length / from.length;
  for (let row = 0; row < from.length; row++) {
    const at = (from[row] ?? NO_ROW) * words;
    if (at < 0) continue;
    for (let word = 0; word < words; word++) into[row * words + word] = plane[at + word] ?? 0;
  }
  return into;
}

/** Returns the current row for each row of a plane's new form. */
function formerRows(
  page: SparsePage,
  list: readonly number[] | undefined,
  rowOf: (position: number) => number,
): number[] {
  if (list !== undefined) return list.map((at) => (at === NO_ROW ? NO_ROW : rowOf(at)));
  const from = new Array<number>(page.rowCount).fill(NO_ROW);
  for (let position = 0; position < page.used; position++)
    from[page.row(position)] = rowOf(position);
  // In a packed page, the dead positions share row 0.
  if (page.rows !== undefined) from[0] = NO_ROW;
  return from;
}
