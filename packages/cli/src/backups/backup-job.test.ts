/** Tests how an automatic backup recognises a missing mount. The temporary folder is on the node's own disk. */
import { createReadStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type BackupJob, backUpTo, listBackups } from "@kqueuey/server";
import { expect, onTestFinished, test } from "vitest";
import { runBackupJob } from "./backup-job.ts";
import { FolderStore } from "./folder-store.ts";

const BACKUP_FILE = new URL("../../../server/testdata/backup-version-1.kq", import.meta.url);
const DEPS = {
  signal: new AbortController().signal,
  openStream: () => createReadStream(BACKUP_FILE),
  onProgress: () => undefined,
};

async function folderWithBackup() {
  const location = mkdtempSync(join(tmpdir(), "kqueuey-job-"));
  onTestFinished(() => rmSync(location, { recursive: true }));
  const store = new FolderStore(location);
  const summary = await backUpTo(store, {
    clusterId: "prod",
    withSource: (take) => take({ node: 1, source: DEPS.openStream() }),
    signal: DEPS.signal,
    progress: DEPS.onProgress,
  });
  const job = {
    location,
    retain: { count: 9 },
    identity: "i",
    nodeId: 1,
    storageDirectory: location,
  };
  const run = (task: BackupJob["task"], recordedAtMs: number, clusterId = "prod") =>
    runBackupJob({ ...job, task, recordedAtMs, clusterId }, DEPS);
  return { store, summary, madeAtMs: Date.parse(summary.madeAt), run };
}

test("a local folder receives a backup only if it holds the last recorded one", async () => {
  const { store, madeAtMs, run } = await folderWithBackup();
  await expect(run("take", madeAtMs + 1)).rejects.toThrow("own disk and lacks the last backup");
  expect(await listBackups(store)).toHaveLength(1);
  await run("take", madeAtMs);
  expect(await listBackups(store)).toHaveLength(2);
});

test("a search accepts the recorded backup or a later one, but not an earlier one or another cluster's", async () => {
  const { summary, madeAtMs, run } = await folderWithBackup();
  expect(await run("find", madeAtMs)).toEqual({ summary });
  expect(await run("find", madeAtMs - 1)).toEqual({ summary });
  await expect(run("find", madeAtMs + 1)).rejects.toThrow("lacks the last backup");
  await expect(run("find", madeAtMs, "other")).rejects.toThrow("lacks the last backup");
});
