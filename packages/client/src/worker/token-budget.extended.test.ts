/**
 * Runs 100 tenants against a provider that allows 1,000,000 tokens per minute, in virtual time. The provider has its
 * own token bucket, which holds a minute's worth. The jobs cost from 200 to 50,000, and the default burst is 833.
 */
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";

const BUDGET = 1_000_000;
const MINUTE = 60_000;
const MINUTES = 5;

/** Returns costs that are spread evenly on a logarithmic scale. */
function drawCosts(length: number): number[] {
  let seed = 1;
  return Array.from({ length }, () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return Math.round(200 * 250 ** (seed / 2_147_483_647));
  });
}

test.for([
  ["llm", BUDGET],
  ["llm.fifo", BUDGET],
  ["llm", 150 * BUDGET],
] as const)(
  "the queue %s uses 95 percent of a budget of %i tokens per minute without a refusal",
  async ([name, count]) => {
    const { kq, client } = await startJobCluster();
    const rate = { count, perMs: MINUTE, unit: "cost" } as const;
    await client.ensureQueue(name, { attributes: { limit: { rate } } });
    const llm = client.queue<number>(name);
    const jobs = drawCosts(3_000).map((cost, at) => ({ cost, groupId: `t${at % 100}` }));
    await llm.sendBatch(jobs.map((job, at) => ({ data: job.cost, key: `${at}`, ...job })));

    const provider = { fullAtMs: 0, refused: 0, tokens: 0, largest: 0, tenants: new Set() };
    const startMs = kq.now().getTime();
    const durationMs = (MINUTES * MINUTE * BUDGET) / count;
    llm.work(({ data: tokens, groupId }) => {
      const nowMs = kq.now().getTime();
      const fullAtMs = Math.max(provider.fullAtMs, nowMs) + (tokens * MINUTE) / count;
      if (fullAtMs - nowMs > MINUTE) provider.refused += 1;
      else if (nowMs < startMs + durationMs) {
        provider.fullAtMs = fullAtMs;
        provider.tokens += tokens;
        provider.largest = Math.max(provider.largest, tokens);
        provider.tenants.add(groupId);
      }
    });
    // A longer advance would tick the nodes less often than a real clock does.
    for (let ms = 0; ms < durationMs; ms += 1_000) await kq.advance(1_000);

    expect(provider.refused).toBe(0);
    expect(provider.tokens).toBeGreaterThan(0.95 * MINUTES * BUDGET);
    const burst = (count * 50) / MINUTE;
    expect(provider.tokens).toBeLessThanOrEqual(MINUTES * BUDGET + burst + provider.largest);
    expect(provider.tenants.size).toBe(100);
    expect(provider.tenants.size).toBe(100);
    expect(provider.largest).toBeGreaterThan(40_000);
  },
);
