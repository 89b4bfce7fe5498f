/** Writes the history of finished messages, and keeps it within its period and its size limits. */

import { type ByteWriter, must } from "@kqueuey/base";
import { countExcerpts } from "../../format/history/history-commands.ts";
import {
  FINISH_OUTCOMES,
  type FinishOutcome,
  HAS_UNCOUNTED_RUNS,
  POSITIONS_PER_MS,
  WAS_RUNNING,
} from "../../format/history/history-record.ts";
import { encodeAttempts, lastAttempt } from "../../format/messages/failed-attempts.ts";
import type { Job } from "../../format/messages/job-record.ts";
import { PRIORITIES } from "../../format/messages/message-options.ts";
import type { Core } from "../../state/core.ts";
import { MessageHistory } from "../../state/history/message-history.ts";
import { INTERRUPTIONS_MASK, interruptionsOf } from "../../state/pages/interruptions.ts";
import { envelopeOriginOf } from "../../state/pages/notifications.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { receiversOf } from "../../state/pages/page-receivers.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { type Call, finish } from "../call.ts";

/** The size limit of the history of one queue or partition. */
export const HISTORY_BYTES_MAX: number = 16 * 1024 * 1024;
/**
 * The size limit of all histories in a Raft group, without the rule `hasNodeBudget`. The largest loses records first.
 */
const GROUP_BYTES_MAX = 2 * HISTORY_BYTES_MAX;
/** The number of expired chunks that one entry removes. */
const EXPIRED_CHUNKS_MAX = 64;
/** A wall clock beyond the year 2109 no longer advances the positions, which must stay safe integers. */
const POSITION_MS_MAX = 2 ** 42;

/** Turns the history of a touched queue on or off, or changes its period, to match the queue's attributes. */
export function configureHistory(core: Core, queue: QueueState): void {
  const periodMs = queue.attributes.jobs?.historyMs;
  if (periodMs === undefined) {
    queue.history?.clear();
    queue.history = undefined;
    return;
  }
  queue.history ??= new MessageHistory(core, queue.id, periodMs);
  queue.history.setPeriod(periodMs);
}

/** Remembers the worker of the messages that the current receive has leased, if the queue keeps history. */
export function recordReceiver(
  core: Core,
  { leased }: Call,
  queue: QueueState,
  worker: string,
): void {
  if (queue.history === undefined) return;
  const receiver = { worker, wallMs: core.wall };
  leased.forEachMessage((page, position) => {
    receiversOf(page)[page.leaseRow(position)] = receiver;
  });
}

/** Remembers the end of a run that uses no attempt, if its worker is known. The page must have been touched. */
export function recordUncountedRun(core: Core, page: QueuePage, position: number): void {
  const receiver = page.receivers?.[page.leaseRow(position)];
  if (receiver === undefined || !core.rules.recordsEveryRun) return;
  const endedAtMs = Math.max(core.wall, receiver.wallMs);
  receiversOf(page)[page.leaseRow(position)] = { endedAtMs, ...receiver };
}

/** Forgets the run of a message whose position is being taken by another. */
export function forgetUncountedRun(page: QueuePage, position: number): void {
  if (page.receivers?.[page.leaseRow(position)]?.endedAtMs !== undefined)
    page.receivers[page.leaseRow(position)] = undefined;
}

/**
 * Records a message that is about to leave its queue, if the queue keeps history. Its position must still be intact.
 */
