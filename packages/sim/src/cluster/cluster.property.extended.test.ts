/** Tests a simulated three-node cluster under load, with one specific fault per test. */
import { must, type NodeId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { checkHistory } from "../checkers/check-history.ts";
import { plainWorkload } from "../workload/plan.ts";
import { Workload } from "../workload/workload.ts";
import { SimCluster } from "./cluster.ts";

interface Fixture {
  readonly cluster: SimCluster;
  readonly workload: Workload;
}

/** Starts three nodes and runs a workload on them for two virtual seconds. */
function underLoad(seed: number, visibilityTimeoutMs = 1_000): Fixture {
  const cluster = new SimCluster({ seed, nodes: 3 });
  cluster.startAll();
  cluster.awaitLeader(30_000);
  const workload = new Workload(cluster, plainWorkload(visibilityTimeoutMs));
  workload.createQueues();
  workload.start();
  cluster.world.runFor(2_000);
  return { cluster, workload };
}

function followerOf(cluster: SimCluster): NodeId {
  const leader = must(cluster.leader(), "a leader");
  return must(
    cluster.ids.find((id) => id !== leader),
    "a follower",
  );
}

/** Drains all queues, then checks the history and compares the replicas. */
function settle({ cluster, workload }: Fixture): void {
  workload.stopSending();
  workload.drain();
  const drained = (): boolean => {
    const leader = cluster.leader();
    const machine = leader === undefined ? undefined : cluster.replica(leader)?.machine;
    if (machine === undefined || !workload.quiet || !workload.isEmpty(machine)) return false;
    const applied = machine.appliedIndex;
    return cluster.ids.every((id) => cluster.replica(id)?.machine.appliedIndex === applied);
  };
  expect(cluster.world.runUntil(drained, 120_000)).toBe(true);
  expect(checkHistory(workload.history)).toEqual([]);
  expect(cluster.fatalExits).toEqual([]);
  const hashes = cluster.ids.map((id) => cluster.replica(id)?.machine.chainHash);
  expect(new Set(hashes).size).toBe(1);
  for (const id of cluster.ids)
    expect(cluster.replica(id)?.machine.checkInvariants()).toBeUndefined();
}

describe("SimCluster under load", () => {
  test("the cluster acknowledges sends again within about an election timeout after the leader is killed", () => {
    const fixture = underLoad(11);
    const { cluster, workload } = fixture;
    const old = must(cluster.leader(), "a leader");
    cluster.crash(old, "process");
    const before = workload.acknowledged;
    const killedAt = cluster.world.nowMs;
    expect(cluster.world.runUntil(() => workload.acknowledged > before, 10_000)).toBe(true);
    expect(cluster.world.nowMs - killedAt).toBeLessThan(2_500);
    cluster.start(old);
    settle(fixture);
  });

  test("no acknowledged message is lost when all nodes lose power at once", () => {
    const fixture = underLoad(12);
    for (const id of fixture.cluster.ids) fixture.cluster.crash(id, "power");
    fixture.cluster.startAll();
    settle(fixture);
  });

  test("a node whose disk was wiped is readmitted with a new incarnation", () => {
    const fixture = underLoad(13);
    const { cluster } = fixture;
    const lost = followerOf(cluster);
    cluster.crash(lost, "power");
    cluster.wipe(lost);
    cluster.start(lost);
    const isReadmitted = (): boolean => {
      const status = cluster.replica(lost)?.raft.status();
      const member = status?.membership.members.find((each) => each.id === lost);
      return status?.probation === false && member?.role === "voter" && member.incarnation > 1;
    };
    expect(cluster.world.runUntil(isReadmitted, 60_000)).toBe(true);
    settle(fixture);
  });

  test("a node restarted on an old copy of its disk is detected and readmitted with a new incarnation", () => {
    const fixture = underLoad(14);
    const { cluster } = fixture;
    const old = followerOf(cluster);
    const image = cluster.image(old);
    cluster.world.runFor(5_000);
    cluster.crash(old, "power");
    cluster.disk(old).restore(image);
    cluster.start(old);
    const isReadmitted = (): boolean => {
      const status = cluster.replica(old)?.raft.status();
      const member = status?.membership.members.find((each) => each.id === old);
      return status?.probation === false && (member?.incarnation ?? 0) > 1;
    };
    expect(cluster.world.runUntil(isReadmitted, 60_000)).toBe(true);
    settle(fixture);
  });

  test("a node with a corrupt checkpoint exits once and is then readmitted", () => {
    const fixture = underLoad(19);
    const { cluster } = fixture;
    const victim = followerOf(cluster);
    const pages = (): readonly string[] => {
      const paths = cluster
        .disk(victim)
        .files()
        .map(({ path }) => path);
      return paths.filter((path) => path.includes("/pages-"));
    };
    expect(cluster.world.runUntil(() => pages().length > 0, 120_000)).toBe(true);
    cluster.crash(victim, "process");
    // Corrupt the first record of every checkpoint page file. At least one of these records is still in use.
    for (const path of pages()) cluster.disk(victim).overwrite(path, 16, new Uint8Array(64));
    let exits = 0;
    cluster.onFatalExit = ({ node }) => {
      exits += 1;
      cluster.world.schedule(100, () => cluster.start(node));
      return node === victim;
    };
    cluster.start(victim);
    const isReadmitted = (): boolean => {
      const status = cluster.replica(victim)?.raft.status();
      const member = status?.membership.members.find((each) => each.id === victim);
      return status?.probation === false && member?.role === "voter" && member.incarnation > 1;
    };
    expect(cluster.world.runUntil(isReadmitted, 60_000)).toBe(true);
    expect(exits).toBe(1);
    settle(fixture);
  });

  test("a follower that is far behind catches up from a snapshot", () => {
    const fixture = underLoad(15);
    const { cluster } = fixture;
    const slow = followerOf(cluster);
    cluster.crash(slow, "process");
    const first = (): number =>
      cluster.replica(must(cluster.leader(), "a leader"))?.raft.status().firstIndex ?? 0;
    const goneAt = must(cluster.replica(must(cluster.leader(), "a leader")), "a replica").machine
      .appliedIndex;
    expect(cluster.world.runUntil(() => first() > goneAt + 50, 300_000)).toBe(true);
    cluster.start(slow);
    settle(fixture);
  });

  test("with full disks sends are rejected and tombstones succeed, and sends resume when space is freed", () => {
    const fixture = underLoad(17);
    const { cluster, workload } = fixture;
    for (const id of cluster.ids) {
      const used = cluster
        .disk(id)
        .files()
        .reduce((sum, file) => sum + file.bytes, 0);
      cluster.disk(id).faults.capacityBytes = used + 64 * 1024;
    }
    expect(cluster.world.runUntil(() => workload.rejected > 0, 120_000)).toBe(true);
    const before = workload.tombstones;
    expect(cluster.world.runUntil(() => workload.tombstones > before + 5, 60_000)).toBe(true);
    for (const id of cluster.ids) {
      cluster.disk(id).faults.capacityBytes = Number.MAX_SAFE_INTEGER;
    }
    const acknowledged = workload.acknowledged;
    expect(cluster.world.runUntil(() => workload.acknowledged > acknowledged, 60_000)).toBe(true);
    settle(fixture);
  });

  test("a lease survives a failover and still expires on time", () => {
    const { cluster, workload } = underLoad(16, 20_000);
    const isLeased = (): boolean => {
      const leader = cluster.leader();
      const machine = leader === undefined ? undefined : cluster.replica(leader)?.machine;
      return (machine?.describe(workload.queue)?.inFlight ?? 0) > 0;
    };
    expect(cluster.world.runUntil(isLeased, 10_000)).toBe(true);
    cluster.crash(must(cluster.leader(), "a leader"), "power");
    cluster.awaitLeader(10_000);
    cluster.world.runFor(10_000);
    cluster.startAll();
    settle({ cluster, workload });
  });
});
