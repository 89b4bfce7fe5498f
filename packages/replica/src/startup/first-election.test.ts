/** Tests when a starting node shortens its election timers. */
import { logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { NodeReport } from "../health/peer-status.ts";
import type { NodeRole } from "../wire/frame.ts";
import { type ElectingReplica, FirstElection } from "./first-election.ts";

/** A node with three groups, of which group 2 already has a leader. */
class StartingNode {
  term = 5;
  leader = 0;
  isLoaded = true;
  peers: readonly NodeRole[] = [];
  readonly #shortened: number[] = [];
  readonly #election = new FirstElection({
    metadata: () => this.#replica(0, this.leader),
    loadedReplicas: () =>
      this.isLoaded ? [this.leader, 0, 2].map((id, group) => this.#replica(group, id)) : undefined,
    peerReports: () => this.peers.map(reportOf),
    announce: () => undefined,
  });

  /** Returns the groups whose timers the tick has shortened. */
  tick(nowMs: number): readonly number[] {
    this.#election.tick(monotonic(nowMs));
    return this.#shortened.splice(0);
  }

  #replica(group: number, leader: number): ElectingReplica {
    return {
      role: { role: "follower", leader: leader === 0 ? 0 : nodeId(leader), term: term(this.term) },
      raft: { shortenElectionTimer: () => this.#shortened.push(group) },
    };
  }
}

function reportOf(role: NodeRole, at: number): NodeReport {
  const status = { term: term(5), applied: logIndex(0), clientUrl: "", nodeInfo: "" };
  return { id: nodeId(at + 2), role, healthy: true, conditions: [], ...status };
}

test("a restarted cluster elects early once every member has started and the node has loaded its groups", () => {
  const node = new StartingNode();
  node.peers = ["follower", "unknown"];
  expect(node.tick(0)).toEqual([]);
  node.peers = ["follower", "follower"];
  node.isLoaded = false;
  expect(node.tick(10)).toEqual([]);
  node.isLoaded = true;
  expect(node.tick(20)).toEqual([0, 1]);
  expect(node.tick(30)).toEqual([]);
});

test("a node that restarts in a running cluster keeps its timers, even if the leader later steps down", () => {
  const node = new StartingNode();
  node.peers = ["follower", "leader"];
  expect(node.tick(0)).toEqual([]);
  node.leader = 3;
  expect(node.tick(10)).toEqual([]);
  node.leader = 0;
  node.peers = ["follower", "follower"];
  expect(node.tick(20)).toEqual([]);
});

test("a new single node elects itself at once", () => {
  const node = new StartingNode();
  node.term = 0;
  expect(node.tick(0)).toEqual([0, 1]);
});

test("a restarted single node first gives members that it does not know the time to dial it", () => {
  const node = new StartingNode();
  expect(node.tick(1_000)).toEqual([]);
  expect(node.tick(1_399)).toEqual([]);
  expect(node.tick(1_400)).toEqual([0, 1]);
});
