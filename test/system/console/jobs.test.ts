/**
 * Tests job control in the console, in a real browser, against one shared node that requires access keys. `REWRITE=1`
 * also regenerates the screenshots of these features.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { at, call, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { accessibilityViolations, browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";
import { checkLayout, expectToFitPhone } from "./layout.ts";
import { saveScreenshot } from "./screenshots.ts";

const isRewriting = process.env["REWRITE"] === "1";
const SECRET = "console-test-secret";
const KEYS = `ops: ${SECRET}\nviewer: { secret: ${SECRET}, allow: [watch] }\ntenant: { secret: ${SECRET}, allow: ["send:backups"] }\n`;

let browser: Browser;
let cluster: Cluster;

beforeAll(async () => {
  if (browserPath === undefined) return;
  const env = (folder: string): Record<string, string> => {
    writeFileSync(join(folder, "keys.yaml"), KEYS, { mode: 0o600 });
    return { KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: join(folder, "keys.yaml") };
  };
  [browser, cluster] = await Promise.all([
    openBrowser(),
    createCluster({ id: "webhooks-production", nodes: 1, env }),
  ]);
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

describe("job control in the console", () => {
  test("dead letters are counted, grouped, searched, and redriven or deleted singly or by selection", async () => {
    const queue = "webhooks";
    await createWithDeadLetters(queue);
    const customers = ["acme", "acme", "globex", "initech", "globex", "acme"];
    const texts = customers.map((customer, index) => JSON.stringify({ event: index, customer }));
    await send(queue, ...texts.map((text) => ({ text })));
    const markup = "<h1>502 Bad Gateway</h1>";
    const timeouts = [30_001, 30_002, 30_017].map((ms) => `timed out after ${ms} ms`);
    await fail(queue, [...timeouts, "HTTP 410 Gone", "HTTP 410 Gone", markup], { final: true });

    const page = await open(`/queues/${queue}/dead-letters`);
    await page.getByRole("tab", { name: "Dead letters 6" }).waitFor();
    await button(page, `1 ${markup}`).waitFor();
    await button(page, "3 timed out after … ms").click();
    await page.getByLabel("Select all 3").check();
    expect(await accessibilityViolations(page)).toEqual([]);
    await screenshot(page, "dead-letters", "light");
    // The search hides one of the three selected messages, which must then be left alone.
    await page.getByRole("main").getByRole("searchbox").fill("ACME");
    await page.getByText("2 selected").waitFor();
    await button(page, "Redrive selected").press("Enter");
    await page.getByText("2 dead letters redriven").waitFor();
    await expect.poll(() => bodiesIn(queue)).toEqual(texts.slice(0, 2));

    await page.getByRole("main").getByRole("searchbox").fill("");
    await button(page, "2 HTTP 410 Gone").click();
    await page.getByLabel("Select all 2").check();
    await button(page, "Delete selected …").click();
    await button(page.getByRole("dialog"), "Delete 2 dead letters").click();
    await page.getByText("2 dead letters deleted").waitFor();
    await button(page, `Redrive ${texts[2]}`).click();
    await expect.poll(() => bodiesIn(`${queue}-dead`)).toEqual([texts[5]]);
    await page.getByRole("tab", { name: "Dead letters 1" }).waitFor();
    await expectToFitPhone(page);
  });

  test("redriving and purging ask with the count, and reach only the listed dead letters", async () => {
    const queue = "cities";
    await api("QueueService/CreateQueue", { queue, attributes: { jobs: { attempts: 1 } } });
    const zurich = ['{"city":"Z\\u00fcrich"}', btoa('{"to":"Z\\u00fcrich"}')];
    const texts = [...zurich, "Bern", "gASVAQ==", "late"];
    await send(queue, ...texts.map((text) => ({ text })));
    await fail(queue, ["declined", "declined", "declined", "declined"], { final: true });
    const page = await open(`/queues/${queue}/dead-letters`);
    const search = page.getByRole("main").getByRole("searchbox");
    await button(page, "4 declined").waitFor();
    await search.fill("Bern");
    await button(page, "Purge matching …").click();
    await page.getByText(`Purge 1 dead letter of ${queue}`).waitFor();
    await page.getByLabel("Type the name").fill(queue);
    await button(page, "Purge dead letters").click();
    await page.getByText("No dead letter matches the search").waitFor();

    await search.fill("Zürich");
    await button(page, "2 declined").waitFor();
    await page.getByText("1 message could be searched only in part").waitFor();
    await button(page, "Redrive matching …").click();
    await button(page, "Redrive 2 dead letters").click();
    await page.getByText("No dead letter matches the search").waitFor();

    await search.fill("");
    await button(page, "Redrive all …").click();
    await fail(queue, ["failed during the confirmation"], { final: true });
    await button(page, "Redrive 1 dead letter").click();
    await button(page, "1 failed during the confirmation").waitFor();
    await expect
      .poll(async () => new Set(await bodiesIn(queue)))
      .toEqual(new Set([...zurich, "gASVAQ=="]));
    await search.fill("late");
    await expectToFitPhone(page);
  });

  test("the dead letters tab says when it has not loaded every message, and loads the rest on request", async () => {
    const queue = "bulk";
    await createWithDeadLetters(queue);
    const hay = Array.from({ length: 1_000 }, () => "hay");
    for (const texts of [hay, hay, hay, hay, hay, [`needle ${"x".repeat(3_000)} end`]]) {
      await send(queue, ...texts.map((text) => ({ text })));
      await fail(
        queue,
        texts.map(() => "declined"),
        { final: true },
      );
    }
    const page = await open(`/queues/${queue}/dead-letters`);
    await page.getByText("Only the oldest 5,000 dead letters are loaded").waitFor();
    await page.getByText("5,001 dead letters").waitFor();
    await page.getByRole("main").getByRole("searchbox").fill("needle");
    await page.getByText("No dead letter matches the search").waitFor();
    await button(page, "Load more").click();
    await page.locator("summary", { hasText: "needle" }).click();
    await expect
      .poll(() => page.getByRole("textbox", { name: "Body" }).inputValue())
      .toMatch(/ end$/);

    const reopened = await open(`/queues/${queue}/dead-letters`);
    await button(reopened, "Redrive all …").click();
    await reopened.getByText("including those that are not loaded").waitFor();
    await button(reopened, "Redrive 5,001 dead letters").click();
    await reopened.getByText("Redrive completed: 5,001 moved").waitFor();
  });

  test("a message that must not replace another is reported as a duplicate", async () => {
    await createWithDeadLetters("unique");
    const page = await open("/queues/unique");
    for (const outcome of ["Message sent", "Dropped as a duplicate"]) {
      await button(page, "Send message").click();
      await page.getByLabel("Body").fill("export");
      await page.getByText("Job options").click();
      await page.getByLabel("Slot", { exact: true }).fill("user-7");
      await page.getByLabel("Do not replace").check();
      await button(page, "Send").click();
      await page.getByText(outcome).first().waitFor();
      await page.getByLabel("Body").waitFor({ state: "detached" });
    }
  });

  test("a message's page shows each attempt's error and its result, and reschedules and redrives it", async () => {
    const queue = "reports";
    await createWithDeadLetters(queue);
    const page = await open(`/queues/${queue}`);
    await button(page, "Send message").click();
    await page.getByLabel("Body").fill("monthly report");
    await page.getByText("Job options").click();
    await page.getByLabel("Priority").selectOption("high");
    await page.getByLabel("Time to live").fill("7200");
    await page.getByLabel("Slot", { exact: true }).fill("report-7");
    await page.getByLabel("Keep the result for").fill("600");
    expect(await accessibilityViolations(page)).toEqual([]);
    await button(page, "Send").click();
    await page.getByText("1 high, 0 normal, 0 low").waitFor();
    await page.getByRole("tab", { name: "Messages" }).click();
    await page.locator("summary").click();
    await page.getByText("View timeline").click();
    const content = page.getByRole("region", { name: "Content" });
    await content.getByText(/Priority\s*high\s*Slot\s*report-7\s*Expires\s*in [12] h/).waitFor();

    await fail(queue, ["the database is busy"], { delayMs: 600_000 });
    await page.getByText("Delayed", { exact: true }).waitFor();
    await button(page, "Reschedule …").click();
    await button(page, "Reschedule").click();
    await fail(queue, ["the disk is full"], { final: true });
    const attempts = page.getByRole("region", { name: "Failed attempts" });
    await attempts
      .getByText(/Attempt 2.*the disk is full\s*Attempt 1.*the database is busy/)
      .waitFor();
    expect(await accessibilityViolations(page)).toEqual([]);
    await button(page, "Redrive").click();

    const [receiptHandle] = await receive(queue, 1);
    const entries = [{ receiptHandle, visibilityTimeoutMs: 600_000, progress: "page 3 of 9" }];
    await api("QueueService/Extend", { queue, entries });
    await content.getByText("page 3 of 9").waitFor();
    await page.getByText("A worker is processing the message").waitFor();
    await expect.poll(() => button(page, "Reschedule …").isDisabled()).toBe(true);
    await expect.poll(() => button(page, "Cancel …").isDisabled()).toBe(false);
    await api("JobService/Complete", { queue, receiptHandle, text: "9 pages" });
    expect(await page.getByRole("textbox", { name: "Returned value" }).inputValue()).toBe(
      "9 pages",
    );
  });

  test("a schedule is created, edited, paused, run and deleted, and its message is cancelled", async () => {
    const queue = "maintenance";
    await api("QueueService/CreateQueue", { queue });
    const page = await open(`/queues/${queue}`);
    await page.getByText("Failure rate").waitFor();
    const unused = page
      .getByRole("tab", { name: "Schedules" })
      .or(page.getByRole("region", { name: "Delivery" }));
    expect(await unused.count(), "a queue without job features shows none").toBe(0);
    await button(page, `More actions for ${queue}`).click();
    await page.getByRole("menuitem", { name: "Schedules" }).click();
    const definition = {
      everyMs: 21_600_000,
      message: { text: '{"task":"sync"}' },
      overlap: "skip",
    };
    await api("JobService/PutSchedule", { queue, name: "sync", definition });
    await button(page, "New schedule").click();
    await page.getByLabel("Name", { exact: true }).fill("sync");
    await page.getByLabel("Cron expression").fill("0 3 1 1 *");
    await page.getByLabel("Time zone").fill("Asia/Tokyo");
    await page.getByLabel("Body").fill('{"task":"archive"}');
    await button(page, "Save").click();
    await page.getByText("A schedule named sync already exists.").waitFor();
    expect(await accessibilityViolations(page)).toEqual([]);
    await page.getByLabel("Name", { exact: true }).fill("archive");
    await button(page, "Save").click();
    const archive = page.getByRole("article", { name: "archive" });
    await archive.getByText(/^31 Dec \d+, 18:00:00\s*in /).waitFor();
    await archive.getByText("Later runs").click();
    expect(await archive.getByRole("listitem").count()).toBe(4);
    expect(await accessibilityViolations(page)).toEqual([]);
    await screenshot(page, "schedules-dark", "dark");

    await button(archive, "Edit …").click();
    await page.getByLabel("Cron expression").fill("30 12 2 1 *");
    await button(page, "Save").click();
    await archive.getByText(/^2 Jan \d+, 03:30:00\s*in /).waitFor();
    await button(archive, "Pause").click();
    await archive.getByText("paused").waitFor();
    await button(archive, "Run now").click();
    await expect.poll(() => bodiesIn(queue)).toEqual(['{"task":"archive"}']);
    await archive.getByText(/Last run\s*\d/).waitFor();
    await button(archive, "Delete …").click();
    await button(page, "Delete schedule").click();
    await page.getByRole("tab", { name: "Schedules 1" }).waitFor();
    await expectToFitPhone(page);

    const [message] = await peek(queue);
    await page.goto(consoleUrl(`/queues/${queue}/messages/${textAt(message, "messageId")}`));
    await button(page, "Cancel …").click();
    await button(page, "Cancel message").click();
    await page.getByText("Message cancelled").waitFor();
    expect(await bodiesIn(queue)).toEqual([]);
  });

  test("limits that are set in the settings take effect, and limited and blocked groups are shown", async () => {
    const queue = "limited";
    await api("QueueService/CreateQueue", { queue });
    const page = await open(`/queues/${queue}/settings`);
    await button(page, "Retries and limits").click();
    await page.getByLabel("First delay").fill("30");
    await page.getByRole("group", { name: "Queue limit" }).getByLabel("Rate").fill("600/m");
    await page.getByRole("group", { name: "Limit per group" }).getByLabel("In flight").fill("1");
    await page.getByLabel("Groups with their own limit").fill("vip unlimited");
    await page.getByLabel("Maximum length").fill("4");
    expect(await accessibilityViolations(page)).toEqual([]);
    await button(page, "Save").click();
    await page.getByText("30 s to 1 h, factor 2, 20% jitter").waitFor();
    await send(
      queue,
      ...["acme", "acme", "vip", "vip"].map((groupId) => ({ text: "job", groupId })),
    );
    await receive(queue, 3);
    await page.getByRole("tab", { name: "Statistics" }).click();
    const delivery = page.getByRole("region", { name: "Delivery" });
    await delivery.getByText(/600\/m.*limit or hold\s*1\s*Length\s*4 of 4 messages full/).waitFor();
    await delivery.getByText("held back by the limit or hold of a message group").waitFor();

    const fifo = "ordered.fifo";
    await api("QueueService/CreateQueue", {
      queue: fifo,
      attributes: { fifo: { contentBasedDeduplication: true } },
    });
    await send(fifo, { text: "first", groupId: "ada" }, { text: "second", groupId: "ada" });
    await fail(fifo, ["the mailbox is full"], { delayMs: 600_000 });
    await page.goto(consoleUrl(`/queues/${fifo}`));
    await delivery.getByText(/Blocked groups\s*1/).waitFor();
    await page.getByText("Show the messages that block groups").click();
    await delivery.getByText(/ada\s*delayed.*the mailbox is full/).waitFor();
    expect(await accessibilityViolations(page)).toEqual([]);
  });

  test("the charts start with the node's history instead of the moment when the page opens", async () => {
    const queue = "charted";
    await api("QueueService/CreateQueue", { queue });
    const page = await open("/queues");
    // The queue has not existed for an hour, so its creation is dated back, and older samples are added.
    await page.route("**/DescribeQueue", async (route) => {
      const real = await api("QueueService/DescribeQueue", route.request().postDataJSON());
      const createdAtMs = String(Date.now() - 7_200_000);
      await route.fulfill({ json: Object.assign({}, real, { createdAtMs }) });
    });
    await page.route("**/GetQueueHistory", async (route) => {
      const real = await api("InspectService/GetQueueHistory", route.request().postDataJSON());
      const older = Array.from({ length: 120 }, (_, index) => ({
        atMs: String(Date.now() - (140 - index) * 30_000),
        available: 4_321,
      }));
      await route.fulfill({ json: { samples: [...older, ...listAt(real, "samples")] } });
    });
    await page.getByRole("link", { name: queue }).click();
    await button(page, "15 min").waitFor();
    const depths = page.locator("figure").last();
    await depths.locator(".u-over").hover({ position: { x: 5, y: 50 } });
    await depths.getByText("4,321").waitFor();
    await button(page, "5 min").click();
    await depths.locator(".u-over").hover({ position: { x: 5, y: 50 } });
    await depths.getByText("4,321").waitFor({ state: "detached" });
  });

  test("a key without the required right gets the reason why an action is unavailable", async () => {
    const queue = "guarded";
    await api("QueueService/CreateQueue", { queue });
    const definition = { everyMs: 3_600_000, message: { text: "confidential" } };
    await api("JobService/PutSchedule", { queue, name: "hourly", definition });
    const [id] = await send(queue, { text: "confidential" });
    const page = await open(`/queues/${queue}/schedules`, "viewer");
    await page.getByText("Hidden: your key lacks the inspect right.").waitFor();
    await button(page, "Pause").click();
    await page.getByText(`lacks the right manage on queue ${queue}`).first().waitFor();
    await page.goto(consoleUrl(`/queues/${queue}/messages/${id}`));
    await page.getByText("The content is not shown.").waitFor();
    await button(page, "Cancel …").click();
    await button(page, "Cancel message").click();
    await page.getByRole("alert").getByText("lacks the right receive").waitFor();
    expect(numberAt(await api("QueueService/DescribeQueue", { queue }), "available")).toBe(1);
  });
});

