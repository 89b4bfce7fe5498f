/** Tests the bounded archive of the fates of removed partitions. */

import { expect, test } from "vitest";
import { ARCHIVED_RANGES_MAX, archiveFates, decodeFates, encodeFates } from "./fates.ts";

test("an archive that has to drop an expiry no longer rules out that a message has expired", () => {
  const ranges = (length: number) =>
    Array.from({ length }, (_, i) => ({ origin: i + 1, first: 2 ** 40, last: 2 ** 40 + i }));
  const full = {
    ...decodeFates(),
    arrived: [{ origin: 1, first: 2, last: 2_004, step: 1_001 }],
    sent: ranges(1),
    expired: ranges(ARCHIVED_RANGES_MAX - 2),
  };
  const archive = archiveFates(undefined, encodeFates(full));
  expect(decodeFates(archive)).toEqual(full);
  const added = { ...decodeFates(), ttlExpired: ranges(1) };
  expect(decodeFates(archiveFates(archive, encodeFates(added)))).toEqual({
    ...added,
    expired: full.expired.slice(1),
  });
});
