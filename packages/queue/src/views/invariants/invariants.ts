/**
 * Checks the invariants of the queue state machine by recounting the whole state: every counter, bitmap and index must
 * agree with the messages. They must hold after every log entry. Tests and the simulator run this check, and so does
 * every load of a checkpoint.
 */

import { waitingProgress } from "../../apply/fan-in/parents.ts";
import { acceptsMessages, stateName } from "../../apply/messages/state-transitions.ts";
import { isInReadyHeap } from "../../apply/order/fair.ts";
import { DUE_MS_MAX, INTERRUPTIONS_MAX } from "../../format/limits.ts";
import { checkSubscriptions } from "../../state/catalogue/topic-rules.ts";
import type { Core } from "../../state/core.ts";
import { FLAG_STOPPING, interruptionsOf } from "../../state/pages/interruptions.ts";
import { CRASHES_MASK, MARK_WORKER, marksOf } from "../../state/pages/lease-marks.ts";
import { COUNT_IN_TABLE } from "../../state/pages/lease-plane.ts";
import { FLAG_LEASE, FLAG_ORIGIN, STATE } from "../../state/pages/page-layout.ts";
import type { PageRuns } from "../../state/pages/page-runs.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { checkBodyBytes } from "./body-invariants.ts";
import { checkFair } from "./fair-invariants.ts";
import { checkFifo } from "./fifo-invariants.ts";
import { checkJobs } from "./job-invariants.ts";
import { checkParents } from "./parent-invariants.ts";
import { checkSources } from "./source-invariants.ts";
import { checkTopics } from "./topic-invariants.ts";
import { checkTransfers } from "./transfer-invariants.ts";

type RunPages = ReadonlyMap<QueuePage, PageRuns>;

/**
 * Returns a description of the first violated invariant, or undefined if all hold. The loader passes the pages that it
 * has just read as runs, whose messages need no recount.
 */
export function findViolation(core: Core, runPages: RunPages = new Map()): string | undefined {
  let timed = 0;
  let stored = 0;
  for (const id of [...core.queueOrder, ...core.remnants.keys()]) {
    const queue = core.outboxOwner(id);
    if (queue === undefined) return `queue ${id} is in the id list but not in the queue map`;
    const found = checkQueue(core, queue, runPages);
    if (found !== undefined) return `queue ${id}: ${found}`;
    timed += queue.inFlight + queue.delayed;
    stored += queue.stored;
  }
  if (core.queues.size !== core.queueOrder.length)
    return "the id list does not contain every queue";
  if (core.stored !== stored) return `${core.stored} messages in total, counted ${stored}`;
  // Purged messages stay in the deadline index until their pages are swept.
  const indexed = core.deadlines.size;
  if (core.purgedPages.length === 0 && indexed !== timed) {
    return `the deadline index holds ${indexed} messages, but ${timed} are leased or delayed`;
  }
  const moving =
    checkMoves(core) ??
    checkTransfers(core) ??
    checkTopics(core) ??
    checkSubscriptions(core.catalogue);
  if (moving !== undefined) return moving;
  if (indexed === 0 && Number.isFinite(core.deadlines.dueAt))
    return "the empty deadline index has a deadline";
  return undefined;
}

function checkMoves(core: Core): string | undefined {
  let running = 0;
  for (const { source, tasks } of core.moves.all()) {
    const queue = core.queues.get(source);
    if (queue === undefined) return `move tasks exist for missing queue ${source}`;
    for (const [i, task] of tasks.entries()) {
      if (task.status === "running" && i < tasks.length - 1)
        return "a move task other than the newest is running";
      if (task.horizon > queue.nextSequence)
        return "a move task includes unassigned sequence numbers";
      if (task.steppedAt > core.now) return "a move task's last step is in the future";
      if (task.status === "running") running += 1;
    }
  }
  return running === core.moves.running.length
    ? undefined
    : "the number of running move tasks is wrong";
}

interface Count {
  fresh: number;
  redelivered: number;
  leased: number;
  delayed: number;
  outbox: number;
  /** Messages whose receive count is in the queue's overflow table. */
  inTable: number;
  /** Messages that have a failure reason. */
  failed: number;
}

