/**
 * Tests in a real browser that the console tells the truth on three secured nodes: while nodes fail, during a change of
 * leader, and with restricted access keys.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { at, call, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";

const SECRET = "console-test-secret";
const OPS = { id: "ops", secret: SECRET };
const RIGHTS = {
  ops: "all",
  viewer: "watch",
  scraper: "metrics",
  auditor: "inspect",
  tenant: '"send:shop-*"',
  owner: '"manage:shop-*", "inspect:shop-*"',
  // No test creates a queue that this key may see, so its totals are always zero.
  newcomer: '"manage:new-*", "inspect:new-*"',
  intern: "watch",
  contractor: "all",
};
const UNKNOWN = "The outcome is unknown";
const GONE = "Queue not found";
const STALE = "The figures on this page are stale.";

const sharedCluster = shareCluster({
  flags: STABLE_LEADERS,
  accessKey: OPS,
  env: (folder) => ({ KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: writeKeys(folder) }),
});
let browser: Browser;
let cluster: Cluster;

beforeAll(async () => {
  if (browserPath !== undefined) browser = await openBrowser();
});

afterAll(() => browser?.close());

beforeEach(async ({ skip }) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  cluster = await sharedCluster();
});

describe("restricted access keys", () => {
  test("a key that sees no queue gets no all-clear", async () => {
    await createQueue("hidden", 1);
    const page = await open("", { keyId: "scraper" });
    await page.getByText("Your access key may not see any queue").waitFor();
    expect(await page.getByText("No queue has a backlog.").count()).toBe(0);
    await page.getByRole("link", { name: "Queues", exact: true }).click();
    await page.getByRole("heading", { name: "Queues" }).waitFor();
    await page.getByText("Your access key may not see any queue").waitFor();
    expect(await button(page, "New queue").count()).toBe(0);
  });

  test("a key that only watches is told what it may not see", async () => {
    await createQueue("watched", 1);
    const page = await open("/workers", { keyId: "viewer" });
    await page.getByText("Your access key may not see workers").waitFor();
    await page.getByRole("link", { name: "Queues", exact: true }).click();
    await page.getByRole("link", { name: "watched" }).waitFor();
    expect(await button(page, "New queue").count()).toBe(0);
    await page.getByRole("link", { name: "watched" }).click();
    await page.getByText("need the inspect right").waitFor();
    await page.getByRole("tab", { name: "Messages" }).click();
    await page.getByText("Access denied").waitFor();
    await page.getByRole("tab", { name: "Dead letters" }).click();
    await page.getByRole("tabpanel", { name: "Dead letters" }).getByText("Access denied").waitFor();
  });

  test("a key that only inspects reads messages and is offered no actions", async () => {
    await createQueue("audited", 1);
    const page = await open("/queues/audited/messages", { keyId: "auditor" });
    await page.locator("summary", { hasText: "job 0" }).waitFor();
    expect(await button(page, "Send message").count()).toBe(0);
    await api("JobService/PauseGroup", { queue: "audited", groupId: "acme" });
    await page.getByRole("tab", { name: "Statistics" }).click();
    await page.getByRole("row", { name: /acme paused/ }).waitFor();
    expect(await button(page, "Actions for group acme").count()).toBe(0);
  });

  test("a tenant sends to its own queue, sees no other, and is refused a pause", async () => {
    await createQueue("shop-mail", 0);
    await createQueue("payroll", 1);
    const page = await open("/queues/shop-mail", { keyId: "tenant" });
    await page.getByText("leaves out the queues that your access key may not see").waitFor();
    await send(page);
    await page.getByText("Message sent").waitFor();
    await chooseMore(page, "Pause");
    await page.getByText("lacks the right manage on queue shop-mail").first().waitFor();
    expect(await page.getByText(UNKNOWN).count()).toBe(0);
    await page.goto(`${cluster.url(1)}/console/queues/payroll`);
    await page.getByText("Access denied").waitFor();
  });

  test("a revoked key is reported, and no key is accepted while the node is down", async () => {
    const page = await open("/cluster", { keyId: "intern" });
    writeKeys(cluster.folder, "intern");
    cluster.program(1).signal("SIGHUP");
    await page.getByText("Your access key is no longer valid.").waitFor();
    await cluster.kill(1);
    await signIn(page, "ops", "wrong-secret");
    await page.getByText("The access key could not be checked.").waitFor();
    expect(await page.evaluate("JSON.stringify(sessionStorage)")).toBe("{}");
    cluster.start(1);
    await cluster.leader();
    await signIn(page, "ops ", `${SECRET} `);
    await button(page, "Sign out").waitFor();
  });

  test("the charts keep no figures of a revoked key when another key signs in", async () => {
    await createQueue("salaries", 7);
    const page = await open("", { keyId: "contractor" });
    const chart = page.locator(".chart", { hasText: "In flight" });
    const figure = chart.locator(".legend__value").first();
    await until(async () => Number(await figure.textContent()) >= 7, { what: "the totals" });
    writeKeys(cluster.folder, "contractor");
    cluster.program(1).signal("SIGHUP");
    await page.getByText("Your access key is no longer valid.").waitFor();
    await signIn(page, "newcomer", SECRET);
    await button(page, "Sign out").waitFor();
    await until(async () => (await figure.textContent()) === "0", { what: "the key's totals" });
    // The legend shows the sample under the pointer, and the oldest sample is at the left edge.
    await chart.locator(".u-over").hover({ position: { x: 1, y: 20 } });
    await page.evaluate("new Promise((done) => requestAnimationFrame(() => setTimeout(done)))");
    expect(await figure.textContent()).toBe("0");
  });

  test("after a sign-out, the Back button restores no page that is still signed in", async () => {
    const caching = await openBrowser({ hasBackForwardCache: true });
    onTestFinished(() => caching.close());
    const { page } = await visit(caching, `${cluster.url(1)}/console/schedules`);
    await signIn(page, "ops", SECRET);
    await button(page, "Sign out").waitFor();
    await page.goto(`${cluster.url(1)}/console/queues`);
    await button(page, "Sign out").click();
    await button(page, "Sign in").waitFor();
    const session = await page.context().newCDPSession(page);
    await page.evaluate("history.back()");
    const expression = "location.pathname + document.body.innerText";
    const shown = async () =>
      /^\/console\/schedules.*Sign (in|out)/s.exec(
        String((await session.send("Runtime.evaluate", { expression })).result.value),
      )?.[1];
    expect(await until(shown, { what: "the earlier page" })).toBe("in");
  });
});

describe("verdicts", () => {
  test("a page whose node has stopped withdraws its verdicts until the node is back", async () => {
    const page = await open("/cluster");
    await page.getByText("Safe to stop.", { exact: true }).nth(2).waitFor();
    await cluster.kill(1);
    await page.getByText("No current status.").nth(2).waitFor();
    await page.getByText(STALE).waitFor();
    expect(await page.getByText("Safe to stop.").count()).toBe(0);
    expect(await button(page, "Drain").count()).toBe(0);
    cluster.start(1);
    await page.getByText("Safe to stop.", { exact: true }).nth(2).waitFor();
    await page.getByText(STALE).waitFor({ state: "detached" });
  });

  test("the only survivor says that nothing works, and marks its figures as stale", async () => {
    await createQueue("stranded", 1);
    const page = await open("");
    await page.getByText("No queue has more than isolated failures.").waitFor();
    await Promise.all([cluster.kill(2), cluster.kill(3)]);
    const banner = page.locator(".connection");
    await banner.getByText("Nothing can be sent or received").waitFor();
    await banner.getByText(STALE).waitFor();
    await page.getByText("kqueuey recover DIR... --to FILE").waitFor();
    await page.getByText("No backlog lacks workers.").waitFor({ state: "detached" });
    expect(await page.getByRole("main").textContent()).not.toMatch(/keep working|--group/);
    await page.setViewportSize({ width: 1280, height: 400 });
    await page.evaluate("scrollTo(0, document.body.scrollHeight)");
    expect((await banner.boundingBox())?.y).toBe(0);
  });

  test("a drained node is tagged, and the cluster is not called healthy", async () => {
    await api("AdminService/DrainMember", { node: 3 });
    onTestFinished(
      async () => void (await api("AdminService/DrainMember", { node: 3, undo: true })),
    );
    const page = await open("");
    await page.getByText("Node 3 is drained").waitFor();
    expect(await page.getByText("The cluster is healthy.").count()).toBe(0);
    await page.getByRole("link", { name: "Cluster", exact: true }).click();
    await page.getByRole("article", { name: "Node 3 drained" }).waitFor();
  });

  test("the list of messages follows a send, and a purge whose response is lost", async () => {
    await createQueue("lost", 1);
    const page = await open("/queues/lost/messages");
    await page.getByText("1 message.", { exact: true }).waitFor();
    await send(page);
    await page.getByText("2 messages.", { exact: true }).waitFor();
    await page.route("**/PurgeQueue", async (route) => {
      await route.fetch();
      await route.abort("connectionreset");
    });
    await confirmByName(page, "lost", "Purge");
    await page.getByRole("dialog").getByText(UNKNOWN).waitFor();
    await page.getByText("The queue is empty").waitFor();
  });
});

