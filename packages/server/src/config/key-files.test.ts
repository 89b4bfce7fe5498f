/** Tests that both key files are read in the encodings and with the line endings that editors produce. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readAccessKeys } from "./access-keys.ts";
import { readSealingKeys } from "./sealing-keys.ts";

const [NEW, OLD] = ["n".repeat(44), "o".repeat(44)];
const folder = mkdtempSync(join(tmpdir(), "kqueuey-key-files-"));
afterAll(() => rmSync(folder, { recursive: true }));

function save(bytes: Uint8Array): string {
  const path = join(folder, "keys");
  writeFileSync(path, bytes);
  return path;
}

const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, "utf16le");

test.each<[string, (text: string) => Buffer]>([
  ["a byte-order mark", (text) => Buffer.from(`\ufeff${text}`)],
  ["CRLF line endings", (text) => Buffer.from(text.replaceAll("\n", "\r\n"))],
  ["CR line endings", (text) => Buffer.from(text.replaceAll("\n", "\r"))],
  ["UTF-16", (text) => utf16(text.replaceAll("\n", "\r\n"))],
  ["big-endian UTF-16", (text) => utf16(text).swap16()],
])("key files are read if they are saved with %s", (_how, encode) => {
  expect(readSealingKeys(save(encode(`# ours\n${NEW}\n${OLD}\n`)))).toEqual([NEW, OLD]);
  const keys = readAccessKeys(save(encode("# ours\nops: one\nshop: two\n")));
  expect([...keys.values()].map(({ secret }) => secret)).toEqual(["one", "two"]);
});

test("a sealing key that earlier versions derived from a file's raw bytes still decrypts", () => {
  expect(readSealingKeys(save(utf16(NEW)))).toEqual([NEW, utf16(NEW).toString()]);
  expect(readSealingKeys(save(Buffer.from(`${NEW}\r${OLD}`)))).toEqual([
    NEW,
    OLD,
    `${NEW}\r${OLD}`,
  ]);
  const binary = Buffer.from(`\x80\0${NEW}\r${OLD}`, "latin1");
  expect(readSealingKeys(save(binary))).toEqual([binary.toString()]);
});

test("a key file in UTF-16 without a byte-order mark is rejected for its encoding", () => {
  const path = save(Buffer.from(`${NEW}\n`, "utf16le"));
  for (const read of [readSealingKeys, readAccessKeys]) {
    expect(() => read(path)).toThrow("save the file as UTF-8");
  }
});
