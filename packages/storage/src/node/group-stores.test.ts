/** Tests adding and dropping groups while a node runs, and which groups are affected by corruption. */
import { crc32 } from "node:zlib";
import { type GroupId, groupId, incarnation, logIndex, must, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { GroupStore } from "../api/group-store.ts";
import type { CheckpointMeta } from "../api/store-types.ts";
import { replicaFile } from "../group/group-folders.ts";
import { writeWholeFile } from "../io/files.ts";
import type { StoreFailure } from "../io/store-result.ts";
import { openFilesOf } from "../testing/open-files.ts";
import { encodeToyEntry, ToyMachine } from "../testing/toy-machine.ts";
import { ToyNode } from "../testing/toy-node.ts";
import type { NodeStorage, NodeStorageConfig } from "./node-storage.ts";

const ONE = groupId(1);
const TWO = groupId(2);
const ENTRIES = 20;
const HARD_STATE = {
  term: term(1),
  vote: 0,
  incarnation: incarnation(5),
  commit: logIndex(0),
} as const;

function storageOf(node: ToyNode): NodeStorage {
  return must(node.storage, "the node is running");
}

/** Starts a node whose directory has the format that allows data groups. */
function startedNode(config: Partial<NodeStorageConfig> = {}): ToyNode {
  const node = new ToyNode(crc32, config);
  node.start();
  node.add([new Uint8Array(10)]);
  storageOf(node).requireFormat(3);
  node.run(100);
  return node;
}

/** Adds a group with a hard state and live bodies in several WAL segments. */
function addGroup(node: ToyNode, group: GroupId): { store: GroupStore; machine: ToyMachine } {
  const added = node.call<GroupStore>((done) => storageOf(node).addGroup(group, done));
  if (!added.ok) throw new Error(added.failure.message);
  const store = added.value;
  const machine = new ToyMachine();
  store.finishRestore(machine);
  for (let index = 1; index <= ENTRIES; index++) {
    const data = encodeToyEntry({ kills: [], bodies: [new Uint8Array(8_000)] }, crc32);
    const entry = { index: logIndex(index), term: term(1), kind: "commands", data } as const;
    node.call((done) => store.append({ hardState: HARD_STATE, entries: [entry] }, done));
    machine.apply(entry.index, data, store);
  }
  return { store, machine };
}

function beginCheckpoint({ store, machine }: ReturnType<typeof addGroup>): void {
  const meta: Pick<CheckpointMeta, "index" | "term" | "membership"> = {
    index: logIndex(ENTRIES),
    term: term(1),
    membership: Uint8Array.of(7),
  };
  expect(store.checkpoint(machine, meta, () => undefined)).toBe(true);
}

/** Returns a node with groups 1 and 2, both checkpointed. */
function nodeWithGroups(): ToyNode {
  const node = startedNode();
  for (const group of [ONE, TWO]) beginCheckpoint(addGroup(node, group));
  node.run(500);
  return node;
}

/** Returns each group's incarnation, followed by "corrupt" if it was reset. */
function recoveredStates(node: ToyNode): string[] {
  const storage = storageOf(node);
  return storage.groups.map((group) => {
    const { hardState, corruption } = storage.group(group).recovered;
    return `${group}: ${hardState?.incarnation ?? "none"}${corruption ? " corrupt" : ""}`;
  });
}

describe("adding a group", () => {
  test("a group can be added only after the directory's new format is durable", () => {
    const node = new ToyNode(crc32);
    node.start();
    storageOf(node).requireFormat(3);
    expect(storageOf(node).canAddGroup(ONE)).toBe(false);
    node.run(100);
    expect(storageOf(node).canAddGroup(ONE)).toBe(true);
  });

  test("a restart opens the groups that were added", () => {
    const node = nodeWithGroups();
    expect(storageOf(node).canAddGroup(ONE)).toBe(false);
    node.start();
    expect(recoveredStates(node)).toEqual(["0: none", "1: 5", "2: 5"]);
  });

  test("the groups that a node leads divide its entry cache", () => {
    const node = startedNode({ limits: { cacheBytesMax: 64_000 } });
    const { store } = addGroup(node, ONE);
    node.store.setLeading(true, term(1));
    for (let count = 0; count < 10; count++) node.add([new Uint8Array(8_000)]);
    expect(node.store.stats().cacheBytes).toBeGreaterThan(32_000);
    store.setLeading(true, term(1));
    node.add([new Uint8Array(8_000)]);
    expect(node.store.stats().cacheBytes, "beside an idle leader").toBeGreaterThan(32_000);
    for (let index = ENTRIES + 1; index <= ENTRIES + 10; index++) {
      const data = encodeToyEntry({ kills: [], bodies: [new Uint8Array(8_000)] }, crc32);
      const entry = { index: logIndex(index), term: term(1), kind: "commands", data } as const;
      node.call((done) => store.append({ hardState: HARD_STATE, entries: [entry] }, done));
      node.run(20);
    }
    const [first, second] = [node.store.stats().cacheBytes, store.stats().cacheBytes];
    expect(first + second).toBeLessThanOrEqual(64_000);
    expect(Math.min(first, second), "an equal share, less one entry").toBeGreaterThan(23_000);
  });
});

describe("dropping a group", () => {
  test("a drop deletes the group's files and frees its WAL segments", () => {
    const node = startedNode();
    node.checkpoint();
    const { store } = addGroup(node, ONE);
    const file = { path: replicaFile(ONE, "clock-1"), bytes: Uint8Array.of(1) };
    writeWholeFile(store.disk, file, () => undefined);
    node.run(500);
    expect(storageOf(node).walStats().segments).toBe(3);
    storageOf(node).dropGroup(ONE);
    expect(storageOf(node).groups).toEqual([0]);
    node.run(7_000);
    expect(node.names("groups")).toEqual(["00000"]);
    expect(storageOf(node).walStats().segments).toBe(1);
    expect(node.failures).toEqual([]);
  });

  test("a drop at any step of a checkpoint closes every file, and the old store cannot write again", () => {
    for (let steps = 0, isRunning = true; isRunning; steps++) {
      const node = startedNode();
      const openFiles = openFilesOf(node.disk);
      const added = addGroup(node, ONE);
      beginCheckpoint(added);
      for (let step = 0; step < steps; step++) {
        added.store.pump(1_000_000);
        node.disk.step();
      }
      isRunning = added.store.stats().checkpointRunning;
      storageOf(node).dropGroup(ONE);
      expect(storageOf(node).canAddGroup(ONE)).toBe(false);
      node.disk.run();
      expect(openFiles().filter((path) => path.startsWith("groups/"))).toEqual([]);
      node.call((done) => storageOf(node).addGroup(ONE, done));
      let failure: StoreFailure | undefined;
      const file = { path: replicaFile(ONE, "clock-1"), bytes: Uint8Array.of(1) };
      writeWholeFile(added.store.disk, file, (result) => {
        failure = result;
      });
      node.run(100);
      expect(failure?.code).toBe("io");
      expect(node.names("groups/00001")).toEqual(["current", "gen-00000001"]);
      expect(node.failures).toEqual([]);
    }
  });

  test("after a crash at any step of a drop, the group is intact or gone and can be added again", () => {
    const outcomes = new Set<string>();
    for (let steps = 0, isBusy = true; isBusy; steps++) {
      const node = nodeWithGroups();
      storageOf(node).dropGroup(ONE);
      for (let step = 0; step < steps && isBusy; step++) isBusy = node.disk.step();
      node.start();
      outcomes.add(recoveredStates(node).join(", "));
      if (storageOf(node).groups.includes(ONE)) continue;
      node.run(100);
      expect(node.names("groups")).toEqual(["00000", "00002"]);
      node.call((done) => storageOf(node).addGroup(ONE, done));
      node.start();
      expect(recoveredStates(node)).toEqual(["0: none", "1: none", "2: 5"]);
      expect(storageOf(node).group(ONE).stats().lastIndex).toBe(0);
    }
    expect([...outcomes]).toEqual(["0: none, 1: 5, 2: 5", "0: none, 2: 5"]);
  });

  test("a drop that a full disk interrupts is retried", () => {
    const node = nodeWithGroups();
    node.disk.fault = (request) =>
      request === "rename" ? { code: "no-space", message: "full" } : undefined;
    storageOf(node).dropGroup(ONE);
    node.run(2_000);
    expect(storageOf(node).canAddGroup(ONE)).toBe(false);
    node.disk.fault = undefined;
    node.run(2_000);
    expect(storageOf(node).canAddGroup(ONE)).toBe(true);
    expect(node.failures).toEqual([]);
  });
});

describe("corruption in a directory with several groups", () => {
  test("a corrupt file resets only its own group", () => {
    const node = nodeWithGroups();
    node.disk.contents("groups/00001/current").fill(0);
    node.start();
    expect(recoveredStates(node)).toEqual(["0: none", "1: 0 corrupt", "2: 5"]);
  });

  test("a missing WAL resets every group that has a folder", () => {
    const node = nodeWithGroups();
    node.disk.remove("wal", () => undefined);
    node.disk.run();
    node.start();
    expect(recoveredStates(node)).toEqual(["0: 0 corrupt", "1: 0 corrupt", "2: 0 corrupt"]);
  });

  test("a corrupt WAL resets every group, including one whose records all follow the corruption", () => {
    const node = nodeWithGroups();
    node.disk.contents("wal/0000000001.seg").fill(0xff, 8_192, 8_256);
    node.start();
    expect(recoveredStates(node)).toEqual(["0: 0 corrupt", "1: 0 corrupt", "2: 0 corrupt"]);
  });
});