describe("search, history and overviews in the console", () => {
  test("a throttled group is listed by name, and its messages are found, run and cancelled in bulk", async () => {
    const queue = "exports";
    const groupLimit = { rate: { count: 1, perMs: 3_600_000 } };
    await api("QueueService/CreateQueue", { queue, attributes: { jobs: { groupLimit } } });
    const groupId = "<b>initech</b>&co";
    const reports = (group: string, length: number, more = {}) =>
      Array.from({ length }, (_, index) => ({
        text: `{"report":${index}}`,
        groupId: group,
        ...more,
      }));
    await send(queue, ...reports("acme", 900));
    await send(queue, ...reports("globex", 300), ...reports(groupId, 2));
    const [id = ""] = await send(
      queue,
      ...reports(groupId, 2, { delayMs: 600_000, text: "<h1>Yearly</h1>" }),
    );
    await receive(queue, 3);
    const page = await open(`/queues/${queue}/messages`);
    await page.getByText("The first 100 messages.").waitFor();
    await page.getByRole("tab", { name: "Statistics" }).click();
    await page.getByRole("row", { name: /acme rate limit, .* left 899 1/ }).waitFor();
    await checkLayout(page, "groups");
    await page.getByRole("link", { name: groupId }).click();
    await page.reload();
    await page.getByText("Found 4 messages.").waitFor();
    await page.getByLabel("Select all 4").check();
    await checkLayout(page, "search");
    await button(page, "Run selected now").click();
    await page.getByText("2 delayed messages made due now", { exact: true }).waitFor();

    await page.getByLabel("Exact group name").fill("");
    await page.getByLabel("Search ids").fill("<h1>yearly");
    await page.getByText("Found 2 messages.").waitFor();
    await page.getByLabel("Select all 2").check();
    await button(page, "Cancel selected …").click();
    await button(page, "Cancel 2 messages").click();
    await page.getByText("No message in this state matches").waitFor();
    expect(numberAt(await api("QueueService/DescribeQueue", { queue }), "available")).toBe(1_199);
    await page.getByLabel("Search ids").fill(id);
    await page.getByRole("link", { name: "Open the message" }).waitFor();

    const viewer = await open(`/queues/${queue}`, "viewer");
    await viewer.getByText("need the inspect right").waitFor();
    expect(await viewer.getByText("acme").count()).toBe(0);
  });

  test("a queue with history and attempts shows its finished messages, stack traces, times and dead letters", async () => {
    const queue = "emails";
    await api("QueueService/CreateQueue", {
      queue,
      attributes: { jobs: { attempts: 1, historyMs: 3_600_000 } },
    });
    const addresses = ["ada", "bob", "eve", "joe", "kim", "max"].map(
      (name) => `${name}@example.com`,
    );
    await send(
      queue,
      ...addresses.map((to) => ({ text: JSON.stringify({ to }), groupId: "acme" })),
    );
    const acknowledge = async (): Promise<void> => {
      const [receiptHandle] = await receive(queue, 1);
      await api("JobService/Complete", { queue, receiptHandle });
    };
    const stack =
      "    at Smtp.<anonymous> (/app/src/smtp.ts:41:11)\n    at async sendEmail (/app/src/worker.ts:17:3)";
    await fail(
      queue,
      addresses.slice(0, 2).map((to) => `550 no mailbox ${to}`),
      { final: true, stack },
    );
    await acknowledge();
    const page = await open("/queues");
    await page.getByRole("link", { name: queue, exact: true }).waitFor();
    expect(await page.getByText("emails.dead").count()).toBe(0);
    await acknowledge();
    await expectToFitPhone(page);
    await page.getByRole("columnheader", { name: "Failed" }).waitFor();
    await page.getByRole("row", { name: /^emails 2 dead letters/ }).waitFor();
    await acknowledge();
    await page.getByRole("link", { name: queue, exact: true }).click();
    await page.getByText("Based on 5 messages").waitFor();
    await page.getByText("The history reaches back").waitFor();
    await checkLayout(page, "times");
    await page.getByRole("tab", { name: "Dead letters 2" }).click();
    await button(page, "2 550 no mailbox …").waitFor();
    await page.locator("summary", { hasText: "ada@" }).click();
    await page.getByText("at Smtp.<anonymous>").waitFor();

    await receive(queue, 1);
    await page.getByRole("tab", { name: "Messages" }).click();
    await button(page, 'Cancel {"to":"max@example.com"}').click();
    await button(page, "Cancel 1 message").click();
    await page.getByText("1 message cancelled", { exact: true }).waitFor();
    await button(page, "History").click();
    await page.getByRole("status").getByText("The history reaches back").waitFor();
    await screenshot(page, "finished", "light");
    await page.locator("summary", { hasText: "bob@" }).click();
    await page.getByText("at Smtp.<anonymous>").waitFor();
    await checkLayout(page, "finished");
    await page.getByLabel("Search ids").fill("EVE@");
    await page.getByText("Found 1 message.").waitFor();
    await page.locator("summary", { hasText: /done.*ran .* on mailer-1/ }).click();
    await page.getByText("View timeline").click();
    await page.getByText("Finished: done").waitFor();
  });

  test("one page lists the schedules of all queues, and pauses and edits them", async () => {
    for (const [queue, name, cron] of [
      ["billing", "send-invoices", "0 6 1 * *"],
      ["billing", "remind", "0 9 * * MON"],
      ["backups", "nightly", "30 2 * * *"],
    ]) {
      await api("QueueService/CreateQueue", { queue });
      const definition = { cron, message: { text: JSON.stringify({ task: name }) } };
      await api("JobService/PutSchedule", { queue, name, definition });
    }
    const page = await open("/queues");
    await page.getByRole("link", { name: "Schedules" }).click();
    const nightly = page.getByRole("article", { name: "nightly" });
    await button(nightly, "Pause").click();
    await nightly.getByText("paused").waitFor();
    await checkLayout(page, "all-schedules");
    await page.getByRole("main").getByRole("searchbox").fill("BILL");
    await page.getByText("2 schedules.").waitFor();
    await button(page.getByRole("article", { name: "remind" }), "Edit …").click();
    await page.getByLabel("Cron expression").fill("0 10 * * FRI");
    await button(page, "Save").click();
    await page.getByRole("article").getByText("0 10 * * FRI").waitFor();

    const accessKey = { id: "tenant", secret: SECRET };
    const visible = await call(cluster.url(1), "JobService/ListSchedules", {}, { accessKey });
    expect(listAt(visible, "schedules")).toMatchObject([{ queue: "backups" }]);
    expect(JSON.stringify(visible)).not.toMatch(/billing|task/);
  });
});

