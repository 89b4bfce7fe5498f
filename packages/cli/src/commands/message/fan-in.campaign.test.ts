/** Tests how the commands send, show, release and refuse to move parents and children, against the real engine. */
import { expect, test } from "vitest";
import type { CliContext } from "../../environment.ts";
import { linesOf, setUp } from "../../testing/command-line.ts";

/** Sends a parent with three children to `q`, and two of the children to `pages`, as a script would. */
async function setUpParent(changes: Partial<CliContext> = {}) {
  const lines: string[] = [];
  const cli = setUp({ lines: () => linesOf(...lines), ...changes });
  const client = await cli.client("q", "pages", "target");
  const sent = await cli.run("send", "q", "doc", "--key", "k", "--children", "3", "--json");
  const id: string = JSON.parse(sent.out).messageId;
  lines.push(JSON.stringify({ data: { page: 0 }, parent: { queue: "q", id, index: 0 } }));
  expect((await cli.run("send", "pages", "--jsonl")).out).toBe("sent 1 message\n");
  expect((await cli.run("send", "pages", "last", "--parent", `q:${id}:2`)).code).toBe(0);
  return { ...cli, own: client, id, lines };
}

test("explain, show, peek and result show a parent's progress, and reschedule needs acceptance", async () => {
  const { run, cluster, own, id } = await setUpParent();
  const [first, last] = await own.queue("pages").receive({ maxMessages: 2 });
  await first?.ack();
  await own.queue("pages").cancel(last?.id ?? "", { running: true });
  await last?.release();
  await (await cluster()).until(
    async () => (await own.queue("q").result(id)).children?.pending === 1,
  );
  const progress = /children:? +1 of 3 done, 1 failed, 1 pending\nfailed children:? +index 2\n/;
  expect((await run("message", "explain", "q", id)).out).toMatch(progress);
  expect((await run("message", "show", "q", id)).out).toMatch(progress);
  expect(await run("message", "result", "q", id)).toMatchObject({
    code: 6,
    err: expect.stringMatching(progress),
  });
  expect((await run("message", "peek", "q", "--state", "delayed")).out).toMatch(
    /waiting for children .* children: 1 of 3 done, 1 failed, 1 pending/,
  );
  const children = { total: 3, done: 1, failed: 1, pending: 1, failedIndexes: [2] };
  for (const command of ["explain", "result"])
    expect(JSON.parse((await run("message", command, "q", id, "--json")).out)).toMatchObject({
      children,
    });

  const reschedule = ["message", "reschedule", "q", id, "--delay", "0"];
  expect(await run(...reschedule)).toMatchObject({
    code: 5,
    err: expect.stringContaining("--accept-incomplete"),
  });
  expect((await run(...reschedule, "--accept-incomplete")).code).toBe(0);
  expect(JSON.parse((await run("receive", "q", "--json")).out)).toMatchObject({ children });
});

test("a repeated line names its unrepaired place, and a repair fails while its slot is in use", async () => {
  const { run, cluster, own, id, lines } = await setUpParent();
  const lineOf = (repair: boolean): string =>
    JSON.stringify({ data: 1, slot: "s", parent: { queue: "q", id, index: 1, repair } });
  lines[0] = lineOf(false);
  await run("send", "pages", "--jsonl");
  const newer = await own.queue("pages").send({ body: "newer", slot: "s" });
  await (await cluster()).until(
    async () => (await own.queue("q").result(id)).children?.failed === 1,
  );
  expect(await run("send", "pages", "--jsonl")).toMatchObject({
    code: 0,
    err: expect.stringContaining("still has failed places (1)"),
  });
  lines[0] = lineOf(true);
  expect(await run("send", "pages", "--jsonl")).toMatchObject({
    code: 5,
    err: expect.stringContaining("line 1: UNSAFE: child 1 was not repaired"),
  });
  await own.queue("pages").cancel(newer.messageId);
  expect((await run("send", "pages", "--jsonl")).out).toBe("sent 1 message\n");
});

