/** Estimates all memory that a Raft group uses for one queue. The estimates can differ between replicas. */

import type { QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { textBytes } from "../../state/pages/page-jobs.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { tableBytes } from "../../state/units/record-table.ts";
import { jobStateBytes } from "../queues/job-memory.ts";
import { catalogueBytes, queueDefinitionBytes } from "./definition-sizes.ts";

/** The index of a queue with more pages is extrapolated from this many, which are evenly spaced. */
const SAMPLED_PAGES = 64;
/** The heap of a page with its entries in the page tables, and of each of its typed arrays. */
const HEAP_BYTES = {
  page: 350,
  array: 250,
  list: 48,
  outboxMessage: 16,
  receiveCount: 64,
  receiver: 80,
} as const;
/** The store needs at most this much for a message of a dense backlog, outside the heap. The rest is in objects. */
const DENSE_STORAGE_BYTES = 24;

/** Memory in bytes. The first three classes are disjoint, and the other values are parts of them. */
export class MemoryUsage {
  /** What draining frees: the index, message groups, job state, schedules and the current ids of FIFO queues. */
  backlog = 0;
  /** What `limitMemory` can evict: results, history and the expired ids of FIFO queues. */
  evictable = 0;
  /** What only a deletion frees: definitions, and the structures of an empty queue. */
  definitions = 0;
  /** The part of all three classes that is on the JavaScript heap. */
  heap = 0;
  /** The part of a topic's backlog that waits for full queues. */
  fullLanes = 0;
  /** The part of the backlog that expires within minutes, provided that the group applies entries. */
  expiring = 0;

  get total(): number {
    return this.backlog + this.evictable + this.definitions;
  }

  add(other: MemoryUsage, sign: 1 | -1 = 1): void {
    this.backlog += sign * other.backlog;
    this.evictable += sign * other.evictable;
    this.definitions += sign * other.definitions;
    this.heap += sign * other.heap;
    this.fullLanes += sign * other.fullLanes;
    this.expiring += sign * other.expiring;
  }
}

/** The memory of one queue, partition or topic in one Raft group. */
export class QueueMemory extends MemoryUsage {
  readonly queueId: QueueId;
  /** The id that all partitions of the queue have in common. */
  readonly publicId: QueueId;
  readonly isTopic: boolean;
  /** Undefined if `limitMemory` cannot reach the queue, because it is deleted or in another Raft group. */
  readonly isCapped: boolean | undefined;

  constructor(core: Core, id: QueueId, storageBytesPerMessage = 0) {
    super();
    const queue = core.outboxOwner(id);
    this.queueId = id;
    this.publicId = queue?.publicId ?? id;
    this.isTopic = queue?.topic !== undefined;
    this.isCapped = queue?.deleted === false ? queue.isCapped : undefined;
    const registered = core.schedules.queues.get(id);
    this.backlog = tableBytes(registered?.schedules) + tableBytes(registered?.runs);
    this.definitions = catalogueBytes(core, id);
    this.heap = this.total;
    if (queue === undefined) return;
    this.backlog += queue.stored * storageBytesPerMessage;
    this.heap += queue.stored * Math.max(0, storageBytesPerMessage - DENSE_STORAGE_BYTES);
    addObjects(this, queue);
    addIndex(this, queue);
    addRecords(this, core, queue);
  }
}

function addObjects(usage: MemoryUsage, queue: QueueState): void {
  const before = usage.total;
  usage.definitions += queueDefinitionBytes(queue);
  usage.backlog += jobStateBytes(queue) + queue.countsInTable.size * HEAP_BYTES.receiveCount;
  usage.backlog += queue.topic?.memory.all ?? queue.outbox * HEAP_BYTES.outboxMessage;
  usage.fullLanes = queue.topic?.memory.full ?? 0;
  usage.evictable += tableBytes(queue.jobs?.results);
  usage.heap += usage.total - before;
}

function addIndex(usage: MemoryUsage, { pages, fifo, fair, topic, stored }: QueueState): void {
  // The estimate for the copies of a topic includes their pages.
  if (topic !== undefined && stored > 0) return;
  const samples = Math.min(pages.length, SAMPLED_PAGES);
  const stride = pages.length / Math.max(1, samples);
  const sampled = { heap: 0, buffers: 0 };
  for (let i = 0; i < samples; i++) {
    const page = pages.at(Math.floor((i + 0.5) * stride));
    if (page !== undefined) addPage(sampled, page);
  }
  const groupBytes = fifo?.groups.bytes ?? fair?.bytes ?? 0;
  const bytes = Math.ceil((sampled.heap + sampled.buffers) * stride) + groupBytes;
  usage.heap += Math.ceil(sampled.heap * stride);
  // An empty queue keeps its last page, which must not make it refuse sends.
  if (stored === 0) usage.definitions += bytes;
  else usage.backlog += bytes;
}

function addPage(sum: { heap: number; buffers: number }, page: QueuePage): void {
  const { ready, lease, marks, interruptions, origin, notifications, chain, tree, rows } = page;
  sum.heap += HEAP_BYTES.page + HEAP_BYTES.array;
  for (const list of [page.receivers, page.leasePositions, page.originPositions])
    if (list !== undefined) sum.heap += HEAP_BYTES.list + 8 * list.length;
  // The messages of one receive are usually neighbours, and share their receiver.
  page.receivers?.forEach((receiver, row, all) => {
    if (receiver !== undefined && receiver !== all[row + 1])
      sum.heap += HEAP_BYTES.receiver + textBytes(receiver.worker);
  });
  sum.buffers += page.baseBytes;
  const arrays = [ready, lease, marks, interruptions, origin, notifications, chain, tree, rows];
  for (const array of arrays) {
    if (array === undefined) continue;
    sum.heap += HEAP_BYTES.array;
    sum.buffers += array.byteLength;
  }
}

function addRecords(usage: MemoryUsage, core: Core, { history, fifo }: QueueState): void {
  let kept = history?.bytes ?? 0;
  usage.heap += kept;
  if (fifo !== undefined) {
    const { deduplications: ids, attempts } = fifo;
    const idBytes = ids.bytes === 0 ? 0 : ids.bytes + ids.indexBytes;
    const expired = Math.floor(idBytes * (ids.expiredBytes(core.now) / Math.max(1, ids.bytes)));
    const attemptBytes = attempts.bytes === 0 ? 0 : attempts.bytes + attempts.indexBytes;
    usage.expiring = idBytes - expired + attemptBytes;
    usage.backlog += usage.expiring;
    kept += expired;
  }
  if (core.rules.hasNodeBudget) usage.evictable += kept;
  else usage.definitions += kept;
}
