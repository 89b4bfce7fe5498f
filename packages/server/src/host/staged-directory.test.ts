/** Tests building a data directory through a staging folder. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { StagedDirectory } from "./staged-directory.ts";

let root = "";

beforeEach(() => {
  root = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-draft-"));
});

afterEach(() => {
  fs.rmSync(root, { recursive: true, force: true });
});

function fill(staged: StagedDirectory): void {
  fs.mkdirSync(path.join(staged.path, "groups", "00000"), { recursive: true });
  fs.mkdirSync(path.join(staged.path, "wal"));
  fs.writeFileSync(path.join(staged.path, "node.meta"), "identity");
}

test("a staged directory has no identity file until it is finished", () => {
  fs.mkdirSync(path.join(root, "lost+found"));
  const staged = new StagedDirectory(root, "a test needs it empty");
  fill(staged);
  expect(fs.readdirSync(root)).toEqual(["groups", "lost+found", "restoring"]);
  staged.finish();
  expect(fs.readdirSync(root)).toEqual(["groups", "lost+found", "node.meta", "wal"]);
  expect(fs.readdirSync(path.join(root, "groups"))).toEqual(["00000"]);
});

test("a directory that is also the home of the node's user counts as empty despite its compile cache", () => {
  fs.mkdirSync(path.join(root, ".cache", "kqueuey"), { recursive: true });
  const staged = new StagedDirectory(root, "a test needs it empty");
  fill(staged);
  staged.finish();
  expect(fs.readdirSync(root)).toEqual([".cache", "groups", "node.meta", "wal"]);
});

test("an interrupted attempt is discarded and restarted, but a complete directory is left untouched", () => {
  fill(new StagedDirectory(root, "a test needs it empty"));
  fs.renameSync(path.join(root, "restoring", "wal"), path.join(root, "wal"));
  const again = new StagedDirectory(root, "a test needs it empty");
  expect(fs.readdirSync(root)).toEqual(["groups", "restoring"]);
  fill(again);
  again.finish();
  expect(() => new StagedDirectory(root, "a test needs it empty")).toThrow(
    "is not empty: a test needs it empty",
  );
  expect(fs.readdirSync(root)).toEqual(["groups", "node.meta", "wal"]);
});

test("a lock file left half-acquired by a crash does not count as data", () => {
  fs.writeFileSync(path.join(root, "draft-0b5c"), "");
  const staged = new StagedDirectory(root, "a test needs it empty");
  fill(staged);
  staged.finish();
  expect(fs.readdirSync(root)).toEqual(["draft-0b5c", "groups", "node.meta", "wal"]);
});
