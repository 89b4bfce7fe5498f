/** The rows of a page's origin plane. See page-layout.ts. */

import type { Notification } from "../../format/envelopes/notification.ts";
import type { Key } from "../../format/keys.ts";
import { checkField, ORIGIN_WORDS } from "./page-layout.ts";
import {
  grownList,
  relistOriginRows,
  SPARSE_ROWS_MIN,
  type SparsePage,
  sparseList,
  takeRow,
} from "./sparse-rows.ts";

/** The position of the number of postponements in word 4. */
export const POSTPONEMENTS_SHIFT = 25;
const HIGH = 0x1_0000_0000;
const SECOND_BIAS = 0x100_0000_0000;
const SECOND_HIGH_MASK = 0x1ff;

interface OriginPage extends SparsePage {
  readonly full: boolean;
}

/** The origin metadata of a moved message. */
export interface Origin {
  /** With `sequence`, where the message was first enqueued. Its id is derived from the two. */
  readonly queue: number;
  readonly sequence: number;
  /** The queue that most recently dead-lettered the message, or 0 if a move task moved it. */
  readonly source: number;
  readonly enqueuedSecond: number;
  readonly countOnArrival: number;
  /** How often workers have postponed the message in this queue. A move does not carry it. */
  readonly postponements?: number;
  /** The key of the message's group, if it has one. */
  readonly groupKey?: Key | undefined;
  /** Set for a message that is received in an SNS envelope. It has a plane of its own. */
  readonly notification?: Notification | undefined;
}

/** Writes the origin words of a position, which first gets a row if it has none. */
export function writeOrigin(page: OriginPage, position: number, origin: Origin): void {
  const list = page.originPositions;
  if (list !== undefined && !takeRow(list, position))
    relistOriginRows(page, grownList(page, list, position));
  const plane = page.origin ?? addOriginPlane(page, position);
  const at = page.originRow(position) * ORIGIN_WORDS;
  const second = origin.enqueuedSecond + SECOND_BIAS;
  plane[at] = origin.queue;
  plane[at + 1] = origin.sequence;
  plane[at + 2] = origin.source;
  plane[at + 3] = Math.floor(origin.queue / HIGH) | (Math.floor(origin.sequence / HIGH) << 16);
  plane[at + 4] =
    Math.floor(origin.source / HIGH) |
    (checkField(Math.floor(second / HIGH), 9) << 16) |
    (checkField(origin.postponements ?? 0, 7) << POSTPONEMENTS_SHIFT);
  plane[at + 5] = second;
  plane[at + 6] = origin.countOnArrival;
}

/** Returns the enqueue second in a row of an origin plane. */
export function enqueuedSecondAt(plane: Uint32Array, row: number): number {
  const at = row * ORIGIN_WORDS;
  const high = ((plane[at + 4] ?? 0) >>> 16) & SECOND_HIGH_MASK;
  return (plane[at + 5] ?? 0) + high * HIGH - SECOND_BIAS;
}

/** Messages that arrive together usually all have an origin, whereas those of a full page get one individually. */
function addOriginPlane(page: OriginPage, position: number): Uint32Array {
  if (page.full) page.originPositions = sparseList([position], SPARSE_ROWS_MIN);
  page.origin = new Uint32Array((page.originPositions?.length ?? page.rowCount) * ORIGIN_WORDS);
  return page.origin;
}
