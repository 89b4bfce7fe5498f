/** The rounds in which a tenant is paused or held while workers are busy with its jobs, and is then resumed. */
import type { TenantContext } from "./tenant-context.ts";

const BACKLOG = 10;
/** A longer pause outlasts the time for which a worker keeps a prefetched job. */
const PAUSES_MS = [100, 1_000];
/** The hold may never come, because the lease of its job can expire first. */
const HOLD_WAIT_MS = 2_000;
const POLL_MS = 60;

/**
 * Pauses a tenant, and checks that none of its jobs gets a further lease. A job that was leased before the pause may
 * still start, so the peek after the confirmation fixes the number of attempts that each job may have.
 */
export async function runPauseRound(context: TenantContext): Promise<void> {
  const { stack, random, jobs, freeQueue: queue } = context;
  const operator = context.operator("pause");
  const groupId = context.newTenant();
  const backlog = jobs.create(BACKLOG, queue, groupId);
  await context.send(operator, backlog);
  await context.mostlyAwaitStart(backlog);
  context.disturb(operator, queue, "pauseGroup");
  await operator.client.pauseGroup(queue, groupId);

  const unstarted = backlog.filter(({ hasStarted }) => !hasStarted);
  const later = jobs.create(2, queue, groupId);
  for (const job of later) job.ban = { check: "paused-groups", attempts: 0 };
  const [before] = await Promise.all([
    context.peek(operator, queue),
    context.send(operator, later),
  ]);
  const isLeased = (body: string): boolean => before.get(body)?.state === "in_flight";
  for (const job of backlog) {
    const attempts = before.get(job.body)?.attempts;
    if (attempts !== undefined) job.ban = { check: "paused-groups", attempts };
  }
  if (random.chance(1, 3)) context.repartition(queue);
  await stack.sleep(random.pick(PAUSES_MS));
  const after = await context.peek(operator, queue);
  for (const { body } of [...backlog, ...later])
    if (after.get(body)?.state === "in_flight" && !isLeased(body))
      context.findings.report("paused-groups", `job ${body} of ${groupId} has been leased`);
  context.count("pausedGroups");
  if (unstarted.some(({ body, hasStarted }) => hasStarted || isLeased(body)))
    context.count("pausesWithPrefetchedJobs");
  await context.resume(operator, queue, groupId);
}

/** Lifts a hold once one partition shows it, while its copies may still be on their way to the others. */
export async function runHoldRound(context: TenantContext): Promise<void> {
  const { stack, random, jobs } = context;
  const queue = random.pick([context.freeQueue, context.freeQueue, context.limitedQueue]);
  const operator = context.operator("hold");
  const groupId = context.newTenant();
  await context.send(operator, [
    ...jobs.create(1, queue, groupId, "hold"),
    ...jobs.create(2, queue, groupId),
  ]);
  for (const endMs = stack.nowMs + HOLD_WAIT_MS; stack.nowMs < endMs; await stack.sleep(POLL_MS)) {
    const { groups } = await operator.client.listGroups(queue);
    if (groups.some((each) => each.groupId === groupId && each.limitedBy === "hold")) {
      await context.resume(operator, queue, groupId);
      context.count("liftedHolds");
      return;
    }
  }
}
