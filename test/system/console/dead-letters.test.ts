/**
 * Tests in a real browser that the console acts only on the dead letters that it has counted. The cluster has three
 * secured nodes, every source is partitioned, and the pages use a key that may touch only the queues named `shop-*`.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ClusterClient, createClient } from "@kqueuey/client";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { STABLE_LEADERS } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";
import { checkLayout } from "./layout.ts";

const SECRET = "console-test-secret";
const OPS = { id: "ops", secret: SECRET };
const KEYS = `
ops: { secret: ${SECRET}, allow: [all] }
shop: { secret: ${SECRET}, allow: ["manage:shop-*", "inspect:shop-*", "send:shop-*", "receive:shop-*"] }
`;

const sharedCluster = shareCluster({
  flags: STABLE_LEADERS,
  accessKey: OPS,
  env: (folder) => {
    const path = join(folder, "keys.yaml");
    writeFileSync(path, KEYS, { mode: 0o600 });
    return { KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: path };
  },
});
let browser: Browser | undefined;
let client: ClusterClient;

beforeEach(async ({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  client = createClient({ endpoints: (await sharedCluster()).endpoints, accessKey: OPS });
  return () => client.close();
});

afterAll(() => browser?.close());

test("a queue's page neither finds nor purges a dead letter of a queue that shares its store", async () => {
  await createSharing("shop-failed", "shop-alpha", "shop-beta");
  await sendAndFail("shop-alpha", ["a1", "a2"]);
  const [foreign] = await sendAndFail("shop-beta", ["b1"]);
  await client.queue("shop-failed").send("live");
  const page = await open(`/queues/shop-alpha/messages?search=${foreign}`);
  await page.getByRole("link", { name: "Open the message" }).click();
  await page.getByRole("region", { name: "Status" }).waitFor();
  expect(await page.getByRole("button", { name: /^(Redrive|Delete|Cancel)/ }).count()).toBe(0);
  expect(await page.getByRole("region", { name: "Content" }).count()).toBe(0);

  await page.getByRole("link", { name: "shop-alpha", exact: true }).click();
  await page.getByRole("tab", { name: "Dead letters 2" }).click();
  await click(page, "Purge …");
  await page.getByRole("dialog").getByText("Purge 2 dead letters of shop-alpha").waitFor();
  await sendAndFail("shop-alpha", ["late"]);
  await confirmPurge(page, "shop-alpha");
  await page.getByText("2 dead letters deleted").waitFor();
  await expectBodies("shop-failed", ["b1", "late", "live"]);
});

test("Redrive matching returns the copies that a subscription has dead-lettered", async () => {
  await createSharing("shop-undelivered", "shop-small");
  await client.setQueueAttributes("shop-small", { maximumMessageBytes: 1_024 });
  await client.topic("large").subscribe("shop-small", { deadLetterQueue: "shop-undelivered" });
  const copies = [1, 2, 3].map((index) => `copy ${index} ${"x".repeat(2_000)}`);
  for (const copy of copies) await client.topic("large").publish(copy);
  await expectBodies("shop-undelivered", copies);
  await sendAndFail("shop-small", ["job"]);
  await client.setQueueAttributes("shop-small", { maximumMessageBytes: 4_096 });
  const page = await open("/queues/shop-small/dead-letters");
  await page.getByRole("main").getByRole("searchbox").fill("xxx");
  await click(page, "Redrive matching …");
  await click(page, "Redrive 3 dead letters");
  await page.getByText("3 dead letters redriven", { exact: true }).waitFor();
  await expectBodies("shop-small", copies);
  await expectBodies("shop-undelivered", ["job"]);
});

test("the dead letters of a deleted queue are counted, left by a redrive, and moved to a destination", async () => {
  await createSharing("shop-sh", "shop-s1", "shop-s2");
  await sendAndFail("shop-s1", ["1", "2", "3"]);
  await client.deleteQueue("shop-s1");
  const page = await open("/queues/shop-sh/dead-letters");
  await page.getByRole("tab", { name: "Dead letters 3" }).waitFor();
  await page.getByText("3 dead letters from deleted queues").waitFor();
  expect(await page.getByText(/start a worker/i).count()).toBe(0);

  await sendAndFail("shop-s2", ["kept"]);
  await client.queue("shop-sh").send("live");
  await click(page, "Refresh");
  await click(page, "Stored in this queue 4");
  await page.getByText("4 dead letters from deleted queues (3) and shop-s2 (1)").waitFor();
  await click(page, "Redrive all …");
  await click(page, "Redrive 4 dead letters");
  await page.getByText("1 of 4 dead letters redriven").waitFor();
  await page.getByText("this dead letter came was deleted").waitFor();
  await checkLayout(page, "dead-letters-left");
  await expectBodies("shop-s2", ["kept"]);

  await fail("shop-s2", 1);
  await client.createQueue("shop-rescue");
  await click(page, "From deleted queues 3");
  await click(page, "Redrive all …");
  await page.getByLabel("Destination").fill("shop-rescue");
  await checkLayout(page, "dead-letters-destination");
  await click(page, "Redrive 3 dead letters");
  await page.getByText("Redrive completed: 3 moved").waitFor();
  await expectBodies("shop-rescue", ["1", "2", "3"]);
  await expectBodies("shop-sh", ["kept", "live"]);
});

test.each([
  ["purge", "2 of 4 dead letters deleted", ["running"]],
  ["redrive", "2 of 4 dead letters redriven", ["running", "x", "y"]],
])(
  "a %s of matching dead letters leaves those that were redriven after the list was loaded",
  async (action, report, inSource) => {
    const [store, source] = [`shop-${action}-failed`, `shop-${action}`];
    await createSharing(store, source);
    const [again = ""] = await sendAndFail(source, ["again"]);
    const [running = ""] = await sendAndFail(source, ["running"]);
    await sendAndFail(source, ["x", "y"]);
    await sendAndFail(source, ["other"], "refused");
    const page = await open(`/queues/${source}/dead-letters`);
    await click(page, "4 declined");
    await client.queue(source).redrive(again);
    await fail(source, 1, "another cause");
    await client.queue(source).redrive(running);
    await click(page, action === "purge" ? "Purge matching …" : "Redrive matching …");
    if (action === "purge") await confirmPurge(page, source);
    else await click(page, "Redrive 4 dead letters");
    await page.getByText(report).waitFor();
    await page.getByText("redriven or deleted after the list was loaded").waitFor();
    await expectBodies(store, ["again", "other"]);
    await expectBodies(source, inSource);
  },
);

test("Retries and limits shows and changes the attempts of a queue with a named dead-letter queue", async () => {
  await createSharing("shop-named", "shop-eleven");
  await client.setQueueAttributes("shop-eleven", { attempts: 11 });
  const page = await open("/queues/shop-eleven/settings");
  await click(page, "Retries and limits");
  const attempts = page.getByRole("dialog").getByLabel("Attempts", { exact: true });
  expect(await attempts.inputValue()).toBe("11");
  await attempts.fill("");
  await click(page, "Save");
  await page.getByText("shop-named needs a number of attempts").waitFor();
  await attempts.fill("4");
  await click(page, "Save");
  await page.getByText("Settings of shop-eleven saved").waitFor();
  expect(await client.describeQueue("shop-eleven")).toMatchObject({
    attributes: { deadLetter: { queue: "shop-named", maximumReceives: 4 } },
  });
});

test("a queue that is both a store and a source shows both sets, and purges only the chosen one", async () => {
  await createSharing("shop-both", "shop-front", "payroll");
  await sendAndFail("shop-both", ["own"]);
  await sendAndFail("shop-front", ["f1", "f2"]);
  await sendAndFail("payroll", ["p1"]);
  const page = await open("/queues/shop-both");
  await page.getByText("Stored dead letters").waitFor();
  await checkLayout(page, "dead-letters-statistics");
  await page.getByRole("tab", { name: "Dead letters 4" }).click();
  await page.getByRole("button", { name: "Failed in this queue 1", pressed: true }).waitFor();
  await click(page, "Stored in this queue 3");
  await page.getByText("from shop-front (2) and queues that you may not see (1)").waitFor();
  await checkLayout(page, "dead-letters-sets");
  await click(page, "Purge …");
  await page.getByText("Purge 3 dead letters stored in shop-both").waitFor();
  await confirmPurge(page, "shop-both");
  await page.getByText("3 dead letters deleted", { exact: true }).waitFor();
  await expectBodies("shop-both", []);
  await expectBodies("shop-both.dead", ["own"]);
});

test("dead letters in a store that the key may not see are unknown, not zero", async () => {
  await createSharing("vault", "shop-guarded");
  await sendAndFail("shop-guarded", ["secret"]);
  const page = await open("/queues");
  await page
    .getByRole("row", { name: "shop-guarded" })
    .getByRole("cell", { name: "unknown" })
    .waitFor();
  await checkLayout(page, "dead-letters-table");
  await page.getByRole("link", { name: "shop-guarded" }).click();
  await page.getByRole("link", { name: "unknown dead letters" }).click();
  await page.getByRole("tabpanel", { name: "Dead letters" }).getByText("Access denied").waitFor();
});

/** Opens a page and signs in with the restricted key. The test fails if the page causes an error. */
async function open(path: string): Promise<Page> {
  browser ??= await openBrowser();
  const url = `${(await sharedCluster()).url(2)}/console${path}`;
  const { page, errors } = await visit(browser, url, { reducedMotion: "reduce" });
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  await page.getByLabel("Access key id").fill("shop");
  await page.getByLabel("Secret").fill(SECRET);
  await click(page, "Sign in");
  return page;
}

