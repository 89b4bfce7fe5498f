/** Tests building a data directory through a staging folder. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { DirectoryDraft } from "./directory-draft.ts";

let root = "";

beforeEach(() => {
  root = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-draft-"));
});

afterEach(() => {
  fs.rmSync(root, { recursive: true, force: true });
});

function fill(draft: DirectoryDraft): void {
  fs.mkdirSync(path.join(draft.path, "groups", "00000"), { recursive: true });
  fs.mkdirSync(path.join(draft.path, "wal"));
  fs.writeFileSync(path.join(draft.path, "node.meta"), "identity");
}

test("a draft has data and no identity until it is whole", () => {
  fs.mkdirSync(path.join(root, "lost+found"));
  const draft = new DirectoryDraft(root, "it is made anew");
  fill(draft);
  expect(fs.readdirSync(root)).toEqual(["groups", "lost+found", "restoring"]);
  draft.finish();
  expect(fs.readdirSync(root)).toEqual(["groups", "lost+found", "node.meta", "wal"]);
  expect(fs.readdirSync(path.join(root, "groups"))).toEqual(["00000"]);
});

test("a draft that was stopped anywhere is begun anew, and everything else is left alone", () => {
  fill(new DirectoryDraft(root, "it is made anew"));
  fs.renameSync(path.join(root, "restoring", "wal"), path.join(root, "wal"));
  const again = new DirectoryDraft(root, "it is made anew");
  expect(fs.readdirSync(root)).toEqual(["groups", "restoring"]);
  fill(again);
  again.finish();
  expect(() => new DirectoryDraft(root, "it is made anew")).toThrow(
    "is not empty: it is made anew",
  );
  expect(fs.readdirSync(root)).toEqual(["groups", "node.meta", "wal"]);
});

test("a lock that was being taken when the host went down is no data", () => {
  fs.writeFileSync(path.join(root, "draft-0b5c"), "");
  const draft = new DirectoryDraft(root, "it is made anew");
  fill(draft);
  draft.finish();
  expect(fs.readdirSync(root)).toEqual(["draft-0b5c", "groups", "node.meta", "wal"]);
});
