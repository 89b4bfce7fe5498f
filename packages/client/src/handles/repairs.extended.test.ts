/** Tests what a repeated `fanOut` and a repair by id send and report, against the real engine in this process. */
import { NO_MESSAGE_ID } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";
import type { FanOut, NewQueueAttributes } from "../index.ts";
import { DeadLetter } from "../worker/dead-letters.ts";

const PARENT = { queue: "q", body: "parent", key: "k" };
const UNREPAIRED = { code: "UNSAFE", details: { reason: "place-unrepaired" } };

interface Setup {
  readonly queue?: string;
  readonly attributes?: NewQueueAttributes;
  readonly allowFailures?: boolean;
  readonly optionsOf?: (body: string) => object;
}

/** Starts a cluster, and sends a parent with the children `a`, `b` and `c`. */
async function startFlow(setup: Setup = {}) {
  const { queue: name = "pages", attributes = {}, allowFailures = false, optionsOf } = setup;
  const { kq, client, queue: parents } = await startJobCluster({}, { nodes: 3 });
  if (attributes.deadLetter) await client.createQueue(attributes.deadLetter.queue);
  await client.createQueue(name, { attributes });
  const pages = client.queue(name);
  const children = ["a", "b", "c"].map((body) => ({ queue: name, body, ...optionsOf?.(body) }));
  const repeat = () => client.fanOut({ parent: { ...PARENT, allowFailures }, children });
  const { messageId: id } = await repeat();
  /** Runs the available messages until none is left, and returns their bodies. Those in `failing` die. */
  const run = async (...failing: string[]): Promise<string[]> => {
    const ran: string[] = [];
    const worker = pages.work(
      ({ text = "" }) => {
        ran.push(text);
        if (failing.includes(text)) throw new DeadLetter("corrupt");
      },
      { onError: () => undefined },
    );
    await kq.advance("5s");
    await worker.stop();
    return ran.sort();
  };
  return {
    kq,
    client,
    parents,
    pages,
    id,
    children,
    repeat,
    run,
    repair: () => client.fanOut({ parent: { queue: parents, id }, children }),
    isReleased: async () => (await parents.receive()).length === 1,
  };
}

describe.each<[string, Setup]>([
  ["a standard queue", {}],
  ["a partitioned queue", { attributes: { partitions: 3 } }],
  [
    "a FIFO queue",
    {
      queue: "pages.fifo",
      attributes: { deadLetter: { queue: "dead.fifo", maximumReceives: 5 } },
      optionsOf: (groupId) => ({ groupId }),
    },
  ],
])("children in %s", (_, setup) => {
  test("a repeat sends a dead child once, and reports it only when that copy has died too", async () => {
    const { id, repeat, run } = await startFlow(setup);
    await run("b");
    const repaired = { messageId: id, duplicate: true };
    expect([await repeat(), await repeat()]).toEqual([repaired, repaired]);
    expect(await run("b")).toEqual(["b"]);
    expect(await repeat()).toEqual({ ...repaired, unrepaired: [1] });
    expect(await run()).toEqual([]);
  });

  test("a repair sends a dead child each time, but adds no copy while one is waiting", async () => {
    const { repair, run, isReleased } = await startFlow(setup);
    await run("b");
    for (let round = 0; round < 2; round++) {
      await repair();
      await repair();
      expect(await run("b")).toEqual(["b"]);
    }
    await repair();
    expect([await run(), await isReleased()]).toEqual([["b"], true]);
  });

  test("a repair after the keys are forgotten sends neither done nor waiting children", async () => {
    const { kq, pages, repair, run, isReleased } = await startFlow(setup);
    const [first] = await pages.receive();
    await first?.ack();
    await kq.advance("26h");
    await repair();
    expect(await run()).toEqual(["a", "b", "c"].filter((body) => body !== first?.text));
    expect(await isReleased()).toBe(true);
  });
});

