/** Tests the cancellation of flows in three nodes, whose queues are in several Raft groups. */
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { COMMAND } from "@kqueuey/queue";
import type { EngineRequest } from "@kqueuey/replica";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, intercept, message } from "../../../test/partition-bench.ts";
import type { NewMessage, QueueAttributeChanges, ReceivedMessage } from "../broker.ts";
import type { CancelledFlow, FlowTarget } from "../job-api.ts";
import type { JobOptions } from "../job-types.ts";

type Selector = (request: EngineRequest, group: number) => boolean;

const QUEUES = ["roots", "documents", "q", "later", "dead"];
const DEAD_LETTERS = { deadLetter: { queue: "dead", maximumReceives: 1 } } as const;
const NO_QUORUM = { kind: "failed", code: "UNAVAILABLE", message: "no quorum" } as const;

/** Flows start in `roots`, have nested parents in `documents`, children in `q`, and heirs in `later`. */
class CancelBench extends JobBench {
  static async open(attributes: QueueAttributeChanges = {}): Promise<CancelBench> {
    const bench = new CancelBench();
    await bench.create("dead", attributes);
    for (const queue of QUEUES.slice(0, -1))
      await bench.create(queue, { ...DEAD_LETTERS, ...attributes });
    return bench;
  }

  root(children: number, job: JobOptions = {}): Promise<string> {
    return this.sendOne("roots", "root", { deduplicationId: "root", job: { children, ...job } });
  }

  /** Sends a parent that allows failures, and all of its children, into a place of a root. */
  async document(root: string, index: number, children: number): Promise<string> {
    const job = { children, allowFailures: true, parent: { queue: "roots", id: root, index } };
    const id = await this.sendOne("documents", "document", { deduplicationId: `d${index}`, job });
    for (let first = 0; first < children; first += 1_000) {
      const length = Math.min(1_000, children - first);
      await this.send(
        "q",
        Array.from({ length }, (_, at) => child("documents", id, first + at)),
      );
    }
    return id;
  }

  /** Sends a root with two documents of two children each. */
  async flow(): Promise<string> {
    const root = await this.root(2, { allowFailures: true });
    for (const index of [0, 1]) await this.document(root, index, 2);
    return root;
  }

  /** Cancels a flow as a client does, with each call at the next node. */
  async cancelFlow(first: FlowTarget | string, queue = "roots"): Promise<CancelledFlow> {
    let target = typeof first === "string" ? { messageId: first } : first;
    for (let descendants = 0; ;) {
      const step = await this.run((broker) => broker.cancelFlow(context(), queue, target));
      descendants += step.descendants;
      if (step.outcome !== "unfinished") return { ...step, descendants };
      target = { messageId: step.messageId };
    }
  }

  /** Starts a call, and holds back the first request that is selected until `meanwhile` has run. */
  async during<T>(
    call: () => Promise<T>,
    isHeld: Selector,
    meanwhile: () => Promise<unknown>,
  ): Promise<T> {
    let resume: (() => void) | undefined;
    const reached = new Promise<void>((resolve) => {
      for (const { engine } of this.cluster.nodes) {
        const original = engine.call.bind(engine);
        engine.call = (group, request, done) => {
          if (resume !== undefined || !isHeld(request, group))
            return original(group, request, done);
          resume = () => original(group, request, done);
          resolve();
          return 0;
        };
      }
    });
    const result = call();
    await Promise.race([reached, result]);
    expect(resume).toBeDefined();
    await meanwhile();
    resume?.();
    return result;
  }

  /** Makes the selected requests fail on all nodes, and returns the function that ends the outage. */
  fail(isSelected: Selector): () => void {
    const spies = this.cluster.nodes.map((node) =>
      intercept(node, (group, request) => (isSelected(request, group) ? NO_QUORUM : undefined)),
    );
    return () => {
      for (const spy of spies) spy.end();
    };
  }

  async kill(queue: string): Promise<void> {
    await this.release(queue, await this.receiveOne(queue), { isFinal: true });
    this.settle();
  }

  passOn(job: ReceivedMessage, queue = "q", target = "later"): Promise<string> {
    const heir = message("heir", { job: { inheritsParent: true } });
    return this.complete(queue, job, { messages: [{ queue: target, message: heir }] });
  }

