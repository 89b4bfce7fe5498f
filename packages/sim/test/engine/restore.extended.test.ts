/** Tests restoring a cluster from a backup, or from the salvaged data directory of one node. */
import {
  type GroupId,
  monotonic,
  must,
  nodeId,
  Prng,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeConfirmQueue,
  encodeReserveQueue,
  LEVEL_MAX,
  NO_REQUEST_ID,
  queueId,
} from "@kqueuey/queue";
import { DirectoryRestorer, DirectoryVerifier, type VerifyResult } from "@kqueuey/replica";
import { encoded } from "@kqueuey/replica/testing";
import type { Disk, SnapshotSender, StoreFailure } from "@kqueuey/storage";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { beforeEach, expect, test } from "vitest";
import {
  CLUSTER,
  createOf,
  GROUP,
  receiveOf,
  sendOf,
  WITH_GROUPS,
} from "../../../replica/test/engine-inputs.ts";
import {
  completeOf,
  grantOf,
  jobOf,
  putScheduleOf,
  resultOf,
  sendJobsOf,
  textsOf,
} from "../../../replica/test/job-commands.ts";
import { crc32, digest16 } from "../../src/digests.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

const QUEUE = queueId(1);
const HOUR_MS = 3_600_000;

interface Backup {
  readonly manifest: Uint8Array;
  readonly chunks: readonly Uint8Array[];
  readonly dataGroups?: ReadonlyMap<GroupId, Backup>;
}

function storagePortsOf(disk: Disk) {
  return { disk, crc32, digest: digest16, random: new Prng(1) };
}

/** Calls `tick` until `found` returns a value. */
function waitFor<T>(tick: (ms: number) => void, found: () => T | undefined): T {
  for (let ms = 0; ms < 60_000; ms += 10) {
    tick(ms);
    const value = found();
    if (value !== undefined) return value;
  }
  throw new Error("no result within a minute");
}

function readBackup(sender: SnapshotSender, tick: (ms: number) => void): Backup {
  const chunks = Array.from({ length: sender.chunkCount }, (_, number) => {
    let chunk: Uint8Array | undefined;
    sender.readChunk(number, (read) => {
      if (read.ok) chunk = read.value.slice();
    });
    return waitFor(tick, () => chunk);
  });
  sender.release();
  return { manifest: sender.manifest, chunks };
}

/** Restores a backup into a node's directory step by step, and returns any failure. */
class RestoreRun {
  readonly restorer: DirectoryRestorer;
  /** The number of completions of `begin` and `finish`. */
  completions = 0;
  readonly #runDisk: () => void;
  #failure: StoreFailure | "none" | undefined;

  constructor(
    target: MemoryDisk | { readonly disk: Disk; run(): void },
    node: number,
    { manifest, dataGroups: groups }: Omit<Backup, "chunks">,
    madeAtMs: WallTimeMs,
  ) {
    this.#runDisk = () => target.run();
    const disk = target instanceof MemoryDisk ? target : target.disk;
    const members = [1, 2, 3].map(nodeId);
    const options = { clusterId: CLUSTER, nodeId: nodeId(node), members, manifest, madeAtMs };
    const manifests = new Map([...(groups ?? [])].map(([id, each]) => [id, each.manifest]));
    const dataGroups = groups && { dataGroups: { manifests, replicas: 3 } };
    this.restorer = new DirectoryRestorer({ ...options, ...dataGroups }, storagePortsOf(disk));
  }

  do(step: "begin" | "finish"): StoreFailure | undefined {
    this.#failure = undefined;
    this.restorer[step]((failure) => {
      this.completions += 1;
      this.#failure = failure ?? "none";
    });
    const ended = this.#wait(() => this.#failure);
    return ended === "none" ? undefined : ended;
  }

  accept(number: number, chunk: Uint8Array, group = GROUP): boolean {
    let accepted: boolean | undefined;
    this.restorer.accept(
      number,
      chunk,
      (result) => {
        accepted = result.ok && result.value.accepted;
      },
      group,
    );
    return this.#wait(() => accepted);
  }

  #wait<T>(found: () => T | undefined): T {
    return waitFor((ms) => {
      this.#runDisk();
      this.restorer.tick(monotonic(ms));
    }, found);
  }
}

/** Starts a three-node cluster that was restored from a backup taken `agoMs` ago. */
function clusterFrom(
  backup: Backup,
  agoMs: number,
  cluster = ScriptedCluster.stopped(3),
): ScriptedCluster {
  const madeAtMs = wallTime(cluster.wall - agoMs);
  for (const node of cluster.nodes) {
    const target = { disk: node.disk.start(), run: () => cluster.pass(0) };
    const restore = new RestoreRun(target, node.id, backup, madeAtMs);
    expect(restore.do("begin")).toBeUndefined();
    for (const [number, chunk] of backup.chunks.entries()) {
      expect(restore.accept(number, chunk.with(0, (chunk[0] ?? 0) ^ 1))).toBe(false);
      expect(restore.accept(number, chunk)).toBe(true);
    }
    for (const [group, { chunks }] of backup.dataGroups ?? []) {
      for (const [number, chunk] of chunks.entries())
        expect(restore.accept(number, chunk, group)).toBe(true);
    }
    expect(restore.do("finish")).toBeUndefined();
    node.disk.crash("process");
    node.start();
  }
  const isReady = (): boolean =>
    cluster.nodes.every(({ engine }) => engine.unreadyReason() === undefined);
  expect(cluster.pass(20_000, isReady)).toBe(true);
  return cluster;
}

