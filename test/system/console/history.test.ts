/** Tests what the console says about cancelled, purged and redriven jobs, in a real browser against one node. */
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { call, listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";

let browser: Browser;
let cluster: Cluster;

beforeAll(async () => {
  if (browserPath === undefined) return;
  [browser, cluster] = await Promise.all([openBrowser(), createCluster({ nodes: 1 })]);
  cluster.startAll();
  await until(() => cluster.ready(1), { what: "the node to be ready" });
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

beforeEach(({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
});

test("a purged job shows as cancelled while it runs, and then in the history with its worker", async () => {
  const queue = "exports";
  await createWithJob(queue, { limit: { inFlight: 1 } });
  const receiptHandle = await receive(queue);
  await api("QueueService/PurgeQueue", { queue });
  const page = await open(`/queues/${queue}/messages`);
  await page.getByRole("button", { name: /^In flight/ }).click();
  await page.locator("summary").getByText("cancelled, stopping").waitFor();

  await api("QueueService/Release", { queue, entries: [{ receiptHandle, delayMs: 0 }] });
  await page.getByRole("button", { name: "History", exact: true }).click();
  await page.getByText(/ran .* on web-1:7 · cancelled during attempt 1/).waitFor();
});

test("the timeline of a redriven job separates the attempts before the redrive", async () => {
  const queue = "invoices";
  const messageId = await createWithJob(queue, { attempts: 3 });
  for (let attempt = 1; attempt <= 3; attempt++) {
    const entries = [{ receiptHandle: await receive(queue), failure: "no total", delayMs: 0 }];
    await api("QueueService/Release", { queue, entries });
  }
  await api("JobService/RetryMessage", { queue, messageId });
  await api("JobService/Complete", { queue, receiptHandle: await receive(queue) });
  const page = await open(`/queues/${queue}/messages/${messageId}`);
  await page.getByText("after 1 attempt since it was redriven").waitFor();
  const row = page.getByRole("listitem").filter({ hasText: "Attempts 1–3 before the redrive" });
  await row.getByText("on web-1:7").waitFor();
});

async function open(path: string): Promise<Page> {
  const { page, errors } = await visit(browser, `${cluster.url(1)}/console${path}`);
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  return page;
}

function api(method: string, request: unknown): Promise<unknown> {
  return call(cluster.url(1), method, request);
}

/** Creates a queue with history and one message, and returns the message's id. */
async function createWithJob(queue: string, jobs: object): Promise<string> {
  await api("QueueService/CreateQueue", {
    queue,
    attributes: { jobs: { historyMs: 3_600_000, ...jobs } },
  });
  const sent = await api("QueueService/Send", { queue, messages: [{ text: "job" }] });
  return textAt(listAt(sent, "results")[0], "messageId");
}

async function receive(queue: string): Promise<string> {
  const request = { queue, worker: "web-1:7", visibilityTimeoutMs: 600_000, waitMs: 10_000 };
  return textAt(listAt(await api("QueueService/Receive", request), "messages")[0], "receiptHandle");
}
