/** Tests the cleanup of member records after a restore. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { memorySettings } from "../broker/settings/cluster-settings.ts";
import { createLogger } from "../observe/log.ts";
import { clearRestoredMemberRecords, markRestored } from "./after-restore.ts";

const logger = createLogger({ level: "silent", format: "json", fields: {} });

let directory = "";
beforeEach(() => {
  directory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-restored-"));
  onTestFinished(() => fs.rmSync(directory, { recursive: true, force: true }));
  markRestored(directory);
});

test("a restored node deletes the backup's member records and keeps those written later", async () => {
  const settings = memorySettings();
  for (const name of ["drained/2", "leaving/1", "removed/3", "keys/one"])
    await settings.put(name, "yes");
  let hasLeader = false;
  const cleared = clearRestoredMemberRecords({
    directory,
    settings: {
      ...settings,
      delete: (name) => (hasLeader ? settings.delete(name) : Promise.reject(new Error("nobody"))),
    },
    logger,
    isLoaded: () => true,
    isStopping: () => false,
  });
  await settings.put("drained/1", "yes");
  hasLeader = true;
  await cleared;
  expect(settings.list("").map(({ name }) => name)).toEqual(["drained/1", "keys/one"]);
  expect(fs.readdirSync(directory)).toEqual([]);
});

test("a restored node that starts late keeps the records that it receives about the new nodes", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const settings = memorySettings();
  await settings.put("drained/2", "yes");
  let isLoaded = false;
  const cleared = clearRestoredMemberRecords({
    directory,
    settings,
    logger,
    isLoaded: () => isLoaded,
    isStopping: () => false,
  });
  isLoaded = true;
  await vi.advanceTimersByTimeAsync(50);
  await settings.put("drained/1", "yes");
  await vi.advanceTimersByTimeAsync(5_000);
  await cleared;
  expect(settings.list("").map(({ name }) => name)).toEqual(["drained/1"]);
});
