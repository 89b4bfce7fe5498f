/**
 * The position of a search across queues. The caller keeps it, so any node can continue the search. It confers no
 * right, because every read is authorized on its own.
 */
import { KQueueyError, parseQueueName } from "@kqueuey/contract";
import { SEARCH_QUEUES_MAX } from "../find-api.ts";

/** The largest `after` of each part of a queue. */
const AFTER_MAX = { description: 0, messages: 2 ** 48 - 1, history: Number.MAX_SAFE_INTEGER };
/** A queue and its dead-letter queue each have a scan of their messages and one of their history. */
const SCANS_MAX = 4 * SEARCH_QUEUES_MAX;
const CURSOR_LENGTH_MAX = 400 * SCANS_MAX;

/** The next read of one part of a queue. */
export interface Scan {
  readonly queue: string;
  readonly part: "description" | "messages" | "history";
  /** The `after` of the next peek. */
  readonly after: number;
  /** Identifies the message that an index has already found, which the scan must not report again. */
  readonly reported: string;
  /**
   * When the newest history record at the start of the search had finished, or 0 if it is not needed. A long scan of
   * messages ends with a scan of the later records, because workers may have finished messages ahead of it.
   */
  readonly recordedMs: number;
}

/** What remains of a search. */
export interface SearchPosition {
  /** The open scans, in the order of their turns. */
  readonly scans: Scan[];
  /** The name of the last queue that the search has started. */
  lastQueue: string;
}

/** Returns the scan that starts a part of a queue. */
export function newScan(queue: string, part: Scan["part"], recordedMs = 0): Scan {
  return { queue, part, after: 0, reported: "", recordedMs };
}

/** Encodes a position as an opaque text. */
export function encodeCursor({ lastQueue, scans }: SearchPosition): string {
  const lines = scans.map(({ queue, part, after, reported, recordedMs }) =>
    [queue, part, after, reported, recordedMs].join(),
  );
  return Buffer.from([lastQueue, ...lines].join("\n")).toString("base64url");
}

/** Decodes a cursor, of which the empty one is the start. Throws INVALID_ARGUMENT if it is malformed. */
export function decodeCursor(cursor: string): SearchPosition {
  if (cursor === "") return { lastQueue: "", scans: [] };
  if (cursor.length > CURSOR_LENGTH_MAX) throw invalidCursor();
  const [lastQueue = "", ...lines] = Buffer.from(cursor, "base64url").toString().split("\n");
  if (!parseQueueName(lastQueue).ok || lines.length > SCANS_MAX) throw invalidCursor();
  return { lastQueue, scans: lines.map(decodeScan) };
}

function decodeScan(line: string): Scan {
  const [queue = "", part, after = "", reported = "", recordedMs = ""] = line.split(",");
  const isPart = part === "description" || part === "messages" || part === "history";
  if (
    !isPart ||
    !parseQueueName(queue).ok ||
    ![after, recordedMs].every((each) => /^\d+$/.test(each)) ||
    Number(after) > AFTER_MAX[part]
  )
    throw invalidCursor();
  return { queue, part, after: Number(after), reported, recordedMs: Number(recordedMs) };
}

function invalidCursor(): KQueueyError {
  const text =
    "the cursor is not one that a search has returned: start the search again without it";
  return new KQueueyError("INVALID_ARGUMENT", text);
}