  /** Sends a parent from a running job, and returns "stored" or the code of the refusal. */
  async join({ receiptHandle: joins }: ReceivedMessage): Promise<string> {
    const parent = message("joined", { deduplicationId: "j", job: { children: 1, joins } });
    const [result] = await this.run((broker) => broker.send(context(), "documents", [parent]));
    return result?.ok === false ? result.error.code : "stored";
  }

  /** Lists the queue and the state of every stored message. */
  async stored(): Promise<string[]> {
    this.settle();
    const all: string[] = [];
    for (const queue of QUEUES)
      all.push(...(await this.peek(queue)).map(({ state }) => `${queue} ${state}`));
    return all;
  }
}

function child(queue: string, id: string, index: number, job: JobOptions = {}): NewMessage {
  return message("child", { job: { parent: { queue, id, index }, ...job } });
}

function isCommand(kind: number): Selector {
  return (request) => request.kind === "command" && request.command[0] === kind;
}

function readsGroup(wanted: number): Selector {
  return (request, group) =>
    group === wanted && request.kind === "inspect" && request.query.kind === "placeHolders";
}

/** Selects only the `number`th of the requests that another selector selects. */
function nth(number: number, isSelected: Selector): Selector {
  let count = 0;
  return (request, group) => isSelected(request, group) && ++count === number;
}

const IS_STEP = isCommand(COMMAND.cancelMatching);

describe.each([1, 3])("with %i partitions", (partitions) => {
  const attributes = partitions === 1 ? {} : { partitions };

  test("a flow is cancelled with its running, dead, inherited, joined and FIFO descendants, and nothing else", async () => {
    const bench = await CancelBench.open(attributes);
    await bench.create("q.fifo", FIFO);
    const root = await bench.root(3, { allowFailures: true });
    await bench.document(root, 0, 4);
    await bench.kill("q");
    await bench.passOn(await bench.receiveOne("q"));
    const running = await bench.receiveOne("q");
    expect(await bench.join(running)).toBe("stored");
    await bench.send("q", [child("roots", root, 1, { slot: "s" })]);
    await bench.send("q.fifo", [{ ...child("roots", root, 2), groupId: "g" }]);
    const other = await bench.sendOne("roots", "other", { job: { children: 1 } });
    await bench.send("q", [child("roots", other, 0), message("plain")]);

    expect(await bench.cancelFlow({ key: "root" })).toEqual({
      outcome: "cancelled",
      descendants: 8,
    });
    expect(await bench.join(running)).toBe("RECEIPT_STALE");
    expect(await bench.passOn(running)).toBe("gone");
    expect(await bench.stored()).toEqual(["roots delayed", "q ready", "q ready"]);
    expect(await bench.peek("q.fifo")).toEqual([]);
    expect(await bench.cancelFlow(root)).toEqual({ outcome: "gone", descendants: 0 });
    await bench.drain("q");
    bench.settle();
    expect(await bench.texts("roots")).toEqual(["other"]);
  });

  test("a cancelled flow starts again with the same keys, and a late retry of the cancellation spares it", async () => {
    const bench = await CancelBench.open(attributes);
    const first = await bench.flow();
    await bench.acknowledge("q", [await bench.receiveOne("q")]);
    const cancel = (): Promise<CancelledFlow> =>
      bench.run((broker) => broker.cancelFlow(context("request"), "roots", { key: "root" }));
    expect(await cancel()).toEqual({ outcome: "cancelled", descendants: 5 });
    expect(await bench.flow()).not.toBe(first);
    expect(await cancel()).toEqual({ outcome: "cancelled", descendants: 0 });
    for (const [queue, count] of [
      ["q", 4],
      ["documents", 2],
      ["roots", 1],
    ] as const) {
      expect(await bench.texts(queue)).toHaveLength(count);
      bench.settle();
    }
  });

  test.each(["available", "running", "dead", "acknowledged"])(
    "the dead letters of a released root are cancelled if the root is %s",
    async (state) => {
      const bench = await CancelBench.open(attributes);
      const root = await bench.root(1, { allowFailures: true });
      await bench.send("q", [child("roots", root, 0)]);
      await bench.kill("q");
      const running = state === "running" ? [await bench.receiveOne("roots")] : [];
      if (state === "dead") await bench.kill("roots");
      if (state === "acknowledged") await bench.drain("roots");
      const outcome = state === "acknowledged" ? "gone" : "cancelled";
      expect(await bench.cancelFlow(root)).toEqual({ outcome, descendants: 1 });
      for (const job of running) await bench.release("roots", job);
      expect(await bench.stored()).toEqual([]);
    },
  );
});

