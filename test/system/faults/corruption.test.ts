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
    timeout: 240_000,
  }, async () => {
    const setup = await startTest();
    const { arena, load, nemesis, finish } = setup;
    await arena.checkpointAll();
    const corruptions: readonly (readonly [FileKind, CorruptionKind])[] = [
      ["log", "flip"],
      ["manifest", "flip"],
      ["pages", "truncate"],
      ["current", "remove"],
      ["identity", "flip"],
    ];
    for (const [file, how] of corruptions) {
      await nemesis.inject({ kind: "damage", who: "follower", file, how, share: 0.4 });
      await load.waitForSends(20);
    }
    expect(await finish()).toEqual([]);
  });
});

describe("data loss on one node while another is down", () => {
  test("a node with a corrupt checkpoint does not count towards the quorum until it is readmitted", async () => {
    const setup = await startTest();
    const { arena, load, finish } = setup;
    await arena.checkpointAll();
    const [corrupted = 0, down = 0, healthy = 0] = arena.ids;
    await arena.kill([corrupted, down]);
    const { directory } = arena.cluster.node(corrupted);
    for (const file of ["manifest", "pages"] as const) {
      expect(corruptFile(directory, { file, how: "flip", share: 0.5 })).toBeDefined();
    }
    arena.start(corrupted);
    await waitForProbation(setup, corrupted);
    await expectNothingAcknowledged(setup, healthy);
    arena.start(down);
    await arena.waitUntilHealthy();
    await load.waitForSends(20);
    expect(await finish()).toEqual([]);
  });

  test("a wiped node is readmitted even though another node is killed twice meanwhile", async () => {
    const setup = await startTest();
    const { arena, load, finish } = setup;
    const [wiped = 0, down = 0, healthy = 0] = arena.ids;
    await arena.kill([wiped]);
    removeDirectory(arena.cluster.node(wiped).directory);
    await arena.kill([down]);
    arena.start(wiped);
    // The wiped node reaches only one member. That is not enough to readmit it, and it must not bootstrap a new
    // cluster.
    await waitForProbation(setup, wiped);
    await expectNothingAcknowledged(setup, healthy);
    arena.start(down);
    await load.waitForSends(50);
    await arena.kill([down]);
    arena.start(down);
    await arena.waitUntilHealthy();
    await load.waitForSends(50);
    expect(await finish()).toEqual([]);
  });
});

/**
 * Expects that the healthy node rejects a call that needs a quorum after its bounded wait, and that no send of the
 * running load is acknowledged during that time.
 */
async function expectNothingAcknowledged(
  { arena, load }: FaultTest,
  healthy: number,
): Promise<void> {
  const acknowledged = load.acknowledgedCount;
  const url = arena.cluster.url(healthy);
  const describing = call(
    url,
    "QueueService/DescribeQueue",
    { queue: "any" },
    { timeoutMs: 30_000 },
  );
  await expect(describing).rejects.toMatchObject({ code: "UNAVAILABLE" });
  expect(load.acknowledgedCount).toBe(acknowledged);
}

/** Waits until the node reports that it is in probation, where it neither votes nor counts towards a quorum. */
async function waitForProbation({ arena }: FaultTest, id: number): Promise<void> {
  await until(
    async () => {
      const { nodes } = await arena.cluster.status(id);
      return nodes.find((node) => node.id === id)?.role === "probation";
    },
    { what: `node ${id} to be in probation` },
  );
}
