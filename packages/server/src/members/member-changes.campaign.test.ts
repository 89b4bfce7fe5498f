/** Tests membership changes, including retries and a change lost in a failover. */
import { must, nodeId } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { MemberChanges } from "./member-changes.ts";

test("a removal resolves once the membership no longer includes the node", async () => {
  const { leader, follower } = new MemoryCluster({ nodes: 3 });
  const changes = new MemberChanges(leader.engine);
  const removed = nodeId(follower.id);
  await changes.apply([{ kind: "remove", id: removed }]);
  const ids = changes.status().membership.members.map(({ id }) => id);
  expect(ids).toEqual([1, 2, 3].filter((id) => id !== removed));
});

test("a change requested twice concurrently is applied once", async () => {
  const { leader, follower } = new MemoryCluster({ nodes: 3 });
  const changes = new MemberChanges(leader.engine);
  const removal = [{ kind: "remove", id: nodeId(follower.id) }] as const;
  await Promise.all([changes.apply(removal), changes.apply(removal)]);
  const { membership, membershipCommitted } = changes.status();
  expect([membershipCommitted, membership.members.length]).toEqual([true, 2]);
});

test("a change lost in a leader change fails with UNAVAILABLE", async () => {
  const { engine } = new MemoryCluster({ nodes: 3 }).leader;
  const { raft } = must(engine.replica(METADATA_GROUP), "a replica");
  const { lastIndex: index, term } = raft.status();
  // The leader accepts the change, but its successor's log overwrites the entry.
  raft.changeMembership = () => ({ ok: true, index, term, joint: false });
  const changes = new MemberChanges(engine);
  for (const change of [
    { kind: "add", id: nodeId(4) },
    { kind: "remove", id: nodeId(3) },
  ] as const) {
    await expect(changes.apply([change])).rejects.toMatchObject({ code: "UNAVAILABLE" });
  }
});

test("a failed leadership transfer has a reason and the message that released clients match", async () => {
  const { leader, follower } = new MemoryCluster({ nodes: 3 });
  const changes = new MemberChanges(leader.engine);
  changes.until = () => Promise.resolve(false);
  await expect(changes.transfer(nodeId(follower.id))).rejects.toMatchObject({
    code: "UNAVAILABLE",
    message: expect.stringMatching(/^node \d did not become leader/),
    details: { reason: "transfer-failed" },
  });
});
