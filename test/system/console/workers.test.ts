/**
 * Tests the console's workers and diagnoses in a real browser, with an access key that has only the right `inspect`.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { call, listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";
import { checkLayout } from "./layout.ts";

const SECRET = "console-test-secret";
const KEYS = `ops: ${SECRET}\nsupport: { secret: ${SECRET}, allow: ["inspect:shop-*"] }\n`;
const MARKUP = "<img src=x onerror=alert(1)>\u001b[2J\u202e";
const ESCAPED = "<img src=x onerror=alert(1)>\\u001b[2J\\u202e";

let browser: Browser;
let cluster: Cluster;

beforeAll(async () => {
  if (browserPath === undefined) return;
  const env = (folder: string): Record<string, string> => {
    writeFileSync(join(folder, "keys.yaml"), KEYS, { mode: 0o600 });
    return { KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: join(folder, "keys.yaml") };
  };
  [browser, cluster] = await Promise.all([openBrowser(), createCluster({ nodes: 1, env })]);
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

test("the Workers page lists the visible workers as text, and leads to the job that one holds", async () => {
  const queue = "shop-orders";
  await createQueue(queue, 1, { historyMs: 3_600_000 });
  await createQueue("payroll", 1);
  await start("payroll", "payroll-1");
  await fail(queue, "web-1", { delayMs: 0 });
  await fail(queue, MARKUP, { delayMs: 0 });
  await start(queue, MARKUP);

  const page = await open("/queues");
  await page.getByRole("link", { name: "Workers" }).click();
  const cells = page
    .getByRole("row")
    .filter({ hasText: `${ESCAPED}:7` })
    .getByRole("cell");
  await cells.first().waitFor();
  const time = expect.stringMatching(/^\d+ (s|min|h)/);
  const expected = [
    "busy",
    `${ESCAPED}started 2 d ago`,
    `${queue} 1 of 4`,
    time,
    "1connection refused",
  ];
  expect(await cells.allTextContents()).toEqual(expected);
  expect(await page.getByText("payroll").count()).toBe(0);
  await checkLayout(page, "workers");

  await cells.nth(3).getByRole("link").click();
  const holder = page.getByText(/running for /i).filter({ hasText: `on ${ESCAPED}:7` });
  await holder.first().waitFor();
  const attempt = (hasText: string) => page.getByRole("listitem").filter({ hasText });
  await attempt("Attempt 1").getByText("on web-1:7").waitFor();
  await attempt("Attempt 2").getByText(`on ${ESCAPED}:7`).waitFor();
  await checkLayout(page, "holder");
  await page.getByRole("link", { name: queue }).click();
  await page.locator("summary").filter({ has: holder }).waitFor();
  await page.getByRole("tab", { name: "Statistics" }).click();
  await page.getByText("1 job running, and none has finished recently").waitFor();
  await cells.first().waitFor();
  await checkLayout(page, "running");
});

test("the Workers page shows running jobs per queue, and fits a phone without scrolling", async () => {
  for (const queue of ["shop-small", "shop-large"]) await createQueue(queue, 2);
  for (const queue of ["shop-small", "shop-large", "shop-large"]) await start(queue, "web-9");
  const page = await open("/workers");
  const row = page.getByRole("row").filter({ hasText: "web-9:7" });
  await row.getByText("shop-large 2 of 4").waitFor();
  await row.getByText("shop-small 1 of 4").waitFor();
  await page.setViewportSize({ width: 390, height: 800 });
  const table = 'document.querySelector(".scrollable-table")';
  expect(await page.evaluate(`${table}.scrollWidth - ${table}.clientWidth`)).toBe(0);
});

test("a queue's page names its expired jobs, its paused schedule and a job that fails without end", async () => {
  const queue = "shop-codes";
  await createQueue(queue, 1, { attempts: 0 });
  for (let attempt = 0; attempt < 10; attempt++)
    await fail(queue, "web-1", { delayMs: attempt < 9 ? 0 : 600_000 });
  const definition = { everyMs: 3_600_000, message: { text: "reconcile" } };
  await api("JobService/PutSchedule", { queue, name: "hourly", definition });
  await api("JobService/PauseSchedule", { queue, name: "hourly" });
  const page = await open(`/queues/${queue}`);
  await page.getByText("Paused schedules: hourly").waitFor();
  await page.getByText("has had 10 attempts: connection refused").waitFor();
  const messages = Array.from({ length: 8 }, () => ({ text: "code", job: { ttlMs: 1 } }));
  await api("QueueService/Send", { queue, messages });
  await page.getByText(`${queue}: most jobs expire`).waitFor();
  await page.locator(".figure").filter({ hasText: "Expired8in 15 min" }).waitFor();
});

test("the overview and every tab of a queue give the same diagnosis", async () => {
  const queue = "shop-mail";
  await createQueue(queue, 20);
  for (let job = 0; job < 12; job++) await fail(queue, MARKUP, { delayMs: 600_000 });
  const page = await open("");
  const notice = page
    .getByRole("listitem")
    .filter({ hasText: `${queue}: every job fails` })
    .filter({ hasText: `12 attempts in a row failed on ${ESCAPED}` })
    .filter({ hasText: "Next: read the errors" });
  await notice.getByRole("link").click();
  await page.getByRole("heading", { name: queue }).waitFor();
  await notice.waitFor();
  await checkLayout(page, "diagnosis");
  await page.goto(consoleUrl(`/queues/${queue}/settings`));
  await notice.waitFor();
});

test("a key that only inspects can read every page, and is offered no action", async () => {
  const queue = "shop-refunds";
  const [, id] = await createQueue(queue, 2, { attempts: 3 });
  await fail(queue, "web-1", { final: true });
  const definition = { everyMs: 3_600_000, message: { text: "reconcile" } };
  await api("JobService/PutSchedule", { queue, name: "hourly", definition });
  const page = await open("");
  for (const [path, text] of [
    ["/queues", queue],
    [`/queues/${queue}`, "Oldest message"],
    [`/queues/${queue}/messages`, "job 1"],
    [`/queues/${queue}/messages/${id}`, "It can be received"],
    [`/queues/${queue}/dead-letters`, "job 0"],
    [`/queues/${queue}/schedules`, "reconcile"],
    [`/queues/${queue}/settings`, "Created"],
    [`/find?text=${id}`, "job 1"],
    ["/schedules", "reconcile"],
    ["/cluster", "Nodes cannot be drained or removed here"],
  ] as const) {
    await page.goto(consoleUrl(path));
    await page.getByText(text).first().waitFor();
    // No key is offered an action before the cluster status has arrived.
    await page.locator(".shell__cluster:not(:empty)").waitFor();
    const name =
      /^(New|Send|More actions|Cancel|Delete|Purge|Redrive|Run|Reschedule|Change|Drain)\b/;
    expect(await page.getByRole("button", { name }).allTextContents(), path).toEqual([]);
  }
});

test("a key that has expired is told so, both in an open tab and at the sign-in", async () => {
  const id = "contractor";
  const created = await api("AdminService/CreateKey", { id, allow: ["inspect"], expiresInMs: 1 });
  const key = { id, secret: textAt(created, "secret") };
  const page = await open("/workers");
  const stored = JSON.stringify(JSON.stringify(key));
  await page.evaluate(`sessionStorage.setItem("kqueuey.accessKey", ${stored})`);
  await page.reload();
  await page.getByText("Your access key has expired.").waitFor();
  await page.reload();
  await signIn(page, key);
  await page.getByRole("alert").getByText("Your access key has expired.").waitFor();
});

function consoleUrl(path: string): string {
  return `${cluster.url(1)}/console${path}`;
}

async function open(path: string): Promise<Page> {
  const { page, errors } = await visit(browser, consoleUrl(path));
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  await signIn(page, { id: "support", secret: SECRET });
  await page.getByRole("button", { name: "Sign out" }).waitFor();
  return page;
}

async function signIn(page: Page, { id, secret }: Record<"id" | "secret", string>): Promise<void> {
  await page.getByLabel("Access key id").fill(id);
  await page.getByLabel("Secret").fill(secret);
  await page.getByRole("button", { name: "Sign in" }).click();
}

function api(method: string, request: unknown): Promise<unknown> {
  return call(cluster.url(1), method, request, { accessKey: { id: "ops", secret: SECRET } });
}

/** Creates a queue with `length` messages, and returns their ids. */
async function createQueue(queue: string, length: number, jobs?: object): Promise<string[]> {
  await api("QueueService/CreateQueue", { queue, attributes: { jobs } });
  const messages = Array.from({ length }, (_, index) => ({ text: `job ${index}` }));
  const results = listAt(await api("QueueService/Send", { queue, messages }), "results");
  return results.map((result) => textAt(result, "messageId"));
}

/** Receives one job as a worker on `host`, reports that it runs, and returns its receipt handle. */
async function start(queue: string, host: string): Promise<string> {
  const report = { host, uptimeMs: 200_000_000, concurrency: 4 };
  const caller = { queue, worker: `${host}:7`, report };
  const visibilityTimeoutMs = 600_000;
  const request = { ...caller, maxMessages: 1, visibilityTimeoutMs, waitMs: 10_000 };
  const [message] = listAt(await api("QueueService/Receive", request), "messages");
  const receiptHandle = textAt(message, "receiptHandle");
  const entries = [{ receiptHandle, visibilityTimeoutMs, runningMs: 1 }];
  await api("QueueService/Extend", { ...caller, entries });
  return receiptHandle;
}

async function fail(queue: string, host: string, options: object): Promise<void> {
  const receiptHandle = await start(queue, host);
  const entries = [{ receiptHandle, failure: "connection refused", ...options }];
  await api("QueueService/Release", { queue, entries });
}
