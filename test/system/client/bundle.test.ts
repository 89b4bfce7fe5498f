/** Tests that importing the bundled client does no work that only some programs need. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { bundleLibrary } from "../../../scripts/release/bundle-library.ts";

const folder = mkdtempSync(join(tmpdir(), "kqueuey-bundle-"));
const read = (name: string): string => readFileSync(join(folder, name), "utf8");

beforeAll(async () => {
  await bundleLibrary({ index: "packages/client/dist/index.js" }, folder);
  writeFileSync(join(folder, "package.json"), '{"type":"module"}');
}, 120_000);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Imports a file in a new process, and returns what the process prints afterwards. */
function afterImporting(name: string, print: string): string {
  const code = `await import("./${name}"); console.log(${print});`;
  const args = ["--input-type=module", "--eval", code];
  return execFileSync(process.execPath, args, { cwd: folder, encoding: "utf8" }).trim();
}

// V8 keeps the source in memory, and one character beyond Latin-1 makes it store the whole file as UTF-16.
test.each(["index.js", "index.cjs"])("%s has only ASCII characters", (name) => {
  const lines = read(name).split("\n");
  expect(lines.filter((line) => Buffer.byteLength(line) !== line.length)).toEqual([]);
});

test.each(["index.js", "index.cjs"])("importing %s does not load fetch or HTTP/2", (name) => {
  const loaded = afterImporting(name, "process.moduleLoadList.join()");
  expect(loaded).toContain("NativeModule https");
  expect(loaded).not.toMatch(/undici|http2/);
});

test("importing the client parses no protobuf schema", () => {
  const parser = /^function addFile\(.*\{$/m;
  expect(read("index.js")).toMatch(parser);
  const counting = "$& globalThis.schemas = (globalThis.schemas ?? 0) + 1;";
  writeFileSync(join(folder, "counting.js"), read("index.js").replace(parser, counting));
  expect(afterImporting("counting.js", "globalThis.schemas ?? 0")).toBe("0");
});
