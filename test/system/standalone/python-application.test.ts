/**
 * Runs the application of docs/guides/python.md from end to end. A Python program inserts jobs in PostgreSQL
 * transactions, and a Python handler completes them. The nodes, the relay and the worker all run from the standalone
 * archive, with no Node.js on the PATH.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { HAS_POSTGRES, Postgres } from "../harness/postgres.ts";
import { until } from "../harness/until.ts";
import { writeGuideFiles } from "../sdk/guide-files.ts";
import { startProgram } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { requireStandalone } from "./archive.ts";

const QUEUE = "orders";
const ORDERS_BETWEEN_FAULTS = 100;

test("a Python handler completes every committed job while the leader and the relay are killed", {
  timeout: 400_000,
}, async ({ skip }) => {
  if (!HAS_POSTGRES) skip("PostgreSQL is not installed");
  const python = join(requireTool(TOOLS.pythonApp, skip), "bin", "python");
  const { launcher, env } = await requireStandalone(skip);
  const postgres = await Postgres.create();
  onTestFinished(() => postgres.stop());
  const cluster = await startCluster({ program: launcher, env: () => env });
  const kqueuey = (...args: string[]): Program => {
    const program = new Program(args, {
      program: launcher,
      env: { KQUEUEY_ENDPOINT: cluster.endpoints.join(","), ...env },
    });
    onTestFailed(() => console.log(`--- kqueuey ${args.join(" ")}\n${program.output}`));
    onTestFinished(() => program.kill());
    return program;
  };

  const schema = kqueuey("outbox", "schema");
  expect((await kqueuey("queue", "create", QUEUE).ended()).code).toBe(0);
  expect((await schema.ended()).code).toBe(0);
  await postgres.query(schema.stdout);
  await postgres.query("CREATE TABLE orders (id integer PRIMARY KEY)");

  const [port] = await freePorts(1);
  const cwd = writeGuideFiles("python.md", { "port=8000": `port=${port}` });
  const handler = startProgram([python, "handler.py"], { cwd, env });
  const worker = kqueuey("work", QUEUE, "--post", `http://127.0.0.1:${port}/orders`);
  const startRelay = (): Program => kqueuey("outbox", "relay", "--database", postgres.url);
  let relay = startRelay();
  const producer = startProgram(
    [python, sourceFolder("sdk/python/place_orders.py"), postgres.url],
    { cwd, env: { PYTHONPATH: cwd, ...env } },
  );

  const committed = async (): Promise<number[]> =>
    (await postgres.query("SELECT id FROM orders ORDER BY id")).map(({ id }) => Number(id));
  /** An order that does not exist yet can reach the handler only if every component works again. */
  const waitForNewOrders = async (): Promise<void> => {
    const target = ((await committed()).at(-1) ?? 0) + ORDERS_BETWEEN_FAULTS;
    await until(() => handledOrders(handler.output).some((id) => id > target), {
      what: `the handler to get an order after ${target}`,
    });
  };

  await waitForNewOrders();
  const leader = await cluster.leader({ queue: QUEUE });
  await cluster.kill(leader);
  await waitForNewOrders();

  cluster.start(leader);
  await relay.kill();
  relay = startRelay();
  await waitForNewOrders();

  await Promise.all([cluster.kill(await cluster.leader({ queue: QUEUE })), relay.kill()]);
  startRelay();
  await waitForNewOrders();

  writeFileSync(join(cwd, "stop"), "");
  expect(await producer.ended()).toBe(0);
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  const patience = { timeout: 120_000, interval: 200 };
  await expect.poll(() => postgres.query("SELECT * FROM kqueuey_outbox"), patience).toEqual([]);
  await expect
    .poll(() => client.describeQueue(QUEUE), patience)
    .toMatchObject({ available: 0, inFlight: 0, delayed: 0 });
  worker.signal("SIGTERM");
  expect((await worker.ended()).code).toBe(0);

  const orders = await committed();
  expect(
    orders.filter((id) => id % 5 === 0),
    "the rolled-back orders",
  ).toEqual([]);
  expect(handledOrders(handler.output)).toEqual(orders);
});

/** Returns the order id of each distinct message, so only an order that was stored twice appears twice. */
function handledOrders(output: string): number[] {
  return [...new Set(output.match(/(?<=^order )\d+, message \S+$/gm))]
    .map((line) => Number.parseInt(line, 10))
    .sort((a, b) => a - b);
}
