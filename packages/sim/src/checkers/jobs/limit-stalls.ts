/**
 * Checks that limits hold back no more than they must. While the cluster is calm, no receive waits beside a message
 * that the limits allow, whether another group is limited, a token has just arrived, or a lease or a hold has ended.
 */
import type { Period } from "../calm-periods.ts";
import { tooLate } from "../checker.ts";
import {
  type JobCheck,
  type JobQueue,
  overlapMs,
  undisturbedAttempt,
  WAKE_MS,
} from "./job-facts.ts";

/** Compares the receives of each queue with the periods in which the model could have granted a message. */
export const limitStalls: JobCheck = {
  name: "limit-stalls",
  promise: "a limit stalls neither other message groups nor a receive that it allows",
  *check({ queues, calls, calm }) {
    for (const queue of queues) {
      const { name } = queue.model;
      // The receives of a partitioned queue may wait at any partition.
      if (queues.some((other) => other !== queue && other.model.name === name)) continue;
      const idle = idlePeriodsOf(queue);
      for (const call of idle.length > 0 ? calls : []) {
        const { operation } = call.invoked;
        if (operation.kind !== "receive" || operation.queue !== name) continue;
        const attempt = undisturbedAttempt(call, queue, calm);
        const missed = attempt && idle.find((period) => overlapMs(period, attempt) >= WAKE_MS);
        if (missed === undefined) continue;
        yield tooLate(
          `${name} could have granted a message from ${missed.fromMs} to ${missed.untilMs}, ` +
            `but call ${call.invoked.call} kept waiting`,
        );
      }
    }
  },
};

/** Returns the periods of true time in which a receive would have succeeded, and none was made. */
function idlePeriodsOf({ model, auditor, log }: JobQueue): Period[] {
  const periods: { readonly fromMs: number; untilMs: number }[] = [];
  const { availability } = model.jobs;
  for (const [at, { index, receivableAt, grants }] of availability.entries()) {
    if (!Number.isFinite(receivableAt)) continue;
    // Cluster time can stop during a failover, so the conversion starts from the last entry before that time.
    let from = index;
    while ((auditor.at(from + 1)?.now ?? receivableAt) < receivableAt) from += 1;
    const fromMs = log.timeOf(from) + Math.max(0, receivableAt - (auditor.at(from)?.now ?? 0));
    const untilMs = log.timeOf(availability[at + 1]?.index ?? Number.POSITIVE_INFINITY);
    if (fromMs > untilMs) continue;
    const last = periods.at(-1);
    const isUnchanged = availability[at - 1]?.grants === grants;
    if (last?.untilMs === fromMs && isUnchanged) last.untilMs = untilMs;
    else periods.push({ fromMs, untilMs });
  }
  return periods.filter(({ fromMs, untilMs }) => untilMs - fromMs >= WAKE_MS);
}
