/** Tests the console's pages for topics, in a real browser. */
import { createClient } from "@kqueuey/client";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { accessibilityViolations, browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";

const MARKUP = "<b>DE</b>";

async function submit(page: Page, name: string): Promise<void> {
  await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
}

async function choose(page: Page, queue: string, name: string): Promise<void> {
  await page.getByRole("button", { name: `Actions for the subscription of ${queue}` }).click();
  await page.getByRole("menuitem", { name }).click();
}

test("the console subscribes, explains filters, publishes, and shows backlogs and drops", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const [browser, cluster] = await Promise.all([openBrowser(), startCluster({ nodes: 1 })]);
  onTestFinished(() => browser.close());
  await using client = createClient({ endpoints: cluster.endpoints });
  await client.createQueue("billing");
  await client.createQueue("slow", { attributes: { maxMessages: 1 } });
  const { page, errors } = await visit(browser, `${cluster.url(1)}/console/queues/slow`, {
    reducedMotion: "reduce",
  });
  const branch = (name: string) => page.getByRole("listitem", { name, exact: true });
  await page.getByRole("region", { name: "Statistics" }).waitFor();
  expect(await page.locator("main").textContent()).not.toMatch(/topic|subscri/i);

  const topic = client.topic("orders");
  await topic.subscribe("slow", {
    filter: { total: [{ numeric: [">", 100] }] },
    filterScope: "attributes",
  });
  await page.reload();
  await page.getByRole("region", { name: "Subscribed to 1 topic" }).getByRole("link").click();
  await page.getByRole("button", { name: "Subscribe a queue" }).click();
  await page.getByLabel("Queue", { exact: true }).fill("billing");
  await page.getByLabel("Filter", { exact: true }).fill('{"country": "DE"}');
  await submit(page, "Subscribe");
  await page.getByText("must be an object or an array").waitFor();
  await page.getByLabel("Filter", { exact: true }).fill(`{"country": ["${MARKUP}"]}`);
  await submit(page, "Subscribe");
  await branch("billing").getByText(MARKUP).waitFor();
  expect(await branch("billing").getByRole("link").getAttribute("href")).toBe(
    "/console/queues/billing",
  );

  await page.getByRole("button", { name: "Try a message" }).click();
  await page.getByLabel("Body").fill('{"country": "<i>FR</i>"}');
  await page.getByLabel("Attributes").fill("total (Number): 120");
  await page.getByText("The message matches 1 of 2 subscriptions.").waitFor();
  await branch("billing").getByText(`is "<i>FR</i>", but must match ["${MARKUP}"]`).waitFor();
  expect((await client.describeTopic("orders")).counts?.published).toBe(0);
  await client.queue("slow").send("fills the queue");
  await page.getByRole("button", { name: "Publish" }).click();
  await submit(page, "Publish");
  await page.getByText("It matched 1 subscription.").waitFor();
  await submit(page, "Done");
  await branch("slow").getByText("1 waiting").waitFor();
  await branch("billing").getByText("1 filtered out").waitFor();
  expect(await accessibilityViolations(page)).toEqual([]);

  await choose(page, "slow", "Edit");
  await page.getByRole("checkbox").check();
  await submit(page, "Save");
  await branch("slow").getByText("SNS envelope").waitFor();
  expect(await branch("slow").textContent()).toContain("Filter on the attributes");
  await choose(page, "slow", "Discard backlog");
  await page.getByLabel("Type the name").fill("slow");
  await submit(page, "Discard backlog");
  await branch("slow").getByText("1 discarded").waitFor();
  await choose(page, "billing", "Unsubscribe");
  await submit(page, "Unsubscribe");
  await page.getByRole("heading", { name: "1 subscription" }).waitFor();

  // With many subscriptions, one that has a problem comes first, and long names fit on a phone.
  await Promise.all(
    Array.from({ length: 22 }, async (_, index) => {
      const name = `${index}-`.padEnd(80, "x");
      await client.createQueue(name);
      await topic.subscribe(name, { filter: { [name]: [name] } });
    }),
  );
  await client.deleteQueue("slow");
  // A copy is dropped when both its subscription and its queue are gone.
  await client.createQueue("gone");
  await topic.subscribe("gone");
  await client.deleteQueue("gone");
  await topic.publish("lost");
  await topic.unsubscribe("gone");
  const hasDropped = async () => (await client.describeTopic("orders")).counts?.dropped === 2;
  await until(hasDropped, { what: "the drop" });
  await page.getByRole("link", { name: "Overview" }).click();
  await page.getByRole("link", { name: "Topic orders has dropped 2 copies" }).click();
  await page.getByText("Queue slow does not exist").waitFor();
  await expect.poll(() => page.locator(".branch").count()).toBe(20);
  expect(await page.locator(".branch").first().textContent()).toContain("missing");
  await page.setViewportSize({ width: 360, height: 700 });
  await expect
    .poll(() => page.evaluate("document.documentElement.scrollWidth"))
    .toBeLessThanOrEqual(360);
  await page.getByLabel("Search by queue").fill("21-");
  await page.getByText("Showing 1 of").waitFor();

  await page.getByRole("navigation").getByRole("link", { name: "Topics" }).click();
  await page.getByRole("row", { name: "needs attention" }).getByRole("link").click();
  await page.getByRole("button", { name: "More actions for orders" }).click();
  await page.getByRole("menuitem", { name: "Delete" }).click();
  await page.getByLabel("Type the name").fill("orders");
  await submit(page, "Delete topic");
  await page.getByText("There are no topics yet").waitFor();
  await page.getByRole("button", { name: "New topic" }).click();
  await page.getByLabel("Name", { exact: true }).fill("events.fifo");
  await submit(page, "Create topic");
  await page.getByText("No queue is subscribed").waitFor();
  expect(errors).toEqual([]);
});
