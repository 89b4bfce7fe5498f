/** Checks the traffic of quiescent nodes, and that they react to calls and failures as promptly as other nodes. */
import { groupId, must, type NodeId } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import { describe, expect, test, vi } from "vitest";
import { GROUP, SimCluster } from "../../src/cluster/cluster.ts";

/** The server's default timeouts. */
const RAFT = { heartbeatMs: 60, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1_200 };
const RAFT_FRAME = 1;
/** A few round trips and disk writes take less than this, and waiting for the next heartbeat takes more. */
const PROMPT_MS = 40;
/** A peer that has been silent for 1.5 s is noticed by the next check, which may be one sleep away. */
const SILENCE_MS = 1_500 + 200;

function quiescentCluster(nodes: number): SimCluster {
  const groups = { configOf: () => ({ raft: RAFT }), observersOf: () => [] };
  const cluster = new SimCluster({ seed: 1, nodes, groups, sleeps: true });
  cluster.startAll();
  expect(cluster.world.runUntil(() => cluster.activeGroups.length > nodes, 30_000)).toBe(true);
  awaitQuiescence(cluster);
  return cluster;
}

/** Returns at a random point between two ticks. */
function awaitQuiescence(cluster: SimCluster): void {
  const isQuiescent = (): boolean => cluster.ids.every((id) => engineOf(cluster, id).isQuiescent);
  expect(cluster.world.runUntil(isQuiescent, 30_000)).toBe(true);
  cluster.world.runFor(cluster.random.between(600, 1_200));
}

function engineOf(cluster: SimCluster, id: NodeId): NodeEngine {
  return must(cluster.process(id), "a running node").engine;
}

function termsOf(cluster: SimCluster): (number | undefined)[] {
  return cluster.activeGroups.map((group) => cluster.leadingReplica(group)?.role.term);
}

describe.each([3, 5])("%i quiescent nodes", (nodes) => {
  test("send each peer one Raft frame per heartbeat, tick twice a second and stay ready", () => {
    const cluster = quiescentCluster(nodes);
    const terms = termsOf(cluster);
    const sends = vi.spyOn(cluster.network, "send");
    const ticks = vi.spyOn(must(cluster.leadingReplica(), "a leader"), "tick");
    const isUnready = (id: NodeId): boolean => engineOf(cluster, id).unreadyReason() !== undefined;
    expect(cluster.world.runUntil(() => cluster.ids.some(isUnready), 6_000)).toBe(false);
    const frames = sends.mock.calls.filter(([, , , [head]]) => head?.[0] === RAFT_FRAME);
    expect(frames.length / (nodes * (nodes - 1))).toBeLessThan(36);
    expect(ticks.mock.calls.length).toBeLessThanOrEqual(12);
    cluster.world.runFor(10_000);
    expect(termsOf(cluster)).toEqual(terms);
    for (const id of cluster.ids) expect(engineOf(cluster, id).health.stalls.load).toBe("steady");
  });

  test("confirm a linearizable read without waiting for their next heartbeat", () => {
    const cluster = quiescentCluster(nodes);
    for (const group of cluster.activeGroups) {
      awaitQuiescence(cluster);
      // Responses are delayed only just after a heartbeat.
      const { raft } = must(cluster.leadingReplica(group), "a leader");
      const { timerDueMs } = raft;
      cluster.world.runUntil(() => raft.timerDueMs > timerDueMs, 1_000);
      cluster.world.runFor(10);
      const replies: string[] = [];
      const engine = engineOf(cluster, must(cluster.leader(group), "a leader"));
      engine.call(group, { kind: "describe", queueId: queueId(1) }, ({ kind }) =>
        replies.push(kind),
      );
      cluster.world.runFor(PROMPT_MS);
      expect(replies).toEqual(["described"]);
    }
  });

  test("campaign as soon as their election timeout for a frozen leader expires", () => {
    const cluster = quiescentCluster(nodes);
    for (const group of [GROUP, groupId(1), groupId(2)]) {
      const leader = must(cluster.leader(group), "a leader");
      cluster.pause(leader);
      cluster.world.runFor(PROMPT_MS);
      const timeoutsMs = cluster.ids
        .filter((id) => id !== leader)
        .map(
          (id) =>
            (cluster.replica(id, group)?.raft.timerDueMs ?? Infinity) - cluster.monotonicMs(id),
        );
      expect(Math.min(...timeoutsMs)).toBeLessThan(RAFT.electionTimeoutMaxMs);
      cluster.world.runFor(Math.ceil(Math.min(...timeoutsMs)) + PROMPT_MS);
      expect(cluster.leader(group)).not.toBe(leader);
      cluster.resume(leader);
      awaitQuiescence(cluster);
    }
  });

  test("notice a one-way link at both of its ends", () => {
    const cluster = quiescentCluster(nodes);
    for (const from of cluster.ids.slice(0, 3)) {
      const to = cluster.random.pick(cluster.ids.filter((id) => id !== from));
      const heal = cluster.network.cut(from, to);
      cluster.world.runFor(SILENCE_MS);
      const sender = engineOf(cluster, from);
      expect([sender.health.reaches(to), sender.isQuiescent]).toEqual([false, false]);
      expect(engineOf(cluster, to).health.reaches(from)).toBe(false);
      heal();
      awaitQuiescence(cluster);
    }
  });
});
