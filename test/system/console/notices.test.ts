/** Tests that the console's notices, states and forms say what is true, in a real browser against one node. */
import { type ClusterClient, createClient } from "@kqueuey/client";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";
import { call, listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";

const UNKNOWN = "The outcome is unknown";

const sharedCluster = shareCluster({ nodes: 1 });
let browser: Browser | undefined;
let client: ClusterClient;
let url: string;

beforeEach(async ({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const cluster = await sharedCluster();
  url = cluster.url(1);
  client = createClient({ endpoints: cluster.endpoints });
  return () => client.close();
});

afterAll(() => browser?.close());

test("the navigation leads to the creation of the first topic", async () => {
  const page = await open("");
  await page.getByRole("navigation").getByRole("link", { name: "Topics" }).click();
  await page.getByText("There are no topics yet").waitFor();
  await click(page, "New topic");
  await page.getByLabel("Name", { exact: true }).fill("first");
  await click(page, "Create topic");
  await page.getByText("No queue is subscribed").waitFor();
});

test("copies that were discarded on purpose are counted, and cause no warning", async () => {
  await client.createQueue("slow", { attributes: { maxMessages: 1 } });
  await client.queue("slow").send("fills the queue");
  await client.createTopic("events", { attributes: { partitions: 3 } });
  const topic = client.topic("events");
  await topic.subscribe("slow");
  for (let index = 0; index < 14; index++) await topic.publish("event");
  const page = await open("/topics/events");
  const branch = page.getByRole("listitem", { name: "slow", exact: true });
  await branch.getByText("14 waiting").waitFor();
  await click(page, "Actions for the subscription of slow");
  await page.getByRole("menuitem", { name: "Discard backlog" }).click();
  await page.getByLabel("Type the name").fill("slow");
  await click(page, "Discard backlog");
  await branch.getByText("14 discarded").waitFor();
  expect(await page.getByText("has dropped").count()).toBe(0);
  const { counts } = await client.describeTopic("events");
  expect(counts).toMatchObject({ dropped: 14, lastDroppedAtMs: undefined });
});

test("a new queue keeps the typed attempts when it becomes FIFO, and otherwise shows its default", async () => {
  const page = await open("/queues");
  await page.getByRole("button", { name: "New queue" }).first().click();
  await page.getByText("Timeouts, attempts and partitions").click();
  const attempts = page.getByLabel("Attempts", { exact: true });
  const fifo = page.getByRole("checkbox", { name: "FIFO" });
  await fifo.check();
  expect(await attempts.inputValue()).toBe("");
  await fifo.uncheck();
  expect(await attempts.inputValue()).toBe("25");
  await attempts.fill("5");
  await fifo.check();
  await page.getByLabel("Name", { exact: true }).fill("ordered");
  await click(page, "Create queue");
  await page.getByText("Queue ordered.fifo created").waitFor();
  expect((await client.describeQueue("ordered.fifo")).attributes.attempts).toBe(5);
});

test("the timeline of a postponed job shows the postponement between its receives", async () => {
  await client.createQueue("later", { attributes: { historyMs: 3_600_000 } });
  const queue = client.queue("later");
  const { messageId } = await queue.send("job");
  await queue.release(await queue.receive({ waitMs: 10_000 }), { postpone: true, delayMs: 1_000 });
  const received = await queue.receive({ waitMs: 20_000, visibilityTimeoutMs: 600_000 });
  const page = await open(`/queues/later/messages/${messageId}`);
  const order = /^Sent.*Received.*Postponed.*Received again.*, after \d/;
  const timeline = page.getByRole("list").filter({ hasText: order });
  await timeline.getByText("In flight").waitFor();
  await queue.tombstone(received);
  await timeline.getByText("Finished: done").waitFor();
});

test("turning off a history deletes its records only after a confirmation that counts them", async () => {
  await client.createQueue("recorded", { attributes: { historyMs: 3_600_000 } });
  const queue = client.queue("recorded");
  await queue.sendBatch(Array.from({ length: 500 }, () => "job"));
  for (let left = 500; left > 0;)
    left -= (await queue.tombstone(await queue.receive({ maxMessages: 100 }))).length;
  const historyMs = async () => (await client.describeQueue("recorded")).attributes.historyMs;
  const page = await open("/queues/recorded/settings");
  await click(page, "Retries and limits");
  await page.locator("[name=historyMs]").fill("");
  await click(page, "Save");
  await page.getByText("Turning off the history of recorded deletes 500 records").waitFor();
  await click(page, "Keep");
  await click(page, "Save");
  await page.getByText("deletes 500 records").waitFor();
  expect(await historyMs()).toBe(3_600_000);
  await click(page, "Save and delete");
  await page.getByText("Settings of recorded saved").waitFor();
  expect(await historyMs()).toBeUndefined();
});

test("the native API accepts the word with which the console names the state `ready`", async () => {
  await client.createQueue("waiting");
  await client.queue("waiting").send("job");
  const request = { queue: "waiting", state: "available" };
  const peeked = await call(url, "InspectService/PeekMessages", request);
  expect(peeked).toMatchObject({ messages: [{ state: "ready" }] });
  const page = await open("/queues/waiting/messages");
  await page.locator("summary").getByText("available", { exact: true }).waitFor();
});

test("a group whose first message was postponed is listed as blocked, unlike one behind an available message", async () => {
  const queue = "postponed.fifo";
  const fifo = { contentBasedDeduplication: true, deduplicationScope: "queue" } as const;
  await client.createQueue(queue, { attributes: { fifo } });
  const ordered = client.queue(queue);
  await ordered.send({ body: "postponed", groupId: "ada" });
  const [message] = await ordered.receive();
  const entry = { receiptHandle: message?.receiptHandle, postpone: true, delayMs: 600_000 };
  await call(url, "QueueService/Release", { queue, entries: [entry] });
  await ordered.send({ body: "available", groupId: "bob" });
  await client.setQueueAttributes(queue, { delayMs: 600_000 });
  await ordered.send({ body: "delayed", groupId: "bob" });
  const page = await open(`/queues/${queue}`);
  await page.getByText("Show the messages that block groups").click();
  await page.locator(".blocked .panel__foot").waitFor();
  expect(await page.locator(".blocked li a").allTextContents()).toEqual(["ada"]);
});

test("a paused schedule on a later page is named", async () => {
  const queue = "timed";
  await client.createQueue(queue);
  const definition = { everyMs: 3_600_000, message: { text: "tick" } };
  const names = Array.from({ length: 230 }, (_, index) => `s${100 + index}`);
  await Promise.all(
    names.map((name) => call(url, "JobService/PutSchedule", { queue, name, definition })),
  );
  for (const name of ["s101", "s329"]) await call(url, "JobService/PauseSchedule", { queue, name });
  const page = await open(`/queues/${queue}`);
  await page.getByText("Paused schedules: s101, s329").waitFor();
});

test("the notice of a lost response outlasts later toasts, other pages and its own dialog", async () => {
  await client.createQueue("lossy");
  const page = await open("/queues/lossy");
  await page.route(/\/(PauseQueue|Send)$/, async (route) => {
    await route.fetch();
    await page.getByLabel("Body").waitFor({ state: "detached" });
    await route.abort("connectionreset");
  });
  await choose(page, "lossy", "Pause");
  await page.getByText("the call PauseQueue on lossy may or may not").first().waitFor();
  await click(page, "Send message");
  await page.getByRole("dialog").getByLabel("Body").fill("job");
  await click(page, "Send");
  await click(page, "Cancel");
  await page.getByText("the call Send on lossy may or may not").first().waitFor();
  await choose(page, "lossy", "Resume");
  await page.getByText("lossy resumed").waitFor();
  await page.getByRole("link", { name: "Queues", exact: true }).first().click();
  await page.getByText("lossy resumed").waitFor({ state: "detached" });
  expect(await page.locator(".toast", { hasText: UNKNOWN }).count()).toBe(2);
});

test("an SQS consumer that holds a job and makes no calls is silent, unlike one that extends its lease", async () => {
  const take = async (queue: string) => {
    await client.createQueue(queue);
    await client.queue(queue).send("job");
    const request = { QueueUrl: `${url}/000000000000/${queue}`, VisibilityTimeout: 600 };
    const [message] = listAt(await sqs("ReceiveMessage", request), "Messages");
    return { ...request, ReceiptHandle: textAt(message, "ReceiptHandle") };
  };
  const lease = await take("extended");
  await take("abandoned");
  const state = (page: Page) => page.locator("[data-label=State] .tag").textContent();
  const page = await open("/queues/abandoned");
  expect(await state(page)).toBe("busy");
  const isSilent = async (): Promise<boolean> => {
    await sqs("ChangeMessageVisibility", lease);
    return (await state(page)) === "silent";
  };
  await until(isSilent, { what: "the consumer to be marked" });
  expect(await state(await open("/queues/extended"))).toBe("busy");
});

async function open(path: string): Promise<Page> {
  browser ??= await openBrowser();
  const { page, errors } = await visit(browser, `${url}/console${path}`, {
    reducedMotion: "reduce",
  });
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  return page;
}

function click(page: Page, name: string): Promise<void> {
  return page.getByRole("button", { name, exact: true }).click();
}

async function choose(page: Page, subject: string, item: string): Promise<void> {
  await click(page, `More actions for ${subject}`);
  await page.getByRole("menuitem", { name: item }).click();
}

async function sqs(action: string, request: object): Promise<unknown> {
  const response = await fetch(url, {
    method: "POST",
    headers: {
      "content-type": "application/x-amz-json-1.0",
      "x-amz-target": `AmazonSQS.${action}`,
    },
    body: JSON.stringify(request),
  });
  expect(response.status).toBe(200);
  return JSON.parse((await response.text()) || "{}");
}
