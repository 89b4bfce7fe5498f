/** Corrupts or wipes the data directory of a stopped node while the cluster is under load. */
import { describe, expect, test } from "vitest";
import { call } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { corruptFile, removeDirectory } from "../nemesis/corruption.ts";
import type { CorruptionKind, FileKind } from "../nemesis/fault.ts";
import { type FaultTest, shareTestbed } from "../nemesis/fixture.ts";

const startTest = shareTestbed();

describe("file corruption on one of three nodes", () => {
  // Jepsen found this in NATS JetStream: a flipped bit in one node's files lost entire streams.
  test("corruption of each kind of file is repaired from the peers and never served to clients", {
    timeout: 480_000,
  }, async () => {
    const setup = await startTest();
    const { testbed, load, nemesis, finish } = setup;
    await testbed.checkpointAll();
    const corruptions: readonly (readonly [FileKind, CorruptionKind])[] = [
      ["log", "flip"],
      ["manifest", "flip"],
      ["pages", "truncate"],
      ["current", "remove"],
      ["identity", "flip"],
    ];
    const fault = { kind: "corruption", target: "follower", position: 0.4 } as const;
    // Only the replica of group 0 is lost here, and the node's replicas of the data groups remain.
    await nemesis.inject({ metadata: true, file: "manifest", method: "flip", ...fault });
    for (const [file, method] of corruptions) {
      await nemesis.inject({ file, method, ...fault });
      await load.waitForSends(20);
    }
    expect(await finish()).toEqual([]);
  });
});

describe("data loss on one node while another is down", () => {
  test("a node with a corrupt checkpoint does not count towards the quorum until it is readmitted", async () => {
    const setup = await startTest();
    const { testbed, load, finish } = setup;
    await testbed.checkpointAll();
    const [corrupted = 0, down = 0, healthy = 0] = testbed.ids;
    await testbed.kill([corrupted, down]);
    const { directory } = testbed.cluster.node(corrupted);
    const { group } = testbed;
    for (const file of ["manifest", "pages"] as const) {
      expect(corruptFile(directory, { group, file, method: "flip", position: 0.5 })).toBeDefined();
    }
    const sqs = load.workload(1);
    const confirmed = sqs.count("confirmed");
    testbed.start(corrupted);
    // The node's other replicas are intact, so the other queue's group has a quorum again.
    expect(await testbed.cluster.groupOf(sqs.queue)).not.toBe(group);
    await until(() => sqs.count("confirmed") > confirmed + 20, {
      what: "sends to the queue of an intact group",
    });
    await expectNothingAcknowledged(setup, healthy);
    testbed.start(down);
    await testbed.waitUntilHealthy();
    await load.waitForSends(20);
    expect(await finish()).toEqual([]);
  });

  test("a wiped node is readmitted even though another node is killed twice meanwhile", async () => {
    const setup = await startTest();
    const { testbed, load, finish } = setup;
    const [wiped = 0, down = 0, healthy = 0] = testbed.ids;
    await testbed.kill([wiped]);
    removeDirectory(testbed.cluster.node(wiped).directory);
    await testbed.kill([down]);
    testbed.start(wiped);
    // The wiped node reaches only one member. That is not enough to readmit it, and it must not bootstrap a new
    // cluster.
    await waitForProbation(setup, wiped);
    const acknowledged = load.count("confirmed");
    await expectNothingAcknowledged(setup, healthy);
    expect(load.count("confirmed")).toBe(acknowledged);
    testbed.start(down);
    await load.waitForSends(50);
    await testbed.kill([down]);
    testbed.start(down);
    await testbed.waitUntilHealthy();
    await load.waitForSends(50);
    expect(await finish()).toEqual([]);
  });
});

/**
 * Expects that the healthy node rejects a call that needs a quorum of the target group after its bounded wait, and that
 * no send to that group is acknowledged during that time.
 */
async function expectNothingAcknowledged(
  { testbed, load }: FaultTest,
  healthy: number,
): Promise<void> {
  const acknowledged = load.workload().count("confirmed");
  const url = testbed.cluster.url(healthy);
  const describing = call(
    url,
    "QueueService/DescribeQueue",
    { queue: load.workload().queue },
    { timeoutMs: 30_000 },
  );
  await expect(describing).rejects.toMatchObject({ code: "UNAVAILABLE" });
  expect(load.workload().count("confirmed")).toBe(acknowledged);
}

/** Waits until the node reports that it is in probation, where it neither votes nor counts towards a quorum. */
async function waitForProbation({ testbed }: FaultTest, id: number): Promise<void> {
  await until(
    async () => {
      const { nodes } = await testbed.cluster.status(id);
      return nodes.find((node) => node.id === id)?.role === "probation";
    },
    { what: `node ${id} to be in probation` },
  );
}
