/** Tests the encryption of access key secrets and the parsing of the sealing key file. */
import { describe, expect, test } from "vitest";
import { parseSealingKeys } from "../config/sealing-key-syntax.ts";
import { readSealingKeys } from "../config/sealing-keys.ts";
import { nodeHost } from "./node-host.ts";
import { SealingKey } from "./sealing-key.ts";

const TEXT = "a-sealing-key-of-thirty-two-chars";

describe("sealing keys", () => {
  const key = new SealingKey(TEXT);

  test("a secret decrypts only with the same sealing key and for the same access key", () => {
    const sealed = key.encrypt("hush", "shop", nodeHost);
    expect(sealed).not.toContain("hush");
    expect(new SealingKey(TEXT).decrypt(sealed, "shop")).toBe("hush");
    expect(key.decrypt(sealed, "worker")).toBeUndefined();
    expect(new SealingKey(`${TEXT}!`).decrypt(sealed, "shop")).toBeUndefined();
    expect(key.encrypt("hush", "shop", nodeHost)).not.toBe(sealed);
  });

  test("a modified or truncated ciphertext does not decrypt", () => {
    const sealed = key.encrypt("hush", "shop", nodeHost);
    const [name, encoded = ""] = sealed.split(".");
    const bytes = Buffer.from(encoded, "base64");
    bytes[15] = (bytes[15] ?? 0) ^ 1;
    const wrong = [`${name}.${bytes.toString("base64")}`, sealed.slice(0, 20), `${name}.`, ""];
    for (const text of wrong) expect(key.decrypt(text, "shop")).toBeUndefined();
  });

  test("the sealing key file has one sufficiently long key per line, and errors never reveal a key", () => {
    expect(parseSealingKeys(`# new\n${TEXT}\n\n${TEXT}-old\r\n`, "f")).toEqual([
      TEXT,
      `${TEXT}-old`,
    ]);
    expect(() => parseSealingKeys("\n", "f")).toThrow("f contains no sealing key");
    expect(() => parseSealingKeys(`${TEXT}\nshort`, "f")).toThrow(
      /number 2 is too short: a key must have at least 32/,
    );
    expect(() => parseSealingKeys("hush", "f")).not.toThrow("hush");
    expect(() => readSealingKeys("no/such/file")).toThrow(
      "sealingKeyFile no/such/file could not be read",
    );
    expect(readSealingKeys(undefined)).toEqual([]);
  });
});
