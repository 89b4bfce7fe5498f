/** Tests how `npm run release -- archive` fails when the user's registry does not supply the pinned runtime. */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { runtimeFor } from "../../../scripts/release/node-runtime.ts";
import { freePorts } from "../harness/ports.ts";
import { ROOT } from "../install/installed.ts";
import { run } from "../tools/run.ts";

const { name, version } = runtimeFor(`${process.platform}-${process.arch}`);

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "kqueuey-registry-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Packs with a local registry and an empty cache, expects a failure that leaves no files, and returns the output. */
async function packAndFail(registry: RequestListener): Promise<string> {
  const [port] = await freePorts(1);
  const server = createServer(registry).listen(port, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const to = join(folder, "release");
  const env = {
    npm_config_registry: `http://127.0.0.1:${port}/`,
    npm_config_noproxy: "127.0.0.1",
    npm_config_cache: join(folder, "cache"),
    npm_config_update_notifier: "false",
  };
  const args = ["--import", "tsx", "scripts/release/main.ts", "archive", "--dirty", "--to", to];
  const { ok, output } = await run(process.execPath, args, { cwd: ROOT, env });
  expect(ok, output).toBe(false);
  expect(readdirSync(to)).toEqual([]);
  return output;
}

test("a runtime package with the pinned version but other contents is refused", async () => {
  mkdirSync(join(folder, "package"));
  writeFileSync(join(folder, "package/package.json"), JSON.stringify({ name, version }));
  await run("tar", ["-czf", "other.tgz", "package"], { cwd: folder });
  const output = await packAndFail(({ url, headers }, response) => {
    const dist = { tarball: `http://${headers.host}/other.tgz` };
    if (url === "/other.tgz") response.end(readFileSync(join(folder, "other.tgz")));
    else response.end(JSON.stringify({ name, versions: { [version]: { name, version, dist } } }));
  });
  expect(output).toContain(`the integrity check of ${name}@${version} failed`);
});

test("a registry without the runtime package is reported", async () => {
  const output = await packAndFail((_request, response) => response.writeHead(404).end());
  expect(output).toContain(`npm could not download ${name}@${version}`);
});

test("a platform without a pinned runtime is refused with the list of platforms", () => {
  expect(() => runtimeFor("win32-x64")).toThrow(
    /win32-x64; give "npm run release" one of linux-x64, /,
  );
});
