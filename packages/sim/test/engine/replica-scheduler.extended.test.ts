/** Tests real engines on which one data group is busy while the other groups are idle. */
import { type GroupId, groupId, must } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodeReceive,
  encodeReserveQueue,
  NO_REQUEST_ID,
  type QueueId,
} from "@kqueuey/queue";
import {
  candidateGroups,
  type EngineReply,
  type EngineRequest,
  type Replica,
} from "@kqueuey/replica";
import { encoded, IDLE_AFTER_MS, SLEEP_MS_MAX, TICK_EVERY_MS } from "@kqueuey/replica/testing";
import { expect, test, vi } from "vitest";
import { GROUP, receiveOf, sendOf, WITH_GROUPS } from "../../../replica/test/engine-inputs.ts";
import { checkSkippedWork } from "../../src/cluster/skipped-work.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

const [BUSY, IDLE] = [groupId(1), groupId(2)];

/** Three nodes, whose group {@link BUSY} gets a send on every tick. */
class LoadedCluster {
  readonly cluster: ScriptedCluster;
  readonly idleQueue: QueueId;
  readonly #busyQueue: QueueId;

  constructor({ sleeps = false } = {}) {
    this.cluster = ScriptedCluster.stopped(3, WITH_GROUPS, { sleeps });
    const { nodes } = this.cluster;
    for (const node of nodes) node.start();
    this.cluster.pass(30_000, () =>
      nodes.every(({ engine }) => candidateGroups(engine).length === 3),
    );
    this.#busyQueue = this.#create(BUSY);
    this.idleQueue = this.#create(IDLE);
    this.cluster.pass(10_000);
    this.pass(2 * IDLE_AFTER_MS);
  }

  leaderOf(group: GroupId): ScriptedNode {
    return must(
      this.cluster.nodes.find((node) => replicaOf(node, group).isServing),
      "a leader",
    );
  }

