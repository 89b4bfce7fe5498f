/** Tests that a running node replaces the corrupt files that a restart needs after any read finds the corruption. */
import { must } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { backupOf, backupOfAllGroups, restartFromBackup } from "../harness/backups.ts";
import { CorruptibleCluster, SMALL_FILES } from "../harness/corruptible-cluster.ts";
import { NODE, SingleNode } from "../harness/file-corruption.ts";

vi.setConfig({ testTimeout: 60_000 });

function scrubOf({ cluster }: CorruptibleCluster) {
  return must(cluster.process(NODE)?.engine.scrub, "the scrub's statistics");
}

function expectRepaired(node: SingleNode): void {
  expect(scrubOf(node).corruptEntries).toBeGreaterThan(0);
  expect(scrubOf(node).unrepaired).toBeUndefined();
  expect(node.namesAfterCrash()).toEqual(node.names);
  expect(node.cluster.fatalExits).toEqual([]);
}

test.each([
  ["a page file's header", /pages-/, 9],
  ["a unit of a page file", /pages-/, -1],
  ["the manifest", /manifest$/, 30],
  ["the file current", /current$/, 9],
  ["node.meta", /^node\.meta$/, 4],
  ["the members file", /^members$/, 9],
  ["the clock anchor", /clock|anchor/, 9],
  ["a body segment's header", /bodies-/, 9],
  ["the first header of each WAL segment", /seg$/, 17],
  ["a directory of each WAL segment", /seg$/, 66],
])("a single node restarts with every message after the scrub has repaired %s", (_, files, at) => {
  const node = new SingleNode();
  expect(scrubOf(node).corruptEntries).toBe(0);
  node.corruptFiles(files, at);
  node.cluster.world.runFor(5_000);
  const found = scrubOf(node).corruptEntries;
  node.awaitScrub();
  expect(scrubOf(node).corruptEntries, "the next pass finds nothing").toBe(found);
  expectRepaired(node);
});

test.each(["missing", "truncated"])("the scrub writes %s metadata files again", (damage) => {
  const node = new SingleNode();
  const disk = node.cluster.disk(NODE);
  const matching = (pattern: RegExp) => disk.files().filter(({ path }) => pattern.test(path));
  const smallFiles = /(node\.meta|members|current)$|clock|anchor/;
  const before = matching(smallFiles);
  expect(before).toHaveLength(4);
  for (const pattern of [smallFiles, /manifest$/, /pages-/]) {
    for (const { path } of matching(pattern)) {
      if (damage === "missing") disk.unlink(path);
      else disk.cutFile(path, 7);
    }
    node.cluster.world.runFor(5_000);
  }
  expect(matching(smallFiles)).toEqual(expect.arrayContaining(before));
  expectRepaired(node);
});

test("the bodies of a deleted body segment are copied while the node still has the file open", () => {
  const node = new SingleNode();
  const disk = node.cluster.disk(NODE);
  for (const { path } of disk.files()) if (path.includes("bodies-")) disk.unlink(path);
  node.cluster.world.runUntil(() => scrubOf(node).corruptEntries > 0, 5_000);
  expect(scrubOf(node).unrepaired).toContain("is missing");
  node.cluster.world.runFor(15_000);
  expectRepaired(node);
});

test("a WAL segment with a corrupt header is compacted and freed", () => {
  const node = new SingleNode();
  const disk = node.cluster.disk(NODE);
  const offsetIn = (path: string): number => Buffer.from(disk.contents(path)).indexOf("<last>");
  const { path } = must(
    disk.files().find((file) => offsetIn(file.path) >= 0),
    "the segment",
  );
  disk.flipBit(path, Math.floor(offsetIn(path) / 4096) * 4096, 3);
  node.cluster.world.runFor(15_000);
  expect(disk.files().map((file) => file.path)).not.toContain(path);
  expectRepaired(node);
});

test("a single node restarts after the scrub has found a corrupt entry above the checkpoint", () => {
  const node = new SingleNode();
  node.corruptFraming(NODE, "last");
  node.cluster.world.runFor(5_000);
  expect(node.namesAfterCrash()).toEqual(expect.arrayContaining(node.names.slice(0, -1)));
});

test.each([
  ["one group", backupOf],
  ["all groups", backupOfAllGroups],
])("a backup of %s succeeds although it finds the checkpoint corrupt", (_, takeBackup) => {
  const node = new SingleNode({ scrub: undefined });
  node.corruptFiles(/pages-/, 9);
  const backup = takeBackup(node.cluster, NODE);
  expectRepaired(node);
  restartFromBackup(node.cluster, NODE, backup);
  expect(node.drain(1_000)).toEqual(node.names);
});

test("a checkpoint that finds corruption while it merges page files is followed by a full one", () => {
  const node = new SingleNode({ scrub: undefined });
  for (let round = 0; round < 40 && scrubOf(node).corruptEntries === 0; round++) {
    node.corruptFiles(/pages-/, round % 16);
    node.growLog(round);
  }
  node.cluster.world.runFor(3_000);
  expectRepaired(node);
});

test("a follower gets its snapshot although the leader's checkpoint is corrupt", () => {
  const fixture = new CorruptibleCluster(SMALL_FILES);
  const { cluster } = fixture;
  const follower = fixture.aFollower();
  cluster.crash(follower, "process");
  const names = fixture.sendCoveredBacklog();
  const leader = cluster.awaitLeader(10_000);
  const disk = cluster.disk(leader);
  for (const { path } of disk.files()) if (path.includes("pages-")) disk.flipBit(path, 9, 3);
  cluster.start(follower);
  fixture.makeLeader(follower);
  expect(cluster.process(leader)?.engine.scrub?.corruptEntries).toBe(1);
  expect([fixture.drain(1_000), cluster.fatalExits]).toEqual([names, []]);
});
