/**
 * Checks the lookups of results. A response must be a status that the message had during the call. While the cluster
 * is calm, a wait must end soon after its message does, and otherwise only when its time is up.
 */
import { isSameStatus } from "../../auditor/jobs/job-rules.ts";
import type { MessageStatus } from "../../history/event.ts";
import type { Call } from "../../history/history.ts";
import type { CalmPeriods } from "../calm-periods.ts";
import {
  type JobCheck,
  type JobQueue,
  overlapMs,
  undisturbedAttempt,
  WAKE_MS,
} from "./job-facts.ts";

/** Allows for the drift of clocks, and for a wait that counts from the leader's last reading of its clock. */
const EARLY_MS_MAX = 20;

/** Compares each lookup with the statuses of its message in the model. */
export const results: JobCheck = {
  name: "results",
  promise: "a lookup returns the status of its message, and a wait ends when the message does",
  *check({ queues, calls, calm }) {
    for (const call of calls) {
      const { operation } = call.invoked;
      if (operation.kind !== "result") continue;
      const queue = queues.find(({ model }) => model.jobs.statuses.has(operation.messageId));
      const what = queue && checkLookup(call, queue, calm);
      if (what !== undefined) yield `call ${call.invoked.call} for ${operation.messageId} ${what}`;
    }
  },
};

function checkLookup(call: Call, queue: JobQueue, calm: CalmPeriods): string | undefined {
  const { invoked, completed } = call;
  const { operation } = invoked;
  if (operation.kind !== "result" || completed?.response.kind !== "result") return undefined;
  const { response } = completed;
  const timeline = queue.model.jobs.statuses.get(operation.messageId) ?? [];
  const periods = timeline.map((status, at) => ({
    ...status,
    fromMs: queue.log.timeOf(status.index),
    untilMs: queue.log.timeOf(timeline[at + 1]?.index ?? Number.POSITIVE_INFINITY),
  }));
  const during = periods.filter(
    (period) => overlapMs(period, { fromMs: invoked.atMs, untilMs: completed.atMs }) >= 0,
  );
  if (!during.some((period) => isSameStatus(period, response)))
    return `returned ${describe(response)}, but the message was ${during.map(describe).join(", then ")}`;
  const attempt = undisturbedAttempt(call, queue, calm);
  if (attempt === undefined) return undefined;
  const tookMs = completed.atMs - invoked.atMs;
  if (isPending(response) && tookMs < operation.waitMs - EARLY_MS_MAX)
    return `gave up after ${tookMs} of ${operation.waitMs} ms`;
  const ended = during.find((each) => !isPending(each) && overlapMs(each, attempt) >= WAKE_MS);
  return ended && `waited until ${completed.atMs}, but the message had ended at ${ended.fromMs}`;
}

function isPending({ status }: MessageStatus): boolean {
  return status === "waiting" || status === "running";
}

function describe({ status, value, progress, failure }: MessageStatus): string {
  return `${status} (result "${value}", progress "${progress}", failure "${failure}")`;
}
