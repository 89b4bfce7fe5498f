/** Tests the list of message groups and its actions in a real browser. */
import { createClient } from "@kqueuey/client";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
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
  await client.createQueue("q");
  const open = async (path: string): Promise<Page> => {
    const url = `${cluster.url(1)}/console/${path}`;
    const { page, errors } = await visit(opened, url, { reducedMotion: "reduce" });
    page.setDefaultTimeout(30_000);
    onTestFinished(async () => {
      await page.context().close();
      expect(errors).toEqual([]);
    });
    return page;
  };
  return { client, queue: client.queue("q"), open };
}

function press(page: Page, name: string): Promise<void> {
  return page.getByRole("button", { name, exact: true }).click();
}

async function choose(page: Page, group: string, action: string): Promise<void> {
  await press(page, `Actions for group ${group}`);
  await page.getByRole("menuitem", { name: action }).click();
}

async function save(page: Page): Promise<void> {
  await press(page, "Save");
  await page.locator(".dialog").waitFor({ state: "detached" });
}

test("among 1,000 groups, a paused and a held one come first, and their jobs are not called available", async () => {
  const { client, queue, open } = await setUp();
  const held = "<b>a&b</b> ?#/%";
  await queue.send({ body: "held job", groupId: held, cost: 12_000 });
  const [message] = await queue.receive();
  await message?.release({ holdGroupMs: 3_600_000 });
  const paused = "p".repeat(128);
  await client.pauseGroup("q", paused);
  for (const body of ["first", "second"])
    await queue.sendBatch(
      Array.from({ length: 1_000 }, (_, at) => ({ body, groupId: `tenant-${at}` })),
    );
  const page = await open("queues/q");
  const rows = page.getByRole("region", { name: "Message groups" }).getByRole("rowheader");
  await expect
    .poll(async () => (await rows.allTextContents()).slice(0, 2), { timeout: 30_000 })
    .toEqual([`${paused} paused`, expect.stringContaining(`${held} on hold`)]);
  expect(await page.getByText("The queue is held back").count()).toBe(0);
  await checkLayout(page, "groups-first");
  await press(page, "Show 100 more");
  expect(await rows.count()).toBe(110);

  await page.getByRole("link", { name: held }).click();
  await page.reload();
  await page.locator("summary", { hasText: /group on hold.*held job.*cost 12,000/ }).click();
  await checkLayout(page, "groups-held-job");
  await page.getByText("View timeline").click();
  await page.getByText("Held back", { exact: true }).waitFor();
  await press(page, "Reschedule …");
  await page.getByText("still waits for a pause, hold or limit").waitFor();

  const again = await open("queues/q");
  await choose(again, held, "Lift hold");
  await again.getByText(`Group ${held} resumed`).waitFor();
  await choose(again, paused, "Resume");
  await again.getByText(`Group ${paused} resumed`).waitFor();
  await again.getByLabel("Find a group").fill("tenant-999");
  await choose(again, "tenant-999", "Pause");
  await again.getByRole("row", { name: /tenant-999 paused/ }).waitFor();
  const { groups } = await client.listGroups("q");
  expect(groups.filter(({ limitedBy }) => limitedBy !== undefined)).toMatchObject([
    { groupId: "tenant-999", isPaused: true },
  ]);
});

test("both forms for limits keep a rate's unit and the concurrent changes of groups", async () => {
  const { client, queue, open } = await setUp();
  const rate = { count: 90_000, perMs: 60_000, burst: 2_000_000, unit: "cost" } as const;
  const id = "__proto__";
  await client.setQueueAttributes("q", { limit: { rate }, groupLimit: { rate } });
  await queue.send({ body: "job", groupId: id });
  const attributes = async () => (await client.describeQueue("q")).attributes;
  const overrides = async () => new Map(Object.entries((await attributes()).groupOverrides ?? {}));
  const page = await open("queues/q");
  await choose(page, id, "Change limit …");
  expect(await page.getByRole("dialog").getByLabel("Rate").inputValue()).toBe("90000cost/m");
  await page.getByRole("dialog").getByLabel("In flight").fill("3");
  await checkLayout(page, "groups-limit");
  await client.setGroupLimit("q", "other", { inFlight: 9 });
  await save(page);
  expect((await overrides()).get(id)).toEqual({ inFlight: 3, rate });

  await page.getByRole("tab", { name: "Settings" }).click();
  await page.getByText(/Groups with their own limit\s*2/).waitFor();
  await press(page, "Retries and limits");
  const list = page.getByLabel("Groups with their own limit");
  await list.fill((await list.inputValue()).replace("in-flight=3", "in-flight=4"));
  await page.getByRole("group", { name: "Queue limit" }).getByLabel("In flight").fill("50");
  await client.setGroupLimit("q", "other", { inFlight: 10 });
  await save(page);
  expect(await attributes()).toMatchObject({ limit: { inFlight: 50, rate }, groupLimit: { rate } });
  expect([...(await overrides())].toSorted(([a], [b]) => (a < b ? -1 : 1))).toEqual([
    [id, { inFlight: 4, rate }],
    ["other", { inFlight: 10, rate }],
  ]);

  await page.getByRole("tab", { name: "Statistics" }).click();
  await choose(page, id, "Remove own limit");
  await page.getByText(`Own limit of group ${id} removed`).waitFor();
  expect([...(await overrides()).keys()]).toEqual(["other"]);
});

test("the settings form says that it has saved the groups' limits if the rest fails, and can undo them", async () => {
  const { client, open } = await setUp();
  await client.setGroupLimit("q", "acme", { inFlight: 1 });
  const attributes = async () => (await client.describeQueue("q")).attributes;
  const page = await open("queues/q/settings");
  await press(page, "Retries and limits");
  const list = page.getByLabel("Groups with their own limit");
  await list.fill("acme rate=100/s");
  await page.getByRole("group", { name: "Queue limit" }).getByLabel("In flight").fill("50");
  await page.route("**/SetQueueAttributes", (route) => route.abort(), { times: 1 });
  await press(page, "Save");
  await page.getByRole("dialog").getByText("The outcome is unknown").waitFor();
  await page.getByText("The groups' own limits in q were saved").first().waitFor();
  expect((await attributes()).groupOverrides).toMatchObject({ acme: { rate: { count: 100 } } });

  await list.fill("acme in-flight=1");
  await save(page);
  const { limit, groupOverrides } = await attributes();
  expect(limit).toEqual({ inFlight: 50 });
  expect(groupOverrides).toEqual({ acme: { inFlight: 1 } });
});

test("cancelling a group needs its name, covers several calls, and reports what it left", async () => {
  const { client, queue, open } = await setUp();
  for (const length of [1_000, 500])
    await queue.sendBatch(Array.from({ length }, () => ({ body: "job", groupId: "acme" })));
  await queue.receive({ maxMessages: 1, visibilityTimeoutMs: 600_000 });
  await queue.send({ body: "job", groupId: "other" });
  const page = await open("queues/q");
  await choose(page, "acme", "Cancel messages …");
  expect(await page.getByRole("button", { name: "Cancel messages" }).isDisabled()).toBe(true);
  await page.getByLabel("Type the name to confirm").fill("acme");
  await checkLayout(page, "groups-cancel");
  await press(page, "Cancel messages");
  await page.getByText("1,499 messages of group acme cancelled").first().waitFor();
  await page.getByText("Not cancelled: 1 message in flight.").first().waitFor();
  expect(await client.describeQueue("q")).toMatchObject({ available: 1, inFlight: 1 });
});