  /** Advances the clock under load, and returns true as soon as `until` holds. */
  pass(ms: number, until = (): boolean => false): boolean {
    const { engine } = this.leaderOf(BUSY);
    return this.cluster.pass(ms, () => {
      engine.call(BUSY, sendOf(this.#busyQueue), () => undefined);
      return until();
    });
  }

  callIdleGroup(request: EngineRequest): EngineReply | undefined {
    const replies: EngineReply[] = [];
    this.leaderOf(BUSY).engine.call(IDLE, request, (reply) => replies.push(reply));
    this.pass(10_000, () => replies.length > 0);
    return replies[0];
  }

  #create(group: GroupId): QueueId {
    const call = (command: Uint8Array): EngineReply | undefined =>
      this.cluster.call(this.leaderOf(GROUP), { kind: "command", command });
    const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
    const about = { requestId: NO_REQUEST_ID, name: `queue-${group}`, ...settings };
    const reply = call(
      encoded(encodeReserveQueue, { ...about, group: GROUP, candidates: [group] }),
    );
    if (reply?.kind !== "outcome" || reply.outcome.kind !== "reserved")
      throw new Error("expected a reservation");
    const { queueId, placement } = reply.outcome;
    call(encoded(encodeCreateQueue, { ...about, queueId, placement }));
    return queueId;
  }
}

function replicaOf(node: ScriptedNode, group: GroupId): Replica {
  return must(node.engine.replica(group), "a replica");
}

test("an idle group skips most ticks and runs of a busy node, and keeps its leader", () => {
  const it = new LoadedCluster();
  const leader = it.leaderOf(IDLE);
  const [idle, busy] = [replicaOf(leader, IDLE), replicaOf(leader, BUSY)];
  const { term } = idle.role;
  const ticks = vi.spyOn(idle, "tick");
  const [idleRuns, busyRuns] = [vi.spyOn(idle, "run"), vi.spyOn(busy, "run")];
  it.pass(3_000);
  expect(ticks.mock.calls.length).toBeLessThan((2 * 3_000) / SLEEP_MS_MAX);
  expect(idleRuns.mock.calls.length).toBeLessThan(busyRuns.mock.calls.length / 5);
  expect(idle.role).toMatchObject({ role: "leader", term });
});

test("a call to an idle group does not wait for a tick", () => {
  const it = new LoadedCluster();
  const calledMs = it.cluster.now;
  expect(it.callIdleGroup(sendOf(it.idleQueue))).toMatchObject({ outcome: { kind: "sent" } });
  expect(it.cluster.now).toBe(calledMs);
});

test.each([2_030, 2_070])("an idle group redelivers a lease of %i ms on time", (leaseMs) => {
  const it = new LoadedCluster();
  it.callIdleGroup(sendOf(it.idleQueue));
  const receive = { requestId: NO_REQUEST_ID, queueId: it.idleQueue, limit: 1, maxBytes: 1_000 };
  const command = encoded(encodeReceive, { visibilityTimeoutMs: leaseMs, ...receive });
  it.callIdleGroup({ kind: "receive", command, waitMs: 0 });
  const leasedMs = it.cluster.now;
  expect(it.callIdleGroup(receiveOf(it.idleQueue, 5_000))).toMatchObject({ grant: { count: 1 } });
  expect(it.cluster.now - leasedMs - leaseMs).toBeLessThanOrEqual(TICK_EVERY_MS);
});

// At least one of the two starting times falls between the idle group's own ticks.
test.each([30, 70])("after %i ms, an idle group transfers its leadership within a tick", (ms) => {
  const it = new LoadedCluster();
  it.pass(ms);
  const replica = replicaOf(it.leaderOf(IDLE), IDLE);
  replica.raft.stepDownFor("shutdown");
  expect(it.pass(2 * TICK_EVERY_MS, () => !replica.isLeader)).toBe(true);
});

test("an idle group acts on a task of the node even if the clock is stopped", () => {
  const it = new LoadedCluster();
  const untilMs = it.cluster.now + 2 * IDLE_AFTER_MS;
  it.pass(10_000, () => it.cluster.now === untilMs);
  const leader = it.leaderOf(IDLE);
  const replica = replicaOf(leader, IDLE);
  leader.engine.schedule(() => replica.raft.stepDownFor("shutdown"));
  it.pass(10_000, () => !replica.isLeader);
  expect(it.cluster.now).toBe(untilMs);
});

test("a follower applies small entries in batches, and catches up when the load ends", () => {
  const it = new LoadedCluster();
  const leader = it.leaderOf(BUSY);
  const follower = replicaOf(
    must(
      it.cluster.nodes.find((node) => node !== leader),
      "a follower",
    ),
    BUSY,
  );
  const batches = vi.spyOn(follower.raft, "applied");
  const before = follower.machine.appliedIndex;
  it.pass(1_000);
  it.cluster.pass(IDLE_AFTER_MS);
  const { appliedIndex } = follower.machine;
  expect(appliedIndex).toBe(replicaOf(leader, BUSY).machine.appliedIndex);
  expect(batches.mock.calls.length).toBeLessThan(0.6 * (appliedIndex - before));
});

test("nodes sleep between the sends of a light load", () => {
  const it = new LoadedCluster({ sleeps: true });
  const spies = it.cluster.nodes.map(({ engine }) => vi.spyOn(engine, "run"));
  for (let sends = 0; sends < 20; sends++) {
    it.cluster.call(it.leaderOf(BUSY), sendOf(it.idleQueue), IDLE);
    it.cluster.pass(200);
  }
  for (const { mock } of spies) {
    const times = new Set(mock.calls.map(([nowMs]) => nowMs));
    expect(times.size).toBeLessThan(4_000 / TICK_EVERY_MS / 3);
  }
});

/** Sends a job to the group {@link IDLE} every 20 ms. */
function passUnderLightLoad(
  { cluster, idleQueue }: LoadedCluster,
  leader: ScriptedNode,
  ms: number,
) {
  for (let passedMs = 0; passedMs < ms; passedMs += 20) {
    leader.engine.call(IDLE, sendOf(idleQueue), () => undefined);
    cluster.pass(20);
  }
}

test("under a light load, a node ticks rarely and runs only the replica that has work", () => {
  const it = new LoadedCluster({ sleeps: true });
  const leader = it.leaderOf(IDLE);
  it.cluster.pass(2_000);
  const spiesOf = (group: GroupId) => {
    const replica = replicaOf(leader, group);
    return { ticks: vi.spyOn(replica, "tick").mock, runs: vi.spyOn(replica, "run").mock };
  };
  const [used, unused] = [spiesOf(IDLE), spiesOf(BUSY)];
  passUnderLightLoad(it, leader, 4_000);
  expect(used.ticks.calls.length).toBeLessThan((2 * 4_000) / SLEEP_MS_MAX);
  expect(unused.runs.calls.length).toBeLessThan(used.runs.calls.length / 3);
});

test("a slow disk at both followers causes no election under a light load", () => {
  const it = new LoadedCluster({ sleeps: true });
  const leader = it.leaderOf(IDLE);
  const { term } = replicaOf(leader, IDLE).role;
  for (const { disk } of it.cluster.nodes.filter((node) => node !== leader))
    Object.assign(disk.faults, { syncLatencyMs: { from: 3_000, to: 3_000 } });
  const { appliedIndex } = replicaOf(leader, IDLE).machine;
  passUnderLightLoad(it, leader, 2_500);
  expect(replicaOf(leader, IDLE).machine.appliedIndex).toBe(appliedIndex);
  expect(replicaOf(leader, IDLE).role).toMatchObject({ role: "leader", term });
});

test("a slow disk gets no confirming write between two sends that follow each other", () => {
  const it = new LoadedCluster({ sleeps: true });
  const { cluster } = it;
  const leader = it.leaderOf(IDLE);
  cluster.pass(2_000);
  for (const { disk } of cluster.nodes)
    Object.assign(disk.faults, { syncLatencyMs: { from: 60, to: 60 } });
  const before = cluster.nodes.map(({ engine }) => engine.log.syncs);
  for (let sends = 0; sends < 20; sends++) cluster.call(leader, sendOf(it.idleQueue), IDLE);
  const syncs = cluster.nodes.map(({ engine }, at) => engine.log.syncs - (before[at] ?? 0));
  expect(Math.max(...syncs)).toBeLessThanOrEqual(22);
});

test("the simulator finds an input that the engine has overlooked", () => {
  const it = new LoadedCluster({ sleeps: true });
  const { engine } = it.leaderOf(IDLE);
  const replica = replicaOf(it.leaderOf(IDLE), IDLE);
  expect(() => checkSkippedWork(engine)).not.toThrow();
  replica.schedule.dueMs += 1_000;
  expect(() => checkSkippedWork(engine)).toThrow("skipped a deadline");
  replica.submit(
    { reply: () => undefined, cancelled: false, origin: 0, receive: 0 },
    sendOf(it.idleQueue),
  );
  expect(() => checkSkippedWork(engine)).toThrow("skipped an open entry");
});

test("a node that sleeps between calls ends polls and leases on time", () => {
  const it = new LoadedCluster({ sleeps: true });
  const { cluster, idleQueue } = it;
  const call = (request: EngineRequest) => cluster.call(it.leaderOf(BUSY), request, IDLE);
  const receive = { requestId: NO_REQUEST_ID, queueId: idleQueue, limit: 1, maxBytes: 1_000 };
  for (const ms of [30, 80, 170, 230]) {
    const polledMs = cluster.now;
    expect(call(receiveOf(idleQueue, ms))).toMatchObject({ grant: { count: 0 } });
    expect(cluster.now - polledMs - ms).toBeLessThanOrEqual(TICK_EVERY_MS);
    call(sendOf(idleQueue));
    const command = encoded(encodeReceive, { visibilityTimeoutMs: ms, ...receive });
    call({ kind: "receive", command, waitMs: 0 });
    const leasedMs = cluster.now;
    expect(call(receiveOf(idleQueue, 5_000))).toMatchObject({ grant: { count: 1 } });
    expect(cluster.now - leasedMs - ms).toBeLessThanOrEqual(TICK_EVERY_MS);
  }
});
