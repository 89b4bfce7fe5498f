/** Tests the in-memory client ports of a node and of its edge. */
import { Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { signHeader } from "../../test/sqs/request-signer.ts";
import { until } from "../../test/until.ts";
import { CallAborter } from "../broker/call-signal.ts";
import { MemoryCluster } from "./memory-cluster.ts";
import { serveNode } from "./served-node.ts";

/** Starts a secured node with the queue "q". */
async function start(entry: string, seed = 1) {
  const cluster = new MemoryCluster();
  const random = new Prng(seed);
  const randomBytes = (count: number) => new Uint8Array(count).map(() => random.nextU32());
  const host = { ...cluster.host, randomBytes };
  const { engine } = cluster.node;
  const onFault = (error: unknown) => expect.fail(String(error));
  const node = serveNode({
    host,
    engine,
    config: {},
    urlOfNode: String,
    brokerOptions: { hasSimulatedTime: false },
    onFault,
  });
  const key = await node.keys.secure("admin", "test");
  const edge = node.startEdge({ host });
  const { port } = entry === "an edge" ? edge : node;
  const post = (path: string, headers: Readonly<Record<string, string>>, body: string) =>
    port.request({
      ...{ method: "POST", origin: "http://node.test", path, query: "", headers },
      header: (name) => headers[name],
      body: Buffer.from(body),
      signal: new CallAborter(),
    });
  const native = (method: string, input: object, secret = key.secret) => {
    const headers = {
      "content-type": "application/json",
      authorization: `Basic ${btoa(`admin:${secret}`)}`,
    };
    return post(`/kqueuey.v1.QueueService/${method}`, headers, JSON.stringify(input));
  };
  const sqs = (action: string, input: object, secret = key.secret) => {
    const date = new Date(cluster.nowMs()).toISOString().replaceAll(/[-:]|\.\d+/g, "");
    const headers = {
      host: "node.test",
      "content-type": "application/x-amz-json-1.0",
      "x-amz-date": date,
      "x-amz-target": `AmazonSQS.${action}`,
    };
    const body = JSON.stringify(input);
    const authorization = signHeader(
      { method: "POST", path: "/", query: [], headers, body },
      { accessKeyId: "admin", secret, date, signedHeaders: Object.keys(headers) },
    );
    return post("/", { authorization, ...headers }, body);
  };
  expect(await sqs("CreateQueue", { QueueName: "q" })).toMatchObject({ status: 200 });
  return { cluster, key, edge, native, sqs };
}

const MESSAGE = { QueueUrl: "q", MessageBody: "m" };

describe.each(["a node", "an edge"])("the port of %s", (entry) => {
  test("a wrong secret is rejected by the native API and by SQS", async () => {
    const { native, sqs } = await start(entry);
    expect(await native("ListQueues", {})).toMatchObject({ status: 200 });
    expect(await native("ListQueues", {}, "wrong")).toMatchObject({ status: 401 });
    expect((await sqs("SendMessage", MESSAGE, "wrong")).body).toMatch(/signature.*does not match/);
  });

  test("a native response that is not delivered uses no attempt", async () => {
    const { native, sqs } = await start(entry);
    await sqs("SendMessage", MESSAGE);
    (await native("Receive", { queue: "q" })).deliveryHooks?.undelivered();
    const { body } = await native("Receive", { queue: "q", waitMs: 20_000 });
    expect(JSON.parse(String(body))).toMatchObject({ messages: [{ receiveCount: 1 }] });
  });

  test("the host's seed determines secrets, their encryption and request ids", async () => {
    const run = async (seed: number) => {
      const { cluster, key, sqs } = await start(entry, seed);
      return [key.secret, cluster.node.settings.list(""), await sqs("SendMessage", MESSAGE)];
    };
    const first = await run(1);
    for (const other of await run(2)) expect(first).not.toContainEqual(other);
    expect(await run(1)).toEqual(first);
  });
});

test("killing an edge resets its long poll and cancels it at the node", async () => {
  const { cluster, edge, sqs } = await start("an edge");
  const poll = sqs("ReceiveMessage", { QueueUrl: "q", WaitTimeSeconds: 20 });
  await until(() => cluster.node.waiting === 1);
  edge.kill();
  await expect(poll).rejects.toMatchObject({ code: "ECONNRESET" });
  await until(() => cluster.node.waiting === 0);
});
