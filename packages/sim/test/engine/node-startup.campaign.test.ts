/** Tests node startup: bootstrapping, joining, recovery from corruption, and the readiness and log output meanwhile. */
import { incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import type { EngineReply } from "@kqueuey/replica";
import {
  controlFrame,
  decodeFrame,
  decodeRepairMessage,
  encodeRepairMessage,
  FEATURES,
} from "@kqueuey/replica/testing";
import { describe, expect, test, vi } from "vitest";
import {
  createOf,
  GROUP,
  QUEUE,
  receiveOf,
  sendOf,
  WITH_GROUPS,
} from "../../../replica/test/engine-inputs.ts";
import { runningCluster, ScriptedCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

/** Runs the simulation up to the very event that makes a condition true. */
function stepUntil({ cluster }: ScriptedCluster, condition: () => boolean): void {
  expect(cluster.world.runUntil(condition, 10_000)).toBe(true);
}

function phasesOf({ nodes }: ScriptedCluster): string[] {
  return nodes.map((node) => (node.isUp ? node.engine.phase : "down"));
}

/**
 * Starts a node with a stalled disk, so that it misses the greetings (the peers' reports of their directory state) that
 * arrive while it is opening.
 */
function startLate(cluster: ScriptedCluster, node: ScriptedNode): void {
  node.disk.stall();
  node.start();
  cluster.pass(50);
  expect(node.engine.phase).toBe("opening");
  node.disk.endStall();
}

describe("nodes with empty data directories", () => {
  test("empty nodes bootstrap as soon as the last one starts", () => {
    const cluster = ScriptedCluster.stopped(3);
    const [one, two, three] = cluster.nodes as [ScriptedNode, ScriptedNode, ScriptedNode];
    one.start();
    two.start();
    cluster.pass(1_230);
    expect(phasesOf(cluster)).toEqual(["greeting", "greeting", "down"]);
    three.start();
    cluster.pass(50);
    expect(phasesOf(cluster)).toEqual(["running", "running", "running"]);
    expect(three.engine.understands(one.id, "level-6")).toBe(true);
    const alone = ScriptedCluster.stopped(1);
    for (const node of alone.nodes) node.start();
    alone.pass(50);
    expect(phasesOf(alone)).toEqual(["running"]);
  });

  test("a node that finishes opening just after the others bootstrapped is not put in probation", () => {
    const cluster = ScriptedCluster.stopped(3);
    const [one, two, last] = cluster.nodes as [ScriptedNode, ScriptedNode, ScriptedNode];
    one.start();
    two.start();
    startLate(cluster, last);
    cluster.pass(50);
    expect(phasesOf(cluster)).toEqual(["running", "running", "running"]);
    expect(last.log.filter((line) => line.startsWith("warn node.probation"))).toEqual([]);
  });

  test("a wiped node enters probation promptly even if it missed the first greetings", () => {
    const { cluster, followers } = runningCluster();
    const [node] = followers;
    node.kill();
    node.disk.wipe();
    startLate(cluster, node);
    cluster.pass(50);
    expect(node.take("warn node.probation")).toHaveLength(1);
  });

  test("wiped nodes do not bootstrap while a peer with data is still loading", () => {
    const { cluster, leader: full, followers: others } = runningCluster();
    for (const node of cluster.nodes) node.kill();
    for (const node of others) node.disk.wipe();
    full.start();
    stepUntil(cluster, () => full.engine.phase !== "opening");
    full.disk.stall();
    expect(full.engine.phase).toBe("loading");
    for (const node of others) node.start();
    cluster.pass(3_000);
    expect(full.engine.phase).toBe("loading");
    expect(others.map(({ engine }) => engine.phase)).toEqual(["greeting", "greeting"]);
    full.disk.endStall();
    cluster.pass(100);
    expect(others.map((node) => node.take("warn node.probation").length)).toEqual([1, 1]);
  });

  test("a joining node waits in probation until it is admitted", () => {
    const cluster = ScriptedCluster.stopped(1, { joins: true });
    const [node] = cluster.nodes as [ScriptedNode];
    node.start();
    expect([node.engine.log, node.engine.isStorageFull]).toEqual([
      { syncs: 0, appliedIndex: 0 },
      false,
    ]);
    cluster.pass(3_000);
    expect([node.engine.phase, node.engine.incarnation]).toEqual(["running", 0]);
    expect(node.engine.unreadyReason()).toMatch(/^in probation/);
    expect(node.log).toContain('info node.joining {"nodes":1}');
  });
});

test("a node whose data directory is marked as corrupt logs that once and is readmitted with its peers' data", () => {
  const { cluster, followers } = runningCluster();
  const [corrupt] = followers;
  corrupt.kill();
  corrupt.disk.start().open("groups/00000/damaged", { mode: "create" }, () => undefined);
  cluster.pass(0);
  corrupt.disk.crash("process");
  corrupt.start();
  const isBack = (): boolean => corrupt.engine.unreadyReason() === undefined;
  expect(cluster.pass(20_000, isBack)).toBe(true);
  expect(corrupt.engine.incarnation).toBeGreaterThan(1);
  expect(corrupt.engine.replica(GROUP)?.machine.describe(QUEUE)?.name).toBe("orders");
  expect(corrupt.take("error storage.damaged")).toHaveLength(1);
});

test("a node whose WAL is missing logs it once and stays in probation", () => {
  const { cluster, followers } = runningCluster();
  const [node] = followers;
  cluster.pass(100);
  for (const each of cluster.nodes) each.kill();
  node.disk.loseFile("wal");
  node.start();
  cluster.pass(1_000);
  expect(node.engine.unreadyReason()).toMatch(/^in probation/);
  expect(node.take("error storage.damaged")).toEqual([expect.stringContaining("log is missing")]);
});

test("stop completes after all files are closed, and immediately if none are open", () => {
  const cluster = ScriptedCluster.stopped(1);
  const [node] = cluster.nodes as [ScriptedNode];
  const openAtEnd: number[] = [];
  const stop = (): void => node.engine.stop(() => openAtEnd.push(node.disk.openFiles));
  node.start();
  stop();
  expect(openAtEnd).toEqual([0]);
  node.kill();
  node.start();
  cluster.pass(3_000);
  stop();
  cluster.pass(0);
  expect(openAtEnd).toEqual([0, 0]);
});

test("a node that cannot read its checkpoint exits with the I/O error", () => {
  const { cluster, leader, followers } = runningCluster();
  const [node] = followers;
  for (let sent = 0; sent < 4; sent++) cluster.call(leader, sendOf(QUEUE, 30_000));
  cluster.pass(2_000);
  node.kill();
  node.start();
  stepUntil(cluster, () => node.engine.phase === "loading");
  node.disk.faults.unreadable = /pages/;
  cluster.pass(1_000);
  expect(node.take("fatal")).toEqual([expect.stringContaining("simulated failure")]);
});

test("a node with a corrupt log entry that it needs repairs it from its peers", () => {
  const { cluster, followers } = runningCluster(WITH_GROUPS);
  const [node] = followers;
  cluster.pass(1_000);
  node.kill();
  node.corruptLog("orders");
  node.start();
  expect(cluster.pass(20_000, () => node.engine.unreadyReason() === undefined)).toBe(true);
  const { incarnation } = node.engine;
  const repaired = node.take("info storage.repaired").length;
  expect({ repaired, incarnation }).toEqual({ repaired: 1, incarnation: 1 });
});

test("a node with a corrupt log entry waits for its peers across their restarts", () => {
  const { cluster, leader, followers } = runningCluster();
  const [node, ...others] = [...followers, leader];
  cluster.pass(1_000);
  for (const each of cluster.nodes) each.kill();
  node.corruptLog("orders");
  for (const each of others) each.disk.stall();
  for (const each of cluster.nodes) each.start();
  const isWaiting = (): boolean => node.take("warn storage.waiting").length > 0;
  expect(cluster.pass(5_000, isWaiting)).toBe(true);
  cluster.pass(5_900);
  for (const each of others) each.kill();
  expect(cluster.pass(200, isWaiting)).toBe(true);
  for (const each of others) {
    each.disk.endStall();
    each.start();
  }
  expect(cluster.pass(60_000, () => node.engine.unreadyReason() === undefined)).toBe(true);
  expect([node.engine.incarnation, node.take("info storage.repaired").length]).toEqual([1, 1]);
});

test("a node that the leader does not yet count as a voter stays unready when its connection to the leader closes", () => {
  const { cluster, leader, followers } = runningCluster();
  const [node, other] = followers;
  for (const each of followers) each.kill();
  node.start();
  expect(cluster.pass(1_000, () => node.engine.phase === "running")).toBe(true);
  // Nothing commits without this node, so no applied entry records its boot.
  node.disk.stall();
  const isUncounted = (): boolean => /does not count/.test(node.engine.unreadyReason() ?? "");
  expect(cluster.pass(2_000, isUncounted)).toBe(true);
  node.engine.onPeerDown(leader.id, "main");
  expect(cluster.pass(600, () => node.engine.unreadyReason() === undefined)).toBe(false);
  expect([isUncounted(), other.isUp]).toEqual([true, false]);
});

test("a node that finds corruption exits only after marking its data directory as corrupt for the next start", () => {
  const cluster = ScriptedCluster.stopped(1);
  const [node] = cluster.nodes as [ScriptedNode];
  node.start();
  cluster.pass(3_000);
  cluster.call(node, createOf(QUEUE, "orders"));
  for (let i = 0; i < 8; i++) cluster.call(node, sendOf(QUEUE, 20_000));
  cluster.pass(2_000);
  node.kill();
  node.disk.overwrite("groups/00000/gen-00000001/pages-00000001", 16, new Uint8Array(24));
  node.log.length = 0;
  node.start();
  const hasEnded = (): boolean => node.log.some((line) => line.startsWith("fatal storage: "));
  stepUntil(cluster, hasEnded);
  node.kill();
  node.start();
  cluster.pass(1_000);
  // A single node would wait forever, so the message gives the recovery steps.
  const advice = expect.stringMatching(/no other node can repair it.*kqueuey restore/);
  expect(node.take("error storage.damaged")).toEqual([advice]);
  expect(node.engine.unreadyReason()).toMatch(/^in probation/);
  expect(node.engine.unreadyReason()).toEqual(advice);
});

describe("running nodes", () => {
  test("a send through any node completes within one tick", () => {
    const { cluster } = runningCluster();
    for (const { engine } of cluster.nodes) {
      let count = 0;
      engine.call(GROUP, sendOf(QUEUE), () => {
        count += 1;
      });
      cluster.pass(0);
      expect(count).toBe(1);
    }
  });

  test("a receive whose response could not be sent is retried when the connection returns", () => {
    const { cluster, leader, followers } = runningCluster();
    const [requester] = followers;
    const replies: EngineReply[] = [];
    requester.engine.call(GROUP, receiveOf(QUEUE, 3_000), (reply) => replies.push(reply));
    cluster.pass(20);
    const { network } = cluster.cluster;
    const send = network.send.bind(network);
    network.send = (from, to, ...frame) =>
      ![from, to].includes(requester.id) && send(from, to, ...frame);
    cluster.call(leader, sendOf(QUEUE));
    network.send = send;
    leader.engine.onPeerUp(requester.id, "main");
    cluster.pass(100);
    expect(replies).toMatchObject([{ kind: "granted", grant: { count: 1 } }]);
  });

  test("a node reports a peer as unready, in place of its conditions, while the main connection is down", () => {
    const { cluster, leader, followers } = runningCluster({ conditions: () => ["disk.full"] });
    cluster.pass(600);
    const { engine } = leader;
    const [{ id, engine: other }] = followers;
    const conditions = (): readonly string[] | undefined =>
      engine.reports(cluster.now).find((report) => report.id === id)?.conditions;
    expect(conditions()).toEqual(["disk.full"]);
    engine.onPeerDown(id, "main");
    cluster.pass(10);
    expect(conditions()).toEqual(["node.unready"]);
    other.onPeerUp(leader.id, "bulk");
    cluster.pass(10);
    expect(conditions()).toEqual(["node.unready"]);
    other.onPeerUp(leader.id, "main");
    cluster.pass(10);
    expect(conditions()).toEqual(["disk.full"]);
  });

  test("running nodes stop sending their startup greetings", () => {
    const { cluster, followers } = runningCluster();
    const onFrame = vi.spyOn(followers[0].engine, "onFrame");
    cluster.pass(2_000);
    const kinds = new Set(onFrame.mock.calls.map(([, , bytes]) => decodeFrame(bytes)?.kind));
    expect([kinds.has("status"), kinds.has("greet")]).toEqual([true, false]);
  });

  test("a new leader is elected soon after the old one stops, and all nodes report it", () => {
    const { cluster, leader, followers } = runningCluster();
    leader.kill();
    expect(cluster.pass(200, () => cluster.leaderNode !== undefined)).toBe(true);
    cluster.pass(10);
    const led = cluster.leaderNode?.id;
    for (const { engine } of followers) {
      const roles = engine.reports(cluster.now).map(({ id, role }) => [id, role]);
      expect(roles).toContainEqual([led, "leader"]);
    }
  });

  test("the member list follows the log when a node is added or removed", () => {
    const { cluster, leader, followers } = runningCluster();
    const [gone] = followers;
    const raft = leader.engine.replica(GROUP)?.raft;
    leader.engine.schedule(() => {
      raft?.changeMembership([{ kind: "add-learner", id: nodeId(4) }]);
    });
    cluster.pass(150);
    for (const { engine } of cluster.nodes) expect(engine.members.map(({ id }) => id)).toContain(4);
    expect(gone.take("members")).toEqual(["members 1 2 3 4"]);
    leader.engine.schedule(() => {
      raft?.changeMembership([{ kind: "remove", id: gone.id }]);
    });
    cluster.pass(1_000);
    const left = cluster.leaderNode?.engine.members.map(({ id }) => id);
    expect(left).toEqual([1, 2, 3, 4].filter((id) => id !== gone.id));
    expect(cluster.leaderNode?.engine.addressBook.checkPeer(nodeId(9), incarnation(1))).toBe(
      "unknown-node",
    );
  });
});

test("a leader logs an error if a peer has applied more than its log contains, whenever it learns of it", () => {
  const status = (applied: number): Uint8Array => {
    const about = { role: "follower", term: term(1), clientUrl: "" } as const;
    const frame = controlFrame({ kind: "status", applied: logIndex(applied), ...about });
    return new Uint8Array(Buffer.concat(frame));
  };
  const features = controlFrame({ kind: "features", names: FEATURES, members: [], nodeInfo: "" });
  for (const isEarly of [true, false]) {
    const cluster = ScriptedCluster.stopped(3, { bootstrap: true });
    const running = cluster.nodes.slice(0, 2);
    const hasLeader = (): boolean => cluster.leaderNode !== undefined;
    for (const node of running) node.start();
    if (!isEarly) expect(cluster.pass(10_000, hasLeader)).toBe(true);
    for (const { engine } of running) {
      engine.onFrame(nodeId(3), "main", new Uint8Array(Buffer.concat(features)));
      engine.onFrame(nodeId(3), "main", status(1_000));
    }
    expect(cluster.pass(10_000, hasLeader)).toBe(true);
    expect(cluster.leaderNode?.take("error raft.entries_lost")).toHaveLength(1);
  }
});

test("a node that cannot load an installed snapshot exits with a storage error", () => {
  const { cluster, followers } = runningCluster();
  const [away, other] = followers;
  away.kill();
  for (let i = 0; i < 30; i++) cluster.call(other, sendOf(QUEUE, 20_000));
  cluster.pass(2_000);
  away.start();
  const isInstalled = (): boolean =>
    (away.engine.replica(GROUP)?.storeStats.checkpointIndex ?? 0) > 10;
  stepUntil(cluster, isInstalled);
  away.disk.faults.readError = { of: 1, outOf: 1 };
  cluster.pass(10_000, () => away.log.some((line) => line.startsWith("fatal")));
  expect(isInstalled()).toBe(true);
  expect(away.take("fatal storage: ")).toHaveLength(1);
});

test("the directory's format version rises when the cluster's feature level does", () => {
  const config = { pinnedLevel: 1 };
  const { cluster } = runningCluster(config);
  const formatOf = ({ disk }: ScriptedNode): number => {
    const { buffer, byteOffset } = disk.contents("node.meta");
    return new DataView(buffer, byteOffset).getUint16(4, true);
  };
  cluster.pass(100);
  expect(cluster.nodes.map(formatOf)).toEqual([1, 1, 1]);
  config.pinnedLevel = LEVEL_MIN;
  for (const node of cluster.nodes) node.kill();
  for (const node of cluster.nodes) node.start();
  cluster.pass(10_000, () => cluster.nodes.every(({ engine }) => engine.isMigrated));
  cluster.pass(100);
  expect(cluster.nodes.map(formatOf)).toEqual([LEVEL_MIN, LEVEL_MIN, LEVEL_MIN]);
});

test("a directory without a members file gets one once the node is ready", () => {
  const before = ScriptedCluster.stopped(1);
  const after = ScriptedCluster.stopped(1, { addresses: [{ id: nodeId(1), address: "a:1" }] });
  const [old, node] = [...before.nodes, ...after.nodes] as [ScriptedNode, ScriptedNode];
  old.start();
  before.pass(3_000);
  old.kill();
  node.disk.restore(old.disk.image());
  const isMembershipPersisted = (): boolean => node.disk.list("").includes("members");
  expect(isMembershipPersisted()).toBe(false);
  node.start();
  after.pass(3_000);
  expect([node.engine.unreadyReason(), isMembershipPersisted()]).toEqual([undefined, true]);
});

test("a wiped node responds 'lost' to repair requests until it has caught up", () => {
  const { cluster, followers } = runningCluster();
  const [node, requester] = followers;
  const onFrame = vi.spyOn(requester.engine, "onFrame");
  const requestRepair = (): unknown => {
    onFrame.mockClear();
    const target = { kind: "entry", entry: logIndex(1_000), length: 3, crc: 9 } as const;
    const message = encodeRepairMessage({ kind: "request", serial: 7, target });
    const frame = controlFrame({ kind: "repair", group: GROUP, message });
    node.engine.onFrame(requester.id, "main", new Uint8Array(Buffer.concat(frame)));
    cluster.pass(20);
    const frames = onFrame.mock.calls.map(([, , bytes]) => decodeFrame(bytes));
    const response = frames.find((frame) => frame?.kind === "repair");
    return response?.kind === "repair" ? decodeRepairMessage(response.message) : undefined;
  };
  const response = { kind: "response", serial: 7 };
  expect(requestRepair()).toEqual({ ...response, data: undefined });
  node.kill();
  node.disk.wipe();
  node.start();
  cluster.pass(50);
  expect(requestRepair()).toEqual({ ...response, data: "lost" });
  expect(cluster.pass(20_000, () => node.engine.unreadyReason() === undefined)).toBe(true);
  expect(requestRepair()).toEqual({ ...response, data: undefined });
});

test("a wiped node restarts with the initial members configured after the cluster has grown", () => {
  const addresses = [1, 2, 3].map((id) => ({ id: nodeId(id), address: `${id}` }));
  const { cluster, followers } = runningCluster({ addresses });
  const [node] = followers;
  node.kill();
  node.disk.wipe();
  node.start();
  cluster.pass(20);
  const four = { id: nodeId(4), address: "4" };
  const features = { kind: "features", names: FEATURES, members: [four], nodeInfo: "" } as const;
  node.engine.onFrame(four.id, "main", new Uint8Array(Buffer.concat(controlFrame(features))));
  // The node is still catching up, so its log does not contain the fourth member yet.
  cluster.pass(200);
  expect(node.engine.members).toContainEqual(four);
  node.kill();
  node.log.length = 0;
  node.start();
  expect(cluster.pass(20_000, () => node.engine.unreadyReason() === undefined)).toBe(true);
  expect(node.take("refused")).toEqual([]);
});
