/** Tests the warnings and the advice of `kqueuey restore`. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { backUpTo, listBackups } from "@kqueuey/server";
import { expect, onTestFinished, test } from "vitest";
import { FolderStore } from "../../backups/folder-store.ts";
import { shellWord } from "../../render/shell-word.ts";
import { runCommand } from "../../testing/command-line.ts";

const BACKUP_FILE = fileURLToPath(
  new URL("../../../../server/testdata/backup-version-1.kq", import.meta.url),
);

function newFolder(): string {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-restore-"));
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  return folder;
}

async function restore(...args: readonly string[]): Promise<string> {
  const { code, out } = await runCommand(["restore", ...args, "--storage-directory", newFolder()]);
  expect(code).toBe(0);
  return out;
}

function save(store: FolderStore, clusterId: string) {
  return backUpTo(store, {
    clusterId,
    withSource: (run) => run({ node: 1, source: fs.createReadStream(BACKUP_FILE) }),
    signal: new AbortController().signal,
    progress: () => undefined,
  });
}

test("restore warns that keys which were revoked after the backup work again", async () => {
  expect(await restore(BACKUP_FILE)).toMatch(/warning: .*revoked.*kqueuey key list/);
});

test("restore reports an ambiguous --at and names the backup to use on the other nodes", async () => {
  const repository = newFolder();
  const store = new FolderStore(repository);
  for (let count = 0; count < 2; count++) await save(store, "dev");
  const out = await restore(repository, "--at", "20");
  expect(out).toContain("--at 20 is ambiguous: it matches 2 backups");
  const id = /other nodes with --at (\S+)/.exec(out)?.[1] ?? "";
  expect((await listBackups(store)).map((backup) => backup.id)).toContain(id);
  expect(await restore(repository, "--at", id)).not.toContain("--at");
});

test("restore prints one complete command for each cluster in the repository", async () => {
  const store = new FolderStore(path.join(newFolder(), "our backups"));
  const backups = [await save(store, "first"), await save(store, "second")];
  const directory = newFolder();
  const { code, err } = await runCommand([
    "restore",
    store.where,
    "--storage-directory",
    directory,
    "--at",
    "20",
  ]);
  expect(code).toBe(2);
  for (const { id } of backups) {
    expect(err.split("\n")).toContain(
      `  kqueuey restore ${shellWord(store.where)} --at ${id} --storage-directory ${shellWord(directory)}`,
    );
  }
});
