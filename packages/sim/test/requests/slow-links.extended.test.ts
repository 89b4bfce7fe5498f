/** Runs the scenarios of slow links, and checks which links the nodes report as cut. */
import { nodeId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import {
  largeMessages,
  slowCatchUp,
  slowRepair,
  slowSnapshot,
  unpacedFrames,
} from "../../planted/scenarios/slow-links.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";
import { SlowLinkCluster } from "../harness/slow-link-cluster.ts";

describe("slow links", () => {
  test.each([
    [
      "large messages cross each link once and do not delay another queue of their group",
      largeMessages,
    ],
    ["large frames that are not paced cause no election", unpacedFrames],
    ["a snapshot crosses the link once, at 80% of its rate or more", slowSnapshot],
    ["a lagging follower gets each log entry once", slowCatchUp],
    ["a repair waits for a response that is still arriving", slowRepair],
  ])("%s", (_, scenario) => {
    expect(scenario()).toEqual([]);
  });

  test.each(["crashes", "transfers leadership", "loses its connections"])(
    "sends succeed if the leader %s while it stages them",
    (event) => {
      const links = new SlowLinkCluster(
        { bytesPerMs: 100, fragmentBytesMin: 512 },
        { pooling: { tailBytesMax: 0 } },
      );
      const { cluster, fixture, leader } = links;
      const follower = fixture.aFollower();
      // The first message has reached the leader by then, and is on its way to the followers.
      cluster.world.schedule(900, () => {
        if (event === "crashes") cluster.crash(leader, "process");
        else if (event === "loses its connections") cluster.network.breakConnections(leader);
        else cluster.replica(leader)?.raft.transferLeadership(follower);
      });
      const { failedCalls } = links.measure(follower, () => links.sendLarge(follower, 2, 50_000));
      expect(failedCalls).toBe(0);
      // The sends have no request ids, so a retry may store one twice.
      expect(new Set(fixture.drain())).toEqual(new Set(["large-0", "large-1"]));
      expect(cluster.fatalExits).toEqual([]);
    },
  );

  test("sends of different sizes to one queue keep their order through a follower", () => {
    const links = new SlowLinkCluster({ bytesPerMs: 250, fragmentBytesMin: 512 });
    links.sendSizes(links.fixture.aFollower(), [70_000, 20, 5_000, 20]);
    expect(links.fixture.drain()).toEqual(["large-0", "large-1", "large-2", "large-3"]);
  });
});

describe("cut links", () => {
  test("both ends report a link that is cut in one direction, and no node reports a stopped peer", () => {
    const { cluster } = new ScriptedCluster();
    const reports = () =>
      cluster.ids.map((id) => cluster.process(id)?.engine.health.cutPeers() ?? []);
    const heal = cluster.network.cut(nodeId(1), nodeId(3));
    cluster.world.runFor(5_000);
    expect(reports()).toEqual([[3], [], [1]]);
    heal();
    cluster.world.runFor(1_000);
    cluster.crash(nodeId(3), "power");
    expect(cluster.world.runUntil(() => reports().flat().length > 0, 4_000)).toBe(false);
  });
});
