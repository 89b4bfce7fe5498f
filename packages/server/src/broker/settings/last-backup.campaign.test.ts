/** Tests the cluster's record of its most recent backup. */
import { expect, test } from "vitest";
import { memorySettings } from "./cluster-settings.ts";
import { lastBackup, recordBackup } from "./last-backup.ts";

const queryOf = (place: string, madeAtMs: string) => new URLSearchParams({ place, madeAtMs });

test("the cluster records the newest reported backup", async () => {
  const settings = memorySettings();
  expect(lastBackup(settings)).toBeUndefined();
  await recordBackup(settings, queryOf("/mnt/our backups", "1700000000000"), Date.now());
  await recordBackup(settings, queryOf("/tmp/late.kq", "1600000000000"), Date.now());
  expect(lastBackup(settings)).toEqual({ place: "/mnt/our backups", madeAtMs: 1_700_000_000_000 });
});

test("a recorded backup with a future timestamp is replaced by the next one", async () => {
  const settings = memorySettings();
  await recordBackup(settings, queryOf("/mnt/ahead", String(Date.UTC(9999, 0))), Date.now());
  await recordBackup(settings, queryOf("/mnt/next", "1700000000000"), Date.now());
  expect(lastBackup(settings)?.place).toBe("/mnt/next");
});

test("a report with an invalid location or time is rejected with an explanation", async () => {
  const settings = memorySettings();
  for (const [place, time, why] of [
    ["", "1", "place must name"],
    ["a\nb", "1", "place must name"],
    ["x".repeat(501), "1", "place must name"],
    ["a", "", 'madeAtMs is ""'],
    ["a", "soon", 'madeAtMs is "soon"'],
  ] as const) {
    await expect(recordBackup(settings, queryOf(place, time), Date.now())).rejects.toThrow(why);
  }
  expect(lastBackup(settings)).toBeUndefined();
});
