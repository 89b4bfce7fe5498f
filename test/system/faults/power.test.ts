/** Simulates power failures, which discard all data that was not fsynced, in a cluster under load. */
import { describe, expect } from "vitest";
import { powerLossUnavailable } from "../lab/capabilities.ts";
import { shareTestbed, testUnless } from "../nemesis/fixture.ts";

const startTest = shareTestbed();

describe("power failure", () => {
  // Jepsen found this in NATS JetStream: writes were acknowledged before the fsync.
  testUnless(
    powerLossUnavailable(),
    "no acknowledged message is lost when all nodes lose power at once",
    async () => {
      const { load, nemesis, finish } = await startTest();
      for (let round = 0; round < 2; round += 1) {
        await nemesis.inject({ kind: "power-loss", target: "all" });
        await load.waitForSends(50);
      }
      expect(await finish()).toEqual([]);
    },
  );

  testUnless(
    powerLossUnavailable(),
    "no acknowledged message is lost when a follower loses power while the leader is paused",
    async () => {
      const { testbed, load, finish } = await startTest();
      const leader = await testbed.findLeader();
      const follower = testbed.cluster.otherThan(leader);
      await load.waitForSends(100);
      // The paused leader's last acknowledged writes may be on this follower, on the other one, or on both.
      testbed.cluster.pause(leader);
      await testbed.losePower([follower]);
      const others = testbed.ids.filter((id) => id !== leader);
      expect(await testbed.cluster.leader({ group: testbed.group, ids: others })).not.toBe(leader);
      await load.waitForSends(100);
      testbed.cluster.resume(leader);
      await testbed.waitUntilHealthy();
      expect(await finish()).toEqual([]);
    },
  );
});
