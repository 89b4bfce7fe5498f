/** Tests `--declare` and `kqueuey apply` with real nodes. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePortBase } from "../harness/ports.ts";
import { until } from "../harness/until.ts";

const SECRET = "0123456789abcdef0123456789abcdef01234567";
const FILE = `queues:
  orders:
    visibilityTimeout: 2m
    deadLetter: { queue: orders-failed }
    attempts: 3
    limit: { rate: 10/s }
    schedules:
      nightly: { cron: "0 3 * * *", timeZone: Europe/Berlin }
  orders-failed:
  clicks: { partitions: 2 }
topics:
  shop: { subscriptions: { clicks: { filter: { type: [click] } } } }
`;

test("secured nodes that start at once create the declared queues before they are ready, and a restart does not undo an apply", async () => {
  const flags = ["--auth", "all", "--access-keys-file", "keys.yaml", "--declare", "queues.yaml"];
  const cluster = await prepareCluster({ flags });
  const { folder } = cluster;
  writeFileSync(join(folder, "keys.yaml"), `admin: ${SECRET}\n`, { mode: 0o600 });
  writeFileSync(join(folder, "queues.yaml"), FILE);
  writeFileSync(join(folder, "new.yaml"), FILE.replace("2m", "5m").replace("0 3", "0 4"));
  const run = async (...args: string[]): Promise<string> => {
    const env = { KQUEUEY_ENDPOINT: cluster.url(1), KQUEUEY_ACCESS_KEY: `admin:${SECRET}` };
    const program = new Program(args, { env, cwd: folder });
    expect((await program.ended()).code, program.output).toBe(0);
    return program.stdout;
  };
  const apply = (...args: string[]): Promise<string> => run("apply", ...args);
  const finished = async (id: number): Promise<string> => {
    await until(() => cluster.ready(id), { what: `node ${id} to be ready` });
    const logged = (): string | undefined =>
      /declare\.done.*/.exec(cluster.program(id).output)?.[0];
    return await until(logged, { what: `node ${id} to log declare.done` });
  };

  cluster.startAll();
  await until(() => cluster.ready(1), { what: "node 1 to be ready" });
  expect(await apply("queues.yaml", "--dry-run")).toBe(
    "dry run: 0 to create, 0 to update, 6 unchanged\n",
  );
  await Promise.all([1, 2, 3].map(finished));
  expect(await apply("new.yaml")).toContain("0 created, 2 updated, 4 unchanged\n");
  // The operator supplied the file, so its subscriptions need no queue policy.
  await run("publish", "shop", '{"type":"click"}');
  expect(await run("receive", "clicks", "--wait", "20s")).toContain('{"type":"click"}');

  await cluster.kill(3);
  cluster.start(3);
  expect(await finished(3)).toContain("created=0 existing=6");
  expect(await apply("new.yaml")).toBe("0 created, 0 updated, 6 unchanged\n");
});

test("dev creates the declared queues, and stops with the reason if the cluster rejects one of its schedules", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "kqueuey-declare-"));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true, maxRetries: 10 }));
  const port = String(await freePortBase([0, 1]));
  const dev = (content: string): Program => {
    writeFileSync(join(cwd, "q.yaml"), content);
    const program = new Program(["dev", "--nodes", "1", "--port", port, "--declare", "q.yaml"], {
      cwd,
    });
    onTestFinished(() => program.kill());
    return program;
  };

  const first = dev("queues:\n  clicks: { partitions: 2, maximumMessageSize: 1KiB }\n");
  await until(() => first.stdout.includes("npx --no -- kqueuey apply q.yaml"), {
    what: () => first.output,
  });
  first.signal("SIGTERM");
  await first.ended();

  // The second file is valid by itself. Only the cluster knows that the existing queue has a lower size limit.
  const schedule = `{ every: 1m, body: ${"x".repeat(2_000)} }`;
  const second = dev(`queues:\n  clicks:\n    schedules:\n      tick: ${schedule}\n`);
  expect((await second.ended()).code).toBe(2);
  expect(second.output).toMatch(
    /declare\.failed .*schedule=tick at=\S*q\.yaml:4 .*maximum is 1024/,
  );
});
