/** Tests the leases of receives whose response cannot reach their caller. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { runScenario } from "./scenarios/scenario.ts";

test.each([
  { title: "are undone if no retry can have got them", id: {}, inFlight: 0 },
  { title: "stay if a retry may have got them", id: { requestId: "first" }, inFlight: 1 },
])("after a change of leader, the leases of an unread response $title", ({ id, inFlight }) =>
  runScenario(async (scenario) => {
    const { stack, sim } = scenario;
    const client = scenario.app.client();
    await client.createQueue("jobs", { attributes: { visibilityTimeoutMs: 600_000 } });
    await client.queue("jobs").send("job");
    const leader = await scenario.leaderOf("jobs");
    const broker = must(stack.served(scenario.otherThan(leader)), "a follower").broker;
    const context = { principal: "worker", signal: new AbortController().signal, ...id };
    const delivery = await broker.receive(context, "jobs", { maxMessages: 1 });
    expect(delivery.count).toBe(1);
    await stack.sleep(500);
    sim.crashAtEffect(leader, 1, "power");
    await scenario.leaderOf("jobs", leader);
    delivery.undelivered();
    await stack.sleep(1_000);
    expect(await client.describeQueue("jobs")).toMatchObject({ inFlight, available: 1 - inFlight });
  }),
);

test.each([
  { partitions: 1, node: 2 },
  { partitions: 3, node: 1 },
  { partitions: 3, node: 2 },
])("a retry at node $node ends a long poll of $partitions partitions at node 1", (each) =>
  runScenario(async (scenario) => {
    const client = scenario.app.client();
    await client.createQueue("jobs", { attributes: { partitions: each.partitions } });
    const poll = { queue: "jobs", maxMessages: 1, requestId: "poll" };
    const first = scenario.call(1, "Receive", { ...poll, waitMs: 20_000, firstAttempt: true });
    await scenario.stack.sleep(1_000);
    await scenario.call(each.node, "Receive", { ...poll, waitMs: 0 });
    await client.queue("jobs").send("job");
    const { status, output } = await first;
    expect([status, output["messages"] ?? []]).toEqual([200, []]);
    expect(await client.describeQueue("jobs")).toMatchObject({ inFlight: 0, available: 1 });
  }),
);