let before = ScriptedCluster.stopped(1);
let [node] = before.nodes as [ScriptedNode];
/** The last fencing token granted before the backup. */
let lastToken = 0;

beforeEach(() => {
  before = ScriptedCluster.stopped(1);
  [node] = before.nodes as [ScriptedNode];
  node.start();
  before.pass(3_000);
  before.call(node, createOf(QUEUE, "orders"));
  for (let i = 0; i < 3; i++) before.call(node, sendOf(QUEUE, 1_000));
  const granted = before.call(node, receiveOf(QUEUE));
  if (granted?.kind === "granted") lastToken = granted.grant.grantFirst + 2;
  before.call(node, sendOf(QUEUE, 1_000));
});

function expectAllOf(cluster: ScriptedCluster): void {
  for (const { log } of cluster.nodes) {
    expect(log.filter((line) => /cluster.founded|probation|^fatal/.test(line))).toEqual([]);
  }
  const granted = cluster.call(cluster.nodes[1] as ScriptedNode, receiveOf(QUEUE));
  if (granted?.kind !== "granted") throw new Error("expected a grant");
  expect(granted.grant.count).toBe(4);
  expect(granted.records.map(({ length }) => length > 1_000)).toEqual([true, true, true, true]);
  // Receipts from the original cluster must be invalid in the restored one.
  expect(granted.grant.grantFirst).toBeGreaterThan(lastToken + 1_000);
}

/** Takes a snapshot of a running node. */
function senderOf({ engine }: ScriptedNode, group = GROUP): SnapshotSender {
  let sender: SnapshotSender | undefined;
  engine.schedule(() =>
    engine.replica(group)?.snapshot((made) => {
      if (made.ok) sender = made.value;
    }),
  );
  expect(before.pass(10_000, () => sender !== undefined)).toBe(true);
  if (sender === undefined) throw new Error("expected a snapshot");
  return sender;
}

test("a restored cluster has the backup's messages, and its time includes the age of the backup", () => {
  const sender = senderOf(node);
  const then = node.engine.clusterNow(GROUP, before.now) ?? 0;
  const backup = readBackup(sender, () => before.pass(10));
  const after = clusterFrom(backup, HOUR_MS);
  expectAllOf(after);
  const passed = (after.leaderNode?.engine.clusterNow(GROUP, after.now) ?? 0) - then;
  expect(passed).toBeGreaterThan(HOUR_MS - 1_000);
  expect(passed).toBeLessThan(HOUR_MS + 60_000);
});

test("a restored cluster with job control has the results and replaced bodies, and continues its schedules", () => {
  before = ScriptedCluster.stopped(1, WITH_GROUPS);
  node = must(before.nodes[0], "a node");
  node.start();
  before.pass(3_000);
  const execute = (command: Uint8Array): unknown => before.call(node, { kind: "command", command });
  // Only a queue that is active in the catalogue can have schedules.
  const [requestId, name] = [NO_REQUEST_ID, "orders"];
  const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
  execute(encoded(encodeReserveQueue, { requestId, name, group: GROUP, ...settings }));
  before.call(node, createOf(QUEUE, name));
  execute(encoded(encodeConfirmQueue, { requestId, queueId: QUEUE }));
  execute(sendJobsOf(QUEUE, jobOf("finished", { keepResultMs: 2 * HOUR_MS })));
  execute(completeOf(grantOf(before.call(node, receiveOf(QUEUE)))));
  for (const message of [jobOf("old", { slot: "a" }), jobOf("plain"), jobOf("new", { slot: "a" })])
    execute(sendJobsOf(QUEUE, message));
  const stored = execute(putScheduleOf(QUEUE, "tick", { everyMs: 30_000 }));
  expect(stored).toMatchObject({ outcome: { result: "created" } });
  const read = (group: GroupId): Backup => readBackup(senderOf(node, group), () => before.pass(10));
  const dataGroups = new Map(node.engine.layout?.groups.map(({ id }) => [id, read(id)]));
  const backup = { dataGroups, ...read(GROUP) };
  const after = clusterFrom(backup, HOUR_MS, ScriptedCluster.stopped(3, WITH_GROUPS));
  const leader = must(after.leaderNode, "a leader");
  const { machine } = must(leader.engine.replica(GROUP), "a replica");
  expect(machine.level).toBe(LEVEL_MAX);
  expect(after.pass(40_000, () => machine.available(QUEUE) === 3)).toBe(true);
  expect(textsOf(after.call(leader, receiveOf(QUEUE)))).toEqual(["new", "plain", "tick"]);
  const result = after.call(leader, resultOf(machine, { queueId: QUEUE, sequence: 1 }));
  expect(result).toMatchObject({ result: { status: "done" } });
});

