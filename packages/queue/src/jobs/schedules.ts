/**
 * Applies the commands of schedules. Calendars need a wall clock and time zone data, which differ between nodes, so the
 * leader computes the ticks. The state machine accepts a tick only if it is the stored next one, and stores its message
 * in the same step. A tick is therefore neither lost nor repeated in a failover.
 */
import { equalBytes } from "@kqueuey/base";
import type { JobResult } from "../commands/outcome.ts";
import {
  definitionOf,
  readChangeSchedule,
  readFireSchedule,
  readPutSchedule,
} from "../commands/schedule-commands.ts";
import type { Core } from "../core.ts";
import { sequence } from "../ids.ts";
import { SCHEDULES_BYTES_MAX, SCHEDULES_MAX } from "../limits.ts";
import { type Call, finishJob, queueOf, reject, rejectAsFull } from "../operations/call.ts";
import { STATE } from "../pages/page.ts";
import { jobsOf, type QueueState } from "../queue.ts";
import { countEvent } from "./job-events.ts";
import { locate } from "./job-index.ts";
import type { QueueJobs } from "./queue-jobs.ts";
import { type ScheduleProgress, ScheduleRecord } from "./records.ts";
import {
  exceedsHardLimits,
  exceedsLength,
  type NewMessage,
  storeMessage,
} from "./store-message.ts";

const NEW: ScheduleProgress = {
  version: 0,
  isPaused: false,
  fromMs: 0,
  nextTickMs: 0,
  lastTickMs: 0,
  lastSequence: 0,
};

/** Applies `putSchedule`. */
export function applyPutSchedule(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const { name, onlyIfMissing, definition } = readPutSchedule(call.reader());
  const jobs = jobsOf(core, queue);
  const known = jobs.schedules.get(name);
  if (known !== undefined && (onlyIfMissing || equalBytes(known.definition, definition))) {
    finishJob(core, call, "unchanged");
    return;
  }
  if (queue.partition !== undefined) {
    reject(core, call, "moved");
    return;
  }
  const keepsTick = known !== undefined && hasSameTiming(known.definition, definition);
  const before = known?.progress ?? NEW;
  const progress = keepsTick ? { ...before, version: call.index } : restarted(core, before);
  const record = new ScheduleRecord(name, definition, progress);
  const bytes = core.jobs.schedules.bytes + record.bytes - (known?.bytes ?? 0);
  if (bytes > SCHEDULES_BYTES_MAX || (!known && jobs.schedules.size >= SCHEDULES_MAX)) {
    reject(core, call, "limit-reached");
    return;
  }
  if (known !== undefined) remove(jobs, known);
  jobs.schedules.add(record);
  update(jobs, record, progress);
  finishJob(core, call, known === undefined ? "created" : "updated");
}

function hasSameTiming(one: Uint8Array, other: Uint8Array): boolean {
  const [a, b] = [definitionOf(one), definitionOf(other)];
  return a.cron === b.cron && a.everyMs === b.everyMs && a.timeZone === b.timeZone;
}

/** Asks the leader to plan the next tick. If its clock is behind, it must still not repeat the last tick. */
function restarted(core: Core, progress: ScheduleProgress): ScheduleProgress {
  const fromMs = Math.max(core.wall, progress.lastTickMs);
  return { ...progress, version: core.appliedIndex, fromMs, nextTickMs: 0 };
}

function update(jobs: QueueJobs, record: ScheduleRecord, progress: ScheduleProgress): void {
  jobs.schedules.touch(record);
  record.progress = progress;
  if (progress.isPaused) jobs.ticks.remove(record);
  else jobs.ticks.set(record, progress.nextTickMs);
}

function remove(jobs: QueueJobs, record: ScheduleRecord): void {
  jobs.ticks.remove(record);
  jobs.schedules.remove(record);
}

/** Applies `changeSchedule`. */
export function applyChangeSchedule(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const { name, action } = readChangeSchedule(call.reader());
  const record = queue.jobs?.schedules.get(name);
  const isPaused = action === "pause";
  let result: JobResult = "updated";
  if (record === undefined) result = "gone";
  else if (action === "delete") remove(jobsOf(core, queue), record);
  else if (record.progress.isPaused === isPaused) result = "unchanged";
  else update(jobsOf(core, queue), record, { ...restarted(core, record.progress), isPaused });
  finishJob(core, call, result);
}

/** Applies `fireSchedule`. */
export function applyFireSchedule(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const tick = readFireSchedule(call.reader());
  const record = queue.jobs?.schedules.get(tick.name);
  if (record === undefined) {
    finishJob(core, call, "gone");
    return;
  }
  const { progress } = record;
  const isManual = tick.mode === "manual";
  const isNext = !progress.isPaused && tick.tickMs === progress.nextTickMs;
  if (tick.version !== progress.version || !(isManual || isNext)) {
    reject(core, call, "not-as-expected");
    return;
  }
  const { overlap, message: options } = definitionOf(record.definition);
  const message: NewMessage = { options, offset: tick.offset, length: tick.length };
  const isFull = exceedsHardLimits(queue, [message]) || exceedsLength(core, queue, [message]);
  if (isManual && isFull) {
    rejectAsFull(core, call, queue, 1);
    return;
  }
  const jobs = jobsOf(core, queue);
  const advanced = isManual ? progress : { ...progress, nextTickMs: tick.nextMs };
  core.chain.number(advanced.nextTickMs);
  const overlaps = !isManual && overlap === "skip" && holds(queue, progress.lastSequence);
  if (tick.mode === "advance" || isFull || overlaps) {
    if (tick.tickMs > 0) countEvent(queue, "tickSkipped");
    update(jobs, record, advanced);
    finishJob(core, call, "skipped");
    return;
  }
  core.touch(queue);
  countEvent(queue, "scheduled");
  const lastSequence = storeMessage(core, queue, message);
  const lastTickMs = isManual ? progress.lastTickMs : tick.tickMs;
  update(jobs, record, { ...advanced, lastTickMs, lastSequence });
  finishJob(core, call, "sent", [{ queueId: queue.id, sequence: sequence(lastSequence) }]);
}

function holds(queue: QueueState, number: number): boolean {
  const found = locate(queue, number);
  const state = found?.page.state(found.slot) ?? STATE.dead;
  return state !== STATE.dead && state !== STATE.outbox;
}
