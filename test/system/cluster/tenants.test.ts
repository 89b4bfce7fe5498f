/**
 * Tests 100 tenants that share a provider's token budget on a secured cluster, while one is paused, one is removed and
 * a node is killed. A partitioned queue has no queue-wide limit, so the test covers both ways to keep such a budget.
 */
import { type ClusterClient, createClient, type Message } from "@kqueuey/client";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { ADMIN, SECURED } from "./secured-cluster.ts";

const TENANTS = Array.from({ length: 100 }, (_, at) => `tenant-${at}`);
const [PAUSED, REMOVED] = ["tenant-1", "tenant-2"];
const JOBS_PER_TENANT = 12;
/** The removed tenant has far more jobs than the budget lets it finish. */
const REMOVED_JOBS = 3_000;
const COSTS = [200, 500, 1_000, 2_300];
const COST_MAX = Math.max(...COSTS);
const TOKENS_PER_SECOND = 60_000;
const BURST = 3_000;
/** The cluster's clock may run slightly faster than that of the test. */
const CLOCK_RATIO_MAX = 1.01;

/** One token bucket of the cluster, as the provider sees it. */
class Budget {
  spent = 0;
  /** The most tokens by which the calls have been ahead of the budget. */
  excess = 0;
  readonly #shares: number;
  readonly #startMs: number;

  constructor(shares: number, startMs: number) {
    this.#shares = shares;
    this.#startMs = startMs;
  }

  /** The allowance counts from the start, so a slow machine can only make the calls later, and never too early. */
  charge(cost: number): void {
    const seconds = (CLOCK_RATIO_MAX * (performance.now() - this.#startMs)) / 1_000;
    const allowance = (BURST + TOKENS_PER_SECOND * seconds) / this.#shares + COST_MAX;
    this.spent += cost;
    this.excess = Math.max(this.excess, this.spent - allowance);
  }
}

test.for([
  { design: "each has a share of it in a partitioned queue", queues: ["llm"] },
  { design: "a partitioned queue feeds an ordinary one that has it", queues: ["intake", "llm"] },
])(
  "100 tenants keep a token budget while one is paused, one is removed and a node is killed, if $design",
  async ({ queues }) => {
    const cluster = await startCluster(SECURED);
    await using client = createClient({
      endpoints: cluster.endpoints,
      accessKey: ADMIN,
      timeoutMs: 60_000,
    });
    const [entry = ""] = queues;
    const shares = queues.length === 1 ? TENANTS.length : 1;
    await createQueues(client, shares);
    const jobs = TENANTS.flatMap((tenant) =>
      jobsOf(tenant, "early", tenant === REMOVED ? REMOVED_JOBS : JOBS_PER_TENANT),
    );
    await client.queue(entry).sendBatch(jobs);

    const started = new Set<string>();
    const budgets = new Map<string, Budget>();
    const startMs = performance.now();
    const callProvider = ({ text, groupId = "" }: Message): void => {
      const owner = shares === 1 ? "all" : groupId;
      const budget = budgets.get(owner) ?? new Budget(shares, startMs);
      budgets.set(owner, budget);
      budget.charge(costOf(text));
      started.add(text);
    };
    client.queue("llm").work(callProvider, { concurrency: 50 });
    if (entry !== "llm")
      client.queue(entry).work(({ text, groupId = "" }, job) => {
        job.send("llm", { body: text, groupId, cost: costOf(text) });
      });
    const startsOf = (prefix: string): number =>
      [...started].filter((text) => text.startsWith(prefix)).length;
    await until(() => started.size >= 2 * TENANTS.length, { what: "the first jobs" });

    await client.pauseGroup("llm", PAUSED);
    const late = jobsOf(PAUSED, "late", 2);
    await client.queue(entry).sendBatch(late);
    const victim = await leaderOfBudget(client);
    const [cancelled] = await Promise.all([removeTenant(client, queues), cluster.kill(victim)]);
    const removedStarts = startsOf(`${REMOVED} `);
    expect(cancelled + removedStarts).toBe(REMOVED_JOBS);

    const waiting = (all: typeof jobs) => all.filter(({ body }) => !started.has(body));
    const others = jobs.filter(({ groupId }) => groupId !== PAUSED && groupId !== REMOVED);
    await until(() => waiting(others).length === 0, { what: "the jobs of the other tenants" });
    expect(startsOf(`${PAUSED} late`)).toBe(0);
    const { groups } = await client.listGroups("llm");
    const paused = groups.filter(({ isPaused }) => isPaused).map(({ groupId }) => groupId);
    expect(paused.sort()).toEqual([PAUSED, REMOVED]);

    for (const queue of queues)
      for (const tenant of [PAUSED, REMOVED]) await client.resumeGroup(queue, tenant);
    const resumed = [...jobs, ...late].filter(({ groupId }) => groupId === PAUSED);
    await until(() => waiting(resumed).length === 0, { what: "the jobs of the resumed tenant" });
    for (const queue of queues)
      await expect
        .poll(() => client.describeQueue(queue))
        .toMatchObject({ available: 0, inFlight: 0, delayed: 0 });
    expect(startsOf(`${REMOVED} `)).toBe(removedStarts);
    expect([...budgets].filter(([, { excess }]) => excess > 0)).toEqual([]);
  },
);

/** Creates `llm` with the budget, which is divided into equal shares if there are several. */
async function createQueues(client: ClusterClient, shares: number): Promise<void> {
  const rate = { count: TOKENS_PER_SECOND / shares, burst: BURST / shares, unit: "cost" } as const;
  if (shares > 1) {
    await client.createQueue("llm", { attributes: { partitions: 3, groupLimit: { rate } } });
    return;
  }
  await client.createQueue("intake", { attributes: { partitions: 3 } });
  await client.createQueue("llm", { attributes: { limit: { rate } } });
}

function jobsOf(groupId: string, phase: string, count: number) {
  return Array.from({ length: count }, (_, at) => {
    const body = `${groupId} ${phase} ${at}`;
    return { body, groupId, cost: costOf(body) };
  });
}

function costOf(body: string): number {
  return COSTS[Number(body.split(" ").at(-1)) % COSTS.length] ?? 0;
}

/** Returns the node that leads `llm`, or its first partition. */
async function leaderOfBudget(client: ClusterClient): Promise<number> {
  const { raftGroup, partitions = [] } = await client.describeQueue("llm");
  const group = partitions[0]?.raftGroup ?? raftGroup;
  const { groups = [] } = await client.clusterStatus();
  return groups.find(({ id }) => id === group)?.leader ?? 0;
}

/** Pauses the tenant in every queue, and cancels until all counts are zero. Returns the number of cancelled jobs. */
async function removeTenant(client: ClusterClient, queues: readonly string[]): Promise<number> {
  for (const queue of queues) await client.pauseGroup(queue, REMOVED);
  let total = 0;
  for (let found = 1; found > 0;) {
    found = 0;
    for (const queue of queues) {
      const { cancelled, running, moving } = await client
        .queue(queue)
        .cancelAll({ groupId: REMOVED });
      total += cancelled;
      found += cancelled + running + moving;
    }
  }
  return total;
}
