/** Tests what `kqueuey move` does with slots, keys and a second move from its source. */
import type { BodyMessage, ClusterClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

/** Creates `q`, and makes each message a dead letter of it. */
async function withDeadLetters(messages: readonly BodyMessage[]) {
  const cli = setUp();
  const client = await cli.client("other");
  await client.createQueue("q", { attributes: { attempts: 1 } });
  for (const message of messages) {
    await client.queue("q").send(message);
    await (await client.queue("q").receive())[0]?.release();
  }
  return { cli, client };
}

async function textsIn(client: ClusterClient, queue: string): Promise<unknown[]> {
  return (await client.peekMessages(queue, { state: "all" })).messages.map(({ text }) => text);
}

test("a dead letter replaces no newer message", async () => {
  const dead = ["a1", "b1", "b2"].map((body) => ({ body, slot: body.slice(0, 1) }));
  const { cli, client } = await withDeadLetters(dead);
  await client.queue("q").send({ body: "a2", slot: "a" });
  expect(JSON.parse((await cli.run("move", "q.dead", "q", "--json")).out)).toMatchObject({
    moved: 2,
    superseded: 1,
    remaining: 0,
  });
  expect(await textsIn(client, "q")).toEqual(["a2", "b2"]);
});

test("a message of unknown age stays in the source, and the report names it", async () => {
  const { cli, client } = await withDeadLetters([]);
  await client.queue("q").send({ body: "theirs", slot: "s" });
  await client.queue("other").sendBatch([{ body: "ours", slot: "s" }, "plain"]);
  expect(await cli.run("move", "other", "q")).toMatchObject({
    code: 0,
    out: expect.stringContaining("left in other: 1 not known to be newer"),
  });
  expect([await textsIn(client, "other"), await textsIn(client, "q")]).toEqual([
    ["ours"],
    ["theirs", "plain"],
  ]);
});

test("a move waits until the target has paused the groups that are paused in the source", async () => {
  const cli = setUp();
  const client = await cli.client("from", "to");
  await client.queue("from").send({ body: "job", groupId: "acme" });
  for (const group of ["acme", "empty"]) await client.pauseGroup("from", group);
  expect((await cli.run("export")).out).toContain("the pauses of message groups of queue from (2)");
  expect((await cli.run("move", "from", "to")).err).toContain("paused in the source (acme)");
  await client.pauseGroup("to", "acme");
  expect((await cli.run("move", "from", "to")).out).toBe("moved 1 message to to\n");
  expect(await client.queue("to").receive({ waitMs: 0 })).toEqual([]);
});

test("a keyed dead letter returns to the queue that remembers its key", async () => {
  const { cli, client } = await withDeadLetters([{ body: "job", key: "k" }]);
  expect((await cli.run("move", "q.dead", "q")).out).toBe("moved 1 message to q\n");
  expect(await client.queue("q").cancel({ key: "k" })).toBe("cancelled");
});

test("a FIFO message keeps its key when it moves away and back", async () => {
  const cli = setUp();
  const client = await cli.client("a.fifo", "b.fifo");
  await client.queue("a.fifo").send({ body: "job", groupId: "g", key: "k" });
  await cli.run("move", "a.fifo", "b.fifo");
  expect((await cli.run("move", "b.fifo", "a.fifo")).out).toBe("moved 1 message to a.fifo\n");
  expect(await client.queue("a.fifo").cancel({ key: "k" })).toBe("cancelled");
});

test("a move is refused while another renews the lock of its source", async () => {
  const cli = setUp();
  const client = await cli.client("a", "b");
  let token = "";
  cli.spy.beforeCall = async () => {
    token = await client.lockExport("a", token, `${token}x`);
  };
  expect(await cli.run("move", "a", "b")).toMatchObject({
    code: 2,
    err: expect.stringContaining("another move from a is running"),
  });
  expect(cli.spy.methods).not.toContain("pauseQueue");
});

test("a unique job stays in the source until its slot in the target is free", async () => {
  const job = { slot: "s", replace: false };
  const { cli, client } = await withDeadLetters([{ body: "old", ...job }]);
  await client.queue("q").send({ body: "new", ...job });
  expect((await cli.run("move", "q.dead", "q")).out).toContain(
    "left in q.dead: 1 blocked by the message in the target's slot",
  );
  expect(await textsIn(client, "q")).toEqual(["new"]);
  await client.queue("q").cancel({ slot: "s" });
  await cli.run("move", "q.dead", "q");
  expect(await textsIn(client, "q")).toEqual(["old"]);
});
