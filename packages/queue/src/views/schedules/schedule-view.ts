/** Lists the schedules of a queue, and finds those that are due. */

import type { QueueId } from "../../format/ids.ts";
import type { ScheduleDefinition } from "../../format/schedules/schedule-commands.ts";
import { definitionOf } from "../../format/schedules/schedule-commands.ts";
import type { ScheduleProgress } from "../../format/schedules/stored-schedule.ts";
import type { Core } from "../../state/core.ts";
import type { ScheduleRecord } from "../../state/schedules/schedule-record.ts";
import type { ScheduleSet } from "../../state/schedules/schedule-registry.ts";

/** A schedule and its progress. */
export interface ScheduleView extends Omit<ScheduleProgress, "lastPartition"> {
  readonly queueId: QueueId;
  readonly name: string;
  /** The encoded definition, which `definitionOf` decodes. The caller must not change it. */
  readonly encodedDefinition: Uint8Array;
  readonly definition: ScheduleDefinition;
}

/** A page of schedules: at most `limit` whose names follow `after`. */
export interface SchedulePage {
  readonly after: string;
  readonly limit: number;
}

/** Returns the schedules that this group fires for a queue. */
export function schedulesOf(core: Core, queueId: QueueId): ScheduleSet | undefined {
  const { rules, queues, schedules } = core;
  return rules.hasScheduleRegistry ? schedules.queues.get(queueId) : queues.get(queueId)?.jobs;
}

/** Lists one page of a queue's schedules by name. */
export function listSchedules(
  core: Core,
  queueId: QueueId,
  { after, limit }: SchedulePage,
): readonly ScheduleView[] {
  let page: ScheduleRecord[] = [];
  let last: string | undefined;
  for (const record of schedulesOf(core, queueId)?.schedules.values() ?? []) {
    if (record.key <= after || (last !== undefined && record.key > last)) continue;
    if (page.push(record) < 2 * limit) continue;
    page = firstByName(page, limit);
    last = page.at(-1)?.key;
  }
  return firstByName(page, limit).map((record) => viewSchedule(queueId, record));
}

/** Returns up to `limit` schedules that have not been planned or whose next tick is due, earliest first. */
export function dueSchedules(core: Core, wallMs: number, limit: number): readonly ScheduleView[] {
  const { jobs, rules, queueOrder, schedules } = core;
  if (wallMs < jobs.ticks.dueAt) return [];
  let due: { readonly id: QueueId; readonly record: ScheduleRecord }[] = [];
  let until = wallMs;
  jobs.ticks.dueAt = Number.POSITIVE_INFINITY;
  for (const id of rules.hasScheduleRegistry ? schedules.queues.keys() : queueOrder) {
    const own = schedulesOf(core, id);
    if (own === undefined) continue;
    jobs.ticks.dueAt = Math.min(jobs.ticks.dueAt, own.ticks.dueAt);
    if (own.ticks.dueAt > until) continue;
    for (const record of own.ticks.dueBy(until, limit)) due.push({ id, record });
    if (due.length < limit) continue;
    due = due.sort((a, b) => a.record.dueAt - b.record.dueAt).slice(0, limit);
    until = (due.at(-1)?.record.dueAt ?? until) - 1;
  }
  due.sort((a, b) => a.record.dueAt - b.record.dueAt);
  return due.map(({ id, record }) => viewSchedule(id, record));
}

function firstByName(records: ScheduleRecord[], limit: number): ScheduleRecord[] {
  return records.sort((a, b) => (a.key < b.key ? -1 : 1)).slice(0, limit);
}

/** Describes a stored schedule. */
export function viewSchedule(queueId: QueueId, record: ScheduleRecord): ScheduleView {
  const { key: name, definition: encodedDefinition, progress } = record;
  const definition = definitionOf(encodedDefinition);
  return { queueId, name, encodedDefinition, definition, ...progress };
}