export function recordFinished(
  core: Core,
  page: QueuePage,
  position: number,
  outcome: FinishOutcome,
): void {
  const { queue } = page;
  const { history } = queue;
  if (history === undefined) return;
  core.touch(queue);
  const chunk = history.openChunk();
  const byClock = Math.min(core.wall, POSITION_MS_MAX) * POSITIONS_PER_MS;
  history.lastPosition = Math.max(history.lastPosition + 1, byClock);
  const writer = chunk.records;
  const start = beginItem(writer, core, page, position);
  const receiver = page.receivers?.[page.leaseRow(position)];
  const hasAttempt = page.receivesHere(position) > 0 && page.token(position) > 0;
  // A lease that was undone has neither a token nor an end, and its worker never ran the message.
  const hasRun = outcome !== "moved" && (hasAttempt || receiver?.endedAtMs !== undefined);
  writer.u53(history.lastPosition);
  writer.varint(page.originQueue(position) === 0 ? 0 : page.firstSequence + position);
  const wasRunning = hasAttempt && cutsAttemptShort(core, page, position, outcome);
  const code = FINISH_OUTCOMES.indexOf(outcome);
  if (core.rules.recordsEveryRun)
    writeEnding(writer, page, position, wasRunning ? code + WAS_RUNNING : code);
  else writer.u8(code);
  writer.u48(page.receiveCount(position) > 0 ? page.firstReceived(position) : 0);
  writer.varint(hasRun ? (runMsOf(core, page, position, outcome) ?? -1) + 1 : 0);
  writer.varint(chunk.indexOf(hasRun ? (receiver?.worker ?? "") : ""));
  writer.text(page.failure(position));
  writeJob(writer, page.job(position));
  const envelope = envelopeOriginOf(page, position);
  if (envelope !== undefined) {
    writer.u48(envelope.subscription);
    writer.u48(envelope.sequence);
  }
  writer.setU16(start, writer.length - start - 2);
  if (chunk.entries.push(page.entry(position)) === 1)
    core.histories.pending.set(chunk.number, chunk);
  chunk.places.push(page.offset(position) * 256 + page.sizeClass(position));
  core.histories.pins.pin(page.entry(position));
  core.chain.mix(writer.length);
  history.charge(chunk);
  enforceLimits(core, queue);
}

/** Stores the stack trace of a message's current attempt, if the queue keeps history. */
export function recordTrace(core: Core, page: QueuePage, position: number, stack: string): void {
  writeTrace(core, page, position, [stack]);
}

/** Stores the worker of an attempt that has just failed, if the queue keeps history. */
export function recordFailedWorker(core: Core, page: QueuePage, position: number): void {
  const worker = page.receivers?.[page.leaseRow(position)]?.worker ?? "";
  if (worker !== "" && core.rules.recordsEveryRun) writeTrace(core, page, position, ["", worker]);
}

function writeTrace(core: Core, page: QueuePage, position: number, texts: readonly string[]): void {
  const { history } = page.queue;
  if (history === undefined) return;
  const chunk = history.openChunk();
  const writer = chunk.traces;
  const start = beginItem(writer, core, page, position);
  for (const text of texts) writer.varint(chunk.indexOf(text));
  writer.setU16(start, writer.length - start - 2);
  history.charge(chunk);
  enforceLimits(core, page.queue);
}

/** Applies `storeExcerpts`. It has no effect unless it starts at the first pending body of its chunk. */
export function applyStoreExcerpts(core: Core, call: Call): void {
  const { pending, pins } = core.histories;
  const queue = core.queues.get(call.queueId);
  const chunk = pending.get(call.u48());
  const first = call.u16();
  const reader = call.reader();
  const count = countExcerpts(reader);
  const history = chunk?.queueId === call.queueId ? queue?.history : undefined;
  if (!queue || !history || chunk?.copied !== first || count > chunk.entries.length) {
    finish(call, false);
    return;
  }
  core.touch(chunk);
  chunk.excerpts.raw(call.data.subarray(call.at, reader.position));
  chunk.copied += count;
  for (const entry of chunk.entries.slice(0, count)) pins.unpin(entry);
  chunk.entries = chunk.entries.slice(count);
  chunk.places = chunk.places.slice(count);
  if (chunk.entries.length === 0) pending.delete(chunk.number);
  if (chunk !== history.chunks.at(-1)) chunk.trim();
  core.chain.mix(chunk.excerpts.length);
  history.charge(chunk);
  enforceLimits(core, queue);
  finish(call, true);
}

/** Removes a bounded number of chunks whose items have all expired. */
export function expireHistories(core: Core): void {
  const { timers } = core.histories;
  for (let left = EXPIRED_CHUNKS_MAX; left > 0 && timers.dueAt <= core.now; left--)
    must(core.queues.get(timers.first?.key ?? 0)?.history, "the history of a timer").drop(1);
}

