/** Tests `openNodeStorage`: which directories a node may open, WAL corruption, full disks and closing. */
import { crc32 } from "node:zlib";
import {
  type GroupId,
  groupId,
  incarnation,
  logIndex,
  monotonic,
  must,
  nodeId,
  Prng,
  term,
} from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { MemoryDisk } from "../testing/memory-disk.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { ToyNode } from "../testing/toy-node.ts";
import { DIRECTORY_FORMAT, decodeNodeMeta, encodeNodeMeta, nextBoot } from "./node-meta.ts";
import {
  type NodeStorage,
  type NodeStorageConfig,
  type OpenNodeResult,
  openNodeStorage,
} from "./node-storage.ts";

const CLUSTER = new Uint8Array(16).fill(1);
const GROUP = groupId(0);
const VOTED = {
  term: term(1),
  vote: nodeId(1),
  incarnation: incarnation(1),
  commit: logIndex(0),
};

function open(disk: MemoryDisk, changes: Partial<NodeStorageConfig> = {}): OpenNodeResult {
  let result: OpenNodeResult | undefined;
  openNodeStorage(
    {
      clusterId: CLUSTER,
      nodeId: nodeId(1),
      groups: [GROUP],
      framing: TOY_FRAMING,
      wal: { segmentBytes: 64 * 1024, groupBytesMax: 16 * 1024 },
      limits: { reserveBytes: 0 },
      onFailure: () => undefined,
      ...changes,
    },
    { disk, crc32, digest: (bytes) => bytes.slice(0, 16), random: new Prng(disk.pending + 1) },
    (opened) => {
      result = opened;
    },
  );
  disk.run();
  if (result === undefined) throw new Error("the open did not complete");
  return result;
}

function opened(disk: MemoryDisk, changes: Partial<NodeStorageConfig> = {}): NodeStorage {
  const result = open(disk, changes);
  if (!result.ok) throw new Error(`open was rejected: ${result.rejection.kind}`);
  return result.storage;
}

/** Makes a vote durable, as a node does when it first contacts a cluster. */
function use(disk: MemoryDisk, storage: NodeStorage): void {
  storage.group(GROUP).append({ hardState: VOTED, entries: [] }, () => undefined);
  disk.run();
  storage.tick(monotonic(100));
  disk.run();
}

