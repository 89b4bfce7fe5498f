/** Reads a page of a queue's schedules for a response of limited size. */
import type { QueueMachine, ScheduleView } from "@kqueuey/queue";
import { type EngineReply, failure, type SchedulesRequest } from "../api/engine-request.ts";

/** The maximum number of schedules in a page. */
export const PAGE_SCHEDULES_MAX = 100;
/** The maximum size of the definitions in a page. It exceeds that of any single definition. */
export const PAGE_BYTES_MAX: number = 1024 * 1024;

/** The reply to a call that meets the handover of schedules to group 0. Clients retry it. */
export const SCHEDULES_ELSEWHERE: EngineReply = failure(
  "UNAVAILABLE",
  "the queue's schedules are being upgraded to feature level 6: retry shortly",
);

/** Returns the reply to a `schedules` request. */
export function readSchedules(
  machine: Pick<QueueMachine, "jobs">,
  { queueId, name, after, limit }: SchedulesRequest,
): EngineReply {
  if (machine.jobs.registry.isElsewhere(queueId)) return SCHEDULES_ELSEWHERE;
  if (!machine.jobs.ownsSchedules(queueId))
    return { kind: "schedules", schedules: undefined, hasMore: false };
  if (name !== "") {
    const schedule = machine.jobs.schedule(queueId, name);
    return { kind: "schedules", schedules: schedule ? [listed(schedule)] : [], hasMore: false };
  }
  const count = Math.max(1, Math.min(limit, PAGE_SCHEDULES_MAX));
  const found = machine.jobs.schedules(queueId, { after, limit: count + 1 }) ?? [];
  const schedules: ScheduleView[] = [];
  let bytes = 0;
  for (const schedule of found.slice(0, count)) {
    bytes += schedule.encodedDefinition.length;
    if (bytes > PAGE_BYTES_MAX) break;
    schedules.push(listed(schedule));
  }
  return { kind: "schedules", schedules, hasMore: schedules.length < found.length };
}

/** A reply has one field for the time of the last run, whether that was a tick or a manual run. */
function listed({ manualRunMs = 0, ...schedule }: ScheduleView): ScheduleView {
  return manualRunMs === 0 ? schedule : { ...schedule, lastTickMs: manualRunMs };
}
