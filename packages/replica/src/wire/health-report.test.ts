/** Tests that the decoder of health reports rejects malformed bytes. */
import { ByteReader } from "@kqueuey/base";
import { expect, test } from "vitest";
import { readHealthReport } from "./health-report.ts";

test.each([
  ["no bytes", []],
  ["an unknown load", [3, 0, 0]],
  ["a missing node", [0, 2, 0, 1, 0]],
  ["node 0", [0, 1, 0, 0, 0]],
  ["a trailing byte", [0, 0, 0, 0]],
])("a health report with %s is malformed", (_, bytes) => {
  expect(readHealthReport(new ByteReader(new Uint8Array(bytes)))).toBeUndefined();
});
