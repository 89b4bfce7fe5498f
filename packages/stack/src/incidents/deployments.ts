/** The incidents in which workers shut down while they run jobs. */
import type { AppProcess } from "../cluster/app-process.ts";
import { REACTIONS } from "../workload/managed-worker.ts";
import { groupOf, type Incident, type IncidentJob, IncidentQueue } from "./incident-queue.ts";

const STOP = { stopTimeoutMs: 1_000 };
/** A process ends within this time of its shutdown, and so before its leases do. */
const LINGER_MS = 500;
const LEASE_MS = 4_000;
/** The number of interruptions that use no attempt. */
const FREE_INTERRUPTIONS = 10;

/** Each worker is replaced while it runs long jobs. A message group runs one job at a time. */
export async function deployments(incident: Incident): Promise<void> {
  const { plan, stack, random, findings } = incident;
  const limit = plan.isFifo ? {} : { groupLimit: { inFlight: 1 } };
  const queue = await new IncidentQueue(incident, "videos", STOP).create(LEASE_MS, limit);
  const reaction = random.pick(REACTIONS);
  const endsOnAbort = reaction === "throws" || reaction === "returns";
  const [started, ended] = [new Set<AppProcess>(), new Set<AppProcess>()];
  const latestRuns = new Map<string, { readonly app: AppProcess; readonly endsMs: number }>();
  const onStart = (app: AppProcess, number: number): void => {
    const group = groupOf(number);
    const { app: other = app, endsMs = 0 } = latestRuns.get(group) ?? {};
    if (!endsOnAbort && other !== app && !ended.has(other) && stack.nowMs < endsMs)
      findings.report(
        "outlasting-jobs",
        `${app.name} starts job ${number} while ${other.name} runs ${group}`,
      );
    latestRuns.set(group, { app, endsMs: stack.nowMs + plan.durationMs });
    started.add(app);
  };
  let { app } = queue.startWorker();
  for (let left = random.between(2, 4); left > 0; left--) {
    await queue.send(4, () => ({ workMs: plan.durationMs, reaction, onStart }));
    await stack.until(() => started.has(app));
    const successor = queue.startWorker();
    await stack.sleep(random.between(0, 300));
    await shutDown(incident, queue, app);
    ended.add(app);
    app = successor.app;
  }
  await queue.drain();
  const hasUsedAttempt = ({ isDead, attempts }: IncidentJob): boolean =>
    isDead || attempts.some((attempt) => attempt > 1);
  queue.forbid("interruptions", "used an attempt", hasUsedAttempt);
}

/** One job makes every process that runs it shut down, as a memory watchdog does. A supervisor restarts them. */
export async function provokedShutdowns(incident: Incident): Promise<void> {
  const { plan, random } = incident;
  const queue = await new IncidentQueue(incident, "scans", STOP).create(LEASE_MS);
  const runsMax = FREE_INTERRUPTIONS + plan.attempts;
  let runs = 0;
  const onStart = (app: AppProcess): void => {
    // A job that runs too often is allowed to finish, so that the incident ends.
    if (++runs > runsMax) return;
    app.after(plan.durationMs, () => {
      void shutDown(incident, queue, app).then(() => queue.startWorker());
    });
  };
  const healthy = () => ({ workMs: random.pick([10, 300]) });
  await queue.send(random.between(0, 4), healthy);
  const [provoking] = await queue.send(1, () => ({
    workMs: 10_000,
    reaction: random.pick(REACTIONS),
    onStart,
  }));
  await queue.send(random.between(2, 6), healthy);
  queue.startWorkers();
  await queue.drain();
  const what = `did not become a dead letter after exactly ${runsMax} runs`;
  queue.forbid(
    "interruptions",
    what,
    (job) => job === provoking && !(job.isDead && runs === runsMax),
  );
  const together = "were dead-lettered together with a job that provokes shutdowns";
  queue.forbid("poison-jobs", together, (job) => job.isDead && job !== provoking);
}

/** Stops a worker in one of the ways that applications do, and resolves when its process has ended. */
async function shutDown(incident: Incident, queue: IncidentQueue, app: AppProcess): Promise<void> {
  const { stack, random } = incident;
  const { client, worker } = queue.workerOf(app);
  const stopped = random.chance(1, 2) ? worker.stop() : client.close();
  // The platform's grace period, or the application's own deadline, may be shorter than the stop timeout.
  if (random.chance(2, 3)) await stopped;
  await stack.sleep(LINGER_MS);
  if (random.chance(1, 2)) await app.exit();
  else app.kill();
}