test("the children of a dead parent are found after the partition in which it waited has been removed", async () => {
  const bench = await CancelBench.open({ partitions: 2 });
  const root = await bench.root(1);
  await bench.document(root, 0, 1);
  await bench.kill("q");
  await bench.kill("documents");
  await bench.set("documents", { partitions: 3 });
  bench.cluster.advance(61_000);
  bench.awaitRetirement("documents");
  expect(await bench.cancelFlow(root)).toEqual({ outcome: "cancelled", descendants: 2 });
  expect(await bench.stored()).toEqual([]);
});

test("cancelling a nested parent fails its place, and leaves the rest of the outer flow", async () => {
  const bench = await CancelBench.open();
  const root = await bench.root(2);
  const document = await bench.document(root, 0, 2);
  await bench.document(root, 1, 1);
  expect(await bench.cancelFlow(document, "documents")).toMatchObject({ descendants: 2 });
  expect(await bench.stored()).toEqual(["roots delayed", "documents delayed", "q ready"]);
  expect((await bench.explain("roots", root)).job?.children).toMatchObject({ failedIndexes: [0] });
});

test("a message that is not a parent is cancelled in flight only on request", async () => {
  const bench = await CancelBench.open();
  const messageId = await bench.sendOne("roots", "plain");
  await bench.receiveOne("roots");
  expect(await bench.cancelFlow(messageId)).toMatchObject({ outcome: "in_flight" });
  const result = await bench.cancelFlow({ messageId, includesRunning: true });
  expect(result).toEqual({ outcome: "cancelled", descendants: 0 });
  expect(await bench.cancelFlow({ key: "unknown" })).toMatchObject({ outcome: "gone" });
});

test("a cluster below feature level 11 refuses the call and changes nothing", async () => {
  const bench = new CancelBench({ pinnedLevel: 10 });
  await bench.create("roots");
  await expect(bench.cancelFlow(await bench.root(1))).rejects.toThrow(/requires feature level 11/);
  expect(await bench.peek("roots")).toHaveLength(1);
});