function checkQueue(core: Core, queue: QueueState, runPages: RunPages): string | undefined {
  const byState = { fresh: 0, redelivered: 0, leased: 0, delayed: 0, outbox: 0 };
  const count: Count = { ...byState, inTable: 0, failed: 0 };
  let end = 1;
  const last = queue.pages.last();
  for (const page of queue.pages.all()) {
    if (page.queue !== queue) return "a page belongs to another queue";
    if (page.firstSequence < end) return "pages are out of order";
    end = page.firstSequence + page.used;
    const isOpen = page === last && !page.full;
    if (page.live === 0 && !isOpen) return "an empty page was not freed";
    // A page can be too old to accept messages and still be the last page, if all later pages were freed. Such a page
    // need not end at the next sequence number.
    const isNext = isOpen && acceptsMessages(page, Math.floor(core.now / 1_000));
    if (isNext && end !== queue.nextSequence)
      return "the open page does not end at the next sequence number";
    const runs = runPages.get(page);
    const found =
      runs === undefined ? checkPage(core, page, count) : checkRunPage(core, page, runs, count);
    if (found !== undefined) return found;
  }
  if (end > queue.nextSequence) return "a page includes unassigned sequence numbers";
  if (queue.delayChanges?.some(({ atMs, below }) => atMs > core.now || below > queue.nextSequence))
    return "a change of the delay is from the future";
  // Purged messages stay in these tables until their pages are swept.
  if (core.purgedPages.length === 0 && queue.countsInTable.size !== count.inTable) {
    return `${queue.countsInTable.size} receive counts in the table, counted ${count.inTable}`;
  }
  if (core.purgedPages.length === 0 && queue.failures.size !== count.failed) {
    return `${queue.failures.size} failure reasons in the table, counted ${count.failed}`;
  }
  const found =
    checkCounters(queue, count) ??
    checkJobs(core, queue) ??
    checkParents(queue) ??
    checkSources(queue) ??
    checkBodyBytes(queue, runPages) ??
    checkTimerBound(core, queue);
  if (found !== undefined) return found;
  if (queue.fair !== undefined) return checkFair(core, queue, queue.fair);
  return queue.fifo === undefined ? undefined : checkFifo(core, queue, queue.fifo);
}

/** Housekeeping would skip a queue whose bound is too late. */
function checkTimerBound(core: Core, { id, jobs, groups }: QueueState): string | undefined {
  if (jobs === undefined) return undefined;
  const dueAt = Math.min(jobs.dueAt, groups?.parkedDueAt ?? Number.POSITIVE_INFINITY);
  return dueAt < core.jobs.timers.dueAtOf(id)
    ? "a timer is due before its queue's bound"
    : undefined;
}

function checkCounters(queue: QueueState, count: Count): string | undefined {
  const ready = count.fresh + count.redelivered;
  if (ready !== queue.available) return `available is ${queue.available}, counted ${ready}`;
  if (count.leased !== queue.inFlight)
    return `inFlight is ${queue.inFlight}, counted ${count.leased}`;
  if (count.delayed !== queue.delayed)
    return `delayed is ${queue.delayed}, counted ${count.delayed}`;
  if (count.outbox !== queue.outbox) return `outbox is ${queue.outbox}, counted ${count.outbox}`;
  return undefined;
}

/** Runs hold only fresh messages in the order of the log and of time, so all are valid if the last one is. */
function checkRunPage(
  core: Core,
  page: QueuePage,
  runs: PageRuns,
  count: Count,
): string | undefined {
  count.fresh += page.live;
  if (runs.lastEntry > core.appliedIndex)
    return "a run refers to a log entry that has not been applied";
  return (page.baseSecond + runs.lastSecond) * 1_000 > core.now
    ? "a run was enqueued in the future"
    : undefined;
}

