/**
 * Follows one order through the console in a real browser: the overview, the search across queues, its topic and its
 * dead letter. `REWRITE=1` also regenerates the screenshots of the search and the topic.
 */
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { call, listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";
import { checkLayout } from "./layout.ts";
import { saveScreenshot } from "./screenshots.ts";

const ORDER = '{"order":4711,"note":"<b>Leave it at reception</b>"}';
const FAILURE = "<h1>402 Payment Required</h1>";
const WORKER = "<i>shop-1</i>";

test("the console shows what needs attention, finds an order in every queue, and purges only dead letters", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const [browser, cluster] = await Promise.all([
    openBrowser(),
    startCluster({ id: "orders-production", nodes: 1 }),
  ]);
  onTestFinished(() => browser.close());
  const api = (method: string, request: object) => call(cluster.url(1), method, request);
  const receive = async (queue: string, worker = "shop-2:4107"): Promise<string> => {
    const request = { queue, maxMessages: 1, visibilityTimeoutMs: 600_000, worker };
    const messages: unknown[] = [];
    await until(
      async () =>
        messages.push(...listAt(await api("QueueService/Receive", request), "messages")) > 0,
      { what: `a message of ${queue}` },
    );
    return textAt(messages[0], "receiptHandle");
  };
  for (const queue of ["emails", "shipping", "billing"]) {
    const jobs = { attempts: 2, historyMs: queue === "shipping" ? 0 : 3_600_000 };
    await api("QueueService/CreateQueue", { queue, attributes: { jobs } });
    const filter = queue === "shipping" ? '{"order":[{"numeric":[">",1000]}]}' : "";
    await api("TopicService/Subscribe", { topic: "orders", queue, filter });
  }
  await api("TopicService/Publish", { topic: "orders", messages: [{ text: ORDER }] });
  await api("JobService/Complete", { queue: "emails", receiptHandle: await receive("emails") });
  for (const options of [{ delayMs: 0 }, { final: true }]) {
    const entries = [{ receiptHandle: await receive("billing"), failure: FAILURE, ...options }];
    await api("QueueService/Release", { queue: "billing", entries });
  }

  const { page, errors } = await visit(browser, `${cluster.url(1)}/console`, {
    reducedMotion: "reduce",
  });
  const region = (name: string) => page.getByRole("region", { name, exact: true });
  const queuesIn = (name: string) =>
    expect.poll(() => region(name).getByRole("link").allTextContents());
  await region("Failures").locator(".alarm--critical", { hasText: "100%" }).waitFor();
  await queuesIn("Dead letters").toEqual(["billing"]);
  await queuesIn("Oldest backlog").toEqual(["shipping"]);
  await queuesIn("Queues without workers").toEqual(["shipping"]);
  await region("Totals of all queues")
    .getByText(/Queues\s*3\s*Available\s*1\s*In flight/)
    .waitFor();
  await checkLayout(page, "overview");

  await page.keyboard.press("/");
  await page.keyboard.type("4711");
  await page.getByLabel("Find a message").press("Enter");
  await page.getByText("Found 3 messages in 3 queues.").waitFor();
  await page.getByRole("link", { name: `emails done ${ORDER}` }).waitFor();
  await page.getByRole("link", { name: "shipping available" }).waitFor();
  await page.getByRole("list", { name: "Not searched" }).getByText("shipping").waitFor();
  await checkLayout(page, "find");
  await screenshot(page, "find", 440);
  await page.getByRole("button", { name: "Group" }).click();
  await page.getByText("Found 0 messages.").waitFor();
  await page.goBack();
  await page.getByRole("link", { name: "billing dead letter" }).click();
  await region("Status").getByText(`Last error: ${FAILURE}`).waitFor();
  await region("Failed attempts").getByText("Attempts 1–2").waitFor();
  expect(await region("Failed attempts").getByText(FAILURE).count()).toBe(1);
  expect(await page.getByRole("main").textContent()).not.toMatch(/billing\.dead|can be received/);

  await page.goto(`${cluster.url(1)}/console/topics/orders`);
  await region("Statistics")
    .getByText(/Dead letters\s*1\s*across 3/)
    .waitFor();
  await checkLayout(page, "topic");
  await screenshot(page, "topic", 540);
  await page.getByRole("button", { name: "Publish" }).click();
  await page.getByLabel("Body").fill('{"order":4712}');
  await page.getByRole("dialog").getByRole("button", { name: "Publish" }).click();
  await page.getByText("It matched 3 subscriptions.").waitFor();
  await page.getByRole("link", { name: "View its copies" }).click();
  await page.getByRole("link", { name: 'billing available {"order":4712}' }).waitFor();

  await receive("billing", WORKER);
  await page.goto(`${cluster.url(1)}/console/queues/billing`);
  await region("Workers")
    .getByRole("row")
    .filter({ hasText: WORKER })
    .getByRole("cell", { name: "billing 1", exact: true })
    .waitFor();
  await page.getByRole("tab", { name: "Dead letters 1" }).click();
  await page.getByRole("button", { name: "Purge …" }).click();
  await page.getByLabel("Type the name").fill("billing");
  await page.getByRole("button", { name: "Purge dead letters" }).click();
  await page.getByText("No dead letters").waitFor();
  expect(await api("QueueService/DescribeQueue", { queue: "billing" })).toMatchObject({
    inFlight: 1,
  });
  expect(errors).toEqual([]);
});

async function screenshot(page: Page, name: string, height: number): Promise<void> {
  if (process.env["REWRITE"] !== "1") return;
  await page.setViewportSize({ width: 1280, height });
  await saveScreenshot(page, name);
}
