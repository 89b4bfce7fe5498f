/** Runs two workers with a careless batch handler against a secured cluster whose leader is killed. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { STABLE_LEADERS } from "../harness/cluster.ts";
import { numberAt, textAt } from "../harness/rpc.ts";
import { SERVE_COMMAND, SecureSite } from "../harness/secure-site.ts";
import { until } from "../harness/until.ts";

const NODE_IDS = [1, 2, 3];
const IDS = Array.from({ length: 10_000 }, (_, id) => id);
const RATE = { count: 500, perMs: 1_000, burst: 200 };

/**
 * The handler converts its data in place, and stores the rows concurrently, so the others are still pending when a bad
 * one throws. It prints the size of each call and every row that it stores.
 */
const WORKER = `
import { setTimeout as sleep } from "node:timers/promises";
import { batchHandler, createClient } from "@kqueuey/client";
const client = createClient(JSON.parse(process.env.CLIENT_OPTIONS));
const handler = batchHandler((messages, { signal }) => {
  console.log("call", messages.length);
  return Promise.all(messages.map(async ({ data }) => {
    data.amount *= 100;
    if (data.amount < 0) throw new Error("a constraint failed");
    await sleep(20, undefined, { signal });
    console.log("row", data.id, data.amount);
  }));
}, { maxWaitMs: 300 });
const worker = client.queue("payments").work(handler, { concurrency: 2, visibilityTimeoutMs: 60_000, onError() {} });
process.once("SIGTERM", () => worker.stop().then(() => client.close()));
`;

function isBad(id: number): boolean {
  return id % 1_000 === 500;
}

test("careless batch handlers store every good job once and unchanged, within the rate limit, through a failover", {
  timeout: 300_000,
}, async () => {
  const site = await SecureSite.create();
  await site.init();
  for (const id of NODE_IDS) site.start(id, [SERVE_COMMAND, ...STABLE_LEADERS].join(" "));
  await site.waitUntilReady(...NODE_IDS);
  const admin = async (command: string): Promise<unknown> =>
    JSON.parse(await site.shell(`kqueuey ${command} --json`));
  const optionsOf = async (id: string, rights: string) => ({
    endpoints: NODE_IDS.map((node) => `https://${site.address(node)}`),
    tls: { ca: site.ca.toString() },
    accessKey: { id, secret: textAt(await admin(`key create ${id} --allow ${rights}`), "secret") },
  });
  const client = createClient(await optionsOf("owner", "manage,send,receive"));
  onTestFinished(() => client.close());
  const env = { CLIENT_OPTIONS: JSON.stringify(await optionsOf("worker", "receive:payments")) };
  // With one attempt, a good job that is charged for a bad one becomes a dead letter.
  await client.createQueue("payments", { attributes: { attempts: 1, limit: { rate: RATE } } });
  await client
    .queue("payments")
    .sendBatch(IDS.map((id) => ({ data: { id, amount: isBad(id) ? -1 : 5 } })));
  const leader = numberAt(await admin("queue show payments"), "leader");

  const rows: [id: number, amount: number][] = [];
  let [starts, excessMax] = [0, 0];
  const beganMs = performance.now();
  const workers = [1, 2].map(() => {
    const args = ["--input-type=module", "-e", WORKER];
    const worker = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "inherit"] });
    onTestFinished(() => void worker.kill("SIGKILL"));
    createInterface(worker.stdout).on("line", (line) => {
      const [kind, first, second] = line.split(" ");
      if (kind === "row") rows.push([Number(first), Number(second)]);
      else starts += Number(first);
      // A slow machine only raises this bound.
      const allowed = RATE.burst + ((performance.now() - beganMs) * RATE.count) / RATE.perMs;
      excessMax = Math.max(excessMax, starts - allowed);
    });
    return worker;
  });
  await until(() => rows.length >= 7_400, { what: "most jobs to be stored" });
  await site.node(leader).kill();
  const isDrained = async (): Promise<boolean> => {
    const { available, inFlight, delayed, inTransit } = await client.describeQueue("payments");
    return available + inFlight + delayed + (inTransit?.count ?? 0) === 0;
  };
  await until(isDrained, { what: "the queue to drain" });
  for (const worker of workers) worker.kill("SIGTERM");
  await Promise.all(workers.map((worker) => once(worker, "close")));

  expect(rows.sort(([a], [b]) => a - b)).toEqual(
    IDS.filter((id) => !isBad(id)).map((id) => [id, 500]),
  );
  expect(starts).toBeGreaterThan(IDS.length);
  expect(excessMax).toBe(0);
  const dead = await client.peekMessages("payments", { state: "dead", limit: 100 });
  const bad = IDS.filter(isBad).map((id) => JSON.stringify({ id, amount: -1 }));
  expect(dead.messages.map(({ text = "" }) => text).sort()).toEqual(bad.sort());
});
