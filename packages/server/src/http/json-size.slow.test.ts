/** Tests that JSON bodies which would be far larger in memory than on the wire are detected before parsing. */
import { encodeUtf8 } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { hasTooManyValues } from "./json-size.ts";

const MIB = 1_048_576;

describe("hasTooManyValues", () => {
  test.each([
    ["nested lists", "[".repeat(MIB)],
    ["members of one object", `{${'"name":{"a":1},'.repeat(10_000)}"a":1}`],
    ["bytes in a member's name", `{"${"a".repeat(MIB)}":1}`],
    ["bytes in several long names", `[${`{"${"a".repeat(17_000)}":1},`.repeat(20)}0]`],
    ["bytes in all names", `[${`{"${"a".repeat(1_000)}":1},`.repeat(5_000)}0]`],
    ["digits", `[${"1".repeat(2 * MIB)}]`],
    ["closing braces", "}".repeat(2 * MIB)],
    ["nested objects", '{"a":'.repeat(MIB)],
    ["empty objects", `[${"{},".repeat(MIB)}{}]`],
    ["members", `{${'"":0,'.repeat(MIB)}"":0}`],
    ["values after a string with escaped quotes", `["\\"\\\\"${",0".repeat(MIB)}]`],
  ])("a mebibyte-scale body of %s has too many values", (_what, json) => {
    expect(hasTooManyValues(encodeUtf8(json))).toBe(true);
  });

  test.each([
    ["a string of commas and brackets", JSON.stringify({ MessageBody: "[{,".repeat(MIB) })],
    ["a string of quotes", JSON.stringify({ MessageBody: '"'.repeat(MIB) })],
    ["a string of backslashes", JSON.stringify({ MessageBody: "\\".repeat(MIB) })],
    ["a list of the longest attribute names", `[${`{"${"a".repeat(256)}":1},`.repeat(10_000)}0]`],
    ["white space", `{${" ".repeat(2 * MIB)}}`],
    ["an unterminated string", `"${"[".repeat(MIB)}`],
    ["a string that ends in an escape", `"${"[".repeat(MIB)}\\`],
    ["a list just within the value limit", `[${"0,".repeat(99_998)}0]`],
  ])("%s does not have too many values", (_what, json) => {
    expect(hasTooManyValues(encodeUtf8(json))).toBe(false);
  });

  test("a list just over the value limit has too many values", () => {
    expect(hasTooManyValues(encodeUtf8(`[${"0,".repeat(100_000)}0]`))).toBe(true);
  });

  test("a body of up to 64 KiB is not scanned", () => {
    expect(hasTooManyValues(encodeUtf8("[".repeat(65_536)))).toBe(false);
  });
});
