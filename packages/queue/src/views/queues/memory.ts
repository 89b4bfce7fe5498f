/**
 * Measures the memory that a machine's message index uses. A "plane" is one of the typed arrays of a page, with one row
 * per message: see page-layout.ts.
 */

import type { Core } from "../../state/core.ts";
import type { QueuePage } from "../../state/queue.ts";

/** The size of a `Page` object and its boxed numbers in 64-bit V8, rounded up. */
const PAGE_OBJECT_BYTES = 320;
/** The overhead of a typed array: its object, its buffer's object and allocator overhead. */
const ARRAY_OBJECT_BYTES = 272;

/** Memory use in bytes, by purpose. Object sizes are conservative estimates; everything else is counted. */
export interface MemoryView {
  /** The number of messages in all queues. */
  readonly messages: number;
  /** Base planes (24 bytes per row) and lease planes (20 bytes per row, plus 2 for each wide column). */
  readonly planeBytes: number;
  /** Ready bitmaps: 2 bits per slot. */
  readonly bitmapBytes: number;
  /** Origin planes: 28 bytes per row in pages that hold a moved message, and 8 more with notifications. */
  readonly originBytes: number;
  /** Message group links: 4 bytes per row in FIFO queues, and 12 in standard queue pages with grouped messages. */
  readonly chainBytes: number;
  /** The JavaScript objects of the pages and of their arrays. */
  readonly objectBytes: number;
  /** Lookup structures: the deadline index, each queue's page list and tables, and the row maps of packed pages. */
  readonly tableBytes: number;
  /** The memory of freed pages that is kept for reuse. */
  readonly spareBytes: number;
  /** The stored request ids and their outcomes, including archived ones. */
  readonly requestBytes: number;
}

/** Adds up the memory of the index by visiting every page. */
export function measureMemory(core: Core): MemoryView {
  let planeBytes = 0;
  let bitmapBytes = 0;
  let originBytes = 0;
  let chainBytes = 0;
  let objectBytes = 0;
  let tableBytes = core.deadlines.bytes + core.pool.tableBytes + core.histories.budget.bytes;
  for (const page of core.pool.all()) {
    planeBytes += page.baseBytes + page.leaseBytes + (page.marks?.byteLength ?? 0);
    planeBytes += page.interruptions?.byteLength ?? 0;
    tableBytes += 8 * ((page.leasePositions?.length ?? 0) + (page.originPositions?.length ?? 0));
    bitmapBytes += page.ready.byteLength;
    originBytes += (page.origin?.byteLength ?? 0) + (page.notifications?.byteLength ?? 0);
    tableBytes += (page.rows?.byteLength ?? 0) + 8 * (page.receivers?.length ?? 0);
    chainBytes += (page.chain?.byteLength ?? 0) + (page.tree?.byteLength ?? 0);
    objectBytes += PAGE_OBJECT_BYTES + arraysOf(page) * ARRAY_OBJECT_BYTES;
  }
  for (const queue of core.queues.values()) tableBytes += queue.tableBytes;
  const { spareBytes } = core.pool;
  const planes = { planeBytes, bitmapBytes, originBytes, chainBytes };
  const bytes = { ...planes, objectBytes, tableBytes, spareBytes };
  return { messages: core.stored, ...bytes, requestBytes: core.requests.bytes };
}

function arraysOf(page: QueuePage): number {
  const optional = [page.lease, page.tokenHighs, page.firstReceivedHighs, page.origin];
  return (
    2 +
    [
      ...optional,
      page.chain,
      page.tree,
      page.rows,
      page.notifications,
      page.marks,
      page.interruptions,
    ].filter((array) => array !== undefined).length
  );
}
