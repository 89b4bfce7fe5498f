/** Tests parents and children through the client, against the real engine in this process. */
import { describe, expect, test } from "vitest";
import { type JobCluster, POSITIVE, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import type { ChildCounts, Message, MessageHandler } from "../index.ts";
import { batchHandler } from "../worker/batches/batch-handler.ts";
import { DeadLetter } from "../worker/dead-letters.ts";

const PARENT = { queue: "q", body: "parent", key: "k" };

function childrenOf(count: number): { queue: string; body: string }[] {
  return Array.from({ length: count }, (_, index) => ({ queue: "other", body: `${index}` }));
}

/** Waits until the parent has these counts. */
async function untilCounts(
  { kq, queue }: JobCluster,
  id: string,
  wanted: Pick<ChildCounts, "done" | "failed">,
): Promise<void> {
  await kq.until(async () => {
    const { children } = await queue.result(id);
    return children?.done === wanted.done && children.failed === wanted.failed;
  });
}

/** Waits for the next message of `q`, and acknowledges it. */
async function nextParent({ kq, queue }: JobCluster): Promise<Message | undefined> {
  const received: Message[] = [];
  await kq.until(async () => received.push(...(await queue.receive())) > 0);
  await received[0]?.ack();
  return received[0];
}

describe("fanOut", () => {
  test("a parent waits for children in several queues, and for the redrive of a dead one", async () => {
    const cluster = await startJobCluster();
    const { client, queue } = cluster;
    await client.createQueue("pages.fifo");
    const positive = client.queue("other", { schema: POSITIVE });
    const { messageId } = await client.fanOut({
      parent: PARENT,
      children: [
        { queue: positive, data: 1 },
        { queue: "pages.fifo", body: "a", groupId: "g" },
        { queue: positive, data: 2 },
      ],
    });
    const dead: string[] = [];
    client.queue("pages.fifo").work(() => undefined);
    positive.work(
      ({ data, id }) => {
        if (data === 2 && dead.push(id) === 1) throw new DeadLetter("unreadable");
      },
      { onError: () => undefined },
    );
    await untilCounts(cluster, messageId, { done: 2, failed: 1 });
    const children = { total: 3, done: 2, failed: 1, pending: 0, failedIndexes: [2] };
    expect(await client.explainMessage("q", messageId)).toMatchObject({
      reason: "children",
      remainingMs: undefined,
      children,
    });
    expect(await queue.receive()).toEqual([]);
    await cluster.kq.until(async () => (await positive.redrive(dead[0] ?? "")) === "redriven");
    const parent = await nextParent(cluster);
    expect([parent?.id, parent?.hasParent]).toEqual([messageId, false]);
    expect(parent?.children).toEqual({ ...children, done: 3, failed: 0, failedIndexes: [] });
  });

  test("a repeat stores only the missing children, and succeeds after the parent has ended", async () => {
    const cluster = await startJobCluster();
    const { client, queue } = cluster;
    const { messageId } = await queue.send({ body: "parent", key: "k", children: 3 });
    await client
      .queue("other")
      .send({ body: "1", parent: { queue: "q", id: messageId, index: 1 } });
    const fanOut = { parent: PARENT, children: childrenOf(3) };
    await expect(client.fanOut({ ...fanOut, children: childrenOf(2) })).rejects.toThrow(
      /3 children/,
    );
    expect(await client.fanOut(fanOut)).toEqual({ messageId, duplicate: true });
    expect(await textsIn(client, "other")).toEqual(["1", "0", "2"]);
    client.queue("other").work(() => undefined);
    await nextParent(cluster);
    expect(await client.fanOut(fanOut)).toEqual({ messageId, duplicate: true });
    expect([await textsIn(client, "q"), await textsIn(client, "other")]).toEqual([[], []]);
  });

  test("a reschedule releases a parent only with acceptIncomplete, and its children are then refused", async () => {
    const cluster = await startJobCluster();
    const { client, queue } = cluster;
    const { messageId } = await queue.send({ body: "parent", key: "k", children: 2 });
    const now = { delayMs: 0 };
    await expect(queue.reschedule(messageId, now)).rejects.toMatchObject({ code: "UNSAFE" });
    expect(await queue.reschedule(messageId, now, { acceptIncomplete: true })).toBe("rescheduled");
    expect(await client.fanOut({ parent: PARENT, children: childrenOf(2) })).toEqual({
      messageId,
      duplicate: true,
    });
    const other = client.queue("other");
    const sends = [
      "first",
      { body: "late", parent: { queue: "q", id: messageId, index: 0 } },
      "next",
    ];
    expect(await Promise.allSettled(sends.map((each) => other.send(each)))).toMatchObject([
      { status: "fulfilled" },
      { reason: { code: "PARENT_NOT_WAITING" } },
      { status: "fulfilled" },
    ]);
    expect((await nextParent(cluster))?.children).toMatchObject({ done: 0, pending: 2 });
  });

  test("an error after the parent is stored names the parent, and a repeat completes the call", async () => {
    const { client } = await startJobCluster();
    await client.setQueueAttributes("other", { maxMessages: 1 });
    const fanOut = { parent: PARENT, children: childrenOf(3) };
    const error = await client.fanOut(fanOut).catch((thrown: unknown) => thrown);
    await client.setQueueAttributes("other", { maxMessages: 10 });
    const { messageId } = await client.fanOut(fanOut);
    expect(error).toMatchObject({ code: "QUEUE_FULL", details: { messageId } });
    expect(await textsIn(client, "other")).toEqual(["0", "1", "2"]);
  });

  test("an inner parent is a child, and a parent without children runs at once", async () => {
    const cluster = await startJobCluster();
    const { client } = cluster;
    const inner = { queue: "q", body: "inner", key: "inner" };
    const outer = await client.fanOut({ parent: PARENT, children: [{ ...inner, children: 2 }] });
    expect(Object.keys(outer)).toEqual(["messageId"]);
    await client.fanOut({ parent: inner, children: childrenOf(2) });
    await client.fanOut({ parent: { ...PARENT, body: "empty", key: "empty" }, children: [] });
    expect((await nextParent(cluster))?.text).toBe("empty");
    client.queue("other").work(() => undefined);
    expect(await nextParent(cluster)).toMatchObject({ text: "inner", hasParent: true });
    expect((await nextParent(cluster))?.text).toBe("parent");
  });

  test("a nested parent whose key is in use is refused, and a call with a new key fills its place", async () => {
    const cluster = await startJobCluster();
    const { client, queue } = cluster;
    const nest = (key: string) =>
      client.fanOut({
        parent: PARENT,
        children: [{ queue: "other", body: key, key, children: 0 }],
      });
    await nest("first");
    await queue.cancel({ key: PARENT.key });
    await expect(nest("first")).rejects.toThrow(/was refused, so correct that child.*another key/);
    await nest("second");
    client.queue("other").work(() => undefined);
    expect((await nextParent(cluster))?.children).toMatchObject({ done: 1 });
  });

  test("a job that is no child can discover the counts, and can repeat its nested fan-outs", async () => {
    const cluster = await startJobCluster();
    const { client } = cluster;
    await client.createQueue("plans");
    const errors: unknown[] = [];
    let attempts = 0;
    const plan = async ({ text = "" }: Message): Promise<void> => {
      const inner = { queue: "other", body: "inner", key: "inner" };
      const count = Number(text);
      await client.fanOut({ parent: PARENT, children: [{ ...inner, children: count }] });
      if (++attempts === 1) throw new Error("interrupted");
      await client.fanOut({ parent: inner, children: childrenOf(count) });
    };
    client.queue("plans").work(plan, { onError: (error) => void errors.push(error) });
    client.queue("other").work(() => undefined);
    await client.queue("plans").send("3");
    expect((await nextParent(cluster))?.children).toMatchObject({ done: 1 });
    expect(errors).toHaveLength(1);
  });

  test("a nested parent without children can fill the place of an expired child", async () => {
    const cluster = await startJobCluster();
    const { client, kq } = cluster;
    const fanOut = { parent: PARENT, children: [{ queue: "other", body: "a", ttlMs: 1_000 }] };
    const { messageId: id } = await client.fanOut(fanOut);
    await kq.advance("5s");
    await untilCounts(cluster, id, { done: 0, failed: 1 });
    const parent = { queue: "q", id, index: 0 };
    await client.queue("other").send({ body: "a", parent, key: "again", children: 0 });
    client.queue("other").work(() => undefined);
    expect((await nextParent(cluster))?.children).toMatchObject({ done: 1, failed: 0 });
  });

  test("the handler of a child cannot send a parent into its own place, but may send a replacement", async () => {
    const { kq, client } = await startJobCluster();
    await client.createQueue("inner");
    const { messageId: id } = await client.fanOut({ parent: PARENT, children: childrenOf(2) });
    const place = (index: number) => ({ queue: "q", id, index });
    const child = { queue: "inner", body: "chunk" };
    let outcomes: string[] | undefined;
    const handler = async ({ text }: Message): Promise<void> => {
      if (text !== "0") throw new DeadLetter("corrupt");
      const parent = { queue: "inner", body: "document", key: "d", parent: place(0) };
      const replacement = { body: "replacement", key: "r", parent: place(1), children: 0 };
      const calls = [
        client.fanOut({ parent, children: [child] }),
        client.queue("inner").send(replacement),
      ];
      outcomes = await Promise.all(calls.map((call) => call.then(() => "sent", String)));
    };
    client.queue("other").work(handler, { onError: () => undefined });
    await kq.until(() => outcomes !== undefined);
    expect(outcomes).toEqual([expect.stringContaining("the handler of a child"), "sent"]);
    expect(await textsIn(client, "inner")).toEqual(["replacement"]);
  });
});

test("every way of acknowledging passes a child's place to its heir", async () => {
  const cluster = await startJobCluster();
  const { client, queue } = cluster;
  const heir = { body: "heir", inheritsParent: true };
  const ways: Record<string, MessageHandler> = {
    returning: (_, { send }) => send("other", heir),
    ack: (message, { send }) => {
      send("other", heir);
      return message.ack();
    },
    tombstone: (message, { send }) => {
      send("other", heir);
      return client.queue(message.queue).tombstone([message.receiptHandle]);
    },
    complete: (message) =>
      client.queue(message.queue).complete(message, { send: [{ queue: "other", message: heir }] }),
    forwarding: (message, { send }) =>
      send("other", Object.assign(message, { inheritsParent: true })),
    batch: batchHandler((messages, batch) => {
      for (const message of messages) batch.job(message).send("other", heir);
    }),
  };
  for (const [name, handler] of Object.entries(ways)) {
    await client.createQueue(name);
    client.queue(name).work(handler);
  }
  const children = Object.keys(ways).flatMap((name) =>
    [0, 1].map(() => ({ queue: name, body: name })),
  );
  const { messageId } = await client.fanOut({ parent: PARENT, children });
  await cluster.kq.until(async () => (await textsIn(client, "other")).length === children.length);
  await cluster.kq.advance("5s");
  expect((await queue.result(messageId)).children).toMatchObject({ pending: children.length });
  client.queue("other").work(() => undefined);
  expect((await nextParent(cluster))?.children).toMatchObject({ done: children.length });
});
