/** Tests that a leader that has been deposed without knowing it serves no stale reads and grants no message twice. */
import type { NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { runScenario, type Scenario } from "./scenario.ts";

const QUEUE = "work";
const OPTIONS = { config: { requestTimeoutMs: 3_000 } };

/** Sends ten messages to a new queue, and returns its leader. */
async function sendTenMessages(scenario: Scenario): Promise<NodeId> {
  const client = scenario.app.client();
  await client.createQueue(QUEUE, { attributes: { visibilityTimeoutMs: 600_000 } });
  await client.queue(QUEUE).sendBatch(Array.from({ length: 10 }, (_, at) => `m${at}`));
  return scenario.leaderOf(QUEUE);
}

/** Through the new leader, receives and tombstones the ten messages and sends one that the old leader has not seen. */
async function finishElsewhere(scenario: Scenario, old: NodeId): Promise<void> {
  const endpoints = [scenario.stack.urlOf(await scenario.leaderOf(QUEUE, old))];
  const queue = scenario.app.client({ endpoints, discover: false }).queue(QUEUE);
  const received = await queue.receive({ maxMessages: 10, waitMs: 20_000 });
  expect(received).toHaveLength(10);
  await queue.tombstone(received);
  await queue.send("later");
}

/** Each call to the old leader must return current data or fail. Returns the HTTP statuses of the two reads. */
async function expectNothingStale(scenario: Scenario, old: NodeId): Promise<number[]> {
  const [first, received, second] = await Promise.all([
    scenario.call(old, "DescribeQueue", { queue: QUEUE }),
    scenario.call(old, "Receive", { queue: QUEUE, maxMessages: 10 }),
    scenario.call(old, "DescribeQueue", { queue: QUEUE }),
  ]);
  for (const { status } of [first, received, second]) expect([200, 503]).toContain(status);
  for (const { output } of [first, second].filter(({ status }) => status === 200)) {
    // The stale state has ten messages. The one sent later may be in flight because of the concurrent receive.
    expect(Number(output["available"] ?? 0) + Number(output["inFlight"] ?? 0)).toBe(1);
  }
  const { messages } = received.output;
  if (messages !== undefined) expect(messages).toMatchObject([{ text: "later" }]);
  return [first.status, second.status];
}

test.each(["before", "after"])(
  "a leader that was paused during a failover, and hears its peers %s its clients, serves no stale read and grants nothing twice",
  (order) =>
    runScenario(async (scenario) => {
      const { sim } = scenario;
      const old = await sendTenMessages(scenario);
      sim.pause(old);
      if (order === "after") sim.network.isolate(old, sim.ids);
      const calls = expectNothingStale(scenario, old);
      await finishElsewhere(scenario, old);
      sim.resume(old);
      await calls;
      sim.network.heal();
      await scenario.untilHealthy();
    }, OPTIONS),
);

// `DescribeQueue` first waits for group 0, by when the old leader has stepped down. `GetResult` reaches it at once.
test("a leader that resumes from a pause without its peers does not report a cancelled job as waiting", () =>
  runScenario(async (scenario) => {
    const { sim, app, stack } = scenario;
    const old = await sendTenMessages(scenario);
    const { messageId } = await app
      .client()
      .queue(QUEUE)
      .send({ body: "job", keepResultMs: 600_000 });
    const read = () => scenario.call(old, "GetResult", { queue: QUEUE, messageId }, "JobService");
    expect(await read()).toMatchObject({ output: { status: "waiting" } });
    sim.pause(old);
    const reconnect = sim.network.isolate(old, sim.ids);
    const endpoints = [stack.urlOf(await scenario.leaderOf(QUEUE, old))];
    await app.client({ endpoints, discover: false }).queue(QUEUE).cancel(messageId);
    const response = read();
    // The request must be waiting at the node when it resumes.
    await stack.sleep(10);
    sim.resume(old);
    expect(await response).toMatchObject({ status: 503 });
    reconnect();
    await scenario.untilHealthy();
    expect(await read()).toMatchObject({ output: { status: "cancelled" } });
  }, OPTIONS));

test("a leader that is partitioned from its peers but reachable by clients serves no stale read", () =>
  runScenario(async (scenario) => {
    const { sim } = scenario;
    const old = await sendTenMessages(scenario);
    const reconnect = sim.network.isolate(old, sim.ids);
    const early = expectNothingStale(scenario, old);
    await finishElsewhere(scenario, old);
    // A receive with nothing to grant returns empty at once, which makes no claim about the queue. Only the reads must
    // fail.
    expect(await expectNothingStale(scenario, old)).toEqual([503, 503]);
    await early;
    reconnect();
    await scenario.untilHealthy();
    expect(await expectNothingStale(scenario, old)).toEqual([200, 200]);
  }, OPTIONS));
