/** Tests restoring a cluster from a backup, or from the salvaged data directory of one node. */
import { monotonic, nodeId, type WallTimeMs, wallTime } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import type { SnapshotSender, StoreFailure } from "@kqueuey/storage";
import { MemoryDisk, openFilesOf } from "@kqueuey/storage/testing";
import { beforeEach, expect, test } from "vitest";
import {
  CLUSTER,
  createOf,
  DeskCluster,
  type DeskNode,
  GROUP,
  receiveOf,
  sendOf,
  storagePortsOf,
} from "../test/desk-cluster.ts";
import { type Inspected, Inspection } from "./inspection.ts";
import { Restoration } from "./restoration.ts";

const QUEUE = queueId(1);
const HOUR_MS = 3_600_000;

interface Copy {
  readonly manifest: Uint8Array;
  readonly pieces: readonly Uint8Array[];
}

/** Calls `tick` and runs the disk until `found` returns a value. */
function waitFor<T>(disk: MemoryDisk, tick: (ms: number) => void, found: () => T | undefined): T {
  for (let ms = 0; ms < 60_000; ms += 10) {
    disk.run();
    tick(ms);
    const value = found();
    if (value !== undefined) return value;
  }
  throw new Error("nothing came of it in a minute");
}

function readCopy(disk: MemoryDisk, sender: SnapshotSender, tick: (ms: number) => void): Copy {
  const pieces = Array.from({ length: sender.chunkCount }, (_, number) => {
    let piece: Uint8Array | undefined;
    sender.readChunk(number, (read) => {
      if (read.ok) piece = read.value.slice();
    });
    return waitFor(disk, tick, () => piece);
  });
  sender.release();
  return { manifest: sender.manifest, pieces };
}

/** Restores a backup into a node's directory step by step, and returns any failure. */
class Filling {
  readonly restoration: Restoration;
  /** The number of completions of `begin` and `finish`. */
  answers = 0;
  readonly #disk: MemoryDisk;
  #failure: StoreFailure | "none" | undefined;

  constructor(disk: MemoryDisk, node: number, manifest: Uint8Array, madeAtMs: WallTimeMs) {
    this.#disk = disk;
    const members = [1, 2, 3].map(nodeId);
    const options = { clusterId: CLUSTER, nodeId: nodeId(node), members, manifest, madeAtMs };
    this.restoration = new Restoration(options, storagePortsOf(disk));
  }

  do(step: "begin" | "finish"): StoreFailure | undefined {
    this.#failure = undefined;
    this.restoration[step]((failure) => {
      this.answers += 1;
      this.#failure = failure ?? "none";
    });
    const ended = this.#wait(() => this.#failure);
    return ended === "none" ? undefined : ended;
  }

  accept(number: number, piece: Uint8Array): boolean {
    let accepted: boolean | undefined;
    this.restoration.accept(number, piece, (result) => {
      accepted = result.ok && result.value.accepted;
    });
    return this.#wait(() => accepted);
  }

  #wait<T>(found: () => T | undefined): T {
    return waitFor(this.#disk, (ms) => this.restoration.tick(monotonic(ms)), found);
  }
}

/** Starts a three-node cluster that was restored from a backup taken `agoMs` ago. */
function clusterFrom(copy: Copy, agoMs: number): DeskCluster {
  const cluster = new DeskCluster(3);
  const madeAtMs = wallTime(cluster.wall - agoMs);
  for (const node of cluster.nodes) {
    const filling = new Filling(node.disk, node.id, copy.manifest, madeAtMs);
    expect(filling.do("begin")).toBeUndefined();
    for (const [number, piece] of copy.pieces.entries()) {
      expect(filling.accept(number, piece.with(0, (piece[0] ?? 0) ^ 1))).toBe(false);
      expect(filling.accept(number, piece)).toBe(true);
    }
    expect(filling.do("finish")).toBeUndefined();
    cluster.start(node);
  }
  const isReady = (): boolean =>
    cluster.nodes.every(({ engine }) => engine.unreadyReason() === undefined);
  expect(cluster.pass(20_000, isReady)).toBe(true);
  return cluster;
}