describe("an incomplete cancellation", () => {
  test("waits for an heir in transit from a deleted queue, which was the last in its Raft group", async () => {
    const bench = new CancelBench();
    for (const queue of ["roots", "later", "q"]) await bench.create(queue, {});
    expect(new Set(["roots", "later", "q"].map((queue) => bench.groupOf(queue))).size).toBe(3);
    const root = await bench.root(1);
    await bench.send("q", [child("roots", root, 0)]);
    const endOutage = bench.fail(isCommand(COMMAND.deliver));
    await bench.passOn(await bench.receiveOne("q"));
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    bench.cluster.advance(5_000);
    await expect(bench.cancelFlow(root)).rejects.toThrow(/in transit/);
    endOutage();
    bench.cluster.advance(10_000);
    expect(await bench.cancelFlow(root)).toEqual({ outcome: "cancelled", descendants: 1 });
    expect(await bench.peek("later")).toEqual([]);
  });

  test("leaves the parents closed while an heir stays in transit, and a repeat finishes it", async () => {
    const bench = await CancelBench.open();
    expect(bench.groupOf("later")).not.toBe(bench.groupOf("q"));
    const root = await bench.flow();
    const endOutage = bench.fail(isCommand(COMMAND.deliver));
    await bench.passOn(await bench.receiveOne("q"));
    await expect(bench.cancelFlow(root)).rejects.toThrow(/partly cancelled.*repeat.*in transit/);
    expect((await bench.explain("roots", root)).text).toMatch(/being cancelled.*repeat it/);
    const [late] = await bench.run((broker) =>
      broker.send(context(), "later", [child("roots", root, 1)]),
    );
    expect(late?.ok).toBe(false);
    endOutage();
    const parents = ["roots delayed", "documents delayed", "documents delayed"];
    expect(await bench.stored()).toEqual([...parents, "later ready"]);
    expect(await bench.cancelFlow(root)).toEqual({ outcome: "cancelled", descendants: 3 });
    expect(await bench.stored()).toEqual([]);
  });

  test("cancels what it can reach while a Raft group is unavailable", async () => {
    const bench = await CancelBench.open();
    const root = await bench.flow();
    await bench.passOn(await bench.receiveOne("q"));
    bench.settle();
    const endOutage = bench.fail(readsGroup(bench.groupOf("later")));
    await expect(bench.cancelFlow(root)).rejects.toThrow(/partly cancelled.*unavailable/);
    endOutage();
    expect(await bench.peek("q")).toEqual([]);
    expect(await bench.cancelFlow(root)).toEqual({ outcome: "cancelled", descendants: 3 });
  });

  test("releases no parent and can be repeated, whichever of its commands fails", async () => {
    const bench = await CancelBench.open();
    const kinds = [COMMAND.closeParents, COMMAND.cancelMatching, COMMAND.changeMessage];
    const isOwn: Selector = (...call) => kinds.some((kind) => isCommand(kind)(...call));
    // The commands close two levels, cancel the children, and remove two levels.
    for (let number = 1; number <= 5; number++) {
      const root = await bench.flow();
      const endOutage = bench.fail(nth(number, isOwn));
      await expect(bench.cancelFlow(root)).rejects.toThrow(/no quorum/);
      endOutage();
      bench.failOver("roots");
      expect((await bench.stored()).join()).not.toMatch(/(roots|documents) ready/);
      expect(await bench.cancelFlow(root)).toMatchObject({ outcome: "cancelled" });
      expect(await bench.stored()).toEqual([]);
    }
  });

  test("changes nothing if a right is missing at its start", async () => {
    const bench = await CancelBench.open({ partitions: 2 });
    const messageId = await bench.flow();
    const refuseChildren = (queue: string): void => {
      if (queue === "q") throw new KQueueyError("ACCESS_DENIED", "no right");
    };
    await expect(
      bench.run((broker) => broker.cancelFlow(context(), "roots", { messageId }, refuseChildren)),
    ).rejects.toThrow(/^no right$/);
    for (const [queue, count] of [
      ["q", 4],
      ["documents", 2],
      ["roots", 1],
    ] as const) {
      expect(await bench.texts(queue)).toHaveLength(count);
      bench.settle();
    }
  });
});

describe("a cancellation leaves nothing", () => {
  async function expectNothingLeft(
    isHeld: Selector,
    prepare: (bench: CancelBench, root: string) => Promise<() => Promise<unknown>>,
  ): Promise<void> {
    const bench = await CancelBench.open();
    const root = await bench.flow();
    const meanwhile = await prepare(bench, root);
    await bench.during(() => bench.cancelFlow(root), isHeld, meanwhile);
    expect(await bench.stored()).toEqual([]);
  }

  test("if a child passes its place on after it has been read", () =>
    expectNothingLeft(IS_STEP, async (bench) => {
      const job = await bench.receiveOne("q");
      return async () => expect(await bench.passOn(job)).toBe("effective");
    }));

  test("if a parent joins between the first pass and the closing", () =>
    expectNothingLeft(isCommand(COMMAND.closeParents), async (bench) => {
      const job = await bench.receiveOne("q");
      return async () => {
        expect(await bench.join(job)).toBe("stored");
        const joined = must((await bench.peek("documents")).at(-1), "the joined parent");
        await bench.send("later", [child("documents", joined.messageId, 0)]);
        await bench.acknowledge("q", [job]);
      };
    }));

  test("if a parent is released before it is closed, and passes its place on before it is removed", async () => {
    const bench = await CancelBench.open();
    const root = await bench.root(1);
    await bench.document(root, 0, 0);
    const job = await bench.receiveOne("documents");
    await bench.during(
      () => bench.cancelFlow(root),
      IS_STEP,
      () => bench.passOn(job, "documents"),
    );
    expect(await bench.stored()).toEqual([]);
  });

  test("if a move task redrives a dead letter after it has been read", () =>
    expectNothingLeft(IS_STEP, async (bench) => {
      for (let count = 0; count < 3; count++) await bench.kill("q");
      return () => bench.run((broker) => broker.startMoveTask(context(), "dead", {}));
    }));

  test("if another cancellation overtakes it", () =>
    expectNothingLeft(IS_STEP, async (bench, root) => async () => {
      expect(await bench.cancelFlow(root)).toEqual({ outcome: "cancelled", descendants: 6 });
    }));

  test("if the closed root is cancelled on its own meanwhile", () =>
    expectNothingLeft(nth(2, IS_STEP), async (bench, root) => async () => {
      await bench.cancel("roots", root);
      bench.cluster.advance(3_000);
    }));

  test("if it ends between the claim and the send of a joining parent", async () => {
    const bench = await CancelBench.open();
    const root = await bench.flow();
    const job = await bench.receiveOne("q");
    const isSend: Selector = (request) => "precondition" in request;
    const result = await bench.during(
      () => bench.join(job),
      isSend,
      () => bench.cancelFlow(root),
    );
    expect(result).toBe("RECEIPT_STALE");
    await bench.release("q", job);
    expect(await bench.stored()).toEqual([]);
  });

  test("if an heir evades both the first pass and the first one after the closing", async () => {
    const bench = await CancelBench.open();
    const root = await bench.root(1);
    await bench.send("q", [child("roots", root, 0)]);
    const evade = (from: string, to: string) => async (): Promise<void> => {
      await bench.passOn(await bench.receiveOne(from), from, to);
      bench.settle();
    };
    const call = (): Promise<CancelledFlow> =>
      bench.during(
        () => bench.cancelFlow(root),
        readsGroup(bench.groupOf("q")),
        evade("q", "later"),
      );
    await bench.during(call, nth(2, readsGroup(bench.groupOf("later"))), evade("later", "q"));
    expect(await bench.stored()).toEqual([]);
  });
});

