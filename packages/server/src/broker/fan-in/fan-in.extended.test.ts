/** Tests parents and children through the brokers of a cluster, whose nodes take turns serving the calls. */
import { must } from "@kqueuey/base";
import { hasReason, KQueueyError } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { JobBench } from "../../../test/job-bench.ts";
import {
  bodiesOf,
  context,
  FIFO,
  intercept,
  message,
  numbered,
} from "../../../test/partition-bench.ts";
import type { NewMessage, QueueAttributeChanges } from "../broker.ts";
import type { JobOptions } from "../job-types.ts";

const ABSENT_ID = "00000000-0000-4000-8000-000000000000";
const DAY_MS = 86_400_000;

/** A cluster with the queue `parents`, and the queue `q` for children, whose first failure is final. */
class FanInBench extends JobBench {
  static async open(attributes: QueueAttributeChanges = {}, nodes = 3): Promise<FanInBench> {
    const bench = new FanInBench({ nodes });
    await bench.create("parents", attributes);
    await bench.createWithDeadLetters(attributes);
    return bench;
  }

  parent(children: number, fields: Partial<NewMessage> = {}): Promise<string> {
    return this.sendOne("parents", "parent", { ...fields, job: { children, ...fields.job } });
  }

  /** Sends a batch, and returns "stored", "duplicate", or the error's code and text for each message. */
  async outcomes(queue: string, messages: readonly NewMessage[]): Promise<string[]> {
    const describeError = (error: unknown): string => {
      const { code, message: text } = KQueueyError.from(error);
      return `${code}: ${text}`;
    };
    return this.run((broker) => broker.send(context(), queue, messages)).then(
      (results) =>
        results.map((each) => {
          if (!each.ok) return describeError(each.error);
          return each.duplicate === true ? "duplicate" : "stored";
        }),
      (error: unknown) => [describeError(error)],
    );
  }

  async countsOf(messageId: string): Promise<unknown> {
    this.settle();
    const query = { messageIds: [messageId], waitMs: 0 };
    return (await this.run((broker) => broker.getResult(context(), "parents", query)))[0]?.children;
  }

  /** Acknowledges all available children, and returns the bodies of the parents that are then available. */
  async finishChildren(queue = "q"): Promise<string[]> {
    this.settle();
    await this.drain(queue);
    this.settle();
    return this.texts("parents");
  }
}

function child(id: string, index: number, fields: Partial<NewMessage> = {}): NewMessage {
  const job = { parent: { queue: "parents", id, index }, ...fields.job };
  return message(`child ${index}`, { ...fields, job });
}

function childrenOf(id: string, count: number): NewMessage[] {
  return Array.from({ length: count }, (_, index) => child(id, index));
}

function containing(text: string): unknown {
  return expect.stringContaining(text);
}

/** The request ledger passes its records to the archive within two minutes. */
async function archiveKeys(bench: FanInBench): Promise<void> {
  for (let minute = 0; minute < 3; minute++) {
    bench.cluster.advance(61_000);
    await bench.parent(1);
  }
}

async function changePartitions(bench: FanInBench): Promise<void> {
  await bench.set("parents", { partitions: 2 });
  bench.settle();
}

