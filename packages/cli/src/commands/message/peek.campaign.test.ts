/** Tests `kqueuey message peek` and `kqueuey message explain`. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test("message peek continues past an empty page and prints the --after value for the next page", async () => {
  const t = setUp({}, { now: new Date(Date.now() - 60_000) });
  const client = await t.client("q");
  const queue = client.queue("q");
  const skipped = await queue.send("skipped");
  const first = await queue.send("hello");
  const second = await queue.send("hello");
  await queue.send("more");
  await queue.receive({ maxMessages: 4 });
  // The engine returns an empty page only after scanning a very long run of messages in other states.
  t.spy.stubs.peekMessages = async (name, options) =>
    options?.after === 0
      ? { messages: [], nextAfter: skipped.sequence, queue: "q" }
      : client.peekMessages(name, options);
  const { out } = await t.run("message", "peek", "q", "--state", "in-flight", "--limit", "2");
  expect(t.spy.calls).toEqual([
    ["peekMessages", "q", { state: "in_flight", after: 0, limit: 2 }],
    ["peekMessages", "q", { state: "in_flight", after: skipped.sequence, limit: 2 }],
  ]);
  expect(out).toContain("showing 2 messages in q, none consumed\n");
  expect(out).toMatch(
    new RegExp(
      `^${first.messageId} +running for \\ds on \\S+, leased for 30s more +1m \\d+s ago +1 +hello$`,
      "m",
    ),
  );
  expect(out).toContain(`continue with --after ${second.sequence}\n`);
});

test("message peek notes that the state next is limited to 100 messages", async () => {
  const t = setUp();
  await (await t.client("q")).queue("q").sendBatch(Array.from({ length: 150 }, () => "a"));
  const { out } = await t.run("message", "peek", "q", "--limit", "500");
  expect(out).toContain(
    "--state next shows at most 100 messages; --state available shows up to 1000\n",
  );
});

test("message peek truncates a long body and marks a lost one", async () => {
  const t = setUp();
  const client = await t.client("q");
  await client.queue("q").sendBatch(["x".repeat(90_000), "lost"]);
  t.spy.stubs.peekMessages = async (name, options) => {
    const page = await client.peekMessages(name, options);
    const messages = page.messages.map((each) => ({ ...each, isLost: each.text === "lost" }));
    return { ...page, messages };
  };
  const { out } = await t.run("message", "peek", "q");
  expect(out).toMatch(/ available +\ds ago +0 +x{60}… \(90,000 bytes\)\n/);
  expect(out).toContain("(lost: see `kqueuey cluster lost`)");
});

test("message explain prints the explanation, and a next step if there is one", async () => {
  const t = setUp();
  const client = await t.client("q");
  const { messageId } = await client.queue("q").send("a");
  const ready = await client.explainMessage("q", messageId);
  expect((await t.run("message", "explain", "q", messageId)).out).toBe(`${ready.text}\n`);
  await client.pauseQueue("q");
  const paused = await client.explainMessage("q", messageId);
  expect([ready.reason, paused.reason]).toEqual(["ready", "paused"]);
  expect((await t.run("message", "explain", "q", messageId)).out).toBe(
    `${paused.text}\nnext: kqueuey queue resume q\n`,
  );
});

test("message peek and the client accept the state that a peek reports", async () => {
  const t = setUp();
  const client = await t.client("q");
  await client.queue("q").send("hello");
  const { out } = await t.run("message", "peek", "q", "--state", "ready");
  expect(out).toMatch(/ available .* hello$/m);
  expect((await t.run("message", "peek", "q", "--state", "in_flight")).code).toBe(0);
  for (const state of ["ready", "available"] as const) {
    const { messages } = await client.peekMessages("q", { state });
    expect(messages).toMatchObject([{ state: "ready" }]);
  }
});
