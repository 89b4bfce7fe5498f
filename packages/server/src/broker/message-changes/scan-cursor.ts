/**
 * The cursor of a cancellation, which holds all of its state, so that any node can continue it.
 *
 * A caller can alter a cursor, so it grants nothing. Each call is authorized on names, looks the ids up among the
 * partitions of those queues, and checks the sources against the rules of ownership again.
 */
import { decodeWith, encodeWith, list, raw, struct, u16, u32, u48 } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { RECORDED_SOURCE, type RecordedSource, SELECTED_SOURCES_MAX } from "@kqueuey/queue";

/** The sequence numbers of one partition that have not been examined. */
export interface ScanRange {
  readonly queueId: number;
  readonly from: number;
  readonly end: number;
}

/** What remains of the pass over one queue: the queue that the call names, or a store of its dead letters. */
export interface ScanPass {
  readonly queueId: number;
  readonly ranges: readonly ScanRange[];
  /** The recorded sources of the messages that the pass may cancel. */
  readonly sources: readonly RecordedSource[];
}

/** The state of a cancellation between two calls. */
export interface ScanCursor {
  /** The request ids of all steps are derived from these bytes. */
  readonly scanId: Uint8Array;
  /** The id of the queue that the first call has named. */
  readonly queueId: number;
  /** A checksum of the query. A cursor would skip messages if it were used with another one. */
  readonly checksum: number;
  /** The ids of the earlier dead-letter queues in which the first call has found letters of the queue. */
  readonly earlierStores: readonly number[];
  readonly pass: ScanPass;
}

/** The size of `ScanCursor.scanId`. */
export const SCAN_ID_BYTES = 16;

const CURSOR = struct<ScanCursor>({
  scanId: raw(SCAN_ID_BYTES),
  queueId: u48,
  checksum: u32,
  earlierStores: list(u16, u48),
  pass: struct<ScanPass>({
    queueId: u48,
    ranges: list(u16, struct<ScanRange>({ queueId: u48, from: u48, end: u48 })),
    sources: list(u16, RECORDED_SOURCE, SELECTED_SOURCES_MAX),
  }),
});

/** Returns the text of a cursor. */
export function formatCursor(cursor: ScanCursor): string {
  return Buffer.from(encodeWith(CURSOR, cursor)).toString("base64url");
}

/** Throws INVALID_ARGUMENT unless the text is the cursor of a query with this checksum. */
export function parseCursor(text: string, checksum: number): ScanCursor {
  const cursor = decodeWith(CURSOR, Buffer.from(text, "base64url"));
  if (cursor?.checksum === checksum && cursor.pass.ranges.every(({ from }) => from > 0))
    return cursor;
  throw new KQueueyError(
    "INVALID_ARGUMENT",
    "the cursor is not valid: pass the cursor of the previous response, and leave the other fields unchanged",
  );
}