/** An action, and how to count its effects. */
interface Action {
  readonly name: string;
  readonly tab: string;
  /** The RPC method at whose start the leader is killed. */
  readonly method: string;
  readonly prepare?: (queue: string) => Promise<unknown>;
  readonly perform: (page: Page, queue: string) => Promise<void>;
  readonly successText: string;
  /** Returns how often the action has taken effect on a queue that started with one message. */
  readonly effects: (queue: string) => Promise<number>;
}

const ACTIONS: readonly Action[] = [
  {
    name: "send",
    tab: "",
    method: "Send",
    perform: send,
    successText: "Message sent",
    effects: async (queue) => (await availableIn(queue)) - 1,
  },
  {
    name: "purge",
    tab: "",
    method: "PurgeQueue",
    perform: (page, queue) => confirmByName(page, queue, "Purge"),
    successText: "purged",
    effects: async (queue) => 1 - (await availableIn(queue)),
  },
  {
    name: "delete",
    tab: "",
    method: "DeleteQueue",
    perform: (page, queue) => confirmByName(page, queue, "Delete"),
    successText: "deleted",
    effects: async (queue) =>
      JSON.stringify(await api("QueueService/ListQueues", {})).includes(queue) ? 0 : 1,
  },
  {
    name: "redrive",
    tab: "/dead-letters",
    method: "RetryMessage",
    prepare: deadLetterOne,
    perform: (page) => button(page, "Redrive job 0").click(),
    successText: "1 dead letter redriven",
    effects: availableIn,
  },
  {
    name: "run",
    tab: "/schedules",
    method: "RunSchedule",
    prepare: (queue) => {
      const definition = { cron: "0 0 29 2 *", message: { text: "scheduled" } };
      return api("JobService/PutSchedule", { queue, name: "leap", definition });
    },
    perform: (page) => button(page, "Run now").click(),
    successText: "Message of leap sent",
    effects: async (queue) => (await availableIn(queue)) - 1,
  },
];

