/** The incidents in which the workers cannot reach the cluster for longer than a short lease lasts. */
import { CLIENTS } from "../cluster/links.ts";
import { REACTIONS } from "../workload/managed-worker.ts";
import { type Incident, IncidentQueue, type JobScript, takeAll } from "./incident-queue.ts";

const FOLLOW_UPS = "invoices";
const HOUR_MS = 3_600_000;
/** A lease of five minutes is renewed early enough to outlast a stall of this length. */
const STALL_MS_MAX = 120_000;

/** All nodes, or all but one of several, stop. Jobs end before, during and after the outage. */
export async function longOutage(incident: Incident): Promise<void> {
  const { plan, stack, random, operator } = incident;
  const { sim } = stack;
  const queue = await new IncidentQueue(incident, "orders").create();
  await operator.createQueue(FOLLOW_UPS);
  const job = (workMs: number): JobScript => ({
    workMs,
    reaction: random.pick(REACTIONS),
    ...(random.chance(1, 2) && {
      onFinish: (context, number) => context.send(FOLLOW_UPS, String(number)),
    }),
  });
  // A long job whose handler returns early occupies one handler, unless that would leave none for the other jobs.
  if (plan.concurrency > 1)
    await queue.send(plan.batchSize, () => ({ ...job(15_000), reaction: "returns" }));
  await queue.send(3, () => job(random.pick([20, 1_000, 1_000, 15_000])));
  await queue.send(20, () => job(random.pick([5, 5, 300])));
  queue.startWorkers();
  await queue.untilStarted();
  await stack.sleep(random.between(1, random.pick([50, 900])));
  const running = sim.ids.filter((id) => sim.isUp(id));
  const survivor = running.length > 2 && random.chance(1, 3) ? random.pick(running) : undefined;
  const stopped = running.filter((id) => id !== survivor);
  const kind = random.pick(["power", "process"] as const);
  for (const id of stopped) sim.crash(id, kind);
  await stack.sleep(plan.durationMs);
  for (const id of stopped) sim.start(id);
  await stack.heal();
  await queue.drain();
  queue.forbid("outages", "were dead-lettered", ({ isDead }) => isDead);
  queue.forbid(
    "outages",
    "were repeated after they had finished",
    ({ finishes, doubtfulFinishes }) => finishes - doubtfulFinishes > 1,
  );
  const bodies = await takeAll(operator, FOLLOW_UPS);
  queue.forbid("follow-ups", "have the wrong number of follow-ups", (each) => {
    const count = bodies.filter((body) => body === String(each.number)).length;
    return count !== Number(each.onFinish !== undefined && !each.isDead);
  });
}

/** The network stalls for up to half of the age of some long jobs, whose leases must have grown enough by then. */
export async function longJobs(incident: Incident): Promise<void> {
  const { plan, stack, random } = incident;
  const queue = await new IncidentQueue(incident, "videos").create(HOUR_MS);
  await queue.send(plan.concurrency, () => ({ workMs: plan.durationMs }));
  queue.startWorker();
  await queue.untilStarted();
  const endMs = stack.nowMs + plan.durationMs;
  const ageMs = random.between(0.4 * plan.durationMs, 0.9 * plan.durationMs);
  await stack.sleep(ageMs);
  stack.log("the network of the clients stalls");
  stack.links.separate([CLIENTS], stack.sim.ids);
  await stack.sleep(Math.min(STALL_MS_MAX, ageMs / 2));
  stack.links.heal();
  await stack.sleep(endMs - stack.nowMs);
  await queue.drain();
  queue.requireUndisturbed("long-jobs");
}
