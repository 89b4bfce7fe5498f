/** Tests the node engine through its host interface: startup, requests, failover and shutdown. */
import { monotonic, nodeId } from "@kqueuey/base";
import { encodeReceive, NO_REQUEST_ID } from "@kqueuey/queue";
import type { EngineReply, NodeConfig } from "@kqueuey/replica";
import { encoded, sendOf as textsOf } from "@kqueuey/replica/testing";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { createOf, GROUP, QUEUE, receiveOf, sendOf } from "../../../replica/test/engine-inputs.ts";
import { runningCluster, ScriptedCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

const MIB = 1_048_576;
const PAIR = [nodeId(1), nodeId(2)];

function countOf(reply: EngineReply | undefined): number | undefined {
  return reply?.kind === "granted" ? reply.grant.count : undefined;
}

describe("nodes with empty data directories", () => {
  test("empty nodes bootstrap a cluster once all of them are running", () => {
    const cluster = ScriptedCluster.stopped(3);
    const [one, two, three] = cluster.nodes as [ScriptedNode, ScriptedNode, ScriptedNode];
    one.start();
    expect([one.engine.phase, one.engine.unreadyReason()]).toEqual(["opening", "starting"]);
    two.start();
    cluster.pass(5_600);
    expect([one.engine.phase, one.engine.incarnation]).toEqual(["greeting", 0]);
    expect(one.engine.unreadyReason()).toMatch(/empty data directory.* no response yet from 3$/);
    expect(one.take("warn")).toHaveLength(1);
    three.start();
    cluster.pass(4_000);
    for (const node of cluster.nodes) {
      const { engine } = node;
      expect([engine.phase, engine.unreadyReason(), engine.incarnation]).toEqual([
        "running",
        undefined,
        1,
      ]);
      expect(node.log.filter((line) => line.startsWith("info cluster.founded"))).toEqual([
        'info cluster.founded {"nodes":3}',
      ]);
      expect(node.log.filter((line) => line.startsWith("info node.running"))).toHaveLength(1);
    }
    expect(one.log.filter((line) => line.startsWith("info node.ready"))).toHaveLength(1);
    expect(two.engine.members.map(({ id }) => id)).toEqual([1, 2, 3]);
  });

  test("with the bootstrap flag, empty nodes bootstrap without a silent minority", () => {
    const cluster = ScriptedCluster.stopped(3, { bootstrap: true });
    const [one, two] = cluster.nodes as [ScriptedNode, ScriptedNode];
    one.start();
    two.start();
    cluster.pass(2_900);
    expect(one.engine.phase).toBe("greeting");
    cluster.pass(3_000);
    expect([one.engine.phase, cluster.leaderNode !== undefined]).toEqual(["running", true]);
  });
});

describe("a cluster", () => {
  test("an unknown frame kind is logged once and malformed frames are ignored", () => {
    const { cluster, leader: node } = runningCluster();
    for (const bytes of [[200], [200, 1], [0], []]) {
      node.engine.onFrame(nodeId(9), "main", new Uint8Array(bytes));
    }
    cluster.pass(20);
    expect(node.take("warn peer.newer")).toMatchObject([
      expect.stringContaining("frames of kind 200"),
    ]);
  });

  test("a cluster serves requests through any node, and each node reports the status of all", () => {
    const { cluster, leader, followers } = runningCluster();
    for (const node of cluster.nodes) {
      expect(cluster.call(node, sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
    }
    expect(countOf(cluster.call(followers[0], receiveOf(QUEUE)))).toBe(3);
    cluster.pass(1_000);
    const { engine } = followers[0];
    const roles = engine.reports(cluster.now).map(({ id, role, healthy, clientUrl }) => {
      expect([healthy, clientUrl]).toEqual([true, `sim://${id}`]);
      return role;
    });
    expect([...roles].sort()).toEqual(["follower", "follower", "leader"]);
    expect(engine.log.syncs).toBeGreaterThan(3);
    expect(engine.log.appliedIndex).toBe(leader.engine.log.appliedIndex);
    expect(engine.log.appliedIndex).toBeGreaterThan(4);
    const [own, theirs] = [engine, leader.engine].map((each) =>
      each.clusterNow(GROUP, cluster.now),
    );
    expect(Math.abs((own ?? 0) - (theirs ?? 0))).toBeLessThan(100);
    expect(followers[0].take("applied").length).toBeGreaterThan(3);
  });

  test("a cluster fails over when its leader stops, and the old leader rejoins with its data", () => {
    const { cluster, leader, followers } = runningCluster();
    cluster.call(followers[0], sendOf(QUEUE));
    leader.kill();
    expect(cluster.call(followers[1], sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
    expect(followers.some((node) => node === cluster.leaderNode)).toBe(true);
    leader.log.length = 0;
    leader.start();
    cluster.pass(5_000);
    expect([leader.engine.phase, leader.engine.unreadyReason()]).toEqual(["running", undefined]);
    expect(leader.log.some((line) => line.startsWith("info cluster.founded"))).toBe(false);
    expect(countOf(cluster.call(leader, receiveOf(QUEUE)))).toBe(2);
  });

  test("a wiped node is readmitted with a new incarnation", () => {
    const { cluster, followers } = runningCluster();
    const [lost] = followers;
    lost.kill();
    cluster.pass(1_000);
    lost.disk.wipe();
    lost.log.length = 0;
    lost.start();
    const isBack = (): boolean => lost.engine.unreadyReason() === undefined;
    expect(cluster.pass(20_000, isBack)).toBe(true);
    expect(lost.log.some((line) => line.startsWith("warn node.probation"))).toBe(true);
    expect(lost.engine.incarnation).toBeGreaterThan(1);
    expect(lost.engine.replica(GROUP)?.machine.describe(QUEUE)?.name).toBe("orders");
  });

  test("a node that is behind the compacted log catches up from a snapshot", () => {
    const { cluster, leader, followers } = runningCluster();
    const [away, other] = followers;
    away.kill();
    for (let i = 0; i < 30; i++) cluster.call(other, sendOf(QUEUE, 20_000));
    cluster.pass(2_000);
    expect(leader.take("checkpointing").slice(0, 2)).toEqual([
      "checkpointing true",
      "checkpointing false",
    ]);
    const [stats] = [leader.engine.replica(GROUP)?.storeStats];
    expect(stats?.firstIndex).toBeGreaterThan(10);
    away.log.length = 0;
    away.start();
    const isBack = (): boolean => away.engine.unreadyReason() === undefined;
    expect(cluster.pass(30_000, isBack)).toBe(true);
    expect(away.engine.replica(GROUP)?.machine.describe(QUEUE)?.available).toBe(30);
    expect(away.log.filter((line) => /^(fatal|refused)/.test(line))).toEqual([]);
  });
});

test("a call made right after a process pause gets its full timeout", () => {
  const { cluster, followers } = runningCluster();
  const [{ engine }] = followers;
  const replies: EngineReply[] = [];
  engine.call(GROUP, sendOf(QUEUE), (reply) => replies.push(reply));
  const wokeAtMs = cluster.now + 60_000;
  engine.run(monotonic(wokeAtMs), cluster.wall);
  engine.run(monotonic(wokeAtMs + 4_900), cluster.wall);
  expect(replies).toEqual([]);
  engine.run(monotonic(wokeAtMs + 5_000), cluster.wall);
  expect(replies).toMatchObject([{ kind: "failed", code: "UNAVAILABLE" }]);
});

describe("a cluster's leader", () => {
  const available = ({ engine }: ScriptedNode): number | undefined =>
    engine.replica(GROUP)?.machine.describe(QUEUE)?.available;

  test("a leader whose disk stalls transfers leadership", () => {
    const { cluster, leader, followers } = runningCluster();
    leader.disk.stall();
    expect(cluster.call(followers[0], sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
    cluster.pass(1_500);
    expect(leader.take("warn disk.slow")).toHaveLength(1);
    expect(followers.some((node) => node === cluster.leaderNode)).toBe(true);
    leader.disk.endStall();
    cluster.pass(1_000);
    expect(cluster.nodes.map(available)).toEqual([1, 1, 1]);
  });

  test("the leader drops cancelled long polls, and keeps the long polls of a paused queue waiting", () => {
    const { cluster, leader, followers } = runningCluster();
    const polls = (): number | undefined => leader.engine.replica(GROUP)?.waitingPolls;
    const replies: EngineReply[] = [];
    const poll = ({ engine }: ScriptedNode): number =>
      engine.call(GROUP, receiveOf(QUEUE, 5_000), (reply) => replies.push(reply));
    const handles = [leader, followers[0]].map((node) => [node, poll(node)] as const);
    cluster.pass(30);
    expect(polls()).toBe(2);
    for (const [{ engine }, handle] of handles) engine.cancel(handle);
    cluster.pass(30);
    expect(polls()).toBe(0);
    leader.engine.paused.set([QUEUE]);
    poll(followers[1]);
    cluster.call(leader, sendOf(QUEUE));
    cluster.pass(200);
    expect(replies).toEqual([]);
    leader.engine.paused.set([]);
    cluster.pass(200);
    expect(replies.map(countOf)).toEqual([1]);
  });

  test("leases expire during an outage of all nodes", () => {
    const { cluster, leader } = runningCluster();
    cluster.call(leader, sendOf(QUEUE));
    expect(countOf(cluster.call(leader, receiveOf(QUEUE)))).toBe(1);
    cluster.pass(1_000);
    for (const node of cluster.nodes) node.kill();
    cluster.pass(40_000);
    for (const node of cluster.nodes) node.start();
    expect(cluster.pass(10_000, () => cluster.leaderNode !== undefined)).toBe(true);
    expect(countOf(cluster.call(leader, receiveOf(QUEUE, 1_000)))).toBe(1);
  });
});

test("a peer's features are forgotten when its main connection closes", () => {
  const { cluster, leader, followers } = runningCluster();
  const [{ id }] = followers;
  expect(leader.engine.understands(id, "level-6")).toBe(true);
  leader.engine.onPeerDown(id, "bulk");
  cluster.pass(20);
  expect(leader.engine.understands(id, "level-6")).toBe(true);
  leader.engine.onPeerDown(id, "main");
  cluster.pass(20);
  expect(leader.engine.understands(id, "level-6")).toBe(false);
});

describe("a node that stops", () => {
  let { cluster, leader, followers } = runningCluster();
  beforeEach(() => {
    ({ cluster, leader, followers } = runningCluster());
  });

  test("beginStop ends long polls and transfers leadership", () => {
    const replies: EngineReply[] = [];
    for (const node of [leader, followers[0]]) {
      node.engine.call(GROUP, receiveOf(QUEUE, 20_000), (reply) => replies.push(reply));
    }
    cluster.pass(100);
    expect(replies).toEqual([]);
    leader.engine.beginStop();
    cluster.pass(500);
    expect(replies.map(countOf)).toEqual([0, 0]);
    expect(followers.some((node) => node === cluster.leaderNode)).toBe(true);
    expect(leader.take("role follower").length).toBeGreaterThan(0);
  });

  test("a stopped node closes its storage and rejects calls", () => {
    let isClosed = false;
    leader.engine.stop(() => {
      isClosed = true;
    });
    cluster.pass(0);
    expect([isClosed, leader.engine.phase]).toEqual([true, "stopped"]);
    const replies: EngineReply[] = [];
    leader.engine.call(GROUP, receiveOf(QUEUE), (reply) => replies.push(reply));
    expect(replies).toMatchObject([{ kind: "failed", code: "UNAVAILABLE" }]);
    leader.log.length = 0;
    cluster.pass(1_000);
    expect(leader.log).toEqual([]);
  });

  test("long polls, calls and leadership can each be ended separately", () => {
    const [follower] = followers;
    const replies: EngineReply[] = [];
    const poll = (node: ScriptedNode): void => {
      const reply = (response: EngineReply): void => void replies.push(response);
      node.engine.call(GROUP, receiveOf(QUEUE, 20_000), reply);
    };
    poll(follower);
    poll(leader);
    cluster.pass(50);
    expect(leader.engine.replica(GROUP)?.waitingPolls).toBe(2);
    follower.engine.endPolls();
    cluster.pass(100);
    expect(replies.map(countOf)).toEqual([0]);
    leader.engine.endPolls();
    cluster.pass(50);
    expect(replies.map(countOf)).toEqual([0, 0]);
    poll(follower);
    follower.engine.endCalls();
    cluster.pass(50);
    expect(replies[2]).toMatchObject({ kind: "failed", code: "UNAVAILABLE" });
    follower.engine.stepDown("loop-delay");
    cluster.pass(500);
    expect(cluster.leaderNode).toBe(leader);
    leader.engine.stepDown("loop-delay");
    cluster.pass(500);
    expect(cluster.leaderNode === leader || cluster.leaderNode === undefined).toBe(false);
  });
});

describe("a single node", () => {
  function alone(config: Partial<NodeConfig> = {}): {
    readonly cluster: ScriptedCluster;
    readonly node: ScriptedNode;
  } {
    const cluster = ScriptedCluster.stopped(1, config);
    const [node] = cluster.nodes;
    if (node === undefined) throw new Error("expected a node");
    node.start();
    cluster.pass(3_000);
    cluster.call(node, createOf(QUEUE, "orders"));
    node.log.length = 0;
    return { cluster, node };
  }

  test("a burst of sends that exceeds the limit of one event-loop iteration is processed without waiting for a timer tick", () => {
    const { cluster, node } = alone();
    const texts = Array.from({ length: 1_000 }, () => "");
    const replies: EngineReply[] = [];
    for (let i = 0; i < 5; i++) {
      const send = { kind: "command", command: textsOf(QUEUE, texts) } as const;
      node.engine.call(GROUP, send, (reply) => replies.push(reply));
    }
    cluster.pass(0);
    expect(replies).toHaveLength(5);
  });

  test("releasing a large response lets a waiting receive read its bodies", () => {
    const store = { retainedBytesMax: 0, cacheBytesMax: 8 * MIB, reserveBytes: 0 };
    const { cluster, node } = alone({ store, walSegmentBytes: 4 * MIB });
    for (let i = 0; i < 4; i++) cluster.call(node, sendOf(QUEUE, 1_000_000));
    const about = { requestId: NO_REQUEST_ID, queueId: QUEUE, limit: 4, maxBytes: 8 * MIB };
    const command = encoded(encodeReceive, { ...about, visibilityTimeoutMs: 0 });
    const replies: EngineReply[] = [];
    for (let i = 0; i < 10; i++) {
      const receive = { kind: "receive", command, waitMs: 0 } as const;
      node.engine.call(GROUP, receive, (reply) => replies.push(reply));
      cluster.pass(10);
    }
    expect(replies.map(countOf)).toEqual(Array(9).fill(4));
    const [first] = replies;
    if (first?.kind === "granted") node.engine.released(first.records);
    cluster.pass(50);
    expect(replies).toHaveLength(10);
  });

  test("releasing a small response does not wake the engine", () => {
    const { cluster, node } = alone();
    cluster.call(node, sendOf(QUEUE));
    const response = cluster.call(node, receiveOf(QUEUE));
    if (response?.kind !== "granted") throw new Error("expected a grant");
    const run = vi.spyOn(node.engine, "run");
    node.engine.released(response.records);
    cluster.pass(0);
    expect([response.grant.count, run.mock.calls]).toEqual([1, []]);
  });

  test("a failed write stops the node and is reported once", () => {
    const { cluster, node } = alone();
    node.disk.faults.writeError = { of: 1, outOf: 1 };
    node.engine.call(GROUP, sendOf(QUEUE), () => undefined);
    cluster.pass(1_000);
    expect(node.take("fatal")).toHaveLength(1);
    expect(node.engine.reports(cluster.now)[0]?.healthy).toBe(false);
    const replies: EngineReply[] = [];
    node.engine.call(GROUP, sendOf(QUEUE), (reply) => replies.push(reply));
    expect(replies).toMatchObject([{ kind: "failed", code: "UNAVAILABLE" }]);
  });

  test("a node rejects sends while its disk is full and accepts them again when space is freed", () => {
    const { cluster, node } = alone();
    expect(node.engine.isStorageFull).toBe(false);
    node.disk.leaveFree(0);
    let rejection: EngineReply | undefined;
    for (let i = 0; i < 60 && rejection?.kind !== "failed"; i++) {
      rejection = cluster.call(node, sendOf(QUEUE, 20_000));
    }
    expect(rejection).toMatchObject({ kind: "failed", code: "STORAGE_FULL" });
    expect(node.engine.isStorageFull).toBe(true);
    cluster.pass(2_000);
    const lines = node.log.splice(0);
    expect(lines).toContainEqual(expect.stringMatching(/^warn storage.full/));
    expect(lines.filter((line) => line.startsWith("fatal"))).toEqual([]);
    node.disk.leaveFree(10_000_000);
    cluster.pass(2_000);
    expect(cluster.call(node, sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
  });

  test("a restarted node recovers its state from the checkpoint and the log", () => {
    const { cluster, node } = alone();
    for (let i = 0; i < 8; i++) cluster.call(node, sendOf(QUEUE, 20_000));
    cluster.pass(2_000);
    cluster.call(node, sendOf(QUEUE));
    expect(node.engine.replica(GROUP)?.storeStats.checkpointIndex).toBeGreaterThan(5);
    node.kill();
    node.start();
    cluster.pass(3_000);
    expect(node.engine.unreadyReason()).toBeUndefined();
    const granted = cluster.call(node, receiveOf(QUEUE));
    expect(countOf(granted)).toBe(9);
    expect(node.take("info cluster.founded")).toEqual([]);
  });

  test.each<[string, Partial<NodeConfig>]>([
    ["other-cluster", { clusterId: new Uint8Array(16).fill(8) }],
    [
      "other-members",
      { initialMembers: PAIR, addresses: PAIR.map((id) => ({ id, address: `${id}` })) },
    ],
  ])("a node rejects a directory with the error %s and then does nothing", (kind, config) => {
    const { cluster, node } = alone();
    for (let at = 0; at < 8; at++) cluster.call(node, sendOf(QUEUE, 20_000));
    cluster.pass(2_000);
    node.kill();
    const other = ScriptedCluster.stopped(1, config);
    const [stranger] = other.nodes;
    if (stranger === undefined) throw new Error("expected a node");
    stranger.disk.restore(node.disk.image());
    stranger.start();
    other.pass(100);
    expect(stranger.log.filter((line) => !line.startsWith("members"))).toEqual([`refused ${kind}`]);
    stranger.log.length = 0;
    stranger.engine.run(monotonic(9_000), other.wall);
    expect(stranger.log).toEqual([]);
  });
});
