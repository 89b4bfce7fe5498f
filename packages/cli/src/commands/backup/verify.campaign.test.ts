/** Tests that `kqueuey verify` and `kqueuey recover` can be interrupted. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { backUpTo } from "@kqueuey/server";
import { expect, onTestFinished, test } from "vitest";
import { FolderStore } from "../../backups/folder-store.ts";
import { setUp } from "../../testing/command-line.ts";

const BACKUP_FILE = fileURLToPath(
  new URL("../../../../server/testdata/backup-version-1.kq", import.meta.url),
);

function newFolder(): string {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-verify-"));
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  return folder;
}

async function newRepository(): Promise<string> {
  const folder = newFolder();
  await backUpTo(new FolderStore(folder), {
    clusterId: "dev",
    withSource: (run) => run({ node: 1, source: fs.createReadStream(BACKUP_FILE) }),
    signal: new AbortController().signal,
    progress: () => undefined,
  });
  return folder;
}

async function newDirectory(): Promise<string> {
  const directory = newFolder();
  fs.mkdirSync(path.join(directory, "wal"));
  return directory;
}

test.each([
  ["verify", "a backup file", async () => BACKUP_FILE],
  ["verify", "a repository", newRepository],
  ["verify", "a data directory", newDirectory],
  ["recover", "a data directory", newDirectory],
])("%s of %s exits with 130 on Ctrl-C", async (command, _, make) => {
  const t = setUp();
  const location = await make();
  t.stop.abort("SIGINT");
  expect(await t.run(command, location)).toEqual({ code: 130, out: "", err: "" });
});
