/** Tests how the commands list, redrive and cancel a flow, and warn before they delete children. */
import type { ClusterClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import type { CliContext } from "../../environment.ts";
import { setUp } from "../../testing/command-line.ts";

const DECLINING: Partial<CliContext> = { isTyped: () => true, ask: async () => "n" };
const REPAIR = "call fanOut with the parent's id";

/**
 * Starts a flow whose parent `books` has three children in `pages`. The first has added a parent with one child,
 * the second has not run, and the third has become a dead letter in a second stage.
 */
async function setUpFlow(changes: Partial<CliContext> = {}) {
  const cli = setUp(changes);
  const own = await cli.client("books", "pages", "figures", "parts");
  await own.createQueue("prints", { attributes: { attempts: 1 } });
  const { messageId: id } = await own.fanOut({
    parent: { queue: "books", body: "book", key: "book" },
    children: ["a", "b", "c"].map((body) => ({ queue: "pages", body })),
  });
  const [first, second] = await own.queue("pages").receive({ maxMessages: 2 });
  if (first === undefined) throw new Error("a child is available");
  const worker = own
    .queue("pages")
    .work((_, { send }) => send("prints", { body: "c", inheritsParent: true }));
  const [letter] = await own.queue("prints").receive({ waitMs: 20_000 });
  await worker.stop();
  await second?.release();
  await letter?.release({ error: "out of ink" });
  const { messageId: inner } = await own.fanOut({
    parent: { queue: "figures", body: "figure", key: "figure", joins: first },
    children: [{ queue: "parts", body: "part" }],
  });
  await first.ack();
  await (await cli.cluster()).until(async () => {
    const { children } = await own.queue("books").result(id);
    return children?.done === 1 && children.failed === 1;
  });
  return { ...cli, own, id, inner, letter: letter?.id ?? "" };
}

async function sizesOf(client: ClusterClient): Promise<readonly number[]> {
  const queues = ["books", "pages", "prints.dead", "figures", "parts"];
  const all = await Promise.all(queues.map((queue) => client.describeQueue(queue)));
  return all.map(({ available, delayed, inFlight }) => available + delayed + inFlight);
}

test("children lists the unfinished descendants in every stage, and names the redrive", async () => {
  const { run, id, inner, letter } = await setUpFlow();
  const { code, out } = await run("message", "children", "books", id.slice(0, 8));
  const [outer, nested] = [id.slice(0, 8), inner.slice(0, 8)];
  expect(code).toBe(0);
  for (const row of [
    `${letter} +prints +${outer} +2 +dead letter`,
    ` +pages +${outer} +1 +available`,
    `${inner} +figures +${outer} +3 +waiting for children \\(0 of 1 done, 1 pending\\)`,
    ` +parts +${nested} +0 +available`,
  ])
    expect(out).toMatch(new RegExp(`${row}\n`));
  expect(out).toContain(`next: kqueuey message children books ${id} --redrive\n`);
  expect(out).not.toContain(REPAIR);
});

test("children keeps to --dead and --limit, and says whether there are more", async () => {
  const { run, id, letter } = await setUpFlow();
  const list = async (...flags: string[]) =>
    JSON.parse((await run("message", "children", "books", id, "--json", ...flags)).out);
  const parent = { queue: "books", id, index: 2 };
  expect(await list("--dead")).toMatchObject({
    queue: "books",
    messageId: id,
    children: [{ messageId: letter, queue: "prints.dead", source: "prints", parent }],
    hasMore: false,
  });
  expect(await list("--limit", "3")).toMatchObject({ children: { length: 3 }, hasMore: true });
  expect(await list("--limit", "4")).toMatchObject({ children: { length: 4 }, hasMore: false });
  expect((await run("message", "children", "books", id, "--limit", "1")).out).toContain(
    "there are more",
  );
});

test("children --redrive redrives only the dead letters of that flow", async () => {
  const { run, own, id } = await setUpFlow();
  await own.queue("prints").send("unrelated");
  await (await own.queue("prints").receive())[0]?.release({ error: "out of ink" });
  const redrive = () => run("message", "children", "books", id, "--redrive");
  expect(await redrive()).toEqual({ code: 0, out: "redrove 1 dead letter\n", err: "" });
  expect((await own.queue("prints").receive()).map(({ text }) => text)).toEqual(["c"]);
  expect((await redrive()).out).toContain("nothing changed: no child of message");
  expect((await own.describeQueue("prints.dead")).available).toBe(1);
});

test("children names the repair for a failed child whose dead letter was deleted", async () => {
  const { run, id, letter } = await setUpFlow();
  expect((await run("dlq", "delete", "prints", letter)).code).toBe(0);
  expect((await run("message", "children", "books", id)).out).toMatch(
    new RegExp(`the failed child with the index 2 has no dead letter.*${REPAIR}`),
  );
});

test("children refuses a message that is not a parent", async () => {
  const { run, own } = await setUpFlow();
  const { messageId } = await own.queue("books").send("plain");
  const { code, out, err } = await run("message", "children", "books", messageId);
  expect([code, out, err]).toEqual([2, "", expect.stringContaining("not a parent")]);
});

test.each(["id", "key"])("cancel --descendants by %s removes the whole flow", async (by) => {
  const { run, own, id } = await setUpFlow();
  const cancel = () =>
    run("message", "cancel", "books", ...(by === "id" ? [id] : ["--key", "book"]), "--descendants");
  expect(await cancel()).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^cancelled .* and 4 descendants\n$/),
  });
  expect(await sizesOf(own)).toEqual([0, 0, 0, 0, 0]);
  expect(await cancel()).toMatchObject({ code: 5, out: expect.stringMatching(/^nothing changed/) });
});