describe("a change of leader", () => {
  test.each(ACTIONS)(
    "the action $name during a failover is reported as it happened",
    async (action) => {
      const queue = `failover-${action.name}`;
      await createQueue(queue, 1);
      await action.prepare?.(queue);
      const leader = await cluster.leader(action.name === "delete" ? {} : { queue });
      const page = await open(`/queues/${queue}${action.tab}`, { node: cluster.otherThan(leader) });
      await killDuring(page, action.method, leader);
      await action.perform(page, queue);
      // The page of a deleted queue may close its dialog before the response arrives.
      const report = page
        .locator(".toast, .dialog .field__error:not(:empty)")
        .or(page.getByText(GONE, { exact: true }))
        .first();
      const text = (await report.textContent()) ?? "";
      expect(cluster.running).not.toContain(leader);
      await cluster.leader();
      if (text.includes(UNKNOWN)) expect(await action.effects(queue)).toBeLessThanOrEqual(1);
      else {
        const isDone =
          text === GONE ||
          text.startsWith(action.successText) ||
          text === `${queue} ${action.successText}`;
        await expect.poll(() => action.effects(queue), { message: text }).toBe(isDone ? 1 : 0);
      }
    },
  );

  test("a purge deletes what its confirmation has counted, and no dead letter", async () => {
    const queue = "shop-purged";
    await createQueue(queue, 4);
    await deadLetterOne(queue);
    const leader = await cluster.leader({ queue });
    const node = cluster.otherThan(leader);
    const page = await open(`/queues/${queue}`, { keyId: "owner", node });
    await chooseMore(page, "Purge …");
    await page.getByRole("dialog").getByText("3 messages").waitFor();
    await cluster.kill(leader);
    await cluster.leader({ queue });
    await page.getByLabel("Type the name to confirm").fill(queue);
    await button(page, "Purge queue").click();
    await page.getByText(`${queue} purged`).waitFor();
    expect([await availableIn(queue), await availableIn(`${queue}.dead`)]).toEqual([0, 1]);
    await chooseMore(page, "Delete …");
    await page.getByRole("dialog").getByText("1 dead letter").waitFor();
  });

  test("a form that stays open across a failover keeps a change that was made meanwhile", async () => {
    const queue = "shop-limited";
    await createQueue(queue, 0);
    const leader = await cluster.leader();
    const node = cluster.otherThan(leader);
    const page = await open(`/queues/${queue}/settings`, { keyId: "owner", node });
    await page.getByRole("button", { name: "Retries and limits" }).click();
    await page.getByRole("group", { name: "Queue limit" }).getByLabel("Rate").fill("10/s");
    await cluster.kill(leader);
    await cluster.leader();
    await api("QueueService/SetQueueAttributes", {
      queue,
      attributes: { jobs: { limit: { inFlight: 99 } } },
    });
    await button(page, "Save").click();
    await page.getByText(`Settings of ${queue} saved`).waitFor();
    const description = await api("QueueService/DescribeQueue", { queue });
    expect(at(at(at(description, "attributes"), "jobs"), "limit")).toMatchObject({
      inFlight: 99,
      rate: { count: 10 },
    });
  });
});

