/** Tests how the console shows, releases, redrives and cancels parents and their children, in a real browser. */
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

/** Starts a flow whose last two children have failed in a second stage, and whose other 58 children have not run. */
async function startFlow() {
  const [browser, cluster] = await Promise.all([openBrowser(), startCluster({ nodes: 1 })]);
  onTestFinished(() => browser.close());
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  for (const queue of ["books", "pages"]) await client.createQueue(queue);
  await client.createQueue("prints", { attributes: { attempts: 1 } });
  const [books, pages, prints] = [
    client.queue("books"),
    client.queue("pages"),
    client.queue("prints"),
  ];
  const { messageId: id } = await books.send({ body: "atlas", key: "atlas", children: 60 });
  const childAt = (index: number) => ({
    body: `page ${index}`,
    parent: { queue: "books", id, index },
  });
  await pages.sendBatch([childAt(58), childAt(59)]);
  const worker = pages.work((_, { send }) => send(prints, { body: "print", inheritsParent: true }));
  for (let failed = 0; failed < 2; failed++)
    await prints.release(await prints.receive({ maxMessages: 1, waitMs: 20_000 }), {
      error: "out of ink",
    });
  await worker.stop();
  await pages.sendBatch(Array.from({ length: 58 }, (_, at) => childAt(at)));
  await expect.poll(async () => (await books.result(id)).children?.failed).toBe(2);
  const queues = `${cluster.url(1)}/console/queues`;
  const { page, errors } = await visit(browser, `${queues}/books/messages`);
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const panel = page.getByRole("region", { name: "Unfinished children" });
  return { client, id, queues, page, errors, button, panel };
}

test("a parent links to its dead children in a later stage, which link back and can be redriven", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const { client, id, page, errors, button, panel } = await startFlow();
  const calls: string[] = [];
  page.on("request", (request) => calls.push(request.url()));
  const callsOf = (method: string): number =>
    calls.filter((url) => url.endsWith(`/${method}`)).length;
  await page.getByRole("link", { name: "View children" }).click();
  await panel.getByText("The first 50 messages").waitFor();
  const rows = panel.getByRole("row");
  for (const at of [1, 2]) expect(await rows.nth(at).textContent()).toMatch(/prints\s*dead letter/);
  expect(await accessibilityViolations(page)).toEqual([]);

  // The page refreshes the parent several times without listing the children again.
  const [listings, refreshes] = [callsOf("ListChildren"), callsOf("ExplainMessage")];
  while (callsOf("ExplainMessage") < refreshes + 2) await page.waitForRequest("**/ExplainMessage");
  expect(callsOf("ListChildren")).toBe(listings);
  await button("Show more").click();
  await panel.getByText("Found 60 messages").waitFor();

  await rows.nth(1).getByRole("link").click();
  await page.getByRole("status").getByText("out of ink").waitFor();
  await button("Delete …").click();
  await page.getByRole("dialog").getByText("call fanOut with the parent's id").waitFor();
  await button("Delete message").click();
  await page.getByText("Message deleted").waitFor();
  await page.goBack();
  await panel.getByText("The first 50 messages").waitFor();
  await rows.nth(1).getByRole("link").click();
  await page.getByRole("link", { name: "View its parent" }).click();
  expect(page.url()).toContain(`/books/messages/${id}`);

  await button("Redrive children").click();
  await page.getByText("1 dead letter redriven").waitFor();
  await panel.getByText("dead letter", { exact: true }).waitFor({ state: "detached" });
  await button("Show more").click();
  await panel.getByText(/The failed child with the index 5[89] has no dead letter/).waitFor();
  expect(await client.describeQueue("prints")).toMatchObject({ available: 1 });
  expect(errors).toEqual([]);
});

test("the dialogs count the children that they delete, and a cancellation can remove the whole flow", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const { client, id, queues, page, errors, button, panel } = await startFlow();
  const dialog = page.getByRole("dialog");
  await button("Cancel atlas").waitFor();
  await button("Cancel atlas").click();
  await dialog.getByText("The children of a cancelled parent keep running").waitFor();

  await page.goto(`${queues}/prints/dead-letters`);
  await button("Purge …").click();
  await dialog.getByText("messages include 2 children").waitFor();
  await page.goto(`${queues}/pages`);
  await button("More actions for pages").click();
  await page.getByRole("menuitem", { name: "Delete" }).click();
  await dialog
    .getByText(`messages include 58 children of waiting parents, such as ${id} in books`)
    .waitFor();

  // A node of release 2.0.0 does not know the count, and must not prevent a deletion.
  await page.route("**/CountChildren", (route) => route.fulfill({ status: 404 }));
  await page.reload();
  await button("More actions for pages").click();
  await page.getByRole("menuitem", { name: "Purge" }).click();
  await dialog.getByLabel("Type the name to confirm").fill("pages");
  await button("Purge queue").click({ trial: true });

  await page.goto(`${queues}/books/messages/${id}`);
  await panel.getByText("The first 50 messages").waitFor();
  await button("Cancel …").click();
  await dialog.getByText("Its children keep running, unless you cancel them too").waitFor();
  await page.getByLabel("Also cancel its descendants").check();
  await button("Cancel message").click();
  await page.getByText("It had 60 unfinished descendants").waitFor();
  for (const queue of ["books", "pages", "prints.dead"])
    expect(await client.describeQueue(queue)).toMatchObject({ available: 0, delayed: 0 });
  expect(errors).toEqual([]);
});

test("the notice of a stalled parent leads to its page, which shows when it is closed", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const { client, page, errors, button, panel } = await startFlow();
  await client.purgeQueue("pages");
  await page.getByRole("link", { name: "a parent's children make no progress" }).click();
  await page.getByRole("button", { name: "Delayed", pressed: true }).waitFor();
  await page.getByRole("link", { name: "View children" }).click();
  await panel
    .getByText(/The failed children with the indexes 0, 1, .* 57 have no dead letter/)
    .waitFor();

  // A parent stays closed only after a fault during its cancellation, so the test changes the responses instead.
  await page.route(/\/(ExplainMessage|PeekMessages)$/, async (route) => {
    const response = await route.fetch();
    const body = (await response.text()).replaceAll('"isClosed":false', '"isClosed":true');
    await route.fulfill({ response, body });
  });
  await page.getByText("Being cancelled", { exact: true }).waitFor();
  for (const name of ["Reschedule …", "Redrive children"])
    expect(await button(name).count()).toBe(0);
  await button("Cancel …").click();
  expect(await page.getByLabel("Also cancel its descendants").isChecked()).toBe(true);
  await page.unrouteAll({ behavior: "ignoreErrors" });
  expect(errors).toEqual([]);
});