test("the JSON of a received parent or child is sent on as an ordinary message", async () => {
  const { run, own, lines } = await setUpParent();
  await run("send", "q", "empty", "--children", "0", "--allow-failures");
  lines.length = 0;
  for (const queue of ["q", "pages"])
    lines.push((await run("receive", queue, "--json")).out.trim());
  expect(lines.join()).toMatch(/"children":\{"total":0.*"hasParent":true/);
  expect((await run("send", "target", "--jsonl")).out).toBe("sent 2 messages\n");
  expect((await own.peekMessages("target")).messages.map(({ job }) => job)).toEqual([
    undefined,
    undefined,
  ]);
});

test.each([
  [["a", "--allow-failures"], {}, "requires --children"],
  [["a", "--parent", "q:id"], {}, "separated by colons"],
  [["--parent", "q:id:0"], {}, "apply to a single message"],
  [["a", "--children", "2"], { KQUEUEY_HAS_PARENT: "true" }, "this job is a child"],
])("send with %j and the variables %j is refused before it connects", async (args, env, text) => {
  const { run, connected } = setUp({ env, lines: () => linesOf("a") });
  const { code, err } = await run("send", "q", ...args);
  expect([code, err, connected]).toEqual([2, expect.stringContaining(text), []]);
});

test.each([
  ["q", "parent", 1],
  ["pages", "child", 2],
])("a move from %s refuses a %s, and leaves the queue as it was", async (queue, role, count) => {
  const { run, own } = await setUpParent();
  const { code, err } = await run("move", queue, "target");
  expect([code, err]).toEqual([
    2,
    expect.stringContaining(`is a ${role}, and a move would separate`),
  ]);
  const { available, delayed, pausedAtMs } = await own.describeQueue(queue);
  expect([available + delayed, pausedAtMs]).toEqual([count, undefined]);
  expect((await own.describeQueue("target")).available).toBe(0);
});

test("doctor reports a parent once its counts have not changed for a day", async () => {
  const { run, cluster, spy } = await setUpParent();
  spy.stubStatus([{}]);
  const finding = "q: a parent's children make no progress (1 parent has";
  await (await cluster()).advance("23h");
  expect((await run("doctor")).out).not.toContain(finding);
  await (await cluster()).advance("2h");
  expect((await run("doctor")).out).toContain(finding);
  expect((await run("queue", "show", "q")).out).toContain("make no progress");
});

test("a parent whose remaining child was cancelled is reported at once, with advice that applies", async () => {
  const { run, cluster, spy, own, id } = await setUpParent();
  spy.stubStatus([{}]);
  for (const child of await own.queue("pages").receive({ maxMessages: 2 })) await child.ack();
  const parent = { queue: "q", id, index: 1 };
  const { messageId } = await own.queue("pages").send({ body: "second", parent });
  await own.queue("pages").cancel(messageId);
  await (await cluster()).until(
    async () => (await own.queue("q").result(id)).children?.pending === 0,
  );
  const { out } = await run("message", "explain", "q", id);
  expect(out).toMatch(/redrive those that are dead letters.*this parent's id.*cancel the parent/);
  expect(out).toContain(`next: kqueuey message children q ${id}\n`);
  expect((await run("doctor")).out).toContain("q: a parent's children make no progress");
});

test("explain, show and dlq show name the parent and the index of a child", async () => {
  const { run, own, id } = await setUpParent();
  await run("queue", "set", "pages", "--attempts", "1");
  const [, last] = await own.queue("pages").receive({ maxMessages: 2 });
  await last?.release({ error: "unreadable" });
  const rows = new RegExp(`parent +${id}\nparent queue +q\nchild index +2\n`);
  for (const command of ["message explain", "message show", "dlq show"])
    expect((await run(...command.split(" "), "pages", last?.id ?? "")).out).toMatch(rows);
});

test("a nested parent names its parent, even if its key looks like that of another child", async () => {
  const { run, own, id } = await setUpParent();
  const key = "0b5d50be-f5df-84f0-97aa-bb784e8820a1:7";
  const inner = { body: "inner", key, children: 1, parent: { queue: "q", id, index: 1 } };
  const { messageId } = await own.queue("pages").send(inner);
  const { out } = await run("message", "explain", "pages", messageId);
  expect(out).toMatch(new RegExp(`parent +${id}\nparent queue +q\nchild index +1\n`));
});
