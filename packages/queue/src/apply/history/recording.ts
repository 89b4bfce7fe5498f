/** Writes the history of finished messages, and keeps it within its period and its size limits. */

import { type ByteWriter, must } from "@kqueuey/base";
import { countExcerpts } from "../../format/history/history-commands.ts";
import {
  FINISH_OUTCOMES,
  type FinishOutcome,
  POSITIONS_PER_MS,
} from "../../format/history/history-record.ts";
import type { Job } from "../../format/messages/job-record.ts";
import { PRIORITIES } from "../../format/messages/message-options.ts";
import type { Core } from "../../state/core.ts";
import { MessageHistory } from "../../state/history/message-history.ts";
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
    receiversOf(page)[page.row(position)] = receiver;
  });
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
  // A lease that was undone has no token, and its worker never ran the message.
  const hasAttempt =
    outcome !== "moved" && page.receivesHere(position) > 0 && page.token(position) > 0;
  writer.u53(history.lastPosition);
  writer.varint(page.originQueue(position) === 0 ? 0 : page.firstSequence + position);
  writer.u8(FINISH_OUTCOMES.indexOf(outcome));
  writer.u48(page.receiveCount(position) > 0 ? page.firstReceived(position) : 0);
  writer.varint(hasAttempt ? (runMsOf(core, page, position, outcome) ?? -1) + 1 : 0);
  writer.varint(
    chunk.indexOf(hasAttempt ? (page.receivers?.[page.row(position)]?.worker ?? "") : ""),
  );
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
  const { history } = page.queue;
  if (history === undefined) return;
  const chunk = history.openChunk();
  const writer = chunk.traces;
  const start = beginItem(writer, core, page, position);
  writer.varint(chunk.indexOf(stack));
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

/** Returns the duration of the last attempt, if its start and its end are known. */
function runMsOf(
  core: Core,
  page: QueuePage,
  position: number,
  outcome: FinishOutcome,
): number | undefined {
  if (page.state(position) === STATE.leased) {
    const deadline = page.visibleAt(position);
    const endedAt = outcome === "done" ? core.now : Math.min(core.now, deadline);
    return Math.max(0, endedAt - (deadline - page.leaseMs(position)));
  }
  const startedMs = page.receivers?.[page.row(position)]?.wallMs;
  const failedMs = page.job(position)?.attempts.at(-1)?.failedAtMs ?? -1;
  const endedMs = outcome === "done" ? core.wall : failedMs;
  return startedMs === undefined || endedMs < startedMs ? undefined : endedMs - startedMs;
}

function writeJob(writer: ByteWriter, job: Job | undefined): void {
  writer.u8(Number(job !== undefined));
  if (job === undefined) return;
  writer.u8(PRIORITIES.indexOf(job.priority));
  writer.text(job.slot);
  writer.text(job.progress);
  writer.u8(Number(job.keepResultMs > 0));
  writer.u8(job.attempts.length);
  for (const { number, failedAtMs, failure } of job.attempts) {
    writer.u32(number);
    writer.u48(failedAtMs);
    writer.text(failure);
  }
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
