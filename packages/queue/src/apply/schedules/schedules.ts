/**
 * Applies the commands of schedules. Calendars need a wall clock and time zone data, which differ between nodes, so the
 * leader computes the ticks. The state machine accepts a tick only if it is the stored next one, so a tick is neither
 * lost nor repeated in a failover.
 *
 * From feature level 6, the schedules are in the registry of group 0, and a tick starts a run (see runs.ts). At
 * level 5, they are stored with their queue, and a tick stores its message in the same step.
 */

import { equalBytes } from "@kqueuey/base";
import type { JobResult } from "../../format/commands/outcome.ts";
import { type QueueId, sequence } from "../../format/ids.ts";
import { SCHEDULES_BYTES_MAX, SCHEDULES_MAX } from "../../format/limits.ts";
import {
  definitionOf,
  type LocatedTick,
  readChangeSchedule,
  readFireSchedule,
  readPutSchedule,
} from "../../format/schedules/schedule-commands.ts";
import type { ScheduleProgress } from "../../format/schedules/stored-schedule.ts";
import type { Core } from "../../state/core.ts";
import { jobsOf, type QueueState } from "../../state/queue.ts";
import { ScheduleRecord } from "../../state/schedules/schedule-record.ts";
import { resetTimer, type ScheduleSet } from "../../state/schedules/schedule-registry.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { type Call, finishJob, queueOf, reject, rejectAsFull } from "../call.ts";
import {
  exceedsHardLimits,
  exceedsLength,
  type NewMessage,
  storeMessage,
} from "../sends/store-message.ts";
import { awaitsHandover } from "./handover.ts";
import { joinPendingRun, startRun } from "./runs.ts";
import { holdsMessage } from "./store-runs.ts";

const NEW: ScheduleProgress = {
  version: 0,
  isPaused: false,
  fromMs: 0,
  nextTickMs: 0,
  lastTickMs: 0,
  lastSequence: 0,
};

/** Where the schedules of a command's queue are stored. */
interface Owner {
  /** The queue if it stores them itself, and undefined if the registry does. */
  readonly queue: QueueState | undefined;
  /** Undefined if the queue has never had one. */
  readonly set: ScheduleSet | undefined;
}

/** Returns undefined, having rejected the command, if this group cannot change the queue's schedules. */
function ownerOf(core: Core, call: Call): Owner | undefined {
  if (!core.rules.hasScheduleRegistry) {
    const queue = queueOf(core, call);
    return queue && { queue, set: queue.jobs };
  }
  const id = call.queueId as QueueId;
  const set = core.schedules.queues.get(id);
  // A due tick is always accepted, because the leader would otherwise keep proposing it ahead of all others.
  const isTick = call.kind === "fireSchedule" && readFireSchedule(call.reader()).mode !== "manual";
  if (core.group !== 0 || (!isTick && awaitsHandover(core, id))) reject(core, call, "wrong-state");
  else if (isTick || core.catalogue.byId(id)?.state === "active") return { queue: undefined, set };
  else reject(core, call, "queue-not-found");
  return undefined;
}

/** Applies `putSchedule`. */
export function applyPutSchedule(core: Core, call: Call): void {
  const owner = ownerOf(core, call);
  if (owner === undefined) return;
  const { queue } = owner;
  const { name, onlyIfMissing, definition } = readPutSchedule(call.reader());
  const set = queue ? jobsOf(core, queue) : core.schedules.of(call.queueId as QueueId);
  const known = set.schedules.get(name);
  if (known !== undefined && (onlyIfMissing || equalBytes(known.definition, definition))) {
    finishJob(core, call, "unchanged");
    return;
  }
  if (queue?.partition !== undefined) {
    reject(core, call, "moved");
    return;
  }
  const keepsTick = known !== undefined && hasSameTiming(known.definition, definition);
  const before = known?.progress ?? NEW;
  const progress = keepsTick ? { ...before, version: call.index } : restarted(core, set, name);
  const record = new ScheduleRecord(name, definition, progress);
  const growth = record.bytes - (known?.bytes ?? 0);
  if (exceedsSize(core, set, growth) || (!known && set.schedules.size >= SCHEDULES_MAX)) {
    reject(core, call, "limit-reached");
    return;
  }
  if (known !== undefined) remove(set, known);
  set.schedules.add(record);
  update(set, record, progress);
  finishJob(core, call, known === undefined ? "created" : "updated");
}

