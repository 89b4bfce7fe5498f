/** Tests how the console shows and releases waiting parents, in a real browser. */
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { accessibilityViolations, browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";

test("a waiting parent shows its children, and runs only after incomplete work is accepted", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const [browser, cluster] = await Promise.all([openBrowser(), startCluster({ nodes: 1 })]);
  onTestFinished(() => browser.close());
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  const [assemble, pages] = [client.queue("assemble"), client.queue("pages")];
  await client.createQueue("assemble");
  await client.createQueue("pages", { attributes: { attempts: 1 } });
  const { messageId } = await client.fanOut({
    parent: { queue: assemble, body: "annual report", key: "report" },
    children: Array.from({ length: 5 }, () => ({ queue: pages, body: "page" })),
  });
  await assemble.send({ body: "invoice", children: 1 });
  const received = await pages.receive({ maxMessages: 3 });
  await pages.tombstone(received.slice(0, 2));
  await pages.release(received.slice(2), { error: "unreadable" });

  const list = `${cluster.url(1)}/console/queues/assemble/messages`;
  const { page, errors } = await visit(browser, `${list}/${messageId}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const panel = page.getByRole("region", { name: "Content" });
  await panel.getByText("2 of 5 done, 1 failed, 2 pending").waitFor();
  await panel.getByText("index 2").waitFor();
  expect(await accessibilityViolations(page)).toEqual([]);
  await button("Reschedule …").click();
  await button("Reschedule").click();
  await page.getByText("Accept incomplete work to reschedule").waitFor();
  await page.getByLabel("Accept incomplete work").check();
  await button("Reschedule").click();
  await page.getByText("Message rescheduled").waitFor();

  await page.goto(list);
  await page.getByText("waiting for children").waitFor();
  await page.getByText("children: 0 of 1 done, 1 pending").waitFor();
  await page.getByLabel("Select all 2").check();
  expect(await button("Run selected now").isDisabled()).toBe(true);
  await button("Run invoice").click();
  await button("Run 1 incomplete parent").click();
  await page.getByText("1 incomplete parent made due now").waitFor();
  expect(await client.describeQueue("assemble")).toMatchObject({ available: 2, delayed: 0 });
  expect(errors).toEqual([]);
});