function consoleUrl(path: string): string {
  return `${cluster.url(1)}/console${path}`;
}

/** Opens a page in UTC and signs in. The test fails if the page causes an error. */
async function open(path: string, keyId = "ops"): Promise<Page> {
  const { page, errors } = await visit(browser, consoleUrl(path), { timezoneId: "UTC" });
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  await page.getByLabel("Access key id").fill(keyId);
  await page.getByLabel("Secret").fill(SECRET);
  await button(page, "Sign in").click();
  await button(page, "Sign out").waitFor();
  return page;
}

function button(within: Page | Locator, name: string): Locator {
  return within.getByRole("button", { name, exact: true });
}

async function screenshot(page: Page, name: string, colorScheme: "light" | "dark"): Promise<void> {
  if (!isRewriting) return;
  await page.locator(".toast").first().waitFor({ state: "detached" });
  await page.setViewportSize({ width: 1280, height: 620 });
  await page.emulateMedia({ colorScheme });
  await saveScreenshot(page, name);
}

function api(method: string, request: unknown): Promise<unknown> {
  return call(cluster.url(1), method, request, { accessKey: { id: "ops", secret: SECRET } });
}

async function createWithDeadLetters(queue: string): Promise<void> {
  const deadLetter = { queue: `${queue}-dead`, maximumReceives: 5 };
  await api("QueueService/CreateQueue", { queue: deadLetter.queue });
  await api("QueueService/CreateQueue", { queue, attributes: { deadLetter } });
}

