/** Tests reporting and parsing node information. */
import { expect, test, vi } from "vitest";
import { readAbout, SelfPortrait } from "./node-info.ts";

test("a node tells the room on its disk, and others read it", async () => {
  const portrait = new SelfPortrait("/", () => ({ version: "1.2.3" }));
  expect(readAbout(portrait.text()).version).toBe("1.2.3");
  await vi.waitFor(() => expect(readAbout(portrait.text()).diskBytes).toBeGreaterThan(0));
  const { diskFreeBytes = -1, diskBytes = 0 } = readAbout(portrait.text());
  expect(diskFreeBytes).toBeGreaterThanOrEqual(0);
  expect(diskFreeBytes).toBeLessThanOrEqual(diskBytes);
});

test("what makes no sense is as if it had not been said", () => {
  const nothing = {
    version: undefined,
    diskFreeBytes: undefined,
    diskBytes: undefined,
    certificateEndsAtMs: undefined,
  };
  for (const text of ["", "{", "null", "7", '{"version":1,"diskBytes":-1,"diskFreeBytes":"9"}']) {
    expect(readAbout(text), text).toEqual(nothing);
  }
});