function checkPage(core: Core, page: QueuePage, count: Count): string | undefined {
  let live = 0;
  let fresh = 0;
  let redelivered = 0;
  let lastEntry = 0;
  for (let position = 0; position < page.used; position++) {
    const state = page.state(position);
    const isFresh = page.isReady(position, false);
    const isRedelivered = page.isReady(position, true);
    // In a standard queue, a ready message with a group or a priority is in a heap instead of the bitmaps.
    const isMarked = page.queue.fifo !== undefined || !isInReadyHeap(page, position);
    if (isFresh !== (isMarked && state === STATE.fresh)) {
      return `${nameOf(page, position)} disagrees with the fresh bitmap`;
    }
    if (isRedelivered !== (isMarked && state === STATE.redelivered)) {
      return `${nameOf(page, position)} disagrees with the redelivered bitmap`;
    }
    if (state === STATE.dead) continue;
    // Storage would skip the page when it looks for live bodies, and lose them.
    if (page.entry(position) < lastEntry && page.isInLogOrder)
      return `${nameOf(page, position)} is out of log order`;
    lastEntry = page.entry(position);
    live += 1;
    if (isFresh) fresh += 1;
    if (isRedelivered) redelivered += 1;
    if (state === STATE.fresh) count.fresh += 1;
    if (state === STATE.redelivered) count.redelivered += 1;
    const found =
      checkPosition(core, page, position) ??
      checkMarks(core, page, position) ??
      checkInterruptions(core, page, position);
    if (found !== undefined) return `${nameOf(page, position)} ${found}`;
    if (page.receiveCount(position) >= COUNT_IN_TABLE) count.inTable += 1;
    if (page.failure(position) !== "") count.failed += 1;
    if (state === STATE.leased) count.leased += 1;
    if (state === STATE.delayed) count.delayed += 1;
    if (state === STATE.outbox) count.outbox += 1;
  }
  if (live !== page.live) return `a page has ${page.live} live messages, counted ${live}`;
  if (fresh !== page.freshCount) return "a page has the wrong count of fresh messages";
  if (redelivered !== page.redeliveredCount)
    return "a page has the wrong count of redelivered messages";
  return undefined;
}

/**
 * Describes a message. It is only called for a violation, because the check at startup may visit ten million messages.
 */
function nameOf(page: QueuePage, position: number): string {
  return `message ${page.firstSequence + position} (${stateName(page.state(position))})`;
}

function checkPosition(core: Core, page: QueuePage, position: number): string | undefined {
  const state = page.state(position);
  const queue = page.queue;
  if (page.entry(position) > core.appliedIndex)
    return "refers to a log entry that has not been applied";
  const latest = core.now + ((page.flags(position) & FLAG_ORIGIN) === 0 ? 0 : DUE_MS_MAX);
  // `checkParents` checks the time of a waiting parent.
  if (
    page.enqueuedSecond(position) * 1_000 > latest &&
    waitingProgress(page, position) === undefined
  )
    return "was enqueued in the future";
  if (page.enqueuedSecond(position) < page.oldestSecond)
    return "is older than its page's lower bound";
  if (page.oldestSecond < queue.oldestSecond) return "is older than its queue's lower bound";
  if ((page.flags(position) & FLAG_LEASE) === 0) return undefined;
  // An outbox message uses the lease words even if it was never received.
  if (state !== STATE.outbox && page.receiveCount(position) < 1)
    return "has a lease but a receive count of 0";
  if (page.receivesHere(position) < 0) return "has a lower receive count than on arrival";
  if (state !== STATE.outbox && page.token(position) >= queue.nextToken)
    return "has a fencing token that has not been issued";
  return undefined;
}

function checkInterruptions(core: Core, page: QueuePage, position: number): string | undefined {
  const byte = interruptionsOf(page, position);
  if (byte === 0) return undefined;
  if (!core.rules.countsInterruptions) return "has interruptions that its feature level lacks";
  if ((byte & ~FLAG_STOPPING) > INTERRUPTIONS_MAX) return "has too many interruptions";
  if ((byte & FLAG_STOPPING) !== 0 && page.state(position) !== STATE.leased)
    return "has a stopping worker, but is not leased";
  return undefined;
}

function checkMarks(core: Core, page: QueuePage, position: number): string | undefined {
  const marks = marksOf(page, position);
  if (marks === 0) return undefined;
  if (!core.rules.marksWorkerLeases) return "has marks that its feature level lacks";
  if ((marks & CRASHES_MASK) > page.receivesHere(position)) return "has more crashes than receives";
  const isWorkers = (marks & MARK_WORKER) !== 0;
  if (isWorkers && page.token(position) === 0)
    return "has the mark of a worker but no fencing token";
  if (
    (marks & ~(CRASHES_MASK | MARK_WORKER)) !== 0 &&
    !(isWorkers && page.state(position) === STATE.leased)
  )
    return "is unclaimed or has had a grace, but is not leased to a worker";
  return undefined;
}
