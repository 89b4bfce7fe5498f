/** Tests the encryption of access key secrets and the parsing of the sealing key file. */
import { describe, expect, test } from "vitest";
import { readSealingKeys } from "../config/sealing-keys.ts";
import { parseSealingKeys, SealingKey } from "./sealing.ts";

const TEXT = "a-sealing-key-of-thirty-two-chars";

describe("a sealing key", () => {
  const key = new SealingKey(TEXT);

  test("opens what it sealed, for what it sealed it for", () => {
    const sealed = key.seal("hush", "shop");
    expect(sealed).not.toContain("hush");
    expect(new SealingKey(TEXT).open(sealed, "shop")).toBe("hush");
    expect(key.open(sealed, "worker")).toBeUndefined();
    expect(new SealingKey(`${TEXT}!`).open(sealed, "shop")).toBeUndefined();
    expect(key.seal("hush", "shop")).not.toBe(sealed);
  });

  test("opens nothing that was changed or cut", () => {
    const sealed = key.seal("hush", "shop");
    const [name, encoded = ""] = sealed.split(".");
    const bytes = Buffer.from(encoded, "base64");
    bytes[15] = (bytes[15] ?? 0) ^ 1;
    const wrong = [`${name}.${bytes.toString("base64")}`, sealed.slice(0, 20), `${name}.`, ""];
    for (const text of wrong) expect(key.open(text, "shop")).toBeUndefined();
  });

  test("stands on a line of its own, long enough, and is never shown", () => {
    expect(
      parseSealingKeys(`# new\n${TEXT}\n\n${TEXT}-old\r\n`, "f").map(({ name }) => name),
    ).toEqual([key.name, new SealingKey(`${TEXT}-old`).name]);
    expect(() => parseSealingKeys("\n", "f")).toThrow("f has no sealing key");
    expect(() => parseSealingKeys(`${TEXT}\nshort`, "f")).toThrow(
      /too short, the 2\. one: it must have 32/,
    );
    expect(() => parseSealingKeys("hush", "f")).not.toThrow("hush");
    expect(() => readSealingKeys("no/such/file")).toThrow(
      "sealingKeyFile no/such/file could not be read",
    );
    expect(readSealingKeys(undefined)).toEqual([]);
  });
});
