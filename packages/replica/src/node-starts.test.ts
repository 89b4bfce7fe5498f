/** Tests node startup: bootstrapping, joining, recovery from corruption, and the readiness and log output meanwhile. */
import { incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { encodeRaiseLevel, NO_REQUEST_ID } from "@kqueuey/queue";
import { openFilesOf } from "@kqueuey/storage/testing";
import { describe, expect, test, vi } from "vitest";
import {
  createOf,
  DeskCluster,
  type DeskNode,
  GROUP,
  QUEUE,
  receiveOf,
  runningCluster,
  sendOf,
} from "../test/desk-cluster.ts";
import type { EngineReply } from "./engine-request.ts";
import { encoded } from "./testing/hand-log.ts";
import { decodeCopyMessage, encodeCopyMessage } from "./wire/copy-message.ts";
import { FEATURES, LEVEL_2 } from "./wire/features.ts";
import { controlFrame, decodeFrame } from "./wire/frame.ts";

/** Deletes everything on the node's disk. */
function empty({ disk }: DeskNode): void {
  disk.crash();
  disk.list("", (listed) => {
    if (listed.ok) for (const { name } of listed.value) disk.remove(name, () => undefined);
  });
  disk.run();
}

function phasesOf({ nodes }: DeskCluster): string[] {
  return nodes.map(({ engine }) => engine.phase);
}

/** Starts a node with a stalled disk, so that it misses the greetings that arrive while it is opening. */
function startLate(cluster: DeskCluster, node: DeskNode): void {
  node.isDiskStuck = true;
  cluster.start(node);
  cluster.pass(50);
  expect(node.engine.phase).toBe("opening");
  node.isDiskStuck = false;
}

describe("empty nodes", () => {
  test("begin at once when all of them are there, however long the last one took", () => {
    const cluster = new DeskCluster(3);
    const [one, two, three] = cluster.nodes as [DeskNode, DeskNode, DeskNode];
    cluster.start(one);
    cluster.start(two);
    cluster.pass(1_230);
    expect(phasesOf(cluster)).toEqual(["greeting", "greeting", "opening"]);
    cluster.start(three);
    cluster.pass(50);
    expect(phasesOf(cluster)).toEqual(["running", "running", "running"]);
    expect(three.engine.understands(one.id, LEVEL_2)).toBe(true);
    const alone = new DeskCluster(1);
    for (const node of alone.nodes) alone.start(node);
    alone.pass(50);
    expect(phasesOf(alone)).toEqual(["running"]);
  });

  test("begin together, also with one that hears of the others when those have begun", () => {
    const cluster = new DeskCluster(3);
    const [one, two, last] = cluster.nodes as [DeskNode, DeskNode, DeskNode];
    cluster.start(one);
    cluster.start(two);
    startLate(cluster, last);
    cluster.pass(50);
    expect(phasesOf(cluster)).toEqual(["running", "running", "running"]);
    expect(last.log.filter((line) => line.startsWith("warn node.probation"))).toEqual([]);
  });

  test("are told at once that others run, also when they were not ready to hear it at first", () => {
    const { cluster, followers } = runningCluster();
    const [node] = followers;
    cluster.end(node);
    empty(node);
    startLate(cluster, node);
    cluster.pass(50);
    expect(node.take("warn node.probation")).toHaveLength(1);
  });

  test("begin nothing beside one that is still reading what it has", () => {
    const { cluster, leader: full, followers: others } = runningCluster();
    for (const node of cluster.nodes) cluster.end(node);
    for (const node of others) empty(node);
    cluster.start(full);
    full.isDiskStuck = true;
    while (full.engine.phase === "opening") {
      full.disk.step();
      full.engine.run(cluster.now, cluster.wall);
    }
    expect(full.engine.phase).toBe("loading");
    for (const node of others) cluster.start(node);
    cluster.pass(3_000);
    expect(full.engine.phase).toBe("loading");
    expect(others.map(({ engine }) => engine.phase)).toEqual(["greeting", "greeting"]);
    full.isDiskStuck = false;
    cluster.pass(100);
    expect(others.map((node) => node.take("warn node.probation").length)).toEqual([1, 1]);
  });

  test("that join a cluster wait to be admitted", () => {
    const cluster = new DeskCluster(1, { joins: true });
    const [node] = cluster.nodes as [DeskNode];
    expect([node.engine.log, node.engine.isStorageFull]).toEqual([
      { syncs: 0, appliedIndex: 0 },
      false,
    ]);
    cluster.start(node);
    cluster.pass(3_000);
    expect([node.engine.phase, node.engine.incarnation]).toEqual(["running", 0]);
    expect(node.engine.unreadyReason()).toMatch(/^in probation/);
    expect(node.log).toContain('info node.joining {"nodes":1}');
  });
});

test("a node that met damage is told of it once, and taken in again with what the others have", () => {
  const { cluster, followers } = runningCluster();
  const [damaged] = followers;
  cluster.end(damaged);
  damaged.disk.crash();
  damaged.disk.open("groups/00000/damaged", { mode: "create" }, () => undefined);
  damaged.disk.run();
  cluster.start(damaged);
  const isBack = (): boolean => damaged.engine.unreadyReason() === undefined;
  expect(cluster.pass(20_000, isBack)).toBe(true);
  expect(damaged.engine.incarnation).toBeGreaterThan(1);
  expect(damaged.engine.replica(GROUP)?.machine.describe(QUEUE)?.name).toBe("orders");
  expect(damaged.take("error storage.damaged")).toHaveLength(1);
});

test("a node whose log is gone says so once, and is in probation until it is admitted", () => {
  const { cluster, followers } = runningCluster();
  const [node] = followers;
  cluster.pass(100);
  for (const each of cluster.nodes) cluster.end(each);
  node.disk.crash();
  node.disk.remove("wal", () => undefined);
  node.disk.run();
  cluster.start(node);
  cluster.pass(1_000);
  expect(node.engine.unreadyReason()).toMatch(/^in probation/);
  expect(node.take("error storage.damaged")).toEqual([expect.stringContaining("the log is gone")]);
});

test("a node that is stopped says so once its files are closed, at once where it has none", () => {
  const cluster = new DeskCluster(1);
  const [node] = cluster.nodes as [DeskNode];
  const openFiles = openFilesOf(node.disk);
  const openAtEnd: number[] = [];
  const stop = (): void => node.engine.stop(() => openAtEnd.push(openFiles().length));
  stop();
  expect(openAtEnd).toEqual([0]);
  cluster.start(node);
  cluster.pass(3_000);
  stop();
  node.disk.run();
  expect(openAtEnd).toEqual([0, 0]);
});

test("a node that can't read its checkpoint ends with the disk's words", () => {
  const { cluster, leader, followers } = runningCluster();
  const [node] = followers;
  for (let sent = 0; sent < 4; sent++) cluster.ask(leader, sendOf(QUEUE, 30_000));
  cluster.pass(2_000);
  cluster.end(node);
  cluster.start(node);
  node.disk.fault = (request, path) =>
    request === "read" && path.includes("pages") && node.engine.phase === "loading"
      ? { code: "io", message: "sick" }
      : undefined;
  cluster.pass(1_000);
  expect(node.take("fatal")).toEqual([expect.stringContaining("sick")]);
});

test.each<[string, readonly string[], object]>([
  ["gets it from others", FEATURES, { mended: 1, incarnation: 1 }],
  ["begins anew beside older ones, which can't give it", [LEVEL_2], { mended: 0, incarnation: 2 }],
])("a node whose log has lost an entry that it needs %s", (_what, features, expected) => {
  const { cluster, followers } = runningCluster({ features });
  const [node] = followers;
  cluster.pass(1_000);
  cluster.end(node);
  node.disk.crash();
  const log = node.disk.contents("wal/0000000001.seg");
  log[Buffer.from(log.buffer, log.byteOffset, log.length).indexOf("orders")] = 0;
  cluster.start(node);
  expect(cluster.pass(20_000, () => node.engine.unreadyReason() === undefined)).toBe(true);
  const { incarnation } = node.engine;
  const mended = node.take("info storage.mended").length;
  expect({ mended, incarnation }).toEqual(expected);
});

test("a node whose log has lost an entry waits for the others, however often those are started", () => {
  const { cluster, leader, followers } = runningCluster();
  const [node, ...others] = [...followers, leader];
  cluster.pass(1_000);
  for (const each of cluster.nodes) cluster.end(each);
  node.disk.crash();
  const log = node.disk.contents("wal/0000000001.seg");
  log[Buffer.from(log.buffer, log.byteOffset, log.length).indexOf("orders")] = 0;
  for (const each of others) each.isDiskStuck = true;
  for (const each of cluster.nodes) cluster.start(each);
  const isWaiting = (): boolean => node.take("warn storage.waiting").length > 0;
  expect(cluster.pass(5_000, isWaiting)).toBe(true);
  cluster.pass(5_900);
  for (const each of others) cluster.end(each);
  expect(cluster.pass(200, isWaiting)).toBe(true);
  for (const each of others) {
    each.isDiskStuck = false;
    cluster.start(each);
  }
  expect(cluster.pass(60_000, () => node.engine.unreadyReason() === undefined)).toBe(true);
  expect([node.engine.incarnation, node.take("info storage.mended").length]).toEqual([1, 1]);
});

test("a node that its leader does not count yet is not ready either when its connection breaks", () => {
  const { cluster, leader, followers } = runningCluster();
  const [node, other] = followers;
  for (const each of followers) cluster.end(each);
  cluster.start(node);
  expect(cluster.pass(1_000, () => node.engine.phase === "running")).toBe(true);
  // Nothing commits without this node, so no applied entry records its boot.
  node.isDiskStuck = true;
  const isUncounted = (): boolean => /does not count/.test(node.engine.unreadyReason() ?? "");
  expect(cluster.pass(2_000, isUncounted)).toBe(true);
  node.engine.onPeerDown(leader.id, "main");
  expect(cluster.pass(600, () => node.engine.unreadyReason() === undefined)).toBe(false);
  expect([isUncounted(), other.isUp]).toEqual([true, false]);
});

test("a node that meets damage ends once its next start knows of it, and no sooner", () => {
  const cluster = new DeskCluster(1);
  const [node] = cluster.nodes as [DeskNode];
  cluster.start(node);
  cluster.pass(3_000);
  cluster.ask(node, createOf(QUEUE, "orders"));
  for (let i = 0; i < 8; i++) cluster.ask(node, sendOf(QUEUE, 20_000));
  cluster.pass(2_000);
  cluster.end(node);
  node.disk.crash();
  node.disk.contents("groups/00000/gen-00000001/pages-00000001").fill(0, 16, 40);
  node.log.length = 0;
  node.isDiskStuck = true;
  cluster.start(node);
  const hasEnded = (): boolean => node.log.some((line) => line.startsWith("fatal storage: "));
  while (!hasEnded() && node.disk.step()) node.engine.run(cluster.now, cluster.wall);
  expect(hasEnded()).toBe(true);
  node.isDiskStuck = false;
  cluster.start(node);
  cluster.pass(1_000);
  // A single node would wait forever, so the message gives the recovery steps.
  const way = expect.stringMatching(/no other node can fill it again.*kqueuey restore/);
  expect(node.take("error storage.damaged")).toEqual([way]);
  expect(node.engine.unreadyReason()).toMatch(/^in probation/);
  expect(node.engine.unreadyReason()).toEqual(way);
});

describe("nodes that run", () => {
  test("answer at once wherever they are asked", () => {
    const { cluster } = runningCluster();
    for (const { engine } of cluster.nodes) {
      let count = 0;
      engine.call(GROUP, sendOf(QUEUE), () => {
        count += 1;
      });
      cluster.pass(10);
      expect(count).toBe(1);
    }
  });

  test("answer a receive whose answer found no connection as soon as there is one", () => {
    const { cluster, leader, followers } = runningCluster();
    const [asker] = followers;
    const replies: EngineReply[] = [];
    asker.engine.call(GROUP, receiveOf(QUEUE, 3_000), (reply) => replies.push(reply));
    cluster.pass(20);
    asker.isUp = false;
    cluster.ask(leader, sendOf(QUEUE));
    asker.isUp = true;
    leader.engine.onPeerUp(asker.id, "main");
    cluster.pass(100);
    expect(replies).toMatchObject([{ kind: "granted", grant: { count: 1 } }]);
  });

  test("say what is wrong with the others while those are connected", () => {
    const { cluster, leader, followers } = runningCluster({ conditions: () => ["disk.full"] });
    cluster.pass(600);
    const { engine } = leader;
    const [{ id, engine: other }] = followers;
    const told = (): readonly string[] | undefined =>
      engine.reports(cluster.now).find((report) => report.id === id)?.conditions;
    expect(told()).toEqual(["disk.full"]);
    engine.onPeerDown(id, "main");
    cluster.pass(10);
    expect(told()).toBeUndefined();
    other.onPeerUp(leader.id, "bulk");
    cluster.pass(10);
    expect(told()).toBeUndefined();
    other.onPeerUp(leader.id, "main");
    cluster.pass(10);
    expect(told()).toEqual(["disk.full"]);
  });

  test("ask the others no more whether those are empty", () => {
    const { cluster, followers } = runningCluster();
    const hear = vi.spyOn(followers[0].engine, "onFrame");
    cluster.pass(2_000);
    const kinds = new Set(hear.mock.calls.map(([, , bytes]) => decodeFrame(bytes)?.kind));
    expect([kinds.has("status"), kinds.has("greet")]).toEqual([true, false]);
  });

  test("have another leader soon after theirs went, and all know it at once", () => {
    const { cluster, leader, followers } = runningCluster();
    cluster.end(leader);
    expect(cluster.pass(200, () => cluster.leader !== undefined)).toBe(true);
    cluster.pass(10);
    const led = cluster.leader?.id;
    for (const { engine } of followers) {
      const roles = engine.reports(cluster.now).map(({ id, role }) => [id, role]);
      expect(roles).toContainEqual([led, "leader"]);
    }
  });

  test("follow the log's members: one that comes is known, one that went is forgotten", () => {
    const { cluster, leader, followers } = runningCluster();
    const [gone] = followers;
    const raft = leader.engine.replica(GROUP)?.raft;
    leader.engine.inTurn(() => {
      raft?.changeMembership([{ kind: "add-learner", id: nodeId(4) }]);
    });
    cluster.pass(150);
    for (const { engine } of cluster.nodes) expect(engine.members.map(({ id }) => id)).toContain(4);
    expect(gone.take("members")).toEqual(["members 1 2 3 4"]);
    leader.engine.inTurn(() => {
      raft?.changeMembership([{ kind: "remove", id: gone.id }]);
    });
    cluster.pass(1_000);
    const left = cluster.leader?.engine.members.map(({ id }) => id);
    expect(left).toEqual([1, 2, 3, 4].filter((id) => id !== gone.id));
    expect(cluster.leader?.engine.roster.judge(nodeId(9), incarnation(1))).toBe("unknown-node");
  });
});

test("a leader that lacks what another node has applied says so when it begins to lead, and later", () => {
  const status = (applied: number): Uint8Array => {
    const about = { role: "follower", term: term(1), clientUrl: "" } as const;
    const frame = controlFrame({ kind: "status", applied: logIndex(applied), ...about });
    return new Uint8Array(Buffer.concat(frame));
  };
  for (const isEarly of [true, false]) {
    const cluster = new DeskCluster(1);
    const [node] = cluster.nodes as [DeskNode];
    cluster.start(node);
    if (!isEarly) expect(cluster.pass(5_000, () => cluster.leader === node)).toBe(true);
    node.engine.onFrame(nodeId(2), "main", status(1_000));
    expect(cluster.pass(5_000, () => cluster.leader === node)).toBe(true);
    expect(node.take("error log.forgotten")).toHaveLength(1);
  }
});

test("a node that can't read the state that another one sent it ends, and says why", () => {
  const { cluster, followers } = runningCluster();
  const [away, other] = followers;
  cluster.end(away);
  for (let i = 0; i < 30; i++) cluster.ask(other, sendOf(QUEUE, 20_000));
  cluster.pass(2_000);
  cluster.start(away);
  const isInstalled = (): boolean =>
    (away.engine.replica(GROUP)?.storeStats.checkpointIndex ?? 0) > 10;
  away.disk.fault = (request) =>
    request === "read" && isInstalled() ? { code: "io", message: "broken" } : undefined;
  cluster.pass(10_000, () => away.log.some((line) => line.startsWith("fatal")));
  expect(isInstalled()).toBe(true);
  expect(away.take("fatal storage: ")).toHaveLength(1);
});

test("a directory says that older programs can't read it once its state has what is new to them", () => {
  const { cluster, leader: node } = runningCluster();
  const formatOf = ({ disk }: DeskNode): number => {
    const { buffer, byteOffset } = disk.contents("node.meta");
    return new DataView(buffer, byteOffset).getUint16(4, true);
  };
  expect(formatOf(node)).toBe(1);
  const raise = encoded(encodeRaiseLevel, { requestId: NO_REQUEST_ID, level: 2 });
  expect(cluster.ask(node, { kind: "command", command: raise })).toMatchObject({
    outcome: { kind: "done" },
  });
  cluster.pass(100);
  expect(cluster.nodes.map(formatOf)).toEqual([2, 2, 2]);
});

test("a directory that names no members does so once a majority works with those it was told", () => {
  const before = new DeskCluster(1);
  const after = new DeskCluster(1, { addresses: [{ id: nodeId(1), address: "a:1" }] });
  const [old, node] = [...before.nodes, ...after.nodes] as [DeskNode, DeskNode];
  before.start(old);
  before.pass(3_000);
  const namesMembers = (): boolean => {
    let found = false;
    old.disk.list("", (listed) => {
      found = listed.ok && listed.value.some(({ name }) => name === "members");
    });
    old.disk.run();
    return found;
  };
  old.disk.crash();
  expect(namesMembers()).toBe(false);
  node.disk = old.disk;
  after.start(node);
  after.pass(3_000);
  expect([node.engine.unreadyReason(), namesMembers()]).toEqual([undefined, true]);
});

test("a node whose disk was emptied says of no entry that others can do without, until it is filled", () => {
  const { cluster, followers } = runningCluster();
  const [node, asker] = followers;
  const hear = vi.spyOn(asker.engine, "onFrame");
  const ask = (): unknown => {
    hear.mockClear();
    const wanted = { kind: "entry", entry: logIndex(1_000), length: 3, crc: 9 } as const;
    const message = encodeCopyMessage({ kind: "ask", serial: 7, wanted });
    const frame = controlFrame({ kind: "copy", group: GROUP, message });
    node.engine.onFrame(asker.id, "main", new Uint8Array(Buffer.concat(frame)));
    cluster.pass(20);
    const frames = hear.mock.calls.map(([, , bytes]) => decodeFrame(bytes));
    const answer = frames.find((frame) => frame?.kind === "copy");
    return answer?.kind === "copy" ? decodeCopyMessage(answer.message) : undefined;
  };
  const answer = { kind: "answer", serial: 7 };
  expect(ask()).toEqual({ ...answer, lent: undefined });
  cluster.end(node);
  empty(node);
  cluster.start(node);
  cluster.pass(50);
  expect(ask()).toEqual({ ...answer, lent: "lost" });
  expect(cluster.pass(20_000, () => node.engine.unreadyReason() === undefined)).toBe(true);
  expect(ask()).toEqual({ ...answer, lent: undefined });
});

test("a node that was emptied starts again under the founders' configuration when the cluster has grown", () => {
  const addresses = [1, 2, 3].map((id) => ({ id: nodeId(id), address: `${id}` }));
  const { cluster, followers } = runningCluster({ addresses });
  const [node] = followers;
  cluster.end(node);
  empty(node);
  cluster.start(node);
  cluster.pass(20);
  const four = { id: nodeId(4), address: "4" };
  const said = { kind: "features", names: FEATURES, members: [four], about: "" } as const;
  node.engine.onFrame(four.id, "main", new Uint8Array(Buffer.concat(controlFrame(said))));
  // The node is still catching up, so its log does not contain the fourth member yet.
  cluster.pass(200);
  expect(node.engine.members).toContainEqual(four);
  cluster.end(node);
  node.log.length = 0;
  cluster.start(node);
  expect(cluster.pass(20_000, () => node.engine.unreadyReason() === undefined)).toBe(true);
  expect(node.take("refused")).toEqual([]);
});