describe("opening a data directory", () => {
  test("a directory is fresh until something is made durable in it", () => {
    const disk = new MemoryDisk();
    expect(opened(disk).fresh).toBe(true);
    disk.crash();
    const second = opened(disk);
    expect(second.fresh).toBe(true);
    use(disk, second);
    disk.crash();
    const third = opened(disk);
    expect(third.fresh).toBe(false);
    expect(third.corruption).toBeUndefined();
    expect(third.group(GROUP).recovered.hardState?.term).toBe(1);
  });

  test("a directory with WAL data is not fresh, even if node.meta does not record that yet", () => {
    const disk = new MemoryDisk();
    opened(disk)
      .group(GROUP)
      .append({ hardState: VOTED, entries: [] }, () => undefined);
    disk.run();
    disk.crash();
    const storage = opened(disk);
    expect([storage.fresh, storage.corruption]).toEqual([false, undefined]);
  });

  test("a missing WAL resets every group into probation, and is reported only once", () => {
    const disk = new MemoryDisk();
    const groups = [GROUP, groupId(5)];
    use(disk, opened(disk, { groups }));
    disk.remove("wal", () => undefined);
    disk.run();
    disk.crash();
    const storage = opened(disk, { groups });
    const corruption = {
      code: "damaged",
      message: "wal: the write-ahead log is missing, but node.meta records that it held data",
    };
    expect([storage.fresh, storage.corruption]).toEqual([false, corruption]);
    for (const id of groups) {
      const { corruption: found, hardState } = storage.group(id).recovered;
      expect([found, hardState?.incarnation]).toEqual([corruption, 0]);
    }
    disk.crash();
    expect(opened(disk, { groups }).corruption).toBeUndefined();
  });

  test("every open increases the boot number", () => {
    const disk = new MemoryDisk();
    const first = opened(disk).boot;
    disk.crash();
    const second = opened(disk).boot;
    expect(first).toBeGreaterThan(0);
    expect(second).toBeGreaterThan(first);
  });

  test("boot numbers stay within 48 bits for 50 million starts", () => {
    const random = new Prng(7);
    const last = 2 ** 48 - 1;
    let boot = nextBoot(0, random);
    for (let starts = 0; starts < 50_000_000; starts += 10_000)
      boot += (nextBoot(boot, random) - boot) * 10_000;
    expect(boot).toBeLessThan(last);
    const after = (before: number): Set<number> =>
      new Set(Array.from({ length: 9 }, () => nextBoot(before, random)));
    expect(after(last - 1)).toEqual(new Set([last]));
    // Boot numbers continue beyond 48 bits.
    expect(after(last).size).toBe(9);
    expect(Math.min(...after(last))).toBeGreaterThan(last);
  });

  test("copies of a directory get different boot numbers at their next start", () => {
    const random = new Prng(8);
    const next = Array.from({ length: 1_000 }, () => nextBoot(2 ** 33, random));
    expect(new Set(next).size).toBe(next.length);
    expect(Math.max(...next) - 2 ** 33).toBeGreaterThan(0.9 * 2 ** 26);
  });

  test("a directory of another cluster is rejected, and both ids are reported", () => {
    const disk = new MemoryDisk();
    opened(disk);
    disk.crash();
    const other = new Uint8Array(16).fill(2);
    expect(open(disk, { clusterId: other })).toEqual({
      ok: false,
      rejection: { kind: "other-cluster", found: CLUSTER, expected: other },
    });
  });

  test("a directory of another node is rejected, and both ids are reported", () => {
    const disk = new MemoryDisk();
    opened(disk);
    disk.crash();
    expect(open(disk, { nodeId: nodeId(2) })).toEqual({
      ok: false,
      rejection: { kind: "other-node", found: 1, expected: 2 },
    });
  });

  test("a directory with a newer format is rejected as newer, not as corrupt, even if the checksum does not match", () => {
    const disk = new MemoryDisk();
    opened(disk);
    disk.crash();
    const bytes = disk.contents("node.meta");
    bytes[4] = DIRECTORY_FORMAT + 1;
    bytes.fill(0, 44);
    expect(open(disk)).toEqual({
      ok: false,
      rejection: {
        kind: "newer-format",
        what: "the directory",
        found: DIRECTORY_FORMAT + 1,
        supported: DIRECTORY_FORMAT,
      },
    });
  });

  test("a directory with a corrupt or missing node.meta is rejected", () => {
    const disk = new MemoryDisk();
    use(disk, opened(disk));
    disk.crash();
    const bytes = disk.contents("node.meta");
    bytes[20] = (bytes[20] ?? 0) ^ 4;
    expect(open(disk)).toMatchObject({ rejection: { kind: "damaged-identity" } });
    disk.remove("node.meta", () => undefined);
    disk.run();
    expect(open(disk)).toMatchObject({ rejection: { kind: "damaged-identity" } });
  });

  test("an unreadable directory is rejected with the operating system's error message", () => {
    const disk = new MemoryDisk();
    for (const part of ["", "wal", "groups"]) {
      disk.fault = (_, path) =>
        path.startsWith(part) ? { code: "io", message: "I/O error" } : undefined;
      const result = open(disk);
      expect(result).toMatchObject({ rejection: { kind: "disk" } });
      expect(JSON.stringify(result)).toContain("I/O error");
      disk.crash();
    }
  });
});

