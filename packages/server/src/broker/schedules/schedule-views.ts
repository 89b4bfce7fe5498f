/** Reads stored schedules from the leader of group 0, and converts them for the broker's callers. */

import { JOB_LIMITS } from "@kqueuey/contract";
import {
  type JobCounts,
  NEVER,
  NO_JOB_COUNTS,
  type QueueId,
  type ScheduleView,
} from "@kqueuey/queue";
import { isRetryTime, METADATA_GROUP, stepOf } from "@kqueuey/replica";
import { nodeCalendar } from "../../host/calendar.ts";
import { type Host, yieldToEventLoop } from "../../host/host-port.ts";
import { callEngine, queueNotFound, unexpectedReply } from "../calls/engine-call.ts";
import type { QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { Schedule } from "../job-api.ts";
import { fromJobMessage } from "../messages/embedded-messages.ts";

/** The number of future runs that a schedule shows. */
const NEXT_RUNS = 5;
/** The number of cron schedules that a listing evaluates before it lets other work run. Each can take 2 ms. */
const CRONS_PER_TURN = 4;

/**
 * Adds the number of a queue's schedules in group 0 to the counts from the queue's own groups. The leader of group 0 is
 * asked only if this node knows of a schedule, so other queues need no further read.
 */
export async function withScheduleCount(
  { engine }: QueueCalls,
  { signal }: QueueCall["context"],
  queueId: QueueId,
  counts: JobCounts | undefined,
): Promise<JobCounts | undefined> {
  const known = engine.replica(METADATA_GROUP)?.machine.jobs.registry.count(queueId) ?? 0;
  if (known === 0) return counts;
  const request = { kind: "describe", queueId, caller: signal } as const;
  const reply = await callEngine(engine, METADATA_GROUP, request);
  if (reply.kind !== "described") throw unexpectedReply(reply);
  const schedules = reply.jobCounts?.schedules ?? 0;
  return schedules === 0 ? counts : { ...NO_JOB_COUNTS, ...counts, schedules };
}

/** Reads the schedule with a name, or else a page of schedules. */
export async function readSchedules(
  { engine }: QueueCalls,
  { context, queue, location }: QueueCall,
  query: { readonly name?: string; readonly after?: string; readonly limit?: number },
): Promise<{ readonly schedules: readonly ScheduleView[]; readonly hasMore: boolean }> {
  const { name = "", after = "", limit = JOB_LIMITS.scheduleListLimit.max } = query;
  const { queueId } = location;
  const reply = await callEngine(engine, METADATA_GROUP, {
    kind: "schedules",
    queueId,
    name,
    after,
    limit,
    caller: context.signal,
  });
  if (reply.kind !== "schedules") throw unexpectedReply(reply);
  if (reply.schedules === undefined) throw queueNotFound(queue);
  return { schedules: reply.schedules, hasMore: reply.hasMore };
}

/** Converts stored schedules, and computes their next runs. */
export async function toSchedules(
  views: readonly ScheduleView[],
  host: Host,
): Promise<readonly Schedule[]> {
  const nowMs = host.wallMs();
  const schedules: Schedule[] = [];
  let crons = 0;
  for (const view of views) {
    const { cron, everyMs, timeZone, missed, overlap, message } = view.definition;
    if (cron !== "" && ++crons % CRONS_PER_TURN === 0) await yieldToEventLoop(host);
    const timing = cron === "" ? { everyMs } : { cron };
    schedules.push({
      name: view.name,
      definition: { timing, timeZone, missed, overlap, message: fromJobMessage(message) },
      isPaused: view.isPaused,
      nextRunsMs: view.isPaused ? [] : nextRuns(view, nowMs),
      lastRunMs: view.lastTickMs === 0 ? undefined : view.lastTickMs,
    });
  }
  return schedules;
}

function nextRuns(view: ScheduleView, nowMs: number): readonly number[] {
  const { definition, nextTickMs } = view;
  const { cron, timeZone, everyMs } = definition;
  const after = (ms: number): number =>
    cron === "" ? ms + everyMs : (nodeCalendar.next(cron, timeZone, ms) ?? NEVER);
  let atMs = nextTickMs;
  // The leader plans the first tick of a new schedule only after the schedule has been stored.
  if (nextTickMs === 0) atMs = stepOf(view, Math.floor(nowMs), after).nextMs;
  if (isRetryTime(definition, atMs)) atMs = after(nowMs);
  const runs: number[] = [];
  while (atMs < NEVER && runs.push(atMs) < NEXT_RUNS) atMs = after(atMs);
  return runs;
}
