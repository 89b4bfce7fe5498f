/** Tests that each destructive action of the console does exactly what its confirmation says, in a real browser. */
import { type ClusterClient, createClient } from "@kqueuey/client";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";

const sharedCluster = shareCluster({ nodes: 1 });
let browser: Browser | undefined;
let client: ClusterClient;

beforeEach(async ({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  client = createClient({ endpoints: (await sharedCluster()).endpoints });
  return () => client.close();
});

afterAll(() => browser?.close());

async function open(path: string): Promise<Page> {
  browser ??= await openBrowser();
  const url = `${(await sharedCluster()).url(1)}/console${path}`;
  const { page, errors } = await visit(browser, url, { reducedMotion: "reduce" });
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

/** Waits until the dialog says `text`, and confirms it by name. */
async function confirm(page: Page, text: string, name: string, action: string): Promise<void> {
  await page.getByRole("dialog").getByText(text).waitFor();
  await page.getByLabel("Type the name").fill(name);
  await click(page, action);
}

/** Lets one message fail for each error, in a queue that allows one attempt. */
async function fail(name: string, errors: readonly string[]): Promise<void> {
  const queue = client.queue(name);
  await queue.sendBatch(errors.map((_, index) => `job ${index}`));
  for (const error of errors) {
    const messages = await queue.receive({ maxMessages: 1, waitMs: 20_000 });
    await queue.release(messages, { error });
  }
  await expect.poll(async () => (await deadLettersOf(name)).length).toBe(errors.length);
}

async function deadLettersOf(queue: string): Promise<(string | undefined)[]> {
  const { messages } = await client.peekMessages(queue, { state: "dead", limit: 100 });
  return messages.map(({ lastError }) => lastError);
}

async function createSharing(store: string, ...sources: string[]): Promise<void> {
  await client.createQueue(store);
  const deadLetter = { queue: store, maximumReceives: 1 };
  for (const name of sources)
    await client.createQueue(name, { attributes: { deadLetter, maximumMessageBytes: 1_024 } });
}

const times = (count: number, text: string): string[] => Array.from({ length: count }, () => text);

test("Purge matching deletes what the client's search finds, and a chosen reason outlasts a search", async () => {
  await client.createQueue("emails", { attributes: { attempts: 1 } });
  const others = [...times(10, "MySQL error 1062"), ...times(10, "MySQL error 1213")];
  await fail("emails", [...times(10, "invalid email address"), ...others]);
  const found = await client.peekMessages("emails", { state: "dead", search: "email", limit: 100 });
  expect(found.messages).toHaveLength(10);
  const page = await open("/queues/emails/dead-letters");
  await click(page, "10 MySQL error 1062");
  await page.getByRole("main").getByRole("searchbox").fill("email");
  await page.getByText("No dead letter matches the filters").waitFor();
  expect(await page.getByRole("button", { name: "Purge matching" }).isDisabled()).toBe(true);
  await click(page, "0 MySQL error 1062");
  await click(page, "Purge matching …");
  await confirm(page, "Purge 10 dead letters of emails", "emails", "Purge dead letters");
  await page.getByText("10 dead letters deleted").waitFor();
  expect(await deadLettersOf("emails")).toEqual(others);
});

test("queues that share a dead-letter queue count and delete only their own dead letters", async () => {
  await createSharing("shared", "first", "second");
  await fail("first", times(2, "declined"));
  await client.topic("large").subscribe("second", { deadLetterQueue: "shared" });
  await client.topic("large").publish("x".repeat(2_000));
  await expect.poll(() => deadLettersOf("second")).toHaveLength(1);
  const page = await open("/topics/large");
  await page.getByRole("link", { name: "1 dead letter", exact: true }).waitFor();
  await page.getByRole("navigation").getByRole("link", { name: "Queues" }).click();
  await page
    .getByRole("row", { name: "first" })
    .getByRole("cell", { name: "2", exact: true })
    .waitFor();
  await page.getByRole("link", { name: "shared", exact: true }).click();
  await page.getByRole("tab", { name: "Dead letters" }).click();
  await page.getByText("3 dead letters from first (2) and second (1)").waitFor();

  const own = await open("/queues/first/dead-letters");
  await own.getByRole("tab", { name: "Dead letters 2" }).waitFor();
  await own.getByLabel("Select all 2").check();
  await click(own, "Delete selected …");
  await click(own, "Delete 2 dead letters");
  await own.getByText("2 dead letters deleted").waitFor();
  expect(await deadLettersOf("second")).toHaveLength(1);
});

test("a redrive appears only where it applies, and its cancellation says whose it is", async () => {
  await createSharing("failed", "alpha", "beta");
  await fail("alpha", times(100, "declined"));
  await fail("beta", ["refused"]);
  await client.redrive("alpha", { messagesPerSecond: 1 });
  const page = await open("/queues/alpha/dead-letters");
  await click(page, "Cancel …");
  await page.getByText("This redrive covers the dead letters of alpha.").waitFor();
  expect(await client.listRedrives("alpha")).toMatchObject([{ status: "running" }]);
  expect(await client.listRedrives("beta")).toEqual([]);
  await click(page, "Cancel redrive");
  await page.getByText("Redrive cancelled").waitFor();

  const other = await open("/queues/beta/dead-letters");
  await other.getByText("1 dead letter in failed").waitFor();
  expect(await other.getByText("Redrive cancelled").count()).toBe(0);
  await client.redrive("failed", { messagesPerSecond: 1 });
  await other.getByText("covers all dead letters in failed").waitFor();
});

test("a dead-letter queue that is in use is not deleted, and no queue becomes its own", async () => {
  await createSharing("graveyard", "mail");
  const page = await open("/queues/graveyard/settings");
  await click(page, "Change settings");
  await page.getByLabel("Dead-letter queue", { exact: true }).fill("graveyard");
  await click(page, "Save");
  await page.getByText("cannot be its own dead-letter queue").waitFor();
  await click(page, "Cancel");
  await choose(page, "graveyard", "Delete");
  await confirm(page, "Deletes 0 messages.", "graveyard", "Delete queue");
  await page.getByText("gets the dead letters of queue mail").waitFor();
});

test("a deletion counts the dead letters of earlier settings, the schedules and the subscriptions", async () => {
  await client.createQueue("reports", { attributes: { attempts: 1 } });
  await fail("reports", times(2, "declined"));
  await client.setQueueAttributes("reports", { attempts: 0 });
  await client.queue("reports").putSchedule("yearly", { cron: "0 3 1 1 *", message: "run" });
  await client.topic("sales").subscribe("reports");
  const page = await open("/queues/reports/dead-letters");
  await page.getByLabel("Select all 2").waitFor();
  await choose(page, "reports", "Delete");
  const text = "Deletes 0 messages, 2 dead letters and 1 schedule. Breaks 1 subscription";
  await confirm(page, text, "reports", "Delete queue");
  await page.getByText("reports deleted").waitFor();
});

test("the copies that wait in a deleted topic arrive, as its dialog says", async () => {
  await client.createQueue("full", { attributes: { maxMessages: 1 } });
  await client.topic("news").subscribe("full");
  for (const body of "abcdef") await client.topic("news").publish(body);
  const page = await open("/topics/news");
  await choose(page, "news", "Delete");
  await confirm(page, "5 waiting copies will still be delivered", "news", "Delete topic");
  await page.getByText("news deleted").waitFor();
  await client.setQueueAttributes("full", { maxMessages: null });
  await expect.poll(() => client.describeQueue("full")).toMatchObject({ available: 6 });
});

test("a new FIFO queue deduplicates by body only if the user chooses that", async () => {
  for (const [name, isChosen, available] of [
    ["plain", false, 2],
    ["unique", true, 1],
  ] as const) {
    const page = await open("/queues");
    await click(page, "New queue");
    await page.getByLabel("Name", { exact: true }).fill(`${name}.fifo`);
    await page.getByLabel("Deduplicate by body").setChecked(isChosen);
    await click(page, "Create queue");
    for (const group of ["a", "b"]) {
      await click(page, "Send message");
      await page.getByLabel("Body").fill("same");
      await page.getByLabel("Message group").fill(group);
      await click(page, "Send");
      await page.getByLabel("Body").waitFor({ state: "detached" });
    }
    expect(await client.describeQueue(`${name}.fifo`)).toMatchObject({ available });
  }
});

test("a shorter retention deletes messages only after a confirmation that counts them", async () => {
  await client.createQueue("aging", { attributes: { retentionMs: 4 * 86_400_000 } });
  await client.queue("aging").sendBatch(times(100, "old"));
  const page = await open("/queues/aging/settings");
  await click(page, "Change settings");
  await page.locator("[name=retentionMs]").fill("1");
  await page.locator("[name=retentionMs-unit]").selectOption("min");
  // One minute is the shortest retention.
  const oldestMs = async () =>
    (await client.listQueueStats({ queues: ["aging"] })).queues[0]?.oldestMs;
  await expect.poll(oldestMs, { timeout: 120_000, interval: 1_000 }).toBeGreaterThan(61_000);
  await click(page, "Save");
  await page.getByText("deletes up to 100 messages at once").waitFor();
  await click(page, "Keep");
  await click(page, "Save");
  await page.getByText("deletes up to 100 messages at once").waitFor();
  expect(await client.describeQueue("aging")).toMatchObject({
    available: 100,
    attributes: { retentionMs: 4 * 86_400_000 },
  });
  await click(page, "Save and delete");
  await page.getByText("Settings of aging saved").waitFor();
  await expect.poll(() => client.describeQueue("aging")).toMatchObject({ available: 0 });
});
