/** Tests the bounded archive of the fates of removed partitions. */
import { expect, test } from "vitest";
import { ARCHIVED_RUNS_MAX, archiveFates, decodeFates, encodeFates } from "./fates.ts";

test("an archive that has to drop an expiry no longer rules out that a message has expired", () => {
  const runs = (length: number) =>
    Array.from({ length }, (_, i) => ({ origin: i + 1, first: 2 ** 40, last: 2 ** 40 + i }));
  const full = {
    ...decodeFates(),
    arrived: [{ origin: 1, first: 2, last: 2_004, step: 1_001 }],
    sent: runs(1),
    expired: runs(ARCHIVED_RUNS_MAX - 2),
  };
  const archive = archiveFates(undefined, encodeFates(full));
  expect(decodeFates(archive)).toEqual(full);
  const added = { ...decodeFates(), ttlExpired: runs(1) };
  expect(decodeFates(archiveFates(archive, encodeFates(added)))).toEqual({
    ...added,
    expired: full.expired.slice(1),
  });
});
