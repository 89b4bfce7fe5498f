/** Tests reporting and parsing node information. */
import { expect, test } from "vitest";
import { NodeInfoReporter, parseNodeInfo } from "./node-info.ts";

test("a node's report includes its version and disk space", async () => {
  const reporter = new NodeInfoReporter("/", () => ({ version: "1.2.3" }));
  expect(parseNodeInfo(reporter.text()).version).toBe("1.2.3");
  await expect.poll(() => parseNodeInfo(reporter.text()).diskBytes).toBeGreaterThan(0);
  const { diskFreeBytes = -1, diskBytes = 0 } = parseNodeInfo(reporter.text());
  expect(diskFreeBytes).toBeGreaterThanOrEqual(0);
  expect(diskFreeBytes).toBeLessThanOrEqual(diskBytes);
});

test("malformed reports and invalid fields are ignored", () => {
  const nothing = {
    version: undefined,
    diskFreeBytes: undefined,
    diskBytes: undefined,
    certificateEndsAtMs: undefined,
  };
  for (const text of ["", "{", "null", "7", '{"version":1,"diskBytes":-1,"diskFreeBytes":"9"}']) {
    expect(parseNodeInfo(text), text).toEqual(nothing);
  }
});