describe.each([1, 3])("with %i partitions", (partitions) => {
  const attributes = partitions === 1 ? {} : { partitions };

  test("a parent is delivered with its counts once a failed child has been retried", async () => {
    const bench = await FanInBench.open(attributes);
    const id = await bench.parent(3);
    const [first] = await bench.send("q", [child(id, 0)]);
    const failing = await bench.receiveOne("q");
    expect(failing).toMatchObject({ hasParent: true, deduplicationId: `${id}:0` });
    expect(await bench.outcomes("q", childrenOf(id, 3))).toEqual(["duplicate", "stored", "stored"]);
    await bench.release("q", failing, { isFinal: true });
    expect(await bench.finishChildren()).toEqual([]);
    const children = { total: 3, done: 2, failed: 1, pending: 0, failedIndexes: [0] };
    expect(await bench.countsOf(id)).toEqual(children);
    expect(await bench.peek("parents")).toMatchObject([{ state: "delayed", job: { children } }]);
    expect(await bench.explain("parents", id)).toMatchObject({
      reason: "children",
      text: containing("2 of 3 done, 1 failed, 0 pending; failed index 0; redrive"),
      job: { children },
    });
    await bench.retry("q", must(first, "a result").messageId);
    bench.settle();
    await bench.drain("q");
    bench.settle();
    expect(await bench.drain("parents")).toMatchObject([
      { messageId: id, children: { total: 3, done: 3, failed: 0, pending: 0, failedIndexes: [] } },
    ]);
  });

  test("1,000 children take one lookup, and one command for each partition", async () => {
    const bench = await FanInBench.open(attributes);
    const children = childrenOf(await bench.parent(1_000), 1_000);
    const { node } = bench.cluster;
    const spy = new EngineSpy(node.engine);
    const caller = context();
    const results = await bench.run((broker) => broker.send(caller, "q", children), node);
    expect(results.filter(({ ok }) => ok)).toHaveLength(1_000);
    const own = spy.take().filter((each) => "caller" in each && each.caller === caller.signal);
    expect(own.filter(({ kind }) => kind === "command")).toHaveLength(partitions);
    expect(own.length).toBeLessThanOrEqual(2 * partitions + 1);
  });

  test("a repeated parent is refused if its key belongs to another kind of message", async () => {
    const bench = await FanInBench.open(attributes);
    const outer = await bench.parent(1);
    await bench.parent(2, { deduplicationId: "doc" });
    await bench.sendOne("parents", "plain", { deduplicationId: "plain" });
    const repeat = (deduplicationId: string, job: JobOptions) =>
      bench.outcomes("parents", [message("again", { deduplicationId, job })]);
    expect(await repeat("doc", { children: 2 })).toEqual(["duplicate"]);
    expect(await repeat("doc", { children: 3 })).toEqual([containing("2 children instead of 3")]);
    expect(await repeat("plain", { children: 2 })).toEqual([containing("is not a parent")]);
    const parent = { queue: "parents", id: outer, index: 0 };
    expect(await repeat("doc", { children: 2, parent })).toEqual([
      containing("was not sent as this child"),
    ]);
  });

  test.each([
    ["its key has reached the archive", {}, archiveKeys],
    ["its queue has new partitions", { groupId: "tenant" }, changePartitions],
  ])(
    "a repeated parent is compared with the original, even after that has ended and %s",
    async (_, fields, happen) => {
      const bench = await FanInBench.open(attributes);
      const [outer, other] = [await bench.parent(3), await bench.parent(3)];
      const send = (id: string, index: number, children = 0) =>
        bench.outcomes("parents", [
          child(id, index, { ...fields, deduplicationId: "inner", job: { children } }),
        ]);
      const expectComparisons = async (): Promise<void> => {
        expect(await send(outer, 0)).toEqual(["duplicate"]);
        expect(await send(outer, 1)).toEqual([containing("was not sent as this child")]);
        expect(await send(other, 0)).toEqual([containing("was not sent as this child")]);
        expect(await send(outer, 0, 5)).toEqual([
          expect.stringMatching(/^INVALID_ARGUMENT.* of 5/),
        ]);
      };
      expect(await send(outer, 0)).toEqual(["stored"]);
      await expectComparisons();
      expect(await bench.drain("parents")).toHaveLength(1);
      await expectComparisons();
      await happen(bench);
      await expectComparisons();
    },
  );

  test.each([true, false])(
    "a parent with allowFailures %s refuses a repeat with the other value, even after it has ended",
    async (allowFailures) => {
      const bench = await FanInBench.open(attributes);
      const send = (job: JobOptions) =>
        bench.outcomes("parents", [
          message("parent", { deduplicationId: "k", job: { children: 0, ...job } }),
        ]);
      const refusal = containing(
        allowFailures ? "which allows failures" : "does not allow failures",
      );
      expect(await send({ allowFailures })).toEqual(["stored"]);
      for (const waiting of [1, 0]) {
        expect(await send({ allowFailures: !allowFailures })).toEqual([refusal]);
        expect(await send({ allowFailures })).toEqual(["duplicate"]);
        expect(await bench.drain("parents")).toHaveLength(waiting);
      }
    },
  );

  test("a nested parent that names no waiting place is a duplicate only of the holder of that place", async () => {
    const bench = await FanInBench.open(attributes);
    const outer = await bench.parent(1);
    const send = (id: string, index: number) =>
      bench.outcomes("parents", [child(id, index, { deduplicationId: "k", job: { children: 1 } })]);
    expect(await send(outer, 0)).toEqual(["stored"]);
    expect(await send(outer, 1)).toEqual([containing("the child has the index 1")]);
    expect(await send("text", 0)).toEqual([containing("the id of a parent")]);
    expect(await send(ABSENT_ID, 0)).toEqual([containing("PARENT_NOT_WAITING")]);
    await bench.cancel("parents", outer);
    expect(await send(outer.toUpperCase(), 0)).toEqual(["duplicate"]);
  });

  test("a parent with its own key can be a child", async () => {
    const bench = await FanInBench.open(attributes);
    const nested = child(await bench.parent(1), 0, { deduplicationId: "k", job: { children: 1 } });
    const [inner] = await bench.send("parents", [nested]);
    expect(await bench.outcomes("parents", [nested])).toEqual(["duplicate"]);
    const id = await bench.parent(1, { deduplicationId: "k" });
    expect(id).toBe(inner?.messageId);
    await bench.send("q", [child(id, 0)]);
    expect((await bench.finishChildren())[0]).toBe("child 0");
  });

  test("a follow-up message can be a child, which a later send repeats", async () => {
    const bench = await FanInBench.open(attributes);
    const id = await bench.parent(2);
    await bench.create("splitter");
    await bench.sendOne("splitter", "split");
    await bench.send("q", [child(id, 0)]);
    const messages = childrenOf(id, 2).map((each) => ({ queue: "q", message: each }));
    await bench.complete("splitter", await bench.receiveOne("splitter"), { messages });
    expect(await bench.countsOf(id)).toMatchObject({ failed: 0, pending: 2 });
    expect(await bench.outcomes("q", childrenOf(id, 2))).toEqual(["duplicate", "duplicate"]);
    expect(await bench.finishChildren()).toEqual(["parent"]);
  });
});

