/** Tests authentication on real nodes: with `--auth all`, every API endpoint requires an access key. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";

function basic(secret: string): string {
  return `Basic ${Buffer.from(`ORDERS:${secret}`).toString("base64")}`;
}

const [RIGHT, WRONG] = [basic("right"), basic("guessed")];

/** Starts a node that requires an access key, and returns its URL. */
async function startWithAuth(edges = 0): Promise<string> {
  const cluster = await prepareCluster({ nodes: 1, flags: ["--edges", `${edges}`] });
  const file = join(cluster.folder, "keys.yaml");
  writeFileSync(file, "ORDERS: right\n", { mode: 0o600 });
  cluster.start(1, { KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: file });
  await until(() => cluster.ready(1), { what: "the node to be ready" });
  return cluster.url(1);
}

test("API, status, metrics and backup endpoints return 401 without a valid access key", async () => {
  const url = await startWithAuth();
  const request = async (path: string, authorization?: string): Promise<number> => {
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
  const endpoints = ["/kqueuey.v1.QueueService/ListQueues", "/clusterz", "/metrics", "/lostz"];
  for (const endpoint of endpoints) {
    const statuses = [
      await request(endpoint),
      await request(endpoint, WRONG),
      await request(endpoint, RIGHT),
    ];
    expect(statuses, endpoint).toEqual([401, 401, 200]);
  }
  expect(await request("/backup")).toBe(401);
});

test("the client and its renewal thread authenticate, and a missing or wrong key fails with UNAUTHENTICATED", async () => {
  const endpoints = [await startWithAuth()];
  const client = createClient({ endpoints, accessKey: { id: "ORDERS", secret: "right" } });
  onTestFinished(() => client.close());
  await client.ensureQueue("q", { attributes: { visibilityTimeoutMs: 6_000 } });
  const queue = client.queue("q");
  await queue.send("slow");
  const worker = queue.work(() => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 7_500);
  });
  await until(() => worker.stats().completed === 1, { what: "the job to complete" });
  expect(worker.stats().lost).toBe(0);
  const keys = [undefined, { id: "ORDERS", secret: "guessed" }];
  const rejections = keys.map(async (accessKey) => {
    const unauthorized = createClient({ endpoints, ...(accessKey && { accessKey }) });
    const error: unknown = await unauthorized.listQueues().catch((thrown: unknown) => thrown);
    await unauthorized.close();
    return error;
  });
  expect(await Promise.all(rejections)).toMatchObject([
    { code: "UNAUTHENTICATED", retryable: false, message: expect.stringContaining("accessKey") },
    { code: "UNAUTHENTICATED", message: expect.stringContaining("does not know this access key") },
  ]);
});

test.for([0, 1])(
  "with %i edges, a blocked handler keeps its job although its key has reached its connection limit",
  async (edges) => {
    const url = await startWithAuth(edges);
    const post = (method: string, input: object, headers: Record<string, string>) =>
      fetch(`${url}/kqueuey.v1.${method}`, {
        method: "POST",
        headers: { "content-type": "application/json", ...headers },
        body: JSON.stringify(input),
      });
    const key = { id: "lonely", allow: ["all"], limits: { connections: 1 } };
    const created = await post("AdminService/CreateKey", key, { authorization: RIGHT });
    const secret = textAt(await created.json(), "secret");
    const client = createClient({ endpoints: [url], accessKey: { id: key.id, secret } });
    onTestFinished(() => client.close());
    await client.ensureQueue("q", { attributes: { visibilityTimeoutMs: 6_000 } });
    const queue = client.queue("q");
    await queue.send("slow");
    const worker = queue.work(() => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 7_500);
    });
    await until(() => worker.stats().completed + worker.stats().lost > 0, {
      what: "the job to end",
    });
    expect(worker.stats()).toMatchObject({ completed: 1, lost: 0 });
    // The probe of the renewal thread is not a lease call, so only the thread's name lets it through.
    const probe = async (agent: string): Promise<number> => {
      const headers = { authorization: `Bearer ${key.id}:${secret}`, "user-agent": agent };
      const response = await post("QueueService/ListQueues", {}, headers);
      await response.text();
      return response.status;
    };
    expect([await probe("kqueuey-renewal-thread"), await probe("other")]).toEqual([200, 429]);
  },
);

test("enabling authentication takes effect on every node and survives a restart", async () => {
  const cluster = await startCluster();
  const request = async (node: number, path: string, init: RequestInit = {}): Promise<Response> =>
    fetch(cluster.url(node) + path, {
      headers: { "content-type": "application/json" },
      ...init,
    });
  const list = "/kqueuey.v1.QueueService/ListQueues";
  const post = { method: "POST", body: "{}" };
  expect((await request(2, list, post)).status).toBe(200);
  const createAdmin = { method: "POST", body: JSON.stringify({ id: "admin" }) };
  const key: unknown = await (await request(1, "/access/secure", createAdmin)).json();
  const authorization = `Basic ${btoa(`admin:${textAt(key, "secret")}`)}`;
  const headers = { "content-type": "application/json", authorization };
  const waitForAuthRequired = (node: number): Promise<boolean> =>
    until(async () => (await request(node, list, post)).status === 401, {
      what: "the node to require authentication",
    });
  for (const node of [1, 2, 3]) {
    await waitForAuthRequired(node);
    expect((await request(node, list, { ...post, headers })).status).toBe(200);
  }
  await cluster.kill(3);
  cluster.start(3);
  const first = await until(() => request(3, list, post), { what: "a response from node 3" });
  // Until the node has caught up it does not know the authentication mode, so it rejects all requests.
  expect([401, 503]).toContain(first.status);
  const acceptsKey = async (): Promise<boolean> =>
    (await request(3, list, { ...post, headers })).status === 200;
  await until(acceptsKey, { what: "node 3 to accept the access key" });
  await waitForAuthRequired(3);
});
