/**
 * Tests the web console in a real browser, against one shared cluster. `REWRITE=1` also regenerates the screenshots of
 * docs/operate/console.md.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, createCluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { accessibilityViolations, browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";
import { waitUntilHealthy } from "./machine-speed.ts";
import { saveScreenshot, saveScreenshots } from "./screenshots.ts";
import { Traffic } from "./traffic.ts";

/** Screenshots use 10,000 extra queues, the size that the list is designed for. Ordinary runs use fewer. */
const isRewriting = process.env["REWRITE"] === "1";
const TENANTS = isRewriting ? 10_000 : 2_000;
const ALL = `${(TENANTS + 4).toLocaleString("en-US")} queues`;

describe("the console", () => {
  let browser: Browser;
  let cluster: Cluster;
  let traffic: Traffic;

  beforeAll(async () => {
    if (browserPath === undefined) return;
    [browser, cluster] = await Promise.all([
      openBrowser(),
      createCluster({ id: "orders-production", flags: STABLE_LEADERS }),
    ]);
    cluster.startAll();
    await cluster.leader();
    traffic = new Traffic(cluster.endpoints);
    await traffic.start(TENANTS);
  });

  afterAll(async () => {
    await browser?.close();
    await traffic?.stop();
    await cluster?.stop();
  });

  beforeEach(({ skip, onTestFailed }) => {
    if (browserPath === undefined) skip(NO_BROWSER);
    onTestFailed(() => console.log(cluster.logs()));
  });

  const consoleUrl = (path: string, node = 1): string => `${cluster.url(node)}/console${path}`;

  test("every page passes the accessibility checks in the light and dark themes", async () => {
    const { page, errors } = await visit(browser, consoleUrl(""));
    await waitUntilHealthy(page);
    expect(await accessibilityViolations(page)).toEqual([]);
    for (const [path, marker] of PAGES) {
      await page.goto(consoleUrl(path));
      await page.getByText(marker).first().waitFor();
      expect(await accessibilityViolations(page), path).toEqual([]);
    }
    expect(errors).toEqual([]);
    for (const id of cluster.running) {
      expect(cluster.program(id).output).not.toContain("MaxListenersExceededWarning");
    }
    await page.context().close();
  });

  test("the queue list filters, sorts and scrolls through thousands of queues", async () => {
    const { page } = await visit(browser, consoleUrl("/queues"));
    await page.getByText(ALL).waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("01777");
    await page.getByText("1 matching queue", { exact: true }).waitFor();
    await page.getByRole("link", { name: "tenant-01777" }).waitFor();
    await page.getByLabel("Search queues").fill("");
    await page.getByRole("button", { name: "Sent/s" }).click();
    const first = page.locator("tbody tr").first();
    await first.getByRole("link", { name: "orders" }).waitFor();
    await page.evaluate("scrollTo(0, document.body.scrollHeight)");
    await page.locator(`tr[aria-rowindex="${TENANTS + 5}"] a`).waitFor();
    await page.context().close();
  });

  test("the overview reports a queue that is not among those with the oldest messages", async () => {
    const client = createClient({ endpoints: [...cluster.endpoints] });
    onTestFinished(() => client.close());
    // Queues of the same age are ordered by name, so the last one is never among the five oldest.
    for (let at = 0; at < 10; at++) await client.queue(`tenant-0000${at}`).send("waiting");
    await client.pauseQueue("tenant-00009");
    const { page } = await visit(browser, consoleUrl(""));
    await page.getByText("tenant-00009: the queue is paused").waitFor();
    await page.context().close();
    await client.resumeQueue("tenant-00009");
    for (let at = 0; at < 10; at++) await client.purgeQueue(`tenant-0000${at}`);
  });

  test("the overview names a full queue", async () => {
    const client = createClient({ endpoints: [...cluster.endpoints] });
    onTestFinished(() => client.close());
    await client.createQueue("capped", { attributes: { maxMessages: 2 } });
    await client.queue("capped").sendBatch(["a", "b"]);
    const { page } = await visit(browser, consoleUrl(""));
    await page.getByText("capped: the queue is full").waitFor();
    await page.context().close();
    await client.deleteQueue("capped");
  });

  test("a queue can be created, sent to, inspected, purged and deleted from the console", async () => {
    const { page, errors } = await visit(browser, consoleUrl("/queues"));
    await page.getByRole("button", { name: "New queue" }).click();
    await page.getByRole("textbox", { name: "Name" }).fill("letters");
    await page.getByRole("button", { name: "Create queue" }).click();
    await page.getByRole("heading", { name: "letters", exact: true }).waitFor();

    await page.getByRole("button", { name: "Send message" }).click();
    await page.getByLabel("Body").fill('{"to":"<img src=x onerror=alert(1)>"}');
    await page.getByRole("button", { name: "Send", exact: true }).click();
    await page.getByText("Message sent").waitFor();
    await page.getByRole("tab", { name: "Messages" }).click();
    await page.locator("summary").click();
    const body = page.locator("details").getByRole("textbox", { name: "Body" });
    await expect.poll(() => body.inputValue()).toContain('"to": "<img src=x onerror=alert(1)>"');

    await chooseMore(page, "letters", "Purge …");
    await page.getByLabel("Type the name to confirm").fill("letters");
    await page.getByRole("button", { name: "Purge queue" }).click();
    await page.getByText("letters purged").waitFor();
    await chooseMore(page, "letters", "Delete …");
    const remove = page.getByRole("button", { name: "Delete queue" });
    await page.getByLabel("Type the name to confirm").fill("letter");
    expect(await remove.isEnabled()).toBe(false);
    await page.getByLabel("Type the name to confirm").fill("letters");
    await remove.click();
    await page.getByRole("heading", { name: "Queues" }).waitFor();
    expect(errors).toEqual([]);
    await page.context().close();
  });

  test("the console explains why a message is blocked, and redrives dead letters", async () => {
    const { page } = await visit(browser, consoleUrl("/queues/emails.fifo/messages"));
    await page.locator("summary", { hasText: "Your first order" }).click();
    await page.getByText("View timeline").click();
    await page.getByText("View the message that blocks it").waitFor();
    if (isRewriting) await saveScreenshot(page, "message");

    await page.goto(consoleUrl("/queues/invoices/dead-letters"));
    await page.locator("summary", { hasText: "the total is not a number" }).first().waitFor();
    await page.locator("summary").first().click();
    await page.getByText("View timeline").click();
    await page.getByText("Dead-lettered from invoices: the total is not a number").waitFor();
    await page.goBack();
    await page.getByRole("button", { name: "Redrive all" }).click();
    await page.getByRole("button", { name: /^Redrive \d+ dead letter/ }).click();
    await page.getByText(/^\d+ dead letters? redriven/).waitFor();
    await page.context().close();
  });

  test("with authentication on, the console requires sign-in, which lasts across reloads until sign-out", async () => {
    const folder = mkdtempSync(join(tmpdir(), "kqueuey-console-"));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const keys = join(folder, "keys.yaml");
    writeFileSync(keys, "ops: right-secret\n", { mode: 0o600 });
    const secured = await prepareCluster({
      nodes: 1,
      flags: ["--auth", "all", "--access-keys-file", keys],
    });
    secured.startAll();
    await until(() => secured.ready(1), { what: "the node to be ready" });
    const { page, errors } = await visit(browser, `${secured.url(1)}/console/queues`);
    await page.getByLabel("Access key id").fill("ops");
    await page.getByLabel("Secret").fill("wrong-secret");
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.getByText("Invalid access key or secret").waitFor();
    expect(await page.evaluate("JSON.stringify(sessionStorage)")).toBe("{}");
    await page.getByLabel("Secret").fill("right-secret");
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.getByText("There are no queues yet").waitFor();
    await page.reload();
    await page.getByText("There are no queues yet").waitFor();
    // The key is confined to this tab.
    expect(await page.evaluate("location.href")).not.toContain("secret");
    expect(await page.context().storageState()).toEqual({ cookies: [], origins: [] });

    await page.getByRole("button", { name: "Sign out" }).click();
    await page.getByRole("heading", { name: "Sign in" }).waitFor();
    expect(await page.evaluate("JSON.stringify(sessionStorage)")).toBe("{}");
    expect(errors).toEqual([]);
    await page.context().close();
  });

  test("the console reports a killed leader and keeps working through the failover", async () => {
    const leader = await cluster.leader();
    const follower = cluster.otherThan(leader);
    const { page, errors } = await visit(browser, consoleUrl("", follower));
    const requested: string[] = [];
    page.on("request", (request) => requested.push(`${request.url()} ${request.postData()}`));
    const other = await visit(browser, consoleUrl("", leader));
    await waitUntilHealthy(page);
    await waitUntilHealthy(other.page);
    if (isRewriting) await saveScreenshots(browser, (path) => consoleUrl(path, follower));

    await cluster.kill(leader);
    await page.getByText(`Node ${leader} is unreachable`, { exact: true }).waitFor();
    await page.getByText("leader", { exact: true }).waitFor();
    // The killed node's page keeps its last data and links to a node that is still up.
    await other.page.locator(".connection").getByText("This node is unreachable.").waitFor();
    await other.page.getByText("The cluster's health is unknown.").waitFor();
    expect(await other.page.getByText("The cluster is healthy.").count()).toBe(0);
    await other.page.getByRole("link", { name: `node ${follower}` }).click();
    await other.page.getByText(`Node ${leader} is unreachable`, { exact: true }).waitFor();

    cluster.start(leader);
    await until(() => cluster.ready(leader), { what: "the restarted node to be ready" });
    await waitUntilHealthy(page);
    expect(errors).toEqual([]);
    // The node pushes changes, so the page must poll only for the health of the queues.
    expect(requested.filter((call) => /\/(Status|ListQueueStats) /.test(call))).toEqual([]);
    await Promise.all([page.context().close(), other.page.context().close()]);
  });

  test("a follower's cluster page shows the last backup, drains a node, transfers leadership and removes a node", async () => {
    const leader = await cluster.leader();
    const other = cluster.otherThan(leader);
    const folder = mkdtempSync(join(tmpdir(), "kqueuey-console-"));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const backup = new Program(["backup", `${folder}/`, "--endpoint", cluster.url(other)]);
    expect((await backup.ended()).code, backup.output).toBe(0);

    // This node neither leads nor is a target of the actions, so it has to forward all of them.
    const follower = [1, 2, 3].find((id) => id !== leader && id !== other);
    const { page, errors } = await visit(browser, consoleUrl("/cluster", follower));
    page.on("response", (response) => {
      if (response.status() === 421) errors.push(`${response.url()} was misdirected`);
    });
    await page.getByText(`ago, in ${folder}`).waitFor();
    // Every node holds every queue, so the page does not mention groups.
    await page.getByRole("region", { name: "Placement" }).waitFor({ state: "detached" });
    await nodeOn(page, other)
      .getByText(/ free of /)
      .waitFor();
    if (isRewriting) {
      await page.setViewportSize({ width: 1280, height: 640 });
      await saveScreenshot(page, "cluster");
    }
    const button = (name: string): Locator =>
      nodeOn(page, other).getByRole("button", { name, exact: true });
    await clickUntil(button("Drain"), button("Undo drain"));
    await clickUntil(button("Undo drain"), button("Drain"));
    await clickUntil(
      button("Transfer leadership"),
      nodeOn(page, other).getByText("leader", { exact: true }),
    );
    const remove = nodeOn(page, leader).getByRole("button", { name: "Remove …" });
    const name = page.getByLabel("Type the name to confirm");
    await clickUntil(remove, name);
    await page.getByText("2 voters will remain, and none may fail").waitFor();
    await name.fill(`node ${leader}`);
    await page.getByRole("button", { name: "Remove node" }).click();
    await nodeOn(page, leader).waitFor({ state: "detached" });
    expect(errors).toEqual([]);
    await page.context().close();
  });
});