/** Sends messages and returns their ids. */
async function send(queue: string, ...messages: readonly object[]): Promise<readonly string[]> {
  const results = listAt(await api("QueueService/Send", { queue, messages }), "results");
  expect(results.flatMap((result) => at(result, "error") ?? [])).toEqual([]);
  return results.map((result) => textAt(result, "messageId"));
}

/** Waits until it has received `count` messages, and returns their receipt handles. */
async function receive(queue: string, count: number): Promise<readonly string[]> {
  const handles: string[] = [];
  const receiveMore = async (): Promise<boolean> => {
    const request = {
      queue,
      maxMessages: count - handles.length,
      visibilityTimeoutMs: 600_000,
      worker: "mailer-1",
    };
    const messages = listAt(await api("QueueService/Receive", request), "messages");
    return handles.push(...messages.map((message) => textAt(message, "receiptHandle"))) === count;
  };
  await until(receiveMore, { what: `${count} messages of ${queue}` });
  return handles;
}

/** Receives one message for each failure reason, and releases it with that reason and `options`. */
async function fail(queue: string, failures: readonly string[], options: object): Promise<void> {
  const handles = await receive(queue, failures.length);
  const entries = handles.map((receiptHandle, index) => ({
    receiptHandle,
    failure: failures[index],
    ...options,
  }));
  await api("QueueService/Release", { queue, entries });
}

async function peek(queue: string): Promise<readonly unknown[]> {
  return listAt(await api("InspectService/PeekMessages", { queue, state: "all" }), "messages");
}

async function bodiesIn(queue: string): Promise<readonly string[]> {
  return (await peek(queue)).map((message) => textAt(message, "text")).toSorted();
}