/**
 * The registry has room for what group 0 and the data groups that have queues could store at feature level 5. A queue
 * may use only as much as it leaves free, so that it cannot take the room of all the others.
 */
function exceedsSize(core: Core, own: ScheduleSet, growth: number): boolean {
  const { rules, jobs, schedules, catalogue } = core;
  if (!rules.hasScheduleRegistry) return jobs.schedules.bytes + growth > SCHEDULES_BYTES_MAX;
  // A pending run can outlive its schedule.
  const bytes = Math.max(schedules.scheduleTotal.bytes, schedules.runTotal.bytes) + growth;
  const free = SCHEDULES_BYTES_MAX * (1 + Math.max(1, catalogue.remotes.counts.size)) - bytes;
  return growth > 0 && own.schedules.bytes + growth > free;
}

function hasSameTiming(one: Uint8Array, other: Uint8Array): boolean {
  const [a, b] = [definitionOf(one), definitionOf(other)];
  return a.cron === b.cron && a.everyMs === b.everyMs && a.timeZone === b.timeZone;
}

/** Asks the leader to plan the next tick. If its clock is behind, it must still not repeat the last tick. */
function restarted(core: Core, set: ScheduleSet, name: string): ScheduleProgress {
  const progress = set.schedules.get(name)?.progress ?? NEW;
  const fromMs = Math.max(core.wall, progress.lastTickMs, set.pendingTicks?.get(name)?.tickMs ?? 0);
  return { ...progress, version: core.appliedIndex, fromMs, nextTickMs: 0 };
}

function update(set: ScheduleSet, record: ScheduleRecord, progress: ScheduleProgress): void {
  set.schedules.touch(record);
  record.progress = progress;
  resetTimer(set, record);
}

function remove(set: ScheduleSet, record: ScheduleRecord): void {
  set.ticks.remove(record);
  set.schedules.remove(record);
}

/** Applies `changeSchedule`. */
export function applyChangeSchedule(core: Core, call: Call): void {
  const owner = ownerOf(core, call);
  if (owner === undefined) return;
  const { set } = owner;
  const { name, action } = readChangeSchedule(call.reader());
  const record = set?.schedules.get(name);
  const isPaused = action === "pause";
  let result: JobResult = "updated";
  if (set === undefined || record === undefined) result = "gone";
  else if (action === "delete") remove(set, record);
  else if (record.progress.isPaused === isPaused) result = "unchanged";
  else update(set, record, { ...restarted(core, set, name), isPaused });
  finishJob(core, call, result);
}

/** Applies `fireSchedule`. */
export function applyFireSchedule(core: Core, call: Call): void {
  const owner = ownerOf(core, call);
  if (owner === undefined || joinPendingRun(core, call)) return;
  const { queue, set } = owner;
  const tick = readFireSchedule(call.reader());
  const record = set?.schedules.get(tick.name);
  if (record === undefined) {
    finishJob(core, call, "gone");
    return;
  }
  const { progress } = record;
  const isWaiting = progress.isPaused || set?.pendingTicks?.has(tick.name) === true;
  const isNext = !isWaiting && tick.tickMs === progress.nextTickMs;
  if (tick.version !== progress.version || !(tick.mode === "manual" || isNext))
    reject(core, call, "not-as-expected");
  else if (queue === undefined) startRun(core, call, record, tick);
  else fireLocally(core, call, queue, { record, tick });
}

function fireLocally(
  core: Core,
  call: Call,
  queue: QueueState,
  { record, tick }: { readonly record: ScheduleRecord; readonly tick: LocatedTick },
): void {
  const { progress } = record;
  const isManual = tick.mode === "manual";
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
  const overlaps = !isManual && overlap === "skip" && holdsMessage(queue, progress.lastSequence);
  if (tick.length === 0 || isFull || overlaps) {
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
