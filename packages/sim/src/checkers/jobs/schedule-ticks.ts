/**
 * Checks that each tick of a schedule sends exactly one message, through failovers and jumps of the wall clock. The
 * ticks that leaders propose must follow each other without a gap, and none may be early. Only a tick that is a minute
 * late may be left out. The queue must store a message for exactly the ticks that the model accepts.
 * Ticks start again from an earlier time only after the clock was set back by more than 15 minutes.
 * Whatever its partitions, each run ends with the decision of one partition, and group 0 logs that decision.
 */
import type { Run } from "../../auditor/jobs/schedule-rules.ts";
import { CALENDAR } from "../../cluster/calendar.ts";
import { messageIdOf } from "../../workload/response.ts";
import type { JobCheck, JobQueue } from "./job-facts.ts";

const MISSED_AFTER_MS = 60_000;
/** The largest jump of a wall clock that is shorter than an hour. */
const SMALL_JUMP_MS = 5_000;
/** A schedule that is rewound goes back by at least 15 minutes, less its longest interval. */
const REWIND_MS_MIN = 899_000;
/** The bodies of the messages of schedules start with this. */
const TICK_PREFIX = "tick-";

/** Examines the ticks in the log, and the messages that they stored. */
export const scheduleTicks: JobCheck = {
  name: "schedule-ticks",
  promise: "each tick of a schedule sends exactly one message",
  *check({ queues, runs, pendingRuns, drained }) {
    // A drained cluster has no runs left, so it has lost those that the model still has.
    for (const { index, tickMs, key } of drained ? pendingRuns : [])
      yield `at index ${index}, tick ${tickMs} of ${key} was lost before it reached its queue`;
    /** The last tick that sent a message, for each schedule since its creation. */
    const lastSent = new Map<string, number>();
    for (const run of runs) {
      const where = `at index ${run.index}, tick ${run.tickMs} of ${run.key}`;
      for (const what of checkDecisions(run, queues)) yield `${where} ${what}`;
      if (run.mode === "manual") continue;
      const key = `${run.key} ${run.createdAt}`;
      if (run.tickMs <= (lastSent.get(key) ?? 0) - REWIND_MS_MIN) lastSent.delete(key);
      const isRepeated = run.tickMs <= (lastSent.get(key) ?? 0);
      const what = isRepeated ? "is not after the last one that was sent" : checkStep(run);
      if (what !== undefined) yield `${where} ${what}`;
      if (isSent(run)) lastSent.set(key, run.tickMs);
    }
    const numbers = new Set(runs.flatMap(({ results }) => [...results.keys()]));
    for (const queue of queues) {
      yield* checkMessages(queue);
      for (const number of queue.model.jobs.runDecisions.keys()) {
        if (!numbers.delete(number))
          yield `${queue.model.name} decided on run ${number}, which is unknown or was offered to two partitions`;
      }
    }
  },
};

function isSent({ results }: Run): boolean {
  return [...results.values()].some((result) => result !== "skipped" && result !== "moved");
}

function* checkDecisions(run: Run, queues: readonly JobQueue[]): Iterable<string> {
  for (const [number, result] of run.results) {
    const model = queues.find((each) => each.model.jobs.runDecisions.has(number))?.model;
    const decision = model?.jobs.runDecisions.get(number);
    if (model === undefined || decision?.result !== result) {
      yield `has the result ${result}, but its partition decided on ${decision?.result}`;
      continue;
    }
    const { action, message, previous } = decision;
    if (action === "skip" && !run.mayBeWithdrawn) yield "was withdrawn without a reason";
    const expected = { ...run.definition.options, body: run.message?.body };
    if (
      message !== undefined &&
      JSON.stringify({ ...message, ...expected }) !== JSON.stringify(message)
    )
      yield "was offered with another body or other options";
    const here = run.previous.filter((id) => String(id).startsWith(`${model.id}/`));
    if (previous.map((sequence) => messageIdOf(model.id, sequence)).join() !== here.join())
      yield `was checked for an overlap with [${previous.join()}] instead of [${here.join()}]`;
  }
}

function checkStep({ definition, message, tickMs, nextMs, wallMs }: Run): string | undefined {
  const { everyMs, cron, timeZone, skipsMissed } = definition;
  if (message === undefined) {
    // The entry's wall clock may have been set back since the step, but hardly into the minute after the tick.
    const isRecent = wallMs >= tickMs && wallMs < tickMs + MISSED_AFTER_MS - SMALL_JUMP_MS;
    return skipsMissed && !isRecent ? undefined : "was left out";
  }
  const { sentAtMs } = message;
  if (sentAtMs < tickMs) return `was sent early, at ${sentAtMs}`;
  const missedUpToMs = sentAtMs - MISSED_AFTER_MS;
  if (skipsMissed && tickMs <= missedUpToMs) return `was sent at ${sentAtMs}, after it was missed`;
  const afterMs = Math.max(tickMs, missedUpToMs);
  const expectedMs =
    everyMs > 0
      ? afterMs + everyMs - ((afterMs - tickMs) % everyMs)
      : CALENDAR.next(cron, timeZone, afterMs);
  return nextMs === expectedMs ? undefined : `is followed by ${nextMs} instead of ${expectedMs}`;
}

function* checkMessages({ model, records, arrivals }: JobQueue): Iterable<string> {
  const isTick = ({ body, isMoved }: { body: string; isMoved: boolean }): boolean =>
    body.startsWith(TICK_PREFIX) && !isMoved;
  const accepted = new Map(
    records.filter(isTick).map((each) => [`${each.entry}+${each.offset}`, each]),
  );
  const stored = new Set(arrivals.filter(isTick).map(({ view }) => `${view.entry}+${view.offset}`));
  for (const position of stored) {
    if (!accepted.has(position))
      yield `${model.name} stored the message at ${position} in the log, whose tick was stale or skipped`;
  }
  for (const [position, { body, arrivedAt, leftAt }] of accepted) {
    if (!stored.has(position) && leftAt !== arrivedAt)
      yield `${model.name} did not store ${body} for the tick at ${position} in the log`;
  }
}
