/**
 * The rounds in which a tenant is removed. Its jobs keep postponing themselves, so they are in every state, but nothing
 * else ends them. The number of jobs that were sent therefore says exactly what the cancellation must count.
 */
import type { Operator, TenantContext } from "./tenant-context.ts";
import type { TenantJob } from "./tenant-jobs.ts";

/** One step of a cancellation ends at most 1,000 messages of a partition. */
const LARGE_TENANT_JOBS = 1_100;
/** The jobs of the others wait for this long, so that they are stored while the cancellation passes them. */
const OTHERS_DELAY_MS = 1_000;
const DEATH_WAIT_MS = 5_000;
const POLL_MS = 100;

/** The tenant that is removed, and what it has before the cancellation. */
interface Removal {
  readonly operator: Operator;
  readonly groupId: string;
  readonly live: readonly TenantJob[];
  /** The dead letters, of which the first is the tenant's. */
  readonly letters: readonly TenantJob[];
}

/** Cancels the jobs of a new tenant beside those of a paused neighbour and those without a group. */
export async function runCancelRound(context: TenantContext, round: number): Promise<void> {
  const { random, jobs, plan, freeQueue: queue } = context;
  const operator = context.operator("cancel");
  const [groupId, neighbour] = [context.newTenant(), context.newTenant()];
  const letters = random.chance(1, 2)
    ? await storeLetters(context, operator, [groupId, neighbour])
    : [];
  if (letters === undefined) return;
  await operator.client.pauseGroup(queue, neighbour);
  await context.send(operator, jobs.create(2, queue, neighbour));
  const isLarge = plan.hasLargeTenant && round === 0;
  // A large backlog that kept running would take most of the run's time.
  if (isLarge) await operator.client.pauseGroup(queue, groupId);
  const live = jobs.create(
    isLarge ? LARGE_TENANT_JOBS : random.between(0, 8),
    queue,
    groupId,
    "postpone",
  );
  try {
    if (!plan.isFifo) {
      const ungrouped = jobs.create(2, queue, undefined);
      await context.send(operator, ungrouped, { delayMs: OTHERS_DELAY_MS });
      for (const job of ungrouped) job.isDue = true;
    }
    await context.send(operator, live);
    if (!isLarge) await context.mostlyAwaitStart(live);
    await cancel(context, { operator, groupId, live, letters });
    if (isLarge) context.count("cancellationsInSteps");
  } finally {
    for (const job of live) job.action = "finish";
  }
  await context.resume(operator, queue, neighbour);
}

/** Gives each tenant one dead letter. Resolves to undefined if they have not all arrived in time. */
async function storeLetters(
  context: TenantContext,
  operator: Operator,
  tenants: readonly string[],
): Promise<TenantJob[] | undefined> {
  const { stack, jobs, freeQueue: queue } = context;
  const letters = tenants.flatMap((groupId) => jobs.create(1, queue, groupId, "die"));
  await context.send(operator, letters);
  for (const endMs = stack.nowMs + DEATH_WAIT_MS; stack.nowMs < endMs;) {
    await stack.sleep(POLL_MS);
    const dead = await context.peek(operator, queue, "dead");
    // A letter that has arrived may still be in its source's outbox, where it would count as moving.
    const { inTransit } = await operator.client.describeQueue(queue);
    if (letters.every(({ body }) => dead.has(body)) && (inTransit?.count ?? 0) === 0)
      return letters;
  }
  return undefined;
}

async function cancel(
  context: TenantContext,
  { operator, groupId, live, letters }: Removal,
): Promise<void> {
  const { random, freeQueue: queue } = context;
  const options = { groupId, running: random.chance(1, 2), deadLetters: random.chance(1, 2) };
  const fail = (what: string): void =>
    context.findings.report(
      "cancelled-groups",
      `after cancelAll(${JSON.stringify(options)}), ${what}`,
    );
  let isRetried = false;
  context.disturb(operator, queue, "cancelMessages", () => {
    isRetried = true;
  });
  const counts = await operator.client.queue(queue).cancelAll(options);
  const stored = await context.peek(operator, queue);
  const left = live.filter(({ body }) => stored.has(body));
  const deletedLetters = options.deadLetters ? letters.slice(0, 1) : [];
  // A job that is cancelled while it runs stays until its lease ends.
  const running = options.running ? 0 : left.length;
  const cancelled = live.length - running + deletedLetters.length;
  if (counts.cancelled !== cancelled || counts.running !== running || counts.moving !== 0)
    fail(
      `the counts are ${JSON.stringify(counts)} instead of ${JSON.stringify({ cancelled, running })}`,
    );
  for (const job of left) {
    const { state, attempts = 0 } = stored.get(job.body) ?? {};
    if (!options.running) job.isDue = true;
    else if (state === "in_flight") job.ban = { check: "cancelled-groups", attempts };
    else fail(`job ${job.body} is ${state}`);
  }
  if (letters.length > 0) {
    const dead = await context.peek(operator, queue, "dead");
    for (const letter of letters)
      if (dead.has(letter.body) === deletedLetters.includes(letter))
        fail(
          `the dead letter of ${letter.groupId} is ${dead.has(letter.body) ? "stored" : "gone"}`,
        );
  }
  if (cancelled > 0) context.count("cancelledGroups");
  if (cancelled > 0 && isRetried) context.count("retriedCancellations");
  if (running > 0) context.count("cancellationsPastRunningJobs");
  if (deletedLetters.length > 0) context.count("cancelledDeadLetters");
}
