/**
 * Checks the lookups of results. A response must be a status that the message had during the call. While the cluster
 * is calm, a wait must end soon after its message does, and otherwise only when its time is up. The reply
 * for an ended message also waits for the dead letters and follow-up messages that its queue has in transit (see
 * "Ordering of calls" in docs/internals/groups/courier.md).
 */
import { isSameStatus } from "../../auditor/jobs/job-rules.ts";
import type { MessageId, MessageStatus } from "../../history/event.ts";
import type { Call } from "../../history/history.ts";
import type { Period } from "../calm-periods.ts";
import { type Evidence, tooLate } from "../checker.ts";
import {
  type JobCheck,
  type JobFacts,
  type JobQueue,
  overlapMs,
  undisturbedAttempt,
  WAKE_MS,
} from "./job-facts.ts";

/** Allows for the drift of clocks, and for a wait that counts from the leader's last reading of its clock. */
const EARLY_MS_MAX = 20;
/** A message in transit holds back replies for at most this long, because its lane then counts as stalled. */
const TRANSIT_MS_MAX = 2_000;

/** Compares each lookup with the statuses of its message in the model. */
export const results: JobCheck = {
  name: "results",
  promise: "a lookup returns the status of its message, and a wait ends when the message does",
  *check({ queues, calls, calm }) {
    for (const call of calls) {
      const { operation } = call.invoked;
      if (operation.kind !== "result") continue;
      const holders = queues.filter(({ model }) => model.jobs.statuses.has(operation.messageId));
      const found = holders.length > 0 ? checkLookup(call, holders, { calm, queues }) : undefined;
      if (found === undefined) continue;
      yield {
        ...found,
        what: `call ${call.invoked.call} for ${operation.messageId} ${found.what}`,
      };
    }
  },
};

function checkLookup(
  call: Call,
  holders: readonly JobQueue[],
  { calm, queues }: Pick<JobFacts, "calm" | "queues">,
): Evidence | undefined {
  const { invoked, completed } = call;
  const { operation } = invoked;
  if (operation.kind !== "result" || completed?.response.kind !== "result") return undefined;
  const { response } = completed;
  const during = periodsOf(operation.messageId, holders).filter(
    (period) => overlapMs(period, { fromMs: invoked.atMs, untilMs: completed.atMs }) >= 0,
  );
  if (!during.some((period) => isSameStatus(period, response)))
    return {
      what: `returned ${describe(response)}, but the message was ${during.map(describe).join(", then ")}`,
    };
  const [attempt, ...others] = holders.map((queue) => undisturbedAttempt(call, queue, calm));
  if (attempt === undefined || others.includes(undefined)) return undefined;
  const tookMs = completed.atMs - invoked.atMs;
  if (isPending(response) && tookMs < operation.waitMs - EARLY_MS_MAX)
    return { what: `gave up after ${tookMs} of ${operation.waitMs} ms` };
  const transits = queues.filter(({ model }) => model.name === operation.queue).flatMap(transitsOf);
  const ended = during.find(
    (each) => !isPending(each) && idleMs(each, attempt, transits) >= WAKE_MS,
  );
  return (
    ended && tooLate(`waited until ${completed.atMs}, but the message had ended at ${ended.fromMs}`)
  );
}

/** Returns the periods in which a partition's dead letters, retries and follow-up messages could hold back a reply. */
function transitsOf({ records, log }: JobQueue): Period[] {
  return records.flatMap(({ departures, leftAt }) => {
    const last = departures.at(-1);
    if (last === undefined || last.purpose === "move") return [];
    const fromMs = log.timeOf(last.index);
    return [{ fromMs, untilMs: Math.min(log.timeOf(leftAt), fromMs + TRANSIT_MS_MAX) }];
  });
}

/** Returns for how long an attempt lasted after its message had ended, while nothing was in transit. */
function idleMs(ended: Period, attempt: Period, transits: readonly Period[]): number {
  const untilMs = Math.min(ended.untilMs, attempt.untilMs);
  let atMs = Math.max(ended.fromMs, attempt.fromMs);
  let idle = 0;
  for (const transit of transits.toSorted((a, b) => a.fromMs - b.fromMs)) {
    idle += Math.max(0, Math.min(transit.fromMs, untilMs) - atMs);
    atMs = Math.max(atMs, transit.untilMs);
  }
  return idle + Math.max(0, untilMs - atMs);
}

/** Returns the statuses of a message in true time. The newest partition that knows the message decides each of them. */
function periodsOf(id: MessageId, holders: readonly JobQueue[]): (MessageStatus & Period)[] {
  const changes = holders
    .flatMap(({ model, log }, holder) =>
      (model.jobs.statuses.get(id) ?? []).map((status) => ({
        status,
        holder,
        atMs: log.timeOf(status.index),
      })),
    )
    .sort((a, b) => a.atMs - b.atMs);
  const current: (MessageStatus | undefined)[] = [];
  return changes.map(({ status, holder, atMs }, at) => {
    current[holder] = status;
    const known = current.findLast((each) => each !== undefined && each.status !== "unknown");
    return {
      ...(known ?? status),
      fromMs: atMs,
      untilMs: changes[at + 1]?.atMs ?? Number.POSITIVE_INFINITY,
    };
  });
}

function isPending({ status }: MessageStatus): boolean {
  return status === "waiting" || status === "running";
}

function describe({ status, value, progress, failure }: MessageStatus): string {
  return `${status} (result "${value}", progress "${progress}", failure "${failure}")`;
}