test.each(["q", "q.fifo"])("the key of a child in %s collides with no other key", async (queue) => {
  const bench = await FanInBench.open({}, 1);
  await bench.create("q.fifo", FIFO);
  const [one, other] = [await bench.parent(1), await bench.parent(1)];
  const groupId = "g";
  const messages = [
    message("own", { groupId, deduplicationId: `${one}:0` }),
    child(one, 0, { groupId }),
    child(other, 0, { groupId }),
    child(one.toUpperCase(), 0, { groupId }),
  ];
  const outcomes = [];
  for (const each of messages) outcomes.push(...(await bench.outcomes(queue, [each])));
  expect(outcomes).toEqual(["stored", "stored", "stored", "duplicate"]);
  expect(await bench.finishChildren(queue)).toEqual(["parent", "parent"]);
});

test("a child can be cancelled by the key that it shows, which releases a parent that allows failures", async () => {
  const bench = await FanInBench.open({}, 1);
  const id = await bench.parent(1, { job: { allowFailures: true } });
  await bench.send("q", [child(id, 0)]);
  const key = `${id}:0`;
  expect(await bench.run((broker) => broker.cancelMessage(context(), "q", { key }))).toBe(
    "cancelled",
  );
  bench.settle();
  expect(await bench.drain("parents")).toMatchObject([{ children: { failedIndexes: [0] } }]);
});

test("new children of a parent that is not waiting are refused, and the other messages are stored", async () => {
  const bench = await FanInBench.open();
  const [waiting, cancelled, released] = [
    await bench.parent(1),
    await bench.parent(2),
    await bench.parent(0),
  ];
  const plain = await bench.sendOne("parents", "plain");
  await bench.send("q", [child(cancelled, 0)]);
  await bench.cancel("parents", cancelled);
  const elsewhere = { job: { parent: { queue: "missing", id: waiting, index: 0 } } };
  const rows: readonly (readonly [NewMessage, string])[] = [
    [child(cancelled, 0), "duplicate"],
    [child(cancelled, 1), "PARENT_NOT_WAITING"],
    [child(released, 0), "PARENT_NOT_WAITING"],
    [child(ABSENT_ID, 0), "PARENT_NOT_WAITING"],
    [child(waiting, 5, elsewhere), "PARENT_NOT_WAITING: the parent is not waiting: queue missing"],
    [child(plain, 0), `INVALID_ARGUMENT: message ${plain} is not a parent`],
    [child("text", 0), "INVALID_ARGUMENT: the id of a parent"],
    [child(waiting, 1), "INVALID_ARGUMENT: the child has the index 1"],
    [message("plain"), "stored"],
  ];
  const messages = rows.map(([each]) => each);
  expect(await bench.outcomes("q", messages)).toEqual(rows.map(([, text]) => containing(text)));
  expect((await bench.texts("q")).sort()).toEqual(["child 0", "plain"]);
});

