/** Tests the admission of connecting peers. */
import { incarnation, must, nodeId } from "@kqueuey/base";
import { METADATA_GROUP, REMOVED } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { admitPeer } from "./peer-port.ts";

test("a node is told that it was removed only after the removal is committed", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { leader, follower } = cluster;
  const other = must(
    cluster.nodes.find((node) => node !== leader && node !== follower),
    "the cluster has three nodes",
  );
  const id = nodeId(follower.id);
  const marked = leader.settings.put(`${REMOVED}${id}`, "yes");
  cluster.advance(1_000);
  await marked;
  // Both followers crash, so the leader appends the membership change but cannot commit it.
  follower.crash();
  other.crash();
  leader.engine.schedule(() => {
    leader.engine.replica(METADATA_GROUP)?.raft.changeMembership([{ kind: "remove", id }]);
  });
  cluster.advance(20);
  expect(leader.engine.addressBook.checkPeer(id, incarnation(1))).toBe("removed-node");
  expect(admitPeer(leader.engine, id, incarnation(1))).toBe("welcome");
  cluster.restart(other);
  cluster.advance(5_000);
  expect(admitPeer(leader.engine, id, incarnation(1))).toBe("removed-node");
});