describe("the node.meta format", () => {
  test("node.meta round-trips, and any flipped bit is detected", () => {
    const meta = {
      clusterId: CLUSTER,
      nodeId: nodeId(513),
      boot: 2 ** 40 + 5,
      used: true,
      format: 1,
    };
    const bytes = encodeNodeMeta(meta, crc32);
    expect(bytes.length).toBe(48);
    expect(decodeNodeMeta(bytes, crc32)).toEqual(meta);
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const flipped = bytes.slice();
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(decodeNodeMeta(flipped, crc32)).toHaveProperty("kind", "damaged-identity");
    }
  });

  test("the node.meta layout is stable, and a wrong length or magic is rejected", () => {
    const meta = { clusterId: CLUSTER, nodeId: nodeId(513), boot: 7, used: true, format: 2 };
    const bytes = encodeNodeMeta(meta, crc32);
    const body = `4b514e4402000102${"01".repeat(16)}070000000000000001${"00".repeat(11)}`;
    expect(Buffer.from(bytes).toString("hex", 0, 44)).toBe(body);
    const later = encodeNodeMeta({ ...meta, format: DIRECTORY_FORMAT + 1 }, crc32);
    expect(decodeNodeMeta(later, crc32)).toMatchObject({
      kind: "newer-format",
      supported: DIRECTORY_FORMAT,
    });
    const longer = Uint8Array.of(...bytes, 0);
    const other = bytes.slice();
    other[0] = 7;
    new DataView(other.buffer).setUint32(44, crc32(other.subarray(0, 44)), true);
    for (const wrong of [longer, other])
      expect(decodeNodeMeta(wrong, crc32)).toMatchObject({ kind: "damaged-identity" });
  });
});

describe("the membership of a directory", () => {
  const three = [1, 2, 3].map((id) => ({ id: nodeId(id), address: `host-${id}:9325` }));
  const alone = three.slice(0, 1);

  test("the configured members may change until the directory holds data, but not afterwards", () => {
    const disk = new MemoryDisk();
    opened(disk, { members: alone });
    disk.crash();
    use(disk, opened(disk, { members: three }));
    disk.crash();
    const other = open(disk, { members: alone });
    expect(other).toEqual({
      ok: false,
      rejection: { kind: "other-members", found: three, expected: alone },
    });
    disk.crash();
    const moved = three.map((each) => ({ ...each, address: "elsewhere:1" }));
    expect(opened(disk, { members: moved }).isMembershipPersisted).toBe(true);
  });

  test("a directory that predates the members file gets one when a quorum confirms the members", () => {
    const disk = new MemoryDisk();
    use(disk, opened(disk));
    disk.crash();
    const storage = opened(disk, { members: three });
    expect(storage.isMembershipPersisted).toBe(false);
    storage.confirmMembers();
    disk.run();
    expect(storage.isMembershipPersisted).toBe(true);
    disk.crash();
    expect(open(disk, { members: alone }).ok).toBe(false);
  });

  test("after a membership change the log decides the members, and flags only set addresses", () => {
    const disk = new MemoryDisk();
    const storage = opened(disk, { members: three });
    use(disk, storage);
    storage.updateMembers(three, 5);
    disk.run();
    expect(storage.members?.index).toBe(0);
    const four = { id: nodeId(4), address: "host-4:9325" };
    storage.updateMembers([...three.slice(0, 2), four], 9);
    storage.updateMembers([...three.slice(0, 2), { ...four, address: "moved:1" }], 9);
    disk.run();
    disk.crash();
    const moved = three.map((each) => ({ ...each, address: "elsewhere:1" }));
    const known = opened(disk, { members: moved }).members;
    expect(known?.members).toEqual([...moved.slice(0, 2), { id: nodeId(4), address: "moved:1" }]);
    expect(known?.initialMembers).toEqual([1, 2, 3]);
  });

  test("a failed write of the members file is reported unless the storage is closed", () => {
    for (const isClosed of [false, true]) {
      const node = new ToyNode(crc32, { members: alone });
      node.start();
      node.disk.fault = (_, path) =>
        path.startsWith("members") ? { code: "io", message: "I/O error" } : undefined;
      node.storage?.updateMembers(three, 9);
      if (isClosed) node.storage?.close(() => undefined);
      node.disk.run();
      expect(node.failures).toMatchObject(isClosed ? [] : [{ code: "io" }]);
    }
  });

  test("a joining node records the members and is not among the initial members", () => {
    const disk = new MemoryDisk();
    const all = [...three, { id: nodeId(4), address: "host-4:9325" }];
    const storage = opened(disk, { nodeId: nodeId(4), members: all, joins: true });
    expect(storage.members).toMatchObject({ initialMembers: [1, 2, 3], index: 1 });
    use(disk, storage);
    disk.crash();
    expect(opened(disk, { nodeId: nodeId(4), members: three }).members?.members).toEqual(all);
  });
});

