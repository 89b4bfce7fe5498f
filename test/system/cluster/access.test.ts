/** Tests authentication on real nodes: with `--auth all`, every API endpoint requires an access key. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../harness/condition.ts";
import { layCluster, startCluster } from "../harness/fixture.ts";
import { textAt } from "../harness/rpc.ts";

function basic(secret: string): string {
  return `Basic ${Buffer.from(`ORDERS:${secret}`).toString("base64")}`;
}

const [RIGHT, WRONG] = [basic("right"), basic("guessed")];

/** Starts a node that requires an access key, and returns its URL. */
async function startGuarded(): Promise<string> {
  const cluster = await layCluster({ nodes: 1 });
  const file = join(cluster.folder, "keys.yaml");
  writeFileSync(file, "ORDERS: right\n", { mode: 0o600 });
  cluster.start(1, { KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: file });
  await until(() => cluster.ready(1), { what: "the node" });
  return cluster.url(1);
}

test("without a key there is word of the node's health, and nothing else", async () => {
  const url = await startGuarded();
  const ask = async (path: string, authorization?: string): Promise<number> => {
    const isCall = path.startsWith("/kqueuey");
    const response = await fetch(url + path, {
      method: isCall ? "POST" : "GET",
      headers: {
        "content-type": "application/json",
        ...(authorization === undefined ? {} : { authorization }),
      },
      ...(isCall ? { body: "{}" } : {}),
    });
    await response.text();
    return response.status;
  };
  const doors = ["/kqueuey.v1.QueueService/ListQueues", "/clusterz", "/metrics", "/lostz"];
  for (const door of doors) {
    const statuses = [await ask(door), await ask(door, WRONG), await ask(door, RIGHT)];
    expect(statuses, door).toEqual([401, 401, 200]);
  }
  expect(await ask("/backup")).toBe(401);
});

test("a client shows its key, also where another thread keeps a lease, and is told what is wrong with it", async () => {
  const endpoints = [await startGuarded()];
  const client = createClient({ endpoints, accessKey: { id: "ORDERS", secret: "right" } });
  onTestFinished(() => client.close());
  await client.ensureQueue("q", { attributes: { visibilityTimeoutMs: 2_000 } });
  const queue = client.queue("q");
  await queue.send("slow");
  const worker = queue.work(() => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3_000);
  });
  await until(() => worker.stats().completed === 1, { what: "the job" });
  expect(worker.stats().lost).toBe(0);
  const keys = [undefined, { id: "ORDERS", secret: "guessed" }];
  const refusals = keys.map(async (accessKey) => {
    const stranger = createClient({ endpoints, ...(accessKey && { accessKey }) });
    const error: unknown = await stranger.listQueues().catch((thrown: unknown) => thrown);
    await stranger.close();
    return error;
  });
  expect(await Promise.all(refusals)).toMatchObject([
    { code: "UNAUTHENTICATED", retryable: false, message: expect.stringContaining("accessKey") },
    { code: "UNAUTHENTICATED", message: expect.stringContaining("does not know this access key") },
  ]);
});

test("an open cluster closes on every node at once, and is closed when its nodes start again", async () => {
  const cluster = await startCluster();
  const ask = async (node: number, path: string, ask: RequestInit = {}): Promise<Response> =>
    fetch(cluster.url(node) + path, {
      headers: { "content-type": "application/json" },
      ...ask,
    });
  const list = "/kqueuey.v1.QueueService/ListQueues";
  const count = { method: "POST", body: "{}" };
  expect((await ask(2, list, count)).status).toBe(200);
  const order = { method: "POST", body: JSON.stringify({ id: "admin" }) };
  const key: unknown = await (await ask(1, "/access/secure", order)).json();
  const authorization = `Basic ${btoa(`admin:${textAt(key, "secret")}`)}`;
  const headers = { "content-type": "application/json", authorization };
  const closed = (node: number): Promise<boolean> =>
    until(async () => (await ask(node, list, count)).status === 401, { what: "a closed node" });
  for (const node of [1, 2, 3]) {
    await closed(node);
    expect((await ask(node, list, { ...count, headers })).status).toBe(200);
  }
  await cluster.kill(3);
  cluster.start(3);
  const first = await until(() => ask(3, list, count), { what: "an answer of node 3" });
  // Until the node has caught up it does not know the authentication mode, so it rejects all requests.
  expect([401, 503]).toContain(first.status);
  const known = async (): Promise<boolean> =>
    (await ask(3, list, { ...count, headers })).status === 200;
  await until(known, { what: "the key on node 3" });
  await closed(3);
});
