/** What the records that are both in a table and in a timer heap have in common. */

import type { RecordChunk } from "../units/record-table.ts";
import type { Timer } from "./timer-heap.ts";
import { NOT_SET } from "./timer-heap.ts";

/** The estimated memory of a record, apart from its texts and bytes. */
export const RECORD_BYTES = 256;

/** The fields that the table and the timer heap of a record own. */
export abstract class TimedRecord implements Timer {
  dueAt = 0;
  position: number = NOT_SET;
  chunk: RecordChunk | undefined = undefined;
}