let before = new DeskCluster(1);
let [node] = before.nodes as [DeskNode];
/** The last fencing token granted before the backup. */
let lastToken = 0;

beforeEach(() => {
  before = new DeskCluster(1);
  [node] = before.nodes as [DeskNode];
  before.start(node);
  before.pass(3_000);
  before.ask(node, createOf(QUEUE, "orders"));
  for (let i = 0; i < 3; i++) before.ask(node, sendOf(QUEUE, 1_000));
  const granted = before.ask(node, receiveOf(QUEUE));
  if (granted?.kind === "granted") lastToken = granted.grant.grantFirst + 2;
  before.ask(node, sendOf(QUEUE, 1_000));
});

function expectAllOf(cluster: DeskCluster): void {
  for (const { log } of cluster.nodes) {
    expect(log.filter((line) => /cluster.founded|probation|^fatal/.test(line))).toEqual([]);
  }
  const granted = cluster.ask(cluster.nodes[1] as DeskNode, receiveOf(QUEUE));
  if (granted?.kind !== "granted") throw new Error("messages were to be there");
  expect(granted.grant.count).toBe(4);
  expect(granted.records.map(({ length }) => length > 1_000)).toEqual([true, true, true, true]);
  // Receipts from the original cluster must be invalid in the restored one.
  expect(granted.grant.grantFirst).toBeGreaterThan(lastToken + 1_000);
}

/** Takes a snapshot of a running node. */
function senderOf({ engine }: DeskNode): SnapshotSender {
  let sender: SnapshotSender | undefined;
  engine.inTurn(() =>
    engine.replica(GROUP)?.snapshot((made) => {
      if (made.ok) sender = made.value;
    }),
  );
  expect(before.pass(10_000, () => sender !== undefined)).toBe(true);
  if (sender === undefined) throw new Error("a copy was to be made");
  return sender;
}

test("a copy of the state becomes a cluster with its messages, and the time since then has passed", () => {
  const sender = senderOf(node);
  const then = node.engine.clusterNow(GROUP, before.now) ?? 0;
  const copy = readCopy(node.disk, sender, () => before.pass(10));
  const after = clusterFrom(copy, HOUR_MS);
  expectAllOf(after);
  const passed = (after.leader?.engine.clusterNow(GROUP, after.now) ?? 0) - then;
  expect(passed).toBeGreaterThan(HOUR_MS - 1_000);
  expect(passed).toBeLessThan(HOUR_MS + 60_000);
});

test("so does what one node's disk has, also what came after its last checkpoint", () => {
  before.end(node);
  node.disk.crash();
  let found: Inspected | undefined;
  const inspection = new Inspection(
    storagePortsOf(node.disk),
    () => undefined,
    (read) => {
      found = read;
    },
  );
  inspection.begin();
  const read = waitFor(
    node.disk,
    (ms) => inspection.tick(monotonic(ms)),
    () => found,
  );
  if (read.kind !== "read") throw new Error(`${read.kind}`);
  expect(read.queues).toEqual([{ name: "orders", messages: 4, damaged: 0 }]);
  const { salvage } = read;
  expect(salvage.last.index).toBeGreaterThan(6);
  let at: number | undefined;
  salvage.writtenAt((ms) => {
    at = ms;
  });
  let sender: SnapshotSender | undefined;
  salvage.copy((made) => {
    if (made.ok) sender = made.value;
  });
  const tick = (ms: number): void => salvage.tick(monotonic(ms));
  const copy = readCopy(
    node.disk,
    waitFor(node.disk, tick, () => sender),
    tick,
  );
  expect(Math.abs((at ?? 0) - before.wall)).toBeLessThan(5_000);
  expectAllOf(clusterFrom(copy, 0));
});

