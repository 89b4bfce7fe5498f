/** Tests the fingerprints of lines, which position files and deduplication keys store. */
import { expect, test } from "vitest";
import { parseMessageLine } from "../args/input/message-line.ts";
import { fingerprintOf } from "./line-keys.ts";

test("a line keeps the fingerprint that release 1.3.0 gave it, so a resumed move repeats nothing", () => {
  const line = parseMessageLine('{"body":"a","groupId":"g","key":"k","priority":"high"}');
  expect(fingerprintOf(line)).toBe(111_458_454_311_054);
});