test("a plain cancel by id names the command that stops the remaining children", async () => {
  const { run, own, id } = await setUpFlow();
  const { out } = await run("message", "cancel", "books", id);
  const next = `message cancel books ${id} --descendants`;
  expect(out).toContain(`its children keep running; to cancel them too: kqueuey ${next}\n`);
  expect(await sizesOf(own)).toEqual([0, 1, 1, 1, 1]);
  expect(await run(...next.split(" "))).toMatchObject({
    code: 0,
    out: expect.stringContaining("cancelled 4 descendants of"),
  });
  expect(await sizesOf(own)).toEqual([0, 0, 0, 0, 0]);
});

test("a deletion counts the children that it removes, and names their parent and the repair", async () => {
  const { run, own, id, letter } = await setUpFlow(DECLINING);
  const warning = new RegExp(
    `messages include 1 child of waiting parents, such as ${id} in books\\. .*${REPAIR}`,
  );
  for (const command of [
    "queue purge pages",
    "queue delete pages",
    "queue delete prints",
    "dlq purge prints",
  ])
    expect(await run(...command.split(" "))).toMatchObject({
      code: 130,
      err: expect.stringMatching(warning),
    });
  expect(await run("dlq", "delete", "prints", letter)).toMatchObject({
    code: 130,
    err: expect.stringMatching(new RegExp(`^This message is a child.*${REPAIR}`)),
  });
  // A purge keeps the queue's dead letters.
  expect((await run("queue", "purge", "prints")).err).not.toContain("child");
  expect(await sizesOf(own)).toEqual([1, 1, 1, 1, 1]);
  expect((await run("dlq", "delete", "prints", letter, "--yes")).code).toBe(0);
});

test("dlq delete does not ask about a dead letter that is not a child", async () => {
  const { run, own } = await setUpFlow(DECLINING);
  const { messageId } = await own.queue("prints").send("unrelated");
  await (await own.queue("prints").receive())[0]?.release({ error: "out of ink" });
  expect(await run("dlq", "delete", "prints", messageId)).toMatchObject({ code: 0, err: "" });
});