function click(page: Page, name: string): Promise<void> {
  return page.getByRole("button", { name, exact: true }).click();
}

async function confirmPurge(page: Page, name: string): Promise<void> {
  await page.getByLabel("Type the name").fill(name);
  await click(page, "Purge dead letters");
}

/** Creates a store and its sources, each of which allows one attempt. */
async function createSharing(store: string, ...sources: string[]): Promise<void> {
  await client.createQueue(store, { attributes: { attempts: 1 } });
  const attributes = { deadLetter: { queue: store, maximumReceives: 1 }, partitions: 3 };
  for (const name of sources) await client.createQueue(name, { attributes });
}

/** Turns new messages into dead letters, and returns their ids. */
async function sendAndFail(name: string, bodies: string[], error?: string): Promise<string[]> {
  for (const body of bodies) await client.queue(name).send(body);
  return await fail(name, bodies.length, error);
}

/** Fails `count` messages, waits until they have reached their store, and returns their ids. */
async function fail(name: string, count: number, error = "declined"): Promise<string[]> {
  const queue = client.queue(name);
  const ids: string[] = [];
  const failMore = async (): Promise<boolean> => {
    const messages = await queue.receive({ maxMessages: count - ids.length, waitMs: 1_000 });
    if (messages.length > 0) await queue.release(messages, { error });
    return ids.push(...messages.map(({ id }) => id)) === count;
  };
  await until(failMore, { what: `${count} messages of ${name}` });
  const haveArrived = async (): Promise<boolean> => {
    const { messages } = await client.peekMessages(name, { state: "dead", limit: 100 });
    return (
      messages.filter((each) => ids.includes(each.id) && each.lastError === error).length === count
    );
  };
  await until(haveArrived, { what: `the dead letters of ${name}` });
  return ids;
}

/** Waits until a queue has exactly the messages with these bodies. */
async function expectBodies(queue: string, bodies: readonly string[]): Promise<void> {
  const read = async (): Promise<string[]> => {
    const { messages } = await client.peekMessages(queue, {
      state: "all",
      limit: 100,
      bodyBytes: 4_096,
    });
    return messages.map(({ text = "" }) => text).toSorted();
  };
  await expect.poll(read).toEqual(bodies);
}
