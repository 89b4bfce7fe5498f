/** Tests in a real browser that the console gives no all-clear without evidence. */
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { at, call, listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";

const NODES = [1, 2, 3];

let browser: Browser;
let cluster: Cluster;

beforeAll(async () => {
  if (browserPath === undefined) return;
  [browser, cluster] = await Promise.all([openBrowser(), createCluster({ nodes: NODES.length })]);
  cluster.startAll();
  for (const id of NODES) await awaitReady(id);
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

beforeEach(({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
});

test("the Workers page does not say that there are none while a job is in flight after drains", async () => {
  await createQueue("held", [{ text: "job" }]);
  await receive("held", 1);
  for (const node of NODES) {
    // A drain moves the leaders, so a call may have to be repeated.
    const drain = (undo: boolean) =>
      until(() => api("AdminService/DrainMember", { node, undo }), {
        what: `node ${node} to change`,
      });
    await drain(false);
    await until(async () => !(await leaders()).includes(node), { what: "the leaders to move" });
    await drain(true);
    await awaitReady(node);
  }
  const page = await open("/workers");
  await page.getByText("Some workers may be missing.").waitFor();
  expect(await page.getByText("No workers").count()).toBe(0);
});

test("the overview names the queues whose jobs wait for a retry after every node has restarted", async () => {
  const queues = ["fail-a", "fail-b", "fail-c"];
  for (const queue of queues) {
    await createQueue(queue, new Array(6).fill({ text: "job" }));
    const failure = { failure: "database down", delayMs: 600_000 };
    const entries = (await receive(queue, 6)).map((receiptHandle) => ({
      receiptHandle,
      ...failure,
    }));
    await api("QueueService/Release", { queue, entries });
  }
  for (const id of NODES) {
    await cluster.kill(id);
    cluster.start(id);
    await awaitReady(id);
  }
  const page = await open("");
  for (const queue of queues) {
    await page
      .getByRole("region", { name: "Failures" })
      .getByRole("link", { name: queue })
      .waitFor();
    await page.getByText(`${queue}: most jobs have failed`).waitFor();
  }
});

test("110 empty queues do not hide a queue that is full of delayed messages", async () => {
  await createQueue("zz-full", [{ text: "job", delayMs: 600_000 }], { maxMessages: 1 });
  const names = Array.from({ length: 110 }, (_, at) => `empty-${at}`);
  await Promise.all(names.map((queue) => api("QueueService/CreateQueue", { queue })));
  const page = await open("");
  await page.getByText("zz-full: the queue is full").waitFor();
});

function awaitReady(id: number): Promise<unknown> {
  return until(() => cluster.ready(id), { what: `node ${id} to be ready` });
}

async function leaders(): Promise<readonly unknown[]> {
  return listAt(await api("ClusterService/Status", {}), "groups").map((group) =>
    at(group, "leader"),
  );
}

function api(method: string, request: unknown): Promise<unknown> {
  return call(cluster.url(1), method, request);
}

async function createQueue(queue: string, messages: readonly object[], jobs?: object) {
  await api("QueueService/CreateQueue", { queue, attributes: { jobs } });
  await api("QueueService/Send", { queue, messages });
}

/** Receives jobs under a long lease, and returns their receipt handles. */
async function receive(queue: string, maxMessages: number): Promise<string[]> {
  const request = { queue, maxMessages, worker: "web-1:7", visibilityTimeoutMs: 3_600_000 };
  const messages = listAt(await api("QueueService/Receive", request), "messages");
  return messages.map((message) => textAt(message, "receiptHandle"));
}

async function open(path: string): Promise<Page> {
  const { page, errors } = await visit(browser, `${cluster.url(1)}/console${path}`);
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  return page;
}
