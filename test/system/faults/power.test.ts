/** Simulates power failures, which discard all data that was not fsynced, in a cluster under load. */
import { describe, expect } from "vitest";
import { powerReason } from "../lab/rights.ts";
import { shareArena, testNeeding } from "../nemesis/fixture.ts";

const startTest = shareArena();

describe("power failure", () => {
  // Jepsen found this in NATS JetStream: writes were acknowledged before the fsync.
  testNeeding(
    powerReason(),
    "no acknowledged message is lost when all nodes lose power at once",
    async () => {
      const { load, nemesis, finish } = await startTest();
      for (let round = 0; round < 2; round += 1) {
        await nemesis.strike({ kind: "power-loss", who: "all" });
        await load.acknowledged(50);
      }
      expect(await finish()).toEqual([]);
    },
  );

  testNeeding(
    powerReason(),
    "no acknowledged message is lost when a follower loses power while the leader is paused",
    async () => {
      const { arena, load, finish } = await startTest();
      const leader = await arena.findLeader();
      const follower = arena.cluster.otherThan(leader);
      await load.acknowledged(100);
      // The paused leader's last acknowledged writes may be on this follower, on the other one, or on both.
      arena.cluster.pause(leader);
      await arena.losePower([follower]);
      const others = arena.ids.filter((id) => id !== leader);
      expect(await arena.cluster.leader({ ids: others })).not.toBe(leader);
      await load.acknowledged(100);
      arena.cluster.resume(leader);
      await arena.whole();
      expect(await finish()).toEqual([]);
    },
  );
});