test.each(["write", "sync", "rename"] as const)("a disk that refuses to %s ends it", (refused) => {
  const copy = readCopy(node.disk, senderOf(node), () => before.pass(10));
  const disk = new MemoryDisk();
  const filling = new Filling(disk, 1, copy.manifest, before.wall);
  expect(filling.do("begin")).toBeUndefined();
  for (const [number, piece] of copy.pieces.entries()) filling.accept(number, piece);
  disk.fault = (request) => (request === refused ? { code: "io", message: "broken" } : undefined);
  expect(filling.do("finish")).toMatchObject({ code: "io" });
});

test("it ends with a failure, once, whichever request of its last step is the first refused", () => {
  const copy = readCopy(node.disk, senderOf(node), () => before.pass(10));
  /** Runs a restore whose disk fails after `taken` requests. Returns the failure and whether any request failed. */
  const finished = (taken: number): readonly [StoreFailure | undefined, boolean] => {
    const disk = new MemoryDisk();
    const filling = new Filling(disk, 1, copy.manifest, before.wall);
    filling.do("begin");
    for (const [number, piece] of copy.pieces.entries()) filling.accept(number, piece);
    let requests = 0;
    disk.fault = (request) =>
      request !== "close" && ++requests > taken ? { code: "io", message: "broken" } : undefined;
    const failure = filling.do("finish");
    disk.run();
    expect(filling.answers).toBe(2);
    return [failure, requests > taken];
  };
  let taken = 0;
  for (; finished(taken)[1]; taken++)
    expect(finished(taken)[0], `${taken}`).toMatchObject({ code: "io" });
  expect([finished(taken)[0], taken > 20]).toEqual([undefined, true]);
});

test("a full disk that takes no checkpoint ends it", () => {
  const copy = readCopy(node.disk, senderOf(node), () => before.pass(10));
  const disk = new MemoryDisk();
  const filling = new Filling(disk, 1, copy.manifest, before.wall);
  filling.do("begin");
  for (const [number, piece] of copy.pieces.entries()) filling.accept(number, piece);
  disk.fault = (request, path) =>
    request === "write" && path.includes("pages")
      ? { code: "no-space", message: "full" }
      : undefined;
  expect(filling.do("finish")).toMatchObject({ code: "no-space" });
});

test("a copy is not back before its time is written down, from which the present one is reckoned", () => {
  const copy = readCopy(node.disk, senderOf(node), () => before.pass(10));
  const disk = new MemoryDisk();
  const filling = new Filling(disk, 1, copy.manifest, before.wall);
  expect(filling.do("begin")).toBeUndefined();
  for (const [number, piece] of copy.pieces.entries()) filling.accept(number, piece);
  disk.fault = (_request, path) =>
    path.startsWith("clock-") ? { code: "no-space", message: "the disk is full" } : undefined;
  expect(filling.do("finish")).toMatchObject({ message: expect.stringContaining("time") });
});

test("a disk that takes nothing is named as the reason, not what the directory holds", () => {
  const disk = new MemoryDisk();
  const filling = new Filling(disk, 1, new Uint8Array(0), before.wall);
  const fault = { code: "no-space", message: "the disk is full" } as const;
  disk.fault = (request) => (request === "write" ? fault : undefined);
  const failure = { code: "no-space", message: expect.stringContaining(fault.message) };
  expect(filling.do("begin")).toEqual(failure);
});

test.each([
  ["its own", 1],
  ["another's", 2],
])("a directory that has something in it, %s, is left as it is", (_, id) => {
  before.end(node);
  node.disk.crash();
  const openFiles = openFilesOf(node.disk);
  const filling = new Filling(node.disk, id, new Uint8Array(0), before.wall);
  expect(filling.do("begin")?.message).toContain("not empty");
  node.disk.run();
  expect(openFiles()).toEqual([]);
  before.start(node);
  before.pass(3_000);
  expect(node.engine.replica(GROUP)?.machine.describe(QUEUE)?.name).toBe("orders");
});

test("a manifest that is none is refused", () => {
  const filling = new Filling(new MemoryDisk(), 1, new Uint8Array(9), before.wall);
  expect(filling.do("begin")).toBeDefined();
});
