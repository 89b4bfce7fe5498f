/**
 * The rounds in which several operators change the limits and pauses of different tenants at the same time. Each tenant
 * has one operator, so the order of that operator's calls says what the tenant must have afterwards.
 */
import { isDeepStrictEqual } from "node:util";
import type { Limit } from "@kqueuey/client";
import type { Operator, TenantContext } from "./tenant-context.ts";

/** The limit of a tenant without an override. */
export const GROUP_LIMIT: Limit = { inFlight: 2 };

const OPERATORS = 3;
const CHANGES = 2;
const DAY_MS = 86_400_000;
/** Under either rate, the second job of a tenant waits for longer than any run lasts. */
const DAILY = { count: 1, perMs: DAY_MS, burst: 1 };
const COST_RATE = { count: 10, perMs: 1_000, unit: "cost" } as const;
const EXPENSIVE = 1_000_000;
const START_WAIT_MS = 2_000;

/** What the confirmed calls have given a tenant. */
interface Settings {
  readonly groupId: string;
  limit: Limit | undefined;
  isPaused: boolean;
}

/** Makes concurrent changes and checks that all have survived. It then releases a tenant that is at its rate. */
export async function runLimitRound(context: TenantContext): Promise<void> {
  const { random, findings, limitedQueue: queue } = context;
  const changes = Array.from({ length: OPERATORS }, (_, at) =>
    context.attempt(changeTenant(context, context.operator(`limits-${at}`))),
  );
  if (random.chance(1, 3)) context.repartition(queue);
  const tenants = (await Promise.all(changes)).filter((each) => each !== undefined);
  const operator = context.operator("limits-0");
  const { groupOverrides = {} } = (await operator.client.describeQueue(queue)).attributes;
  const { groups } = await operator.client.listGroups(queue);
  for (const expected of tenants) {
    const { groupId } = expected;
    const isPaused = groups.some((each) => each.groupId === groupId && each.isPaused);
    const found = JSON.stringify({ groupId, limit: groupOverrides[groupId], isPaused });
    if (!isDeepStrictEqual(JSON.parse(found), JSON.parse(JSON.stringify(expected))))
      findings.report("group-changes", `found ${found} instead of ${JSON.stringify(expected)}`);
  }
  if (tenants.length > 1) context.count("concurrentGroupChanges");
  await releaseFromRate(context, operator);
}

async function changeTenant(context: TenantContext, operator: Operator): Promise<Settings> {
  const { random, limitedQueue: queue } = context;
  const { client } = operator;
  const groupId = context.newTenant();
  const settings: Settings = { groupId, limit: undefined, isPaused: false };
  for (let i = 0; i < CHANGES; i++) {
    const { limit = GROUP_LIMIT, isPaused } = settings;
    const inFlight = random.between(3, 9);
    const change = random.pick([
      "inFlight",
      "rate",
      "noInFlight",
      "reset",
      "ensure",
      "pause",
    ] as const);
    context.disturb(operator, queue, "any");
    if (change === "pause") {
      settings.isPaused = !isPaused;
      await client[isPaused ? "resumeGroup" : "pauseGroup"](queue, groupId);
    } else if (change === "ensure") {
      settings.limit = { inFlight };
      await client.ensureQueue(queue, {
        attributes: { groupOverrides: { [groupId]: { inFlight } } },
      });
    } else if (change === "reset") {
      settings.limit = undefined;
      await client.setGroupLimit(queue, groupId, null);
    } else if (change === "noInFlight") {
      settings.limit = limit.rate === undefined ? {} : { rate: limit.rate };
      await client.setGroupLimit(queue, groupId, { inFlight: null });
    } else {
      const part = change === "rate" ? { rate: DAILY } : { inFlight };
      settings.limit = { ...limit, ...part };
      await client.setGroupLimit(queue, groupId, part);
    }
  }
  return settings;
}

/** Lets one job use up a tenant's rate, and then removes the rate or clears the debt, so that a second job must run. */
async function releaseFromRate(context: TenantContext, operator: Operator): Promise<void> {
  const { stack, random, jobs, limitedQueue: queue } = context;
  const { client } = operator;
  const groupId = context.newTenant();
  const hasCosts = random.chance(1, 2);
  await client.setGroupLimit(queue, groupId, { rate: hasCosts ? COST_RATE : DAILY });
  const first = jobs.create(1, queue, groupId);
  await context.send(operator, first, { cost: EXPENSIVE });
  const hasFinished = (): boolean => first.every((job) => job.hasFinished);
  if (!(await stack.until(hasFinished, START_WAIT_MS))) return;
  const second = jobs.create(1, queue, groupId);
  await context.send(operator, second);
  // If the first job were delivered again, it would run up a new debt.
  const stored = await context.peek(operator, queue);
  if (first.some(({ body }) => stored.has(body))) return;
  context.disturb(operator, queue, "any");
  if (hasCosts) {
    await client.resumeGroup(queue, groupId);
    context.count("clearedDebts");
  } else await client.setGroupLimit(queue, groupId, random.pick([null, { rate: null }]));
  for (const job of second) job.isDue = true;
}
