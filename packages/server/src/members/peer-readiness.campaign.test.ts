/** Tests when a node's peer connections make it unready. */
import { nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { PeerReadiness } from "./peer-readiness.ts";

function make(voters: readonly number[]) {
  const state = { outbound: new Set<number>(), inbound: new Set<number>(), nowMs: 0 };
  const readiness = new PeerReadiness({
    transport: {
      isUp: (id) => state.outbound.has(id),
      isConnectedFrom: (id) => state.inbound.has(id),
    },
    otherVoters: () => voters.map(nodeId),
    mayBeStray: () => voters.length === 0,
    claimedId: () => undefined,
    monotonicMs: () => state.nowMs,
  });
  return { readiness, state };
}

test("a starting node waits for a running voter that cannot reach it, but not for one that is down", () => {
  const { readiness, state } = make([1, 2]);
  state.outbound.add(1);
  for (state.nowMs of [0, 60_000]) {
    expect(readiness.unreadyReason()).toContain("node 1 is running but cannot reach this node");
  }
  state.inbound.add(1);
  expect(readiness.unreadyReason()).toBeUndefined();
});

test("a starting node waits until it can reach a voter that has connected to it", () => {
  const { readiness, state } = make([1]);
  state.inbound.add(1);
  expect(readiness.unreadyReason()).toContain("cannot be reached from this node");
});

test("a serving node stays ready when another voter starts and cannot reach it", () => {
  const { readiness, state } = make([1, 2]);
  for (state.nowMs of [0, 60_000]) expect(readiness.unreadyReason()).toBeUndefined();
  state.outbound.add(2);
  expect(readiness.unreadyReason()).toBeUndefined();
});

test("a single node is not ready while peers dial it under another id, but a cluster member is", () => {
  const rejection = { peer: 2, verdict: "wrong-cluster", by: "us", found: 1, meant: 4 } as const;
  const [single, member] = [make([]), make([2, 3])];
  for (const { readiness } of [single, member]) readiness.onRejected(rejection);
  expect(single.readiness.unreadyReason()).toContain("kqueuey cluster replace 4");
  expect(member.readiness.unreadyReason()).toBeUndefined();
  single.state.nowMs = 60_000;
  expect(single.readiness.unreadyReason()).toBeUndefined();
});
