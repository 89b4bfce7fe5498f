/** Tests the `group` commands, and that `queue set` changes only the groups that it names. */
import { KQueueyError } from "@kqueuey/client";
import { expect, test } from "vitest";
import type { CliContext } from "../../environment.ts";
import { setUp } from "../../testing/command-line.ts";

/** Creates the queue `q` with one message for each of these group ids. */
async function setUpQueue(groupIds: readonly string[], changes: Partial<CliContext> = {}) {
  const t = setUp(changes);
  const client = await t.client("q");
  const queue = client.queue("q");
  if (groupIds.length > 0)
    await queue.sendBatch(groupIds.map((groupId) => ({ body: "job", groupId })));
  const line = (text: string) => t.run(...text.split(" "));
  const overrides = async () => (await client.describeQueue("q")).attributes.groupOverrides;
  return { ...t, client, queue, line, overrides };
}

test("a paused group is listed first, is named by queue show, and is delivered only after its resume", async () => {
  const { line, queue } = await setUpQueue(["big", "big", "small"]);
  expect((await line("group pause q small")).out).toContain("`kqueuey group resume q small`");
  expect((await line("group list q")).out).toMatch(/^GROUP .*\nsmall +1 +0 +paused\nbig +2 +0\n$/);
  expect((await line("queue show q")).out).toMatch(/^paused groups +1 \(small\)$/m);
  const shown = JSON.parse((await line("queue show q --json")).out);
  expect(shown).toMatchObject({ pausedGroups: 1, pausedGroupIds: ["small"] });
  const receive = async () =>
    (await queue.receive({ maxMessages: 10, waitMs: 0 })).map(({ groupId }) => groupId);
  expect(await receive()).toEqual(["big", "big"]);
  expect((await line("message peek q")).out).toMatch(/^no messages in q can be received now; /);
  const resumed = JSON.parse((await line("group resume q small --json")).out);
  expect(resumed).toEqual({ queue: "q", groupId: "small", paused: false });
  expect(await receive()).toEqual(["small"]);
  expect((await line("group list q other")).out).toBe("queue q has no messages of group other\n");
});

test("queue show counts the paused groups if it may not list them", async () => {
  const { line, spy } = await setUpQueue([]);
  await line("queue show q");
  expect(spy.methods).not.toContain("listGroups");
  await line("group pause q a");
  spy.stubs.listGroups = () => Promise.reject(new KQueueyError("ACCESS_DENIED", "no right"));
  expect((await line("queue show q")).out).toMatch(/^paused groups +1$/m);
});

test("group set changes only the given parts, and reports the resulting limit", async () => {
  const { line, overrides } = await setUpQueue([]);
  await line("queue set q --group-in-flight 2");
  expect((await line("group set q a --rate 90000cost/m --burst 500")).out).toBe(
    "changed group a of queue q: 90000cost/m, burst 500, 2 in flight\n",
  );
  await line("group set q a --burst 700 --in-flight off");
  expect(await overrides()).toEqual({
    a: { rate: { count: 90_000, perMs: 60_000, burst: 700, unit: "cost" } },
  });
  expect((await line("group set q a --in-flight off")).out).toMatch(/^nothing changed: /);
  expect((await line("group set q a --rate 5/s")).code).toBe(2);
  const reset = JSON.parse((await line("group set q a --reset --json")).out);
  expect(reset).toEqual({ queue: "q", groupId: "a", limit: null });
  expect(await overrides()).toBeUndefined();
});

test.each([
  ["group set q a --in-flight 3", { inFlight: 3, rate: { count: 7 } }],
  ["queue set q --for-group a --group-in-flight 3 --delay 1s", { inFlight: 3, rate: { count: 7 } }],
  ["queue set q --remove-override a", undefined],
])("%s keeps what others change after its read", async (command, expected) => {
  const { line, client, spy, overrides } = await setUpQueue([]);
  spy.beforeCall = async (method) => {
    if (!method.startsWith("set")) return;
    spy.beforeCall = () => undefined;
    await client.setGroupLimit("q", "other", { inFlight: 9 });
    await client.setGroupLimit("q", "a", { rate: { count: 7 } });
  };
  expect((await line(command)).code).toBe(0);
  const { a, other } = (await overrides()) ?? {};
  expect({ a, other }).toMatchObject({ a: expected, other: { inFlight: 9 } });
});

