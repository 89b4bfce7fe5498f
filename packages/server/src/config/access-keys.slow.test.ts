/** Tests the parsing and validation of the access keys file. */
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, test, vi } from "vitest";
import { parseAccessKeys, readAccessKeys } from "./access-keys.ts";
import { loadConfig } from "./load.ts";
import { printConfig } from "./print.ts";

describe("access keys", () => {
  test("keys are read one per line, and a secret of digits stays a string", () => {
    const parsed = parseAccessKeys("# ours\nAKIDEXAMPLE: wJal/K7+bPx\nAKID2: 007\n");
    expect(parsed).toEqual({
      ok: true,
      value: new Map([
        ["AKIDEXAMPLE", { secret: "wJal/K7+bPx", allow: undefined }],
        ["AKID2", { secret: "007", allow: undefined }],
      ]),
    });
  });

  test("a key can be restricted to a list of rights", () => {
    const text =
      "worker:\n  secret: s\n  allow: [receive:orders-*, send:done]\nboss: { secret: t, allow: all }";
    expect(parseAccessKeys(text)).toEqual({
      ok: true,
      value: new Map([
        ["worker", { secret: "s", allow: ["receive:orders-*", "send:done"] }],
        ["boss", { secret: "t", allow: ["all"] }],
      ]),
    });
  });

  test.each([
    ["", "must contain one access key per line"],
    ["- a", "must contain one access key per line"],
    ["just words", "must contain one access key per line"],
    ["a: b: c", "is not valid YAML"],
    ["AKID: x\nAKID: y", "is not valid YAML: line 2 repeats a name"],
    ["AKID:\n\tsecret: x", "line 2 is indented with a tab"],
    ["AKID:\u00a0x", "must contain one access key per line"],
    ["AKID: x\nOTHER:\u00a0y\n", "is not valid YAML: line 2"],
    ["AKID:\n\u00a0\u00a0secret: x", "needs a secret"],
    ["AKID: x\n---\nOTHER: y", "line 2 starts a second document"],
    ["ab: secret", 'has the id "ab"'],
    [`${"x".repeat(129)}: secret`, "has the id"],
    ["AK ID: secret", 'has the id "AK ID"'],
    ["AKID:", "needs a secret of 1 to 256 visible characters for AKID"],
    ["AKID: with space", "needs a secret"],
    [`AKID: ${"x".repeat(257)}`, "needs a secret"],
    ["AKID: [a]", "needs a secret"],
    ["AKID: { allow: all }", "needs a secret"],
    [
      "AKID: { secret: s, rights: all }",
      'has the unknown field "rights" for AKID; the valid fields are secret and allow',
    ],
    ["AKID: { secret: s, allow: [] }", "invalid rights for AKID: a key needs at least one right"],
    [
      "AKID: { secret: s, allow: [read:x] }",
      '"read:x" is not a valid right; a right is an action (send',
    ],
    ["AKID: { secret: s, allow: [[all]] }", "allow must be a list of rights"],
  ])("the keys file %j is rejected with: %s", (text, problem) => {
    expect(parseAccessKeys(text)).toEqual({
      ok: false,
      problem: expect.stringContaining(problem),
    });
  });

  test.each([
    "AKID: hush hush",
    "AKID: !hush",
    "AKID: *hush",
    "AKID: &hush",
    "AKID: @hush",
    'AKID: "hush',
    "{ AKID:hush }",
    "AKID: { secret: a,hush }",
    "AKID: { [hush]: a }",
  ])("the secret in the invalid file %j appears in no error or warning", (text) => {
    const warn = vi.spyOn(process, "emitWarning");
    const parsed = parseAccessKeys(text);
    expect(parsed.ok).toBe(false);
    expect(JSON.stringify(parsed)).not.toContain("hush");
    expect(warn).not.toHaveBeenCalled();
    warn.mockRestore();
  });

  test("ids and secrets of the minimum and maximum length are accepted", () => {
    const text = `${"x".repeat(128)}: ${"y".repeat(256)}\nabc: z\n`;
    expect(parseAccessKeys(text)).toMatchObject({ ok: true });
  });

  test("a file may have at most 1,000 keys", () => {
    const lines = (count: number): string =>
      Array.from({ length: count }, (_, at) => `AKID${at}: s`).join("\n");
    expect(parseAccessKeys(lines(1_000)).ok).toBe(true);
    expect(parseAccessKeys(lines(1_001)).ok).toBe(false);
  });

  test("a missing or invalid keys file is reported with its path", () => {
    const read = (text: string) => () => readAccessKeys("keys.yaml", () => text);
    expect(() => readAccessKeys("no/such/keys.yaml")).toThrow(KQueueyError);
    expect(read("7")).toThrow("accessKeysFile keys.yaml must contain one access key per line");
    expect(read("AKID: s")()).toEqual(new Map([["AKID", { secret: "s", allow: undefined }]]));
  });

  test("the printed configuration names the keys file but shows no secret", () => {
    const flags = { auth: "all", accessKeysFile: "keys.yaml", sqsAccount: "012345678901" };
    const readFile = (path: string): string =>
      path === "keys.yaml" ? "AKID: hush" : printConfig(loaded);
    const loaded = loadConfig({ flags, env: {}, readFile });
    const text = printConfig(loaded);
    expect(text).toContain("accessKeysFile: keys.yaml");
    expect(text).not.toContain("hush");
    const again = loadConfig({ flags: { config: "k.yaml" }, env: {}, readFile });
    expect(again.config).toEqual(loaded.config);
  });
});
