/** Tests in a real browser that forms write only what their user changed, and that content can be read whole. */
import { readFileSync } from "node:fs";
import { createClient } from "@kqueuey/client";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";
import { checkLayout } from "./layout.ts";

let browser: Promise<Browser> | undefined;
beforeEach(({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
});
afterAll(async () => (await browser)?.close());

/** Starts a node with the queue `q`, and returns a client and a function that opens a page of its console. */
async function setUp() {
  browser ??= openBrowser();
  const [opened, cluster] = await Promise.all([browser, startCluster({ nodes: 1 })]);
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  await client.createQueue("q", { attributes: { historyMs: 3_600_000 } });
  const open = async (path: string): Promise<Page> => {
    const url = `${cluster.url(1)}/console/${path}`;
    const { page, errors } = await visit(opened, url, { reducedMotion: "reduce" });
    page.setDefaultTimeout(15_000);
    onTestFinished(async () => {
      await page.context().close();
      expect(errors).toEqual([]);
    });
    return page;
  };
  /** Calls the native API as another user would. */
  const call = async (method: string, request: object): Promise<unknown> => {
    const response = await fetch(`${cluster.url(1)}/kqueuey.v1.${method}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(request),
    });
    const body: unknown = await response.json();
    if (!response.ok) throw new Error(JSON.stringify(body));
    return body;
  };
  return { client, open, call };
}

function press(page: Page, name: string): Promise<void> {
  return page.getByRole("button", { name, exact: true }).click();
}

async function save(page: Page, action = "Save"): Promise<void> {
  await press(page, action);
  await page.locator(".dialog").waitFor({ state: "detached" });
}

async function expectRefusal(page: Page, text: string, action = "Save"): Promise<void> {
  await press(page, action);
  await page.getByRole("alert").getByText(text).waitFor();
}

async function download(page: Page, name: string): Promise<Buffer> {
  const [file] = await Promise.all([page.waitForEvent("download"), press(page, name)]);
  return readFileSync(await file.path());
}

describe("edit forms", () => {
  test("queue settings keep concurrent changes, and show a conflict on the same field", async () => {
    const { open, call } = await setUp();
    const set = (attributes: object) =>
      call("QueueService/SetQueueAttributes", { queue: "q", attributes });
    const expectAttributes = async (attributes: object) =>
      expect(await call("QueueService/DescribeQueue", { queue: "q" })).toMatchObject({
        attributes,
      });
    const rate = { count: 200, perMs: 1_000, burst: 10 };
    const groupOverrides = { groups: { "acme corp": { inFlight: 2 } } };
    await set({ jobs: { limit: { rate, inFlight: 5 }, groupOverrides } });
    const page = await open("queues/q/settings");
    await press(page, "Retries and limits");
    const rateField = page.getByRole("group", { name: "Queue limit" }).getByLabel("Rate");
    await rateField.fill("500/s");
    await page.getByLabel("First delay").fill("3");
    await set({ jobs: { limit: { rate, inFlight: 99 }, strictPriority: true } });
    await save(page);
    const limit = { rate: { ...rate, count: 500 }, inFlight: 99 };
    await expectAttributes({
      jobs: { limit, groupOverrides, strictPriority: true, retry: { initialMs: 3_000 } },
    });

    await page.getByText("500/s").waitFor();
    await press(page, "Retries and limits");
    await rateField.fill("100/min");
    await set({ jobs: { limit: { rate, inFlight: 7 } } });
    await expectRefusal(page, "“Queue limit: Rate” is now “200/s”");
    await expectAttributes({ jobs: { limit: { rate } } });
    await checkLayout(page, "conflict");
    await save(page, "Overwrite");
    await expectAttributes({
      jobs: { limit: { rate: { count: 100, perMs: 60_000 }, inFlight: 7 } },
    });

    await press(page, "Change settings");
    await page.getByLabel("Visibility timeout").fill("45");
    await page.getByLabel("Attempts").fill("4");
    await call("QueueService/CreateQueue", { queue: "failed" });
    await set({
      visibilityTimeoutMs: 120_000,
      delayMs: 9_000,
      deadLetter: { queue: "failed", maximumReceives: 25 },
    });
    await expectRefusal(page, "“Visibility timeout” is now “2 minutes”. Nothing was saved.");
    await save(page, "Overwrite");
    await expectAttributes({
      visibilityTimeoutMs: 45_000,
      delayMs: 9_000,
      deadLetter: { queue: "failed", maximumReceives: 4 },
    });
  });

  test("a schedule keeps concurrent changes and attribute types, and is not revived after its deletion", async () => {
    const { open, call } = await setUp();
    const named = { queue: "q", name: "nightly" };
    const put = (definition: object) => call("JobService/PutSchedule", { ...named, definition });
    const expectDefinition = async (definition: object) =>
      expect(await call("JobService/ListSchedules", named)).toMatchObject({
        schedules: [{ definition }],
      });
    const attributes = [{ name: "src", type: "String", text: "console" }];
    await put({ cron: "0 3 1 1 *", message: { text: "old", attributes } });
    const page = await open("queues/q/schedules");
    await press(page, "Edit …");
    await page.getByLabel("Skip missed runs").check();
    await page.getByLabel("Attributes").fill("src (Number): 7");
    const other = {
      cron: "0 4 1 1 *",
      timeZone: "Asia/Tokyo",
      message: { data: "/wA=", groupId: " a " },
    };
    await put({ ...other, message: { ...other.message, attributes } });
    await save(page);
    const typed = [{ name: "src", type: "Number", text: "7" }];
    await expectDefinition({
      ...other,
      missed: "skip",
      message: { ...other.message, attributes: typed },
    });

    await page.getByText("Asia/Tokyo").waitFor();
    await page.getByText("Whole message").click();
    expect([...(await download(page, "Download"))]).toEqual([255, 0]);
    await checkLayout(page, "schedule");
    await press(page, "Edit …");
    expect(await page.getByLabel("Attributes").inputValue()).toBe("src (Number): 7");
    await page.getByLabel("Cron expression").fill("0 5 1 1 *");
    await put({ everyMs: 3_600_000, message: { text: "hourly" } });
    await expectRefusal(page, "“Cron expression” no longer applies");
    await expectDefinition({ everyMs: 3_600_000 });
    // The list must not refresh, because that would close the dialog of the deleted schedule.
    await page.route("**/ListSchedules", (route) =>
      route.request().postData()?.includes("nightly") ? route.continue() : route.abort(),
    );
    await call("JobService/DeleteSchedule", named);
    await expectRefusal(page, "has been deleted");
  });

  test("a subscription keeps concurrent changes, and is not revived after it has ended", async () => {
    const { client, open, call } = await setUp();
    const topic = client.topic("orders");
    await topic.subscribe("q");
    const page = await open("topics/orders");
    const edit = async (): Promise<void> => {
      await press(page, "Actions for the subscription of q");
      await page.getByRole("menuitem", { name: "Edit" }).click();
      await page.locator(".dialog").waitFor();
    };
    await edit();
    await page.getByLabel("SNS envelope").check();
    await topic.subscribe("q", { filter: { country: ["DE"] } });
    await save(page);
    expect(await call("TopicService/DescribeTopic", { topic: "orders" })).toMatchObject({
      subscriptions: [{ envelope: true, filter: '{"country":["DE"]}' }],
    });
    await page.getByText("SNS envelope").waitFor();
    await edit();
    await page.getByLabel("Filter", { exact: true }).fill('{"country":["FR"]}');
    await topic.subscribe("q", { filter: { country: ["IT"] } });
    await expectRefusal(page, '“Filter” is now “{"country":["IT"]}”');
    await topic.unsubscribe("q");
    await expectRefusal(page, "has been unsubscribed", "Overwrite");
    await press(page, "Cancel");
    await page.setViewportSize({ width: 390, height: 780 });
    const heights = await page.evaluate<number[]>(
      `[...document.querySelectorAll(".shell__nav a")].map((link) => link.offsetHeight)`,
    );
    expect(heights).toHaveLength(6);
    expect(Math.max(...heights)).toBeLessThan(56);
  });

  test("the send dialog starts in the body, survives a click outside, and explains an invalid delay", async () => {
    const page = await (await setUp()).open("queues/q");
    await page.getByRole("button", { name: /^Send/ }).click();
    await page.locator("textarea[name=body]:focus").fill("typed");
    await page.mouse.click(5, 5);
    await page.getByLabel("Delay", { exact: true }).fill("Infinity");
    await page.getByRole("dialog").getByRole("button", { name: "Send" }).click();
    await page.getByText("Delay must be from 0 s to 366 d.").waitFor();
    expect(await page.getByLabel("Body").inputValue()).toBe("typed");
  });
});

describe("reading and finding", () => {
  test("a large body and its attributes can be read and downloaded, also as a dead letter", async () => {
    const { client, open, call } = await setUp();
    const body = `\ufefffirst\r\n${"a line of the body\n".repeat(20_000)}last`;
    const attributes = { note: "two  spaces\nand a line", key: Uint8Array.of(255, 0, 1) };
    await call("QueueService/SetQueueAttributes", {
      queue: "q",
      attributes: { jobs: { attempts: 1 } },
    });
    const { messageId } = await client.queue("q").send({ body, attributes });
    const page = await open(`queues/q/messages/${messageId}`);
    expect((await download(page, "Download")).equals(Buffer.from(body))).toBe(true);
    expect([...(await download(page, "Download attribute key"))]).toEqual([255, 0, 1]);
    await page.getByText("Binary in Base64").waitFor();
    const rendered = 'document.querySelector(".facts").innerText';
    expect(await page.evaluate(rendered)).toContain(attributes.note);
    await press(page, "Hex");
    await checkLayout(page, "content");
    await press(page, "Text");
    await press(page, "Show all");
    expect(await page.getByLabel("Body", { exact: true }).inputValue()).toMatch(
      /first\\u000d\n.*last$/s,
    );

    await client.queue("q").receive({ visibilityTimeoutMs: 1 });
    await expect
      .poll(async () => (await client.explainMessage("q", messageId)).reason, { timeout: 60_000 })
      .toBe("dead_letter");
    const dead = await open(`queues/q/messages/${messageId}`);
    expect((await download(dead, "Download")).equals(Buffer.from(body))).toBe(true);
    const list = await open("queues/q/dead-letters");
    await list.locator(".messages summary").click();
    expect((await download(list, "Download")).equals(Buffer.from(body))).toBe(true);
  });

  test("a finished job offers what the history has kept, and says that it is not the whole body", async () => {
    const { client, open, call } = await setUp();
    const { messageId } = await client.queue("q").send("x".repeat(300));
    await call("JobService/CancelMessage", { queue: "q", messageId });
    const page = await open(`queues/q/messages/${messageId}`);
    await page.getByText("Only the first 256 B are available. The history keeps no more").waitFor();
    expect(await download(page, "Download start")).toHaveLength(256);
  });

  test("Back returns to the position in a long list, and a search ignores a trailing space", async () => {
    const { client, open } = await setUp();
    await Promise.all(
      Array.from({ length: 80 }, (_, at) => client.createQueue(`queue-${100 + at}`)),
    );
    const page = await open("queues");
    await page.getByText("81 queues").waitFor();
    await page.evaluate("scrollTo(0, 2000)");
    await page.getByRole("link", { name: "queue-150" }).scrollIntoViewIfNeeded();
    const top = await page.evaluate("scrollY");
    await page.getByRole("link", { name: "queue-150" }).click();
    await page.getByRole("region", { name: "Statistics" }).waitFor();
    await page.goBack();
    await expect.poll(() => page.evaluate("scrollY"), { timeout: 60_000 }).toBe(top);
    await page.getByLabel("Search queues").fill("queue-17 ");
    await page.getByText("10 matching queues").waitFor();
  });
});