test("queue set replaces the list of overrides in a cluster that cannot merge, and group set refuses", async () => {
  const { line, spy, overrides } = await setUpQueue([]);
  spy.stubs.setGroupLimit = () => Promise.reject(new KQueueyError("UNSUPPORTED", "needs level 11"));
  await line("queue set q --for-group a --for-group b --group-in-flight 3");
  await line("queue set q --remove-override a");
  expect((await line("group set q c --in-flight 1")).code).toBe(5);
  expect(await overrides()).toEqual({ b: { inFlight: 3 } });
});

test("queue set names the groups that it has changed before a failure", async () => {
  const { line } = await setUpQueue([]);
  const { code, err } = await line(
    "queue set q --for-group a --group-in-flight 3 --rate 1/d --burst 1000",
  );
  expect([code, err]).toEqual([
    2,
    expect.stringMatching(/--burst is 1000.*already changed: the limit of group a/),
  ]);
});

test.each([
  ["group set q a", 2, "nothing to change"],
  ["group set q a --in-flight 0", 2, "from 1 to 1000000, or be off"],
  ["group set q a --burst 5", 2, "--burst requires a rate"],
  ["group set q a --rate 1/d --burst 1000", 2, " --burst is 1000"],
  ["group set q a --reset --rate 1/s", 2, "--reset"],
  ["queue set q --for-group a --group-rate 1/d --group-burst 1000", 2, "--group-burst is 1000"],
  [
    "queue set q --for-group a --group-rate 1/s --group-burst 2000000",
    2,
    "--group-burst is 2000000",
  ],
  ["group list q ", 2, "1 to 128 characters"],
  ["group cancel q ", 2, "128"],
  ["group pause none a", 3, "does not exist"],
  ["group cancel none a", 3, "does not exist"],
])("`%s` exits with %i and prints only the error", async (command, code, text) => {
  const { line } = await setUpQueue([]);
  expect(await line(command)).toEqual({ code, out: "", err: expect.stringContaining(text) });
});

test("group cancel counts what it cancelled and left, and spares other groups", async () => {
  const { line, queue, client } = await setUpQueue(["a", "a", "a", "a"]);
  await line("queue set q --attempts 1");
  const [failed] = await queue.receive({ maxMessages: 2, waitMs: 0 });
  await failed?.release();
  await queue.send({ body: "job", groupId: "b" });
  expect(await line("group cancel q a")).toMatchObject({
    code: 5,
    out: expect.stringMatching(
      /^cancelled 2 messages of group a in queue q\nleft 1 message in flight;/,
    ),
  });
  const { code, out } = await line("group cancel q a --running --dead-letters --json");
  expect([code, JSON.parse(out)]).toEqual([
    0,
    { queue: "q", groupId: "a", cancelled: 2, running: 0, moving: 0, complete: true },
  ]);
  expect((await client.describeQueue("q")).available).toBe(1);
});

test("an interactive group cancel states the count, and cancels nothing without a yes", async () => {
  const prompts: string[] = [];
  const ask = async (prompt: string): Promise<string> => {
    prompts.push(prompt);
    return "n";
  };
  const { line, client } = await setUpQueue(["a", "a"], { isTyped: () => true, ask });
  expect((await line("group cancel q a")).code).toBe(130);
  expect((await line("group cancel none a")).code).toBe(3);
  expect(prompts).toEqual([expect.stringContaining("group a in queue q (2 waiting)")]);
  expect((await client.describeQueue("q")).available).toBe(2);
});

test.each([
  ["CANCELLED", 130],
  ["DEADLINE_EXCEEDED", 4],
] as const)("group cancel prints its counts so far after %s", async (errorCode, code) => {
  const { line, spy, stop } = await setUpQueue([]);
  spy.beforeCall = () => {
    if (errorCode === "CANCELLED") stop.abort();
    throw new KQueueyError(errorCode, "stopped", {
      details: { cancelled: 2_000, running: 3, moving: 0 },
    });
  };
  expect(await line("group cancel q a")).toMatchObject({
    code,
    out: expect.stringMatching(
      /^stopped after cancelling at least 2,000 messages .*\nleft 3 messages/,
    ),
  });
});

test.each(["__proto__", "constructor", "-x 'y' $(z)"])("the group id %j stays text", async (id) => {
  const { run, client } = await setUpQueue([id]);
  for (const words of [["pause"], ["set", "--in-flight", "2"], ["list"], ["resume"], ["cancel"]]) {
    const { code, out } = await run("group", ...words, "q", "--", id);
    expect([code, out]).toEqual([0, expect.stringContaining(id)]);
  }
  expect((await client.listGroups("q")).groups).toMatchObject([
    { groupId: id, messages: 0, isPaused: false, limit: { inFlight: 2 } },
  ]);
});