/** Each page's path, with text that appears once it has loaded. */
const PAGES: readonly (readonly [string, string])[] = [
  ["/queues", ALL],
  ["/queues/orders", "Oldest message"],
  ["/queues/orders/messages", "Viewing messages does not consume them"],
  ["/queues/invoices/dead-letters", "invoices-dead"],
  ["/queues/invoices/settings", "Change settings"],
  ["/queues/nothing-of-that-name", "Queue not found"],
  ["/workers", "Oldest job"],
  ["/cluster", "Safe to stop."],
];

function nodeOn(page: Page, id: number): Locator {
  return page.getByRole("article", { name: `Node ${id}` });
}

/** Clicks `button` until `done` is visible. An action fails if the leader changes meanwhile. */
async function clickUntil(button: Locator, done: Locator): Promise<void> {
  const isDone = async (): Promise<boolean> => {
    await done.or(button).first().waitFor();
    if (await done.isVisible()) return true;
    // The button may have disappeared or be waiting for the last click's response. `until` then retries.
    await button.click({ timeout: 500 });
    return false;
  };
  await until(isDone, { what: "the action to complete" });
}

async function chooseMore(page: Page, queue: string, action: string): Promise<void> {
  await page.getByRole("button", { name: `More actions for ${queue}` }).click();
  await page.getByRole("menuitem", { name: action }).click();
}