describe("an open NodeStorage", () => {
  const LOG = "wal/0000000001.seg";
  const format = (node: ToyNode): unknown => decodeNodeMeta(node.disk.contents("node.meta"), crc32);

  test("a raised directory format is persisted, with retries while the disk is full", () => {
    const node = new ToyNode(crc32);
    node.start();
    expect(format(node)).toMatchObject({ format: 1, used: false });
    node.disk.fault = (request, path) =>
      request === "write" && path === "node.meta.tmp"
        ? { code: "no-space", message: "full" }
        : undefined;
    node.storage?.requireFormat(2);
    node.storage?.tick(monotonic(1));
    const { pending } = node.disk;
    node.storage?.tick(monotonic(2));
    expect(node.disk.pending).toBe(pending);
    node.run(100);
    expect([format(node), node.failures]).toMatchObject([{ format: 1 }, []]);
    node.disk.fault = undefined;
    node.run(100);
    expect(format(node)).toMatchObject({ format: 2, used: false });
    node.storage?.requireFormat(1);
    node.append("noop", new Uint8Array(0));
    node.run(100);
    expect(format(node)).toMatchObject({ format: 2, used: true });
    // There is nothing more to write.
    node.storage?.tick(monotonic(node.nowMs + 1));
    expect(node.disk.pending).toBe(0);
    node.disk.fault = () => ({ code: "io", message: "I/O error" });
    node.storage?.requireFormat(3);
    node.run(100);
    expect(node.failures[0]).toMatchObject({ code: "io" });
  });

  test("groups lists the configured groups and those in the WAL, in ascending order", () => {
    const disk = new MemoryDisk();
    const groups = [9, 2].map((id) => groupId(id));
    const storage = opened(disk, { groups });
    expect(storage.groups).toEqual([2, 9]);
    storage.group(groupId(9)).append({ hardState: VOTED, entries: [] }, () => undefined);
    disk.run();
    disk.crash();
    expect(opened(disk, { groups: [GROUP] }).groups).toEqual([0, 9]);
  });

  /** Creates two groups whose shared WAL is corrupt at offset `at`. */
  function corruptLog(): { node: ToyNode; groups: readonly GroupId[]; at: number } {
    const groups = [GROUP, groupId(5)];
    const node = new ToyNode(crc32, { groups });
    node.start();
    for (const id of groups)
      node.storage?.group(id).append({ hardState: VOTED, entries: [] }, () => undefined);
    for (let at = 0; at < 9; at++) node.append("membership", new Uint8Array(9_000));
    const log = node.disk.contents(LOG);
    const at = Buffer.from(log).indexOf("KQWG", 20_000);
    log[at + 20] = 77;
    return { node, groups, at };
  }

  test("a corrupt WAL is quarantined and every group is reset into probation", () => {
    const { node, groups, at } = corruptLog();
    node.open();
    const storage = must(node.storage, "the node runs");
    expect(storage.corruption).toMatchObject({ code: "damaged" });
    expect(storage.corruption?.message).toContain(`WAL segment 1 at offset ${at}`);
    expect([storage.fresh, node.names("").includes("wal.damaged-1")]).toEqual([false, true]);
    for (const id of groups) {
      const { corruption, hardState, last } = storage.group(id).recovered;
      expect([corruption, last.index]).toEqual([storage.corruption, 0]);
      expect(hardState).toEqual({ ...VOTED, incarnation: 0 });
    }
    node.open();
    const again = must(node.storage, "the node runs");
    for (const id of groups) {
      const { corruption, hardState } = again.group(id).recovered;
      expect([corruption, hardState?.incarnation]).toEqual([undefined, 0]);
    }
    expect(again.corruption).toBeUndefined();
  });

  /** Creates two groups that have voted, then deletes their WAL. */
  function missingLog(): { node: ToyNode; groups: readonly GroupId[] } {
    const groups = [GROUP, groupId(5)];
    const node = new ToyNode(crc32, { groups });
    node.start();
    for (const id of groups)
      node.storage?.group(id).append({ hardState: VOTED, entries: [] }, () => undefined);
    node.run(100);
    node.disk.remove("wal", () => undefined);
    node.disk.run();
    return { node, groups };
  }

  test.each([
    ["corrupt", corruptLog],
    ["missing", missingLog],
  ])("after a %s WAL, every group ends in probation despite a crash at any step", (_, make) => {
    let isFinished = false;
    for (let steps = 0; !isFinished; steps += 9) {
      const { node, groups } = make();
      isFinished = node.open(steps)?.ok === true;
      node.open();
      for (const id of groups)
        expect(node.storage?.group(id).recovered, `group ${id}, ${steps} steps`).toMatchObject({
          hardState: { incarnation: 0 },
          last: { index: 0 },
        });
    }
  });

  test.each([
    ["write the corruption markers", "write", "groups/00005/damaged.tmp"],
    ["quarantine the WAL", "rename", "wal"],
  ])("opening a corrupt WAL fails if the disk cannot %s", (_, failing, where) => {
    const { node } = corruptLog();
    node.disk.fault = (request, path) =>
      request === failing && path === where ? { code: "io", message: "I/O error" } : undefined;
    expect(node.open()).toMatchObject({ rejection: { kind: "disk", failure: { code: "io" } } });
    node.disk.fault = undefined;
    node.open();
    expect(node.storage?.corruption?.code).toBe("damaged");
  });

  test("opening fails if the WAL is still corrupt after the quarantine", () => {
    const { node } = corruptLog();
    const rename = node.disk.rename.bind(node.disk);
    node.disk.rename = (from, to, done) => {
      if (from === "wal") node.disk.syncDirectory("", done);
      else rename(from, to, done);
    };
    const failure = {
      code: "io",
      message: "the WAL created to replace a corrupt WAL is also corrupt: check the disk",
    };
    expect(node.open()).toEqual({ ok: false, rejection: { kind: "disk", failure } });
  });

  test("the reserve file is created, and isLogFull reports a full disk", () => {
    const node = new ToyNode(crc32, { limits: { reserveBytes: 8_192 } });
    node.start();
    node.run(50);
    expect(node.disk.contents("reserve").length).toBe(8_192);
    expect(node.storage?.isLogFull).toBe(false);
    node.disk.spaceBytes = 0;
    for (let at = 0; at < 8; at++) node.append("noop", new Uint8Array(9_000));
    expect(node.storage?.isLogFull).toBe(true);
  });

  test("a node restarts on a full disk by releasing its reserve", () => {
    const node = new ToyNode(crc32, { limits: { reserveBytes: 8_192 } });
    node.start();
    node.append("noop", new Uint8Array(9));
    node.run(50);
    node.disk.spaceBytes = 0;
    node.start();
    expect(node.store.recovered.last.index).toBe(1);
    expect(node.names("")).not.toContain("reserve");
  });

  test("a node restarts on a full disk whose last space is in an unfinished segment", () => {
    const node = new ToyNode(crc32, { limits: { reserveBytes: 8_192 } });
    node.start();
    node.append("noop", new Uint8Array(9));
    node.run(50);
    node.disk.rename("reserve", "wal/draft", () => undefined);
    node.disk.run();
    node.disk.spaceBytes = 0;
    node.start();
    expect(node.store.recovered.last.index).toBe(1);
  });

  test("node.meta records that the WAL was used even if the disk is full", () => {
    const node = new ToyNode(crc32, { limits: { reserveBytes: 8_192 } });
    node.start();
    node.run(50);
    node.disk.spaceBytes = 0;
    node.append("noop", new Uint8Array(9));
    node.run(50);
    node.disk.remove("wal", () => undefined);
    node.disk.run();
    node.open();
    expect(node.storage?.corruption?.code).toBe("damaged");
  });

  test("closed storage does no more I/O, and close reports a failed final write", () => {
    const members = [{ id: nodeId(1), address: "host-1:9325" }];
    const node = new ToyNode(crc32, { members });
    node.start();
    const storage = must(node.storage, "the node runs");
    expect(node.call((done) => storage.close(done))).toEqual({ ok: true, value: undefined });
    storage.requireFormat(2);
    storage.updateMembers([...members, { id: nodeId(2), address: "host-2:9325" }], 9);
    storage.confirmMembers();
    storage.tick(monotonic(90_000));
    expect(node.disk.pending).toBe(0);
    node.start();
    node.store.append({ hardState: VOTED, entries: [] }, () => undefined);
    node.disk.fault = (request) =>
      request === "write" ? { code: "io", message: "I/O error" } : undefined;
    const closed = node.call((done) => must(node.storage, "the node runs").close(done));
    expect(closed).toMatchObject({ ok: false, failure: { code: "io" } });
  });

  test("the directory is not modified after close completes", () => {
    const members = [{ id: nodeId(1), address: "host-1:9325" }];
    const late = new Set<string>();
    for (let steps = 0; steps < 40; steps++) {
      const node = new ToyNode(crc32, { members });
      node.start();
      node.add([new Uint8Array(9)]);
      const storage = must(node.storage, "the node runs");
      storage.updateMembers([...members, { id: nodeId(2), address: "host-2:9325" }], 9);
      const meta = { index: logIndex(1), term: term(1), membership: new Uint8Array(0) };
      expect(node.store.checkpoint(node.machine, meta, () => undefined)).toBe(true);
      for (let step = 0; step < steps; step++) {
        storage.tick(monotonic(step));
        node.disk.step();
      }
      let isClosed = false;
      storage.close(() => {
        isClosed = true;
      });
      node.disk.fault = (request, path) => {
        if (isClosed) late.add(`${request} ${path}`);
        return undefined;
      };
      node.disk.run();
      expect(isClosed).toBe(true);
    }
    expect([...late]).toEqual([]);
  });

  test('an append during close fails with the code "closed" and is not reported as a store failure', () => {
    const node = new ToyNode(crc32);
    node.start();
    const results: unknown[] = [];
    const { store } = node;
    store.append({ hardState: VOTED, entries: [] }, () => undefined);
    node.storage?.close((closed) => results.push(closed));
    store.append({ hardState: VOTED, entries: [] }, (appended) => results.push(appended));
    node.disk.run();
    const closed = { ok: false, failure: { code: "closed" } };
    expect(results).toMatchObject([closed, { ok: true }]);
    expect(node.failures).toEqual([]);
    expect(node.open()?.ok).toBe(true);
    expect(node.store.recovered.hardState).toEqual(VOTED);
  });

  test("a WAL failure is reported even with no pending append, unless the storage is closed", () => {
    for (const isClosed of [false, true]) {
      const node = new ToyNode(crc32);
      node.start();
      node.append("noop", new Uint8Array(0));
      if (isClosed) node.storage?.close(() => undefined);
      // The idle WAL soon writes an empty write group to confirm its last write.
      node.disk.fault = (request, path) =>
        request === "write" && path.startsWith("wal")
          ? { code: "io", message: "I/O error" }
          : undefined;
      node.run(500);
      expect(node.failures.length).toBe(isClosed ? 0 : 1);
    }
  });
});