test("a cluster restored from a salvaged directory has the entries after its last checkpoint", () => {
  node.kill();
  let found: VerifyResult | undefined;
  const verifier = new DirectoryVerifier(
    storagePortsOf(node.disk.start()),
    () => undefined,
    (read) => {
      found = read;
    },
  );
  verifier.begin();
  const read = waitFor(
    (ms) => {
      before.pass(0);
      verifier.tick(monotonic(ms));
    },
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
  salvage.createSnapshot((made) => {
    if (made.ok) sender = made.value;
  });
  const tick = (ms: number): void => {
    before.pass(0);
    salvage.tick(monotonic(ms));
  };
  const backup = readBackup(
    waitFor(tick, () => sender),
    tick,
  );
  expect(Math.abs((at ?? 0) - before.wall)).toBeLessThan(5_000);
  expectAllOf(clusterFrom(backup, 0));
});

test.each(["write", "sync", "rename"] as const)(
  "a restore fails if the disk fails to %s",
  (failing) => {
    const backup = readBackup(senderOf(node), () => before.pass(10));
    const disk = new MemoryDisk();
    const restore = new RestoreRun(disk, 1, backup, before.wall);
    expect(restore.do("begin")).toBeUndefined();
    for (const [number, chunk] of backup.chunks.entries()) restore.accept(number, chunk);
    disk.fault = (request) => (request === failing ? { code: "io", message: "broken" } : undefined);
    expect(restore.do("finish")).toMatchObject({ code: "io" });
  },
);

test("a restore reports exactly one failure, whichever disk request of `finish` fails", () => {
  const backup = readBackup(senderOf(node), () => before.pass(10));
  /** Runs a restore whose disk fails after `taken` requests. Returns the failure and whether any request failed. */
  const finished = (taken: number): readonly [StoreFailure | undefined, boolean] => {
    const disk = new MemoryDisk();
    const restore = new RestoreRun(disk, 1, backup, before.wall);
    restore.do("begin");
    for (const [number, chunk] of backup.chunks.entries()) restore.accept(number, chunk);
    let requests = 0;
    disk.fault = (request) =>
      request !== "close" && ++requests > taken ? { code: "io", message: "broken" } : undefined;
    const failure = restore.do("finish");
    disk.run();
    expect(restore.completions).toBe(2);
    return [failure, requests > taken];
  };
  let taken = 0;
  for (; finished(taken)[1]; taken++)
    expect(finished(taken)[0], `${taken}`).toMatchObject({ code: "io" });
  expect([finished(taken)[0], taken > 20]).toEqual([undefined, true]);
});

test("a restore fails if the disk has no space for the checkpoint", () => {
  const backup = readBackup(senderOf(node), () => before.pass(10));
  const disk = new MemoryDisk();
  const restore = new RestoreRun(disk, 1, backup, before.wall);
  restore.do("begin");
  for (const [number, chunk] of backup.chunks.entries()) restore.accept(number, chunk);
  disk.fault = (request, path) =>
    request === "write" && path.includes("pages")
      ? { code: "no-space", message: "full" }
      : undefined;
  expect(restore.do("finish")).toMatchObject({ code: "no-space" });
});

test("a restore fails if the clock anchor cannot be written", () => {
  const backup = readBackup(senderOf(node), () => before.pass(10));
  const disk = new MemoryDisk();
  const restore = new RestoreRun(disk, 1, backup, before.wall);
  expect(restore.do("begin")).toBeUndefined();
  for (const [number, chunk] of backup.chunks.entries()) restore.accept(number, chunk);
  disk.fault = (_request, path) =>
    path.startsWith("clock-") ? { code: "no-space", message: "the disk is full" } : undefined;
  expect(restore.do("finish")).toMatchObject({ message: expect.stringContaining("time") });
});

test("a restore onto a full disk reports the lack of space rather than a non-empty directory", () => {
  const disk = new MemoryDisk();
  const restore = new RestoreRun(disk, 1, { manifest: new Uint8Array(0) }, before.wall);
  const fault = { code: "no-space", message: "the disk is full" } as const;
  disk.fault = (request) => (request === "write" ? fault : undefined);
  const failure = { code: "no-space", message: expect.stringContaining(fault.message) };
  expect(restore.do("begin")).toEqual(failure);
});

test.each([
  ["the same node's data", 1],
  ["another node's data", 2],
])("a restore leaves a directory that contains %s unchanged", (_, id) => {
  node.kill();
  const target = { disk: node.disk.start(), run: () => before.pass(0) };
  const restore = new RestoreRun(target, id, { manifest: new Uint8Array(0) }, before.wall);
  expect(restore.do("begin")?.message).toContain("not empty");
  target.run();
  expect(node.disk.openFiles).toBe(0);
  node.disk.crash("process");
  node.start();
  before.pass(3_000);
  expect(node.engine.replica(GROUP)?.machine.describe(QUEUE)?.name).toBe("orders");
});

test("a restore with an invalid manifest fails", () => {
  const restore = new RestoreRun(new MemoryDisk(), 1, { manifest: new Uint8Array(9) }, before.wall);
  expect(restore.do("begin")).toBeDefined();
});
