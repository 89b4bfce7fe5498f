/** Tests that a leader that has been deposed without knowing it serves no stale reads and grants no message twice. */
import { afterAll, describe, expect, onTestFailed, test } from "vitest";
import { CallFailure, call, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { Workload } from "../harness/workload.ts";
import { linksOf } from "../nemesis/partitions.ts";
import { Testbed } from "../nemesis/testbed.ts";

interface Scenario {
  readonly testbed: Testbed;
  readonly queue: string;
  readonly old: number;
  readonly others: readonly number[];
}

/** Both tests share one cluster, and each leaves it healthy. */
let sharedTestbed: Testbed | undefined;
afterAll(() => sharedTestbed?.close());

/** Sends ten messages to a new queue, and returns the cluster with the leader of the queue's group. */
async function withTenMessages(queue: string): Promise<Scenario> {
  const isNew = sharedTestbed === undefined;
  sharedTestbed ??= await Testbed.create({ flags: ["--request-timeout-ms", "3000"] });
  const testbed = sharedTestbed;
  onTestFailed(() => console.log(testbed.cluster.logs()));
  await (isNew ? testbed.startAll() : testbed.waitUntilHealthy());
  const workload = new Workload({ endpoints: testbed.cluster.endpoints, queue });
  await workload.createQueue({ visibilityTimeoutMs: 600_000 });
  await testbed.targetQueue(queue);
  const messages = Array.from({ length: 10 }, (_, index) => ({ text: `m${index}` }));
  await workload.call("Send", { messages });
  const old = await testbed.findLeader();
  return { testbed, queue, old, others: testbed.ids.filter((id) => id !== old) };
}

/** Through the new leader, receives and tombstones the ten messages and sends one that the old leader has not seen. */
async function finishElsewhere({ testbed, queue, others }: Scenario): Promise<void> {
  const url = testbed.cluster.url(
    await testbed.cluster.leader({ group: testbed.group, ids: others }),
  );
  const workload = new Workload({ endpoints: [url], queue });
  const received = listAt(
    await workload.call("Receive", { maxMessages: 10, waitMs: 20_000 }),
    "messages",
  );
  expect(received).toHaveLength(10);
  const receiptHandles = received.map((message) => textAt(message, "receiptHandle"));
  await workload.call("Tombstone", { receiptHandles });
  await workload.call("Send", { messages: [{ text: "later" }] });
}

/** Calls the old leader. Each call must return current data or fail, and never use the old leader's stale state. */
function callOldLeader({
  testbed,
  queue,
  old,
}: Scenario): Promise<PromiseSettledResult<unknown>[]> {
  const url = testbed.cluster.url(old);
  const request = (method: string, fields: Readonly<Record<string, unknown>>): Promise<unknown> =>
    call(url, `QueueService/${method}`, { queue, ...fields }, { timeoutMs: 30_000 });
  return Promise.allSettled([
    request("DescribeQueue", {}),
    request("Receive", { maxMessages: 10 }),
    request("DescribeQueue", {}),
  ]);
}

function expectNothingStale(results: readonly PromiseSettledResult<unknown>[]): void {
  const [first, received, second] = results;
  for (const described of [first, second]) {
    if (described?.status !== "fulfilled") continue;
    const { value } = described;
    // The stale state has ten messages. The one sent later may be in flight because of the concurrent receive.
    expect(numberAt(value, "available") + numberAt(value, "inFlight")).toBe(1);
  }
  if (received?.status === "fulfilled") {
    const texts = listAt(received.value, "messages").map((message) => textAt(message, "text"));
    expect(texts.filter((text) => text !== "later")).toEqual([]);
  }
  for (const result of results) {
    if (result.status === "rejected") expect(result.reason).toBeInstanceOf(CallFailure);
  }
}

describe("a deposed leader", () => {
  test("a leader that was paused during a failover serves no stale read and grants nothing twice", async () => {
    const scenario = await withTenMessages("paused");
    const { testbed, old } = scenario;
    testbed.cluster.pause(old);
    // The requests are already in the node's socket when it resumes, so it reads them before any message from a peer.
    const results = callOldLeader(scenario);
    await finishElsewhere(scenario);
    testbed.cluster.resume(old);
    expectNothingStale(await results);
    await testbed.waitUntilHealthy();
    expect(testbed.unexpectedExits()).toEqual([]);
  });

  test("a leader that is partitioned from its peers but reachable by clients serves no stale read", async () => {
    const scenario = await withTenMessages("cut-off");
    const { testbed, old } = scenario;
    for (const direction of linksOf(old, testbed.ids)) {
      await testbed.links.setLink(direction, { cut: true });
    }
    const early = callOldLeader(scenario);
    await finishElsewhere(scenario);
    const late = await callOldLeader(scenario);
    // A receive with nothing to grant returns empty at once, which makes no claim about the queue. Only the reads must
    // fail.
    expect([late[0]?.status, late[2]?.status]).toEqual(["rejected", "rejected"]);
    expectNothingStale(late);
    expectNothingStale(await early);
    await testbed.links.heal();
    await testbed.waitUntilHealthy();
    expectNothingStale(await callOldLeader(scenario));
    expect(testbed.unexpectedExits()).toEqual([]);
  });
});
