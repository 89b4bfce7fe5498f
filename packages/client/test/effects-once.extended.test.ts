/** Runs the handlers of docs/guides/effects-once.md against a real PostgreSQL server, if one is installed. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import * as library from "../src/index.ts";
import { startTestCluster } from "../src/testing/index.ts";
import { runSnippet } from "./run-snippet.ts";

const POSTGRES_ROOT = "/usr/lib/postgresql";
const versions = existsSync(POSTGRES_ROOT) ? readdirSync(POSTGRES_ROOT) : [];
const programs = versions.map((version) => join(POSTGRES_ROOT, version, "bin")).at(-1);

interface Pool {
  query(text: string, values?: readonly unknown[]): Promise<{ readonly rows: unknown[] }>;
  end(): Promise<void>;
}

/** Loads the `pg` driver, which is installed as a dependency of the command-line program. */
function loadDriver(): { readonly Pool: new () => Pool } {
  return createRequire(new URL("../../cli/package.json", import.meta.url))("pg");
}

/** Starts a server on a Unix socket in `folder`, and points the driver at it through environment variables. */
async function startPostgres(folder: string): Promise<void> {
  // PostgreSQL does not run as root.
  const idOf = (flag: string) => Number(execFileSync("id", [flag, "postgres"]));
  const identity = process.getuid?.() === 0 ? { uid: idOf("-u"), gid: idOf("-g") } : {};
  if (identity.uid !== undefined) chownSync(folder, identity.uid, identity.gid);
  const data = join(folder, "data");
  const options = { ...identity, cwd: folder };
  const make = ["--pgdata", data, "--auth", "trust", "--username", "postgres", "--no-sync"];
  execFileSync(join(programs ?? "", "initdb"), make, { ...options, stdio: "ignore" });
  const flags = ["-D", data, "-k", folder, "-c", "listen_addresses=", "-c", "fsync=off"];
  const server = spawn(join(programs ?? "", "postgres"), flags, options);
  onTestFinished(async () => {
    const ended = once(server, "exit");
    server.kill("SIGQUIT");
    await ended;
    rmSync(folder, { recursive: true });
  });
  for await (const chunk of server.stderr) {
    if (String(chunk).includes("ready to accept connections")) break;
  }
  vi.stubEnv("PGHOST", folder);
  vi.stubEnv("PGUSER", "postgres");
  onTestFinished(() => void vi.unstubAllEnvs());
}

test("the guide's handlers insert a row only once and reject a write with a stale fencing token", async ({
  skip,
}) => {
  if (programs === undefined) skip("PostgreSQL is not installed");
  await startPostgres(mkdtempSync(join(tmpdir(), "kqueuey-pg-")));
  const pools: Pool[] = [];
  const { Pool: DriverPool } = loadDriver();
  class TrackedPool extends DriverPool {
    constructor() {
      super();
      pools.push(this);
    }
  }
  const database = new TrackedPool();
  const kq = await startTestCluster();
  const client = kq.client();
  onTestFinished(async () => {
    await kq.stop();
    await Promise.all(pools.map((pool) => pool.end()));
  });

  const page = new URL("../../../docs/guides/effects-once.md", import.meta.url);
  const blocks = readFileSync(page, "utf8").matchAll(/^```js\n([\s\S]*?)^```$/gm);
  for (const queue of ["payments", "stock"]) await client.createQueue(queue);
  await client.queue("payments").send({ data: { account: 7, cents: 100 } });
  const [held] = await client.queue("payments").receive({ visibilityTimeoutMs: 1_000 });
  for (const [, code = ""] of blocks) {
    await runSnippet(code, {
      pg: { Pool: TrackedPool },
      "@kqueuey/client": { ...library, createClient: () => kq.client() },
    });
  }
  const done = async (queue: string): Promise<void> => {
    for (;;) {
      const { available, inFlight } = await client.describeQueue(queue);
      if (available + inFlight === 0) return;
      await setImmediate();
    }
  };

  // Simulate a worker that died after its insert but before its acknowledgement.
  await database.query("INSERT INTO payments VALUES ($1, 7, 100)", [held?.id]);
  await kq.advance("1s");
  await done("payments");
  const { rows } = await database.query("SELECT account, cents FROM payments");
  expect(rows).toEqual([{ account: 7, cents: 100 }]);

  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
  onTestFinished(() => log.mockRestore());
  await client.queue("stock").send({ data: { item: "tea", level: 5 } });
  await done("stock");
  await database.query("UPDATE stock SET level = 4, token = 1000");
  await client.queue("stock").send({ data: { item: "tea", level: 6 } });
  await done("stock");
  expect((await database.query("SELECT level FROM stock")).rows).toEqual([{ level: 4 }]);
  expect(log).toHaveBeenCalledWith("a newer delivery has already written this item");
});