test("a message that replaces a child in its slot during a cancellation stays", async () => {
  const bench = await CancelBench.open();
  const root = await bench.root(1);
  await bench.send("q", [child("roots", root, 0, { slot: "s" })]);
  const replace = (): Promise<string> => bench.sendOne("q", "newer", { job: { slot: "s" } });
  await bench.during(() => bench.cancelFlow(root), IS_STEP, replace);
  expect(await bench.texts("q")).toEqual(["newer"]);
});

test("a slow call returns after it has cancelled something, and names the root for the next one", async () => {
  const bench = await CancelBench.open();
  const messageId = await bench.root(1);
  await bench.document(messageId, 0, 2_500);
  const step = await bench.during(
    () => bench.run((broker) => broker.cancelFlow(context(), "roots", { key: "root" })),
    nth(2, IS_STEP),
    async () => bench.cluster.advance(3_000),
  );
  expect(step).toEqual({ outcome: "unfinished", messageId, descendants: 2_000 });
  expect(await bench.cancelFlow(messageId)).toEqual({ outcome: "cancelled", descendants: 501 });
});

test("a flow with more parents than one command can name is cancelled, in any depth", async () => {
  const bench = await CancelBench.open();
  const root = await bench.root(1_200);
  const nested = (first: number): NewMessage[] =>
    Array.from({ length: 600 }, (_, at) => child("roots", root, first + at, { children: 1 }));
  const sent = [
    ...(await bench.send("documents", nested(0))),
    ...(await bench.send("documents", nested(600))),
  ];
  let last = must(sent.at(-1), "a parent").messageId;
  for (let depth = 0; depth < 5; depth++)
    last = await bench.sendOne("documents", "deep", child("documents", last, 0, { children: 1 }));
  await bench.send("q", [child("documents", last, 0)]);
  expect(await bench.cancelFlow(root)).toEqual({ outcome: "cancelled", descendants: 1_206 });
  expect(await bench.stored()).toEqual([]);
});

test("the reads of a cancellation grow linearly with the depth of a flow", async () => {
  const depth = 60;
  const bench = await CancelBench.open();
  const root = await bench.root(1);
  let last = await bench.document(root, 0, 1);
  for (let level = 1; level < depth; level++) {
    const nested = {
      ...child("documents", last, 0, { children: 1 }),
      deduplicationId: `n${level}`,
    };
    last = await bench.sendOne("documents", "deep", nested);
  }
  let reads = 0;
  const isRead = readsGroup(bench.groupOf("documents"));
  const spies = bench.cluster.nodes.map((node) =>
    intercept(node, (group, request) => {
      if (isRead(request, group)) reads += 1;
      return undefined;
    }),
  );
  expect(await bench.cancelFlow(root)).toEqual({ outcome: "cancelled", descendants: depth + 1 });
  for (const spy of spies) spy.end();
  expect(reads).toBeLessThan(depth + 20);
  expect(await bench.stored()).toEqual([]);
});
