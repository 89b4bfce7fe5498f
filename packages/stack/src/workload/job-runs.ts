/** Records the start and the end of handlers, and decides how each ends. All kinds of workers share this code. */
import type { Run, RunEnd } from "../checks/job.ts";
import { verifyContent } from "./job-content.ts";
import type { Received } from "./ports.ts";
import { SLOW_JOB_MS } from "./sender.ts";
import type { WorkloadContext } from "./workload-context.ts";

/** A run with its message. */
export interface Started<M extends Received = Received> {
  readonly run: Run;
  readonly message: M;
}

/** Records one call of a handler. `leaseOf` returns a function that says whether a lease is certainly valid now. */
export function startRuns<M extends Received>(
  context: WorkloadContext,
  holder: Pick<Run, "worker" | "isManaged">,
  messages: readonly M[],
  leaseOf: (message: M) => () => boolean,
): Started<M>[] {
  const { ledger, findings, ports, handlers } = context;
  const call = ++context.calls;
  return messages.flatMap((message) => {
    const job = verifyContent(context, message);
    if (job === undefined) return [];
    const { id, attempt = 0, fencingToken: token } = message;
    const run: Run = { job, call, attempt, token, batchSize: messages.length, ...holder };
    ports.log?.(`${run.worker} starts job ${job.number}: call ${call}, attempt ${attempt}`);
    // A failure that an aborted batch has marked may be due to the abort, so it must use no attempt.
    const previous = job.runs.at(-1);
    if (previous?.wasAborted?.() === true) previous.end = "aborted";
    job.runs.push(run);
    ledger.identify(job, id);
    findings.add("deliveries");
    if (attempt > 1 && context.has("retryPolicy")) findings.add("retryPolicy");
    handlers.start(run, leaseOf(message), ports.nowMs());
    return [{ run, message }];
  });
}

/** Returns how long a call works on its jobs. A job is slow only once, because not every worker renews leases. */
export function workMsOf(started: readonly Started[]): number {
  const times = started.map(({ run: { job } }) => (job.runs.length === 1 ? job.workMs : 1));
  return Math.max(0, ...times);
}

/** Ends the runs of a call with `forced`, or as their jobs prescribe. A FIFO group stops at its first failure. */
export function endRuns(
  context: WorkloadContext,
  started: readonly Started[],
  forced?: RunEnd,
): void {
  const { rules, findings, ports } = context;
  const blocked = new Set<string | undefined>();
  for (const { run } of started) {
    const { job } = run;
    run.end = forced ?? (blocked.has(job.group) ? "skipped" : prescribedEnd(run));
    context.handlers.end(run);
    ports.log?.(`${run.worker} ends job ${job.number}: ${run.end}`);
    if (run.end === "done") context.ledger.markEnded(job, ports.nowMs());
    else if (rules.isFifo) blocked.add(job.group);
    if (run.end === "failed") findings.add("failures");
    if (run.end === "postponed") findings.add("postpones");
    if (run.end === "abandoned") findings.add("abandons");
    if (job.workMs === SLOW_JOB_MS) findings.add("slowJobs");
  }
}

function prescribedEnd({ job, isManaged }: Run): RunEnd {
  const once = (end: RunEnd) => (job.runs.some((run) => run.end === end) ? "done" : end);
  switch (job.behaviour) {
    case "good":
      return "done";
    case "bad":
    case "fatal":
      return "failed";
    case "flaky":
      return once("failed");
    case "postponed":
      return once("postponed");
    case "abandoned":
      return isManaged ? "done" : once("abandoned");
  }
}
