/** Tests partitioning a queue in the console, in a real browser. */
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { accessibilityViolations, browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";

test("the console partitions a FIFO queue and shows the progress", async ({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const [browser, cluster] = await Promise.all([openBrowser(), startCluster({ nodes: 1 })]);
  onTestFinished(() => browser.close());
  await using client = createClient({ endpoints: cluster.endpoints });
  const { page, errors } = await visit(browser, `${cluster.url(1)}/console/queues`);
  await page.getByRole("button", { name: "New queue" }).first().click();
  await page.getByLabel("Name", { exact: true }).fill("orders.fifo");
  await page.getByText("Timeouts, attempts and partitions").click();
  await page.getByLabel("Partitions", { exact: true }).fill("2");
  await page.getByRole("button", { name: "Create queue" }).click();
  await page.getByText("To partition a FIFO queue").waitFor();
  await page.getByLabel("Deduplicate within each message group").check();
  await page.getByRole("button", { name: "Create queue" }).click();
  const partitions = page.getByRole("region", { name: "Partitions" });
  await partitions.getByRole("rowheader", { name: "1-1" }).waitFor();

  await client
    .queue("orders.fifo")
    .sendBatch([..."abcdef"].map((body) => ({ body, groupId: body })));
  await page.getByRole("tab", { name: "Settings" }).click();
  await page.getByRole("button", { name: "Change settings" }).click();
  await page.getByLabel("Partitions", { exact: true }).fill("3");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByRole("tab", { name: "Statistics" }).click();
  await partitions.getByText("draining, with 6 messages left").waitFor();
  await expect.poll(() => partitions.getByRole("cell", { name: "open" }).count()).toBe(3);
  await expect.poll(() => partitions.getByRole("cell", { name: "draining" }).count()).toBe(2);
  expect(await accessibilityViolations(page)).toEqual([]);

  await client.purgeQueue("orders.fifo");
  await partitions.getByText("2 earlier partitions are empty").waitFor();
  expect(errors).toEqual([]);
});
