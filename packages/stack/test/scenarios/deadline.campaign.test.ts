/** Tests that leases keep their deadlines and their receipt handles across a failover. */
import { expect, test } from "vitest";
import { runScenario, type Scenario } from "./scenario.ts";

const LEASE_MS = 6_000;
/** The allowed delay of a redelivery. A new leader is elected long before the lease expires. */
const LATE_MS = 1_000;
const TEXTS = Array.from({ length: 10 }, (_, at) => `m${at}`);

/** Fills a new queue, and returns its leader and a client that calls only another node. */
async function useFollower(scenario: Scenario, visibilityTimeoutMs: number) {
  const { app, stack } = scenario;
  await app.client().createQueue("work", { attributes: { visibilityTimeoutMs } });
  const oldLeader = await scenario.leaderOf("work");
  const client = app.client({
    endpoints: [stack.urlOf(scenario.otherThan(oldLeader))],
    discover: false,
  });
  const queue = client.queue("work");
  await queue.sendBatch(TEXTS);
  return { oldLeader, client, queue };
}

test.each(["kill", "pause"] as const)(
  "a lease expires neither early nor much too late after a leader %s",
  (fault) =>
    runScenario(async (scenario) => {
      const { stack, sim } = scenario;
      const { oldLeader, queue } = await useFollower(scenario, LEASE_MS);
      const calledAtMs = stack.nowMs;
      const first = await queue.receive({ maxMessages: 10 });
      expect(first.map(({ text }) => text)).toEqual(TEXTS);

      if (fault === "kill") sim.crash(oldLeader, "process");
      else sim.pause(oldLeader);
      await scenario.leaderOf("work", oldLeader);

      const second = await scenario.until("the redelivery", async () => {
        const messages = await queue.receive({ maxMessages: 10, waitMs: 1_000 });
        return messages.length > 0 && messages;
      });
      expect(stack.nowMs - calledAtMs).toBeGreaterThanOrEqual(LEASE_MS);
      expect(stack.nowMs - calledAtMs).toBeLessThan(LEASE_MS + LATE_MS);
      expect(second).toMatchObject(first.map(({ id, text }) => ({ id, text, attempt: 2 })));
      const lastToken = Math.max(...first.map(({ fencingToken }) => fencingToken));
      for (const { fencingToken } of second) expect(fencingToken).toBeGreaterThan(lastToken);
    }),
);

test("a receipt handle from before a failover can still acknowledge its message", () =>
  runScenario(async (scenario) => {
    const { oldLeader, client, queue } = await useFollower(scenario, 60_000);
    const messages = await queue.receive({ maxMessages: 10 });
    scenario.sim.crash(oldLeader, "process");
    expect(await queue.tombstone(messages)).toEqual(TEXTS.map(() => ({ outcome: "effective" })));
    expect(await client.describeQueue("work")).toMatchObject({
      available: 0,
      inFlight: 0,
      delayed: 0,
    });
  }));