describe("a repeat by key", () => {
  test("sends a child again whose later stage was purged, and not while that stage waits", async () => {
    const { kq, client, pages, repeat, isReleased } = await startFlow();
    pages.work(({ text = "" }, { send }) => send("other", { body: text, inheritsParent: true }));
    await kq.advance("5s");
    await client.purgeQueue("other");
    for (let round = 0; round < 2; round++) {
      await kq.advance("5s");
      expect((await repeat()).unrepaired).toBeUndefined();
    }
    await kq.advance("5s");
    expect(await textsIn(client, "other")).toHaveLength(3);
    client.queue("other").work(() => undefined);
    await kq.until(isReleased);
  });

  test("adds no copy of a child that has been redriven", async () => {
    const { kq, client, pages, repeat, run } = await startFlow();
    await run("b");
    const { messages } = await client.peekMessages("pages.dead");
    await kq.until(async () => (await pages.redrive(messages[0]?.id ?? "")) === "redriven");
    await kq.advance("5s");
    expect((await repeat()).unrepaired).toBeUndefined();
    expect(await run()).toEqual(["b"]);
  });

  test.each([false, true])(
    "sends a cancelled child at each repeat, with allowFailures %s",
    async (allowFailures) => {
      const { kq, client, pages, id, repeat } = await startFlow({ allowFailures });
      for (let round = 0; round < 3; round++) {
        expect(await pages.cancel({ key: `${id}:1` })).toBe("cancelled");
        await kq.advance("5s");
        expect((await repeat()).unrepaired).toBeUndefined();
        expect(await textsIn(client, "pages")).toEqual(["a", "c", "b"]);
      }
    },
  );

  test("only reports a dead child under allowFailures, which a repair still sends", async () => {
    const optionsOf = (body: string) => ({ delayMs: body === "c" ? 600_000 : 0 });
    const { repeat, repair, run } = await startFlow({ allowFailures: true, optionsOf });
    await run("b");
    expect([(await repeat()).unrepaired, await run()]).toEqual([[1], []]);
    await repair();
    expect(await run()).toEqual(["b"]);
  });

  test("reports a nested parent that has died, and returns the id of one that is done", async () => {
    const optionsOf = (key: string) => ({ key, children: 0 });
    const { client, id, repeat, repair, run } = await startFlow({ optionsOf });
    const parent = { queue: "pages", body: "a", key: "a", parent: { queue: "q", id, index: 0 } };
    const nested = await client.fanOut({ parent, children: [] });
    await run("b");
    expect((await repeat()).unrepaired).toEqual([1]);
    await expect(repair()).rejects.toMatchObject(UNREPAIRED);
    expect(await client.fanOut({ parent, children: [] })).toEqual(nested);
    expect(await run()).toEqual([]);
  });

  test("reports a place that a handler has added, unless its dead letter has been redriven", async () => {
    const { kq, client, pages, repeat, repair } = await startFlow();
    const parent = { queue: "other", body: "inner", key: "inner" };
    pages.work(({ text }) => (text === "a" ? client.fanOut({ parent, children: [] }) : undefined));
    const dead: string[] = [];
    const worker = client.queue("other").work(
      ({ id }) => {
        dead.push(id);
        throw new DeadLetter("corrupt");
      },
      { onError: () => undefined },
    );
    await kq.advance("5s");
    await worker.stop();
    expect((await repeat()).unrepaired).toEqual([3]);
    await expect(repair()).rejects.toThrow(/still has failed places \(3\)/);
    await client.queue("other").redrive(dead[0] ?? "");
    await kq.advance("5s");
    expect((await repeat()).unrepaired).toBeUndefined();
  });

  test("succeeds without storing a nested parent whose own parent was cancelled", async () => {
    const { client, parents, id } = await startFlow();
    await parents.cancel(id);
    const fanOut: FanOut = {
      parent: { queue: "other", body: "inner", key: "inner", parent: { queue: "q", id, index: 0 } },
      children: [{ queue: "other", body: "chunk" }],
    };
    expect(await client.fanOut(fanOut)).toEqual({ messageId: NO_MESSAGE_ID });
    expect(await textsIn(client, "other")).toEqual([]);
  });
});

describe.each([1, 3])("children in slots, with %i partitions", (partitions) => {
  const setup = {
    attributes: partitions === 1 ? {} : { partitions },
    optionsOf: (slot: string) => ({ slot }),
  };

  test("a replaced child is reported while its slot has a newer message, and is sent afterwards", async () => {
    const { kq, pages, repeat, repair, run, isReleased } = await startFlow(setup);
    await pages.send({ body: "newer", slot: "b" });
    await kq.advance("5s");
    expect((await repeat()).unrepaired).toEqual([1]);
    await expect(repair()).rejects.toMatchObject(UNREPAIRED);
    expect(await run()).toEqual(["a", "c", "newer"]);
    expect((await repeat()).unrepaired).toBeUndefined();
    expect([await run(), await isReleased()]).toEqual([["b"], true]);
  });

  test("a child does not become the successor of a newer message that is running", async () => {
    const { kq, pages, repeat, run } = await startFlow(setup);
    await run("b");
    await pages.send({ body: "newer", slot: "b" });
    await kq.until(async () => (await pages.receive()).length === 1);
    expect((await repeat()).unrepaired).toEqual([1]);
  });
});

describe("a repair by id", () => {
  test("sends the children that an interrupted call has left out", async () => {
    const { client, parents, children, run } = await startFlow();
    await run();
    const { messageId: id } = await parents.send({ body: "second", children: 3 });
    await client.fanOut({ parent: { queue: "q", id }, children });
    expect(await run()).toEqual(["a", "b", "c"]);
  });

  test("stores nothing with another number of children, or with further options", async () => {
    const { client, id, children, run } = await startFlow();
    await run("a");
    const parent = { queue: "q", id };
    for (const wrong of [children.slice(1), [...children, ...children]]) {
      await expect(client.fanOut({ parent, children: wrong })).rejects.toThrow(
        `was sent with 3 children instead of ${wrong.length}`,
      );
    }
    await expect(client.fanOut({ parent, children: [] })).rejects.toThrow(/all children/);
    await expect(client.fanOut(js({ parent: { ...parent, body: "a" }, children }))).rejects.toThrow(
      /no option body/,
    );
    expect(await run()).toEqual([]);
  });

  test("throws if the parent no longer waits, although the children's keys are known", async () => {
    const { parents, id, repair } = await startFlow();
    await parents.cancel(id);
    await expect(repair()).rejects.toMatchObject({ code: "PARENT_NOT_WAITING" });
  });

  test("cannot be a follow-up message", async () => {
    const { pages, id } = await startFlow();
    const message = { body: "b", parent: { queue: "q", id, index: 1, repair: true } };
    await expect(pages.complete("r", { send: [{ queue: "pages", message }] })).rejects.toThrow(
      /cannot repair/,
    );
  });
});