function beginItem(writer: ByteWriter, core: Core, page: QueuePage, position: number): number {
  const start = writer.length;
  const origin = page.originQueue(position);
  writer.u16(0);
  writer.u48(origin || page.queue.id);
  writer.u48(origin === 0 ? page.firstSequence + position : page.originSequence(position));
  writer.u48(core.now);
  writer.u48(core.wall);
  writer.varint(page.receiveCount(position));
  return start;
}

/** Whether a cancellation or the retention period has ended the message while its attempt was in progress. */
function cutsAttemptShort(
  core: Core,
  page: QueuePage,
  position: number,
  outcome: FinishOutcome,
): boolean {
  if (outcome === "cancelled") return page.job(position)?.endsAs === "cancelled";
  if (outcome !== "expired" || page.state(position) !== STATE.leased) return false;
  // A time to live takes effect only after the attempt has ended.
  const expiresAt = page.job(position)?.expiresAt ?? 0;
  return expiresAt === 0 || expiresAt > core.now;
}

/** Appends the byte of the outcome, and the numbers of the runs that used no attempt if there were any. */
function writeEnding(writer: ByteWriter, page: QueuePage, position: number, code: number): void {
  const postponements = page.postponements(position);
  const interruptions = interruptionsOf(page, position) & INTERRUPTIONS_MASK;
  if (postponements + interruptions === 0) {
    writer.u8(code);
    return;
  }
  writer.u8(code + HAS_UNCOUNTED_RUNS);
  writer.u8(postponements);
  writer.u8(interruptions);
}

/** Returns the duration of the last run, if its start and its end are known. */
function runMsOf(
  core: Core,
  page: QueuePage,
  position: number,
  outcome: FinishOutcome,
): number | undefined {
  const receiver = page.receivers?.[page.leaseRow(position)];
  if (receiver?.endedAtMs !== undefined) return receiver.endedAtMs - receiver.wallMs;
  if (page.state(position) === STATE.leased) {
    const deadline = page.visibleAt(position);
    const endedAt = outcome === "done" ? core.now : Math.min(core.now, deadline);
    return Math.max(0, endedAt - (deadline - page.leaseMs(position)));
  }
  const startedMs = receiver?.wallMs;
  const failedMs = lastAttempt(page.attempts(position))?.failedAtMs ?? -1;
  // A FIFO message has no state once it is detached, even if its cancelled lease is ending now.
  const isCancelledNow = core.rules.recordsEveryRun && page.job(position)?.endsAs !== undefined;
  const endedMs = outcome === "done" || isCancelledNow ? core.wall : failedMs;
  return startedMs === undefined || endedMs < startedMs ? undefined : endedMs - startedMs;
}

function writeJob(writer: ByteWriter, job: Job | undefined): void {
  writer.u8(Number(job !== undefined));
  if (job === undefined) return;
  writer.u8(PRIORITIES.indexOf(job.priority));
  writer.text(job.slot);
  writer.text(job.progress);
  writer.u8(Number(job.keepResultMs > 0));
  encodeAttempts(writer, job.attempts);
}

/** The limits held before the last addition, so the work is proportional to the size of that addition. */
function enforceLimits(core: Core, queue: QueueState): void {
  const { budget } = core.histories;
  while ((queue.history?.bytes ?? 0) > HISTORY_BYTES_MAX) evictOldest(core, queue);
  while (!core.rules.hasNodeBudget && budget.bytes > GROUP_BYTES_MAX)
    evictOldest(core, must(core.queues.get(budget.largestQueue), "the largest history's queue"));
}

/** Evicts the oldest chunk of a queue's history, which must have one. */
export function evictOldest(core: Core, queue: QueueState): void {
  const history = must(queue.history, "a history to evict from");
  const { count, lastWallMs } = must(history.chunks[0], "a chunk to evict");
  core.touch(queue);
  history.evicted += count;
  history.lostUntilMs = Math.max(history.lostUntilMs, lastWallMs);
  core.histories.budget.evicted += count;
  history.drop(1);
}