test("a refused child does not fail the other messages for a FIFO queue", async () => {
  const bench = await FanInBench.open({}, 1);
  await bench.create("q.fifo", { fifo: { ...FIFO.fifo, contentBasedDeduplication: false } });
  const groupId = "g";
  const plain = message("plain", { groupId, deduplicationId: "k" });
  const messages = [child(ABSENT_ID, 0, { groupId }), child("text", 0, { groupId }), plain];
  expect(await bench.outcomes("q.fifo", messages)).toEqual([
    containing("PARENT_NOT_WAITING"),
    containing("the id of a parent"),
    "stored",
  ]);
});

test("one batch can have the children of 1,000 parents, and can repeat those parents", async () => {
  const bench = await FanInBench.open();
  const parents = numbered("p", 1_000).map((key) =>
    message(key, { deduplicationId: key, job: { children: 1 } }),
  );
  const sent = await bench.send("parents", parents);
  expect(new Set(await bench.outcomes("parents", parents))).toEqual(new Set(["duplicate"]));
  const children = sent.map(({ messageId }) => child(messageId, 0));
  expect(new Set(await bench.outcomes("q", children))).toEqual(new Set(["stored"]));
});

test("a retry stores its other messages once, although the parent has ended since the first attempt", async () => {
  const bench = await FanInBench.open({}, 1);
  const id = await bench.parent(1);
  const messages = [child(id, 0), message("plain")];
  const first = await bench.send("q", messages, "call");
  await bench.cancel("parents", id);
  const again = await bench.send("q", messages, "call");
  expect(again.map(({ messageId }) => messageId)).toEqual(first.map(({ messageId }) => messageId));
  expect(await bench.texts("q")).toEqual(["child 0", "plain"]);
});

test("no child is stored while the group of its parent is unavailable", async () => {
  const bench = await FanInBench.open({}, 1);
  const id = await bench.parent(1);
  const failure = { kind: "failed", code: "UNAVAILABLE", message: "no leader" } as const;
  const spy = intercept(bench.cluster.node, (_, { kind }) =>
    kind === "result" ? failure : undefined,
  );
  expect(await bench.outcomes("q", [child(id, 0)])).toEqual([containing("UNAVAILABLE")]);
  spy.end();
  expect(await bench.texts("q")).toEqual([]);
});

test.each(["complete", "completeBatch"])("an heir of %s keeps its parent waiting", async (call) => {
  const bench = await FanInBench.open();
  await bench.create("next.fifo", FIFO);
  await bench.send("q", childrenOf(await bench.parent(2), 2));
  // The heirs have equal bodies, which must not deduplicate them.
  const heir = message("heir", { groupId: "g", job: { inheritsParent: true } });
  const messages = [{ queue: "next.fifo", message: heir }];
  const received = await bench.receive("q");
  const entries = received.map(({ receiptHandle }) => ({ receiptHandle, messages }));
  if (call === "complete")
    for (const each of received) await bench.complete("q", each, { messages });
  else await bench.run((broker) => broker.completeBatch(context(), "q", entries));
  expect(await bench.finishChildren()).toEqual([]);
  expect(await bench.finishChildren("next.fifo")).toEqual(["parent"]);
});

test("rescheduling a waiting parent needs the acceptance of incomplete work", async () => {
  const bench = await FanInBench.open();
  const messageId = await bench.parent(2);
  const refusal = await bench.reschedule("parents", messageId, 0).catch(KQueueyError.from);
  expect(hasReason(refusal, "children-incomplete")).toBe(true);
  expect(await bench.texts("parents")).toEqual([]);
  const change = { target: { messageId }, delayMs: 0, acceptsIncomplete: true };
  await bench.run((broker) => broker.rescheduleMessage(context(), "parents", change));
  expect(await bench.drain("parents")).toMatchObject([{ children: { total: 2, pending: 2 } }]);
});

test("a parent whose counts have not changed for a day is reported as stalled", async () => {
  const bench = await FanInBench.open({ partitions: 2 }, 1);
  const id = await bench.parent(1);
  const query = {
    search: "",
    queues: ["parents"],
    sort: "name",
    descending: false,
    offset: 0,
    limit: 1,
  };
  const stalled = async () => {
    const { queues, total } = await bench.run((broker) => broker.listQueueStats(context(), query));
    return [queues[0]?.stalledParents, total.stalledParents];
  };
  expect(await stalled()).toEqual([undefined, undefined]);
  bench.cluster.advance(DAY_MS + 600_000);
  expect(await stalled()).toEqual([1, 1]);
  const { text, job } = await bench.explain("parents", id);
  expect(text).toContain("unchanged for");
  expect(job?.childrenUnchangedMs).toBeGreaterThan(DAY_MS);
});

