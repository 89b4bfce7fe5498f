/** Tests the output, key handling and layout of `kqueuey top`. */
import { expect, test } from "vitest";
import { renderTop, type TopView } from "../../render/top.ts";
import { type CommandLine, setUp } from "../../testing/command-line.ts";

/** Returns the view of a cluster that has these queues. */
async function viewOf(...queues: string[]): Promise<TopView> {
  const client = await setUp().client(...queues);
  return {
    status: await client.clusterStatus(),
    stats: await client.listQueueStats(),
    sort: "name",
  };
}

/** A command line on a terminal, with a function that types on it. */
function onTerminal(): { readonly t: CommandLine; readonly press: (keys: string) => void } {
  let listener: (keys: string) => void = () => undefined;
  const t = setUp({
    keys: (pressed) => {
      listener = pressed;
      return () => undefined;
    },
    screen: () => ({ rows: 20, columns: 80 }),
  });
  return { t, press: (keys) => listener(keys) };
}

test("top prints the state once when there is no keyboard", async () => {
  const t = setUp({}, { now: new Date(1_700_000_000_000) });
  const client = await t.client("orders");
  const orders = client.queue("orders");
  await orders.sendBatch(Array.from({ length: 1_207 }, () => "a"));
  await orders.sendBatch(["a", "b", "c"].map((body) => ({ body, delayMs: 600_000 })));
  await orders.receive({ maxMessages: 7, visibilityTimeoutMs: 600_000 });
  await (await t.cluster()).advance("1m");
  const { out } = await t.run("top", "--sort", "in-flight");
  expect(out).toMatch(/^orders +1,200 +7 +3 +0 +1m 1s /m);
  expect(out).toContain(
    "1 queue: 1,200 messages available, 7 in flight, 3 delayed, the oldest 1m 1s old\n",
  );
  expect(t.spy.calls).toContainEqual([
    "listQueueStats",
    { sort: "in_flight", search: "", descending: true, offset: 0, limit: 1_000 },
  ]);
});

test("top shows rates per queue and in total, with one decimal for rates below 10", async () => {
  const view = await viewOf("orders");
  const rates = { sentPerSecond: 0.5, receivedPerSecond: 20, deletedPerSecond: 19 };
  const queues = view.stats.queues.map((queue) => ({ ...queue, ...rates }));
  const total = { ...view.stats.total, ...rates, receivesWaiting: 4 };
  const text = renderTop({ ...view, stats: { ...view.stats, queues, total } }, undefined);
  expect(text).toMatch(/^orders +0 +0 +0 +0\.5 +20$/m);
  expect(text).toContain("per second: 0.5 sent, 20 received, 19 deleted; 4 receives waiting\n");
});

test("the output of top fits the terminal, however many queues there are", async () => {
  const view = await viewOf(...Array.from({ length: 50 }, (_, at) => `q${at}`));
  const diagnosis = { kind: "stalled", cause: "c", facts: "f".repeat(60), next: "n" } as const;
  const diagnoses = view.stats.queues.map(({ name }) => ({ queue: name, ...diagnosis }));
  const lines = renderTop(
    { ...view, diagnosed: { diagnoses, unexamined: 1, notes: ["unknown"] } },
    { rows: 20, columns: 40 },
  ).split("\n");
  expect(lines.length).toBeLessThanOrEqual(20);
  expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(40);
});

test("a sort key pressed during a refresh triggers the next refresh at once", async () => {
  const { t, press } = onTerminal();
  const queries: unknown[] = [];
  t.spy.beforeCall = (method, options) => {
    if (method === "listQueueStats") press(queries.push(options) === 1 ? "n" : "q");
  };
  await t.run("top", "--interval", "1h");
  expect(queries).toMatchObject([{ sort: "available" }, { sort: "name" }]);
});

test("top handles every key when the terminal delivers several at once", async () => {
  const { t, press } = onTerminal();
  let refreshes = 0;
  t.spy.beforeCall = (method) => {
    if (method !== "listQueueStats") return;
    refreshes += 1;
    press(refreshes === 1 ? "\u001b[An" : "s\u0003");
  };
  expect(await t.run("top", "--interval", "1h")).toMatchObject({ code: 0 });
  expect(refreshes).toBe(2);
});

test("top rejects an interval that would overflow a timer", async () => {
  const t = setUp();
  expect(await t.run("top", "--interval", "24d")).toMatchObject({ code: 0 });
  expect(await t.run("top", "--interval", "25d")).toMatchObject({
    code: 2,
    err: expect.stringContaining("--interval 25d: it must be at most 24d"),
  });
});

test("after a failed refresh, top shows the age of its data and the error", async () => {
  const stale = { forMs: 4_000, why: "no leader responded within 5 s" };
  expect(renderTop({ ...(await viewOf("q")), stale }, undefined)).toContain(
    "no update for 4s: no leader responded within 5 s",
  );
});