describe("removing the node that serves the page", () => {
  // This test comes last, because the shared cluster cannot take the node back.
  test("the removal is reported as done, continuing or unknown, and never as failed", async () => {
    const node = cluster.otherThan(await cluster.leader());
    const page = await open("/cluster", { node });
    await button(page.getByRole("article", { name: `Node ${node}` }), "Remove …").click();
    await page.getByLabel("Type the name to confirm").fill(`node ${node}`);
    await button(page, "Remove node").click();
    expect(await page.locator(".toast__title").textContent()).toMatch(
      /was removed|continues in the background|outcome is unknown/,
    );
  });
});

/** Writes the nodes' file of access keys, and returns its path. */
function writeKeys(folder: string, revoked?: string): string {
  const path = join(folder, "keys.yaml");
  const lines = Object.entries(RIGHTS)
    .filter(([id]) => id !== revoked)
    .map(([id, rights]) => `${id}: { secret: ${SECRET}, allow: [${rights}] }\n`);
  writeFileSync(path, lines.join(""), { mode: 0o600 });
  return path;
}

/** Opens a page and signs in. The test fails if the page causes an error. */
async function open(path: string, { keyId = "ops", node = 1 } = {}): Promise<Page> {
  const { page, errors } = await visit(browser, `${cluster.url(node)}/console${path}`);
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  await signIn(page, keyId, SECRET);
  await button(page, "Sign out").waitFor();
  return page;
}

async function signIn(page: Page, keyId: string, secret: string): Promise<void> {
  await page.getByLabel("Access key id").fill(keyId);
  await page.getByLabel("Secret").fill(secret);
  await button(page, "Sign in").click();
}

function button(within: Page | Locator, name: string): Locator {
  return within.getByRole("button", { name, exact: true });
}

async function send(page: Page): Promise<void> {
  await button(page, "Send message").click();
  await page.getByRole("dialog").getByLabel("Body").fill("from the console");
  await button(page, "Send").click();
}

async function chooseMore(page: Page, item: string): Promise<void> {
  await page.getByRole("button", { name: "More actions for" }).click();
  await page.getByRole("menuitem", { name: item }).click();
}

async function confirmByName(page: Page, queue: string, verb: "Purge" | "Delete"): Promise<void> {
  await chooseMore(page, `${verb} …`);
  await page.getByLabel("Type the name to confirm").fill(queue);
  await button(page, `${verb} queue`).click();
}

/** Kills a node just as the page calls `method`, so that the call meets the failover. */
async function killDuring(page: Page, method: string, node: number): Promise<void> {
  await page.route(`**/${method}`, async (route) => {
    await Promise.all([cluster.kill(node), route.continue()]);
  });
}

/** Calls a running node until it succeeds. All attempts share a request id. */
function api(method: string, request: object): Promise<unknown> {
  const body = { requestId: crypto.randomUUID(), ...request };
  const isChange = /\/(Create|Send|Set|Put|Rec|Rel)/.test(method);
  const url = cluster.url(cluster.otherThan(0));
  return until(() => call(url, method, isChange ? body : request, { accessKey: OPS }), {
    what: method,
  });
}

async function createQueue(queue: string, messageCount: number): Promise<void> {
  await api("QueueService/CreateQueue", { queue, attributes: { jobs: { attempts: 1 } } });
  const messages = Array.from({ length: messageCount }, (_, index) => ({ text: `job ${index}` }));
  if (messageCount > 0) await api("QueueService/Send", { queue, messages });
}

async function availableIn(queue: string): Promise<number> {
  return numberAt(await api("QueueService/DescribeQueue", { queue }), "available");
}

async function deadLetterOne(queue: string): Promise<void> {
  const receive = async (): Promise<unknown> =>
    listAt(await api("QueueService/Receive", { queue, maxMessages: 1 }), "messages")[0];
  const receiptHandle = textAt(await until(receive, { what: "a message" }), "receiptHandle");
  await api("QueueService/Release", {
    queue,
    entries: [{ receiptHandle, failure: "declined", final: true }],
  });
  const hasArrived = async (): Promise<boolean> => (await availableIn(`${queue}.dead`)) === 1;
  await until(hasArrived, { what: "the dead letter" });
}