describe("refusals", () => {
  const parent = { queue: "parents", id: ABSENT_ID, index: 0 };
  const heir = message("heir", { job: { inheritsParent: true } });

  test("a send refuses options that cannot be combined", async () => {
    const bench = await FanInBench.open({}, 1);
    const rows: readonly (readonly [Partial<NewMessage>, string])[] = [
      [{ job: { children: 1, slot: "s" } }, "a parent cannot have a slot"],
      [{ job: { children: 1, uniqueSlot: "s" } }, "a parent cannot have a slot"],
      [{ job: { children: 1 }, delayMs: 1 }, "a parent cannot have a delay"],
      [{ job: { children: 100_001 } }, "children is 100001"],
      [{ job: { allowFailures: true } }, "only a parent can allow failures"],
      [{ job: { parent, uniqueSlot: "s" } }, "a child cannot be unique"],
      [{ job: { parent }, deduplicationId: "k" }, "a child cannot have its own"],
      [{ job: { parent: { ...parent, index: undefined } } }, "a child must have an index"],
      [heir, "only a follow-up message can inherit"],
      [{ job: { children: 100_000 }, delayMs: 0 }, "stored"],
    ];
    const messages = rows.map(([fields]) => message("x", fields));
    expect(await bench.outcomes("q", messages)).toEqual(rows.map(([, text]) => containing(text)));
    await bench.create("q.fifo", FIFO);
    const inFifo = message("x", { groupId: "g", job: { children: 1 } });
    expect(await bench.outcomes("q.fifo", [inFifo])).toEqual([containing("FIFO queues do not")]);
  });

  test("an invalid follow-up message leaves the delivery unacknowledged", async () => {
    const bench = await FanInBench.open({}, 1);
    await bench.sendOne("q", "job");
    const received = await bench.receiveOne("q");
    const complete = (...all: NewMessage[]) =>
      bench.complete("q", received, {
        messages: all.map((each) => ({ queue: "q", message: each })),
      });
    const rows: readonly (readonly [NewMessage[], string])[] = [
      [[heir, heir], "only one follow-up message"],
      [[{ ...heir, deduplicationId: "k" }], "cannot have its own"],
      [[{ ...heir, job: { inheritsParent: true, uniqueSlot: "s" } }], "cannot be unique"],
      [[{ ...heir, job: { inheritsParent: true, parent } }], "cannot both"],
      [[{ ...heir, job: { children: 1 } }], "a parent cannot be a follow-up message"],
      [[child(ABSENT_ID, 0)], "the parent is not waiting"],
    ];
    for (const [messages, text] of rows) await expect(complete(...messages)).rejects.toThrow(text);
    expect(await complete(heir)).toBe("effective");
    const stored = await bench.drain("q");
    expect([bodiesOf(stored), stored[0]?.hasParent]).toEqual([["heir"], undefined]);
  });

  test("topics, schedules and imports take no parents or children", async () => {
    const bench = await FanInBench.open({}, 1);
    await bench.sendOne("q", "job");
    const received = await bench.receiveOne("q");
    for (const job of [{ children: 1 }, { parent }, { inheritsParent: true }]) {
      const each = message("x", { job });
      const calls = [
        () => bench.put("q", "s", { message: each }),
        () =>
          bench.run((broker) =>
            broker.importMessages(context(), "q", [{ importId: "i", message: each }]),
          ),
        () =>
          bench.complete("q", received, {
            messages: [{ queue: "t", isTopic: true, message: each }],
          }),
      ];
      for (const call of calls)
        await expect(call()).rejects.toThrow("cannot be a parent or a child");
    }
  });

  test("an export names parents and children as obstacles", async () => {
    const bench = await FanInBench.open({}, 1);
    await bench.parent(0);
    await bench.send("parents", [child(await bench.parent(1), 0)]);
    const query = { after: "", limit: 10 };
    const page = await bench.run((broker) => broker.exportMessages(context(), "parents", query));
    expect(page.messages.map(({ obstacle }) => obstacle)).toEqual(["parent", "parent", "child"]);
  });
});
