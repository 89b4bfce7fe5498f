/** The incidents in which a worker's process dies, freezes or is blocked. */
import type { AppProcess } from "../cluster/app-process.ts";
import { type Incident, type IncidentJob, IncidentQueue } from "./incident-queue.ts";

/** Most of the time after a crash is spent waiting for leases to expire. */
const SHORT_LEASE_MS = 4_000;
/** The crash backoff after the second attempt, with the greatest jitter. It doubles with each further attempt. */
const CRASH_DELAY_MS_MIN = 4_000;
const NOT_STARTED = "were dead-lettered although no handler started their last attempt";

/** A worker that has prefetched many short jobs is lost, once for each of their attempts. */
export async function lostWorker(incident: Incident): Promise<void> {
  const { plan, stack, random } = incident;
  const queue = await new IncidentQueue(incident, "mails").create(SHORT_LEASE_MS);
  const lost = new Set<AppProcess>();
  const isFrozen = random.chance(1, 3);
  const onStart = (app: AppProcess): void => {
    if (lost.size === plan.attempts || lost.has(app)) return;
    lost.add(app);
    app.after(random.between(1, 10), () => {
      if (isFrozen) app.freeze(plan.durationMs);
      else app.kill();
      queue.startWorker();
    });
  };
  await queue.send(random.between(10, 30), () => ({ workMs: 1 }));
  await queue.send(1, () => ({ workMs: 20, onStart }));
  await queue.send(50, () => ({ workMs: 2 }));
  queue.startWorkers();
  if (isFrozen) await stack.sleep(plan.durationMs);
  await queue.drain();
  // A process can be lost between its claim for a free handler and the start of that handler.
  const claims = lost.size * plan.concurrency * plan.batchSize;
  queue.forbid("last-attempts", NOT_STARTED, (job) => diedUnstarted(job, plan.attempts), claims);
}

/** One job ends every process that runs it, while healthy jobs run beside it. A supervisor restarts the processes. */
export async function poisonJob(incident: Incident): Promise<void> {
  const { plan, stack, random } = incident;
  const queue = await new IncidentQueue(incident, "images").create(SHORT_LEASE_MS);
  const runsExitHooks = random.chance(1, 3);
  const startsMs: number[] = [];
  const onStart = (app: AppProcess): void => {
    startsMs.push(stack.nowMs);
    app.after(plan.durationMs, () => {
      if (runsExitHooks) void app.exit();
      else app.kill();
      void stack.sleep(random.between(100, 2_000)).then(() => queue.startWorker());
    });
  };
  const healthy = () => ({ workMs: plan.durationMs + random.pick([10, 300, 1_000]) });
  await queue.send(random.between(0, 4), healthy);
  const [poison] = await queue.send(1, () => ({ workMs: plan.durationMs + 10, onStart }));
  await queue.send(random.between(4, 10), healthy);
  queue.startWorkers();
  await queue.drain();
  const what = "were dead-lettered together with a job that kills its process";
  queue.forbid("poison-jobs", what, (job) => job.isDead && job !== poison);
  queue.forbid("attempts", "ran too often", (job) => job.attempts.length > plan.attempts);
  if (runsExitHooks) return;
  const isEarly = (job: IncidentJob): boolean => job === poison && returnedEarly(job, startsMs);
  queue.forbid("crash-backoff", `ran again too soon (at ${startsMs.join(", ")} ms)`, isEarly);
}

/** A handler blocks its process for longer than a lease, while that process also polls a second queue. */
export async function blockedProcess(incident: Incident): Promise<void> {
  const { plan, stack, random } = incident;
  const reports = await new IncidentQueue(incident, "reports").create();
  const mails = await new IncidentQueue(incident, "mails").create();
  mails.startWorker(reports.startWorker());
  const mail = () => ({ workMs: random.between(1, 5) });
  await mails.send(10, mail);
  await stack.sleep(random.pick([0, 20, 1_000]));
  await reports.send(1, () => ({ workMs: 1, onStart: (app) => app.block(plan.durationMs) }));
  await reports.untilStarted();
  await mails.send(10, mail);
  if (plan.workers > 1) mails.startWorker();
  await stack.sleep(plan.durationMs);
  for (const queue of [reports, mails]) {
    await queue.drain();
    queue.forbid("last-attempts", NOT_STARTED, (job) => diedUnstarted(job, plan.attempts));
    queue.requireUndisturbed("blocked-handlers");
  }
}

/** Whether a job, all of whose attempts were crashes, started again before its crash backoff could have ended. */
function returnedEarly({ attempts }: IncidentJob, startsMs: readonly number[]): boolean {
  return attempts.some((attempt, run) => {
    const gapMs = (startsMs[run + 1] ?? Number.POSITIVE_INFINITY) - (startsMs[run] ?? 0);
    return attempt >= 2 && gapMs < CRASH_DELAY_MS_MIN * 2 ** (attempt - 2);
  });
}

function diedUnstarted({ isDead, attempts }: IncidentJob, lastAttempt: number): boolean {
  return isDead && !attempts.includes(lastAttempt);
}
