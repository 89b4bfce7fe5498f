/** Tests the parents that the handler of a child sends, against the real engine in this process. */
import { describe, expect, onTestFinished, test } from "vitest";
import { POSITIVE } from "../../test/job-cluster.ts";
import { currentChildScope } from "../async/child-scope.ts";
import { noop } from "../async/noop.ts";
import type { FanInOptions, Message } from "../index.ts";
import { type StartTestClusterOptions, startTestCluster } from "../testing/index.ts";
import { batchHandler } from "../worker/batches/batch-handler.ts";
import { DeadLetter } from "../worker/dead-letters.ts";

type Flow = Awaited<ReturnType<typeof startFlow>>;
type Parse = (flow: Flow, attempt: number, job: Message) => unknown;

/** Starts a cluster on which collections have jobs in `parse`, which send documents with three chunks each. */
async function startFlow(options: StartTestClusterOptions = {}) {
  const kq = await startTestCluster(options);
  onTestFinished(() => kq.stop());
  const client = kq.client();
  for (const name of ["collections", "parse", "documents", "chunks"])
    await client.ensureQueue(name);
  const seen = { chunks: 0, documents: 0, attempts: 0 };
  /** For each run of a collection, its total and the work that had been done by then. */
  const runs: object[] = [];
  const errors: string[] = [];
  client.queue("collections").work(({ children }) => {
    runs.push({ total: children?.total, chunks: seen.chunks, documents: seen.documents });
  });
  client.queue("documents").work(() => void ++seen.documents);
  const onError = (error: unknown): void => void errors.push(String(error));
  const flow = {
    kq,
    client,
    seen,
    errors,
    collect: ({ key = "c", jobs = 1, allowFailures = false } = {}) =>
      client.fanOut({
        parent: { queue: "collections", data: 0, key, allowFailures },
        children: Array.from({ length: jobs }, (_, data) => ({ queue: "parse", data })),
      }),
    fanOut: (key = "d", options: Pick<FanInOptions, "joins"> = {}) =>
      client.fanOut({
        parent: { queue: "documents", data: 0, key, ...options },
        children: [1, 2, 3].map((data) => ({ queue: "chunks", data })),
      }),
    work: (handler: (attempt: number, job: Message) => unknown): void =>
      void client.queue("parse").work((job) => handler(++seen.attempts, job), { onError }),
    workChunks: (): void => void client.queue("chunks").work(() => void ++seen.chunks),
    runs: async (): Promise<object[]> => kq.advance("2m").then(() => [...runs]),
  };
  return flow;
}

/** Expects that no collection runs before the chunks do, and returns the runs after that. */
async function runsAfterChunks(flow: Flow): Promise<object[]> {
  expect(await flow.runs()).toEqual([]);
  flow.workChunks();
  return flow.runs();
}

const ONE_DOCUMENT = { total: 2, chunks: 3, documents: 1 };
const TWO_DOCUMENTS = { total: 3, chunks: 6, documents: 2 };

const dieOnce: Parse = async ({ fanOut }, attempt) => {
  await fanOut();
  if (attempt === 1) throw new DeadLetter("dead");
};

test.each<[string, Parse, object]>([
  ["calls fanOut", ({ fanOut }) => fanOut(), ONE_DOCUMENT],
  [
    "is retried twice",
    async ({ fanOut }, attempt) => {
      await fanOut();
      if (attempt < 3) throw new Error("again");
    },
    ONE_DOCUMENT,
  ],
  [
    "skips the call in its retry",
    async ({ fanOut }, attempt) => {
      if (attempt > 1) return;
      await fanOut();
      throw new Error("again");
    },
    ONE_DOCUMENT,
  ],
  [
    "makes two calls at once",
    ({ fanOut }) => Promise.all([fanOut("a"), fanOut("b")]),
    TWO_DOCUMENTS,
  ],
  [
    "does not await its calls",
    ({ fanOut }) => void fanOut("a").then(() => fanOut("b")),
    TWO_DOCUMENTS,
  ],
])("a collection waits for the chunks of a handler that %s", async (_, parse, run) => {
  const flow = await startFlow();
  await flow.collect();
  flow.work((attempt, job) => parse(flow, attempt, job));
  expect(await runsAfterChunks(flow)).toEqual([run]);
});

test.each([
  ["1m", ONE_DOCUMENT],
  ["2d", { total: 2 }],
] as const)(
  "a handler that dies after its document is awaited until a redrive after %s",
  async (pause, run) => {
    const flow = await startFlow();
    await flow.collect();
    flow.work((attempt, job) => dieOnce(flow, attempt, job));
    expect(await runsAfterChunks(flow)).toEqual([]);
    expect(flow.seen.documents).toBe(1);
    await flow.kq.advance(pause);
    await flow.client.redrive("parse");
    expect(await flow.runs()).toMatchObject([run]);
  },
);

test("a collection that allows failures waits for the document of a dead handler", async () => {
  const flow = await startFlow();
  await flow.collect({ allowFailures: true });
  flow.work((attempt, job) => dieOnce(flow, attempt, job));
  expect(await runsAfterChunks(flow)).toEqual([ONE_DOCUMENT]);
});

test("two collections with the same key of a document each get their own", async () => {
  const flow = await startFlow();
  for (const key of ["a", "b"]) await flow.collect({ key });
  flow.work(() => flow.fanOut());
  expect(await runsAfterChunks(flow)).toHaveLength(2);
  expect(flow.seen).toMatchObject({ chunks: 6, documents: 2 });
});

test("two jobs of one collection with the same key of a document each get their own", async () => {
  const flow = await startFlow();
  await flow.collect({ jobs: 2 });
  flow.work(() => flow.fanOut());
  expect(await runsAfterChunks(flow)).toEqual([{ total: 4, chunks: 6, documents: 2 }]);
});

test("send and sendBatch join with any client of the cluster, even if a schema outlasts the handler", async () => {
  const flow = await startFlow();
  const chunks = flow.kq.client().queue("chunks", { schema: POSITIVE });
  await flow.collect();
  flow.work(() => {
    void chunks.send({ data: 1, key: "a", children: 0 });
    void chunks.sendBatch([{ data: 1, key: "b", children: 0 }]);
  });
  expect(await runsAfterChunks(flow)).toEqual([{ total: 3, chunks: 2, documents: 0 }]);
});

test("a call that the handler has not awaited fails the job", async () => {
  const flow = await startFlow();
  await flow.collect();
  await flow.client.deleteQueue("chunks");
  flow.work(() => void flow.fanOut());
  expect(await flow.runs()).toEqual([]);
  expect(flow.errors[0]).toContain("chunks does not exist");
});

test("a call that outlasts a handler which has thrown never sends an independent parent", async () => {
  const flow = await startFlow();
  await flow.collect();
  flow.work(() => {
    flow.fanOut().catch(noop);
    throw new DeadLetter("dead");
  });
  await flow.runs();
  expect(await flow.fanOut()).not.toHaveProperty("duplicate");
});

test("a repair fails for the place of a refused parent once no job can fill it", async () => {
  const { client, collect, fanOut, runs } = await startFlow();
  await client.ensureQueue("documents", { attributes: { maxMessages: 1 } });
  await client.queue("documents").send({ data: 0, delayMs: 3_600_000 });
  const { messageId: id } = await collect();
  const children = [{ queue: "parse", data: 0 }];
  const repair = () => client.fanOut({ parent: { queue: "collections", id }, children });
  const [job] = await client.queue("parse").receive();
  await expect(fanOut("d", { joins: job })).rejects.toMatchObject({ code: "QUEUE_FULL" });
  await repair();
  await job?.ack();
  expect(await runs()).toEqual([]);
  await expect(repair()).rejects.toMatchObject({ code: "UNSAFE", details: { unrepaired: 1 } });
});

describe("code that a handler has started", () => {
  /** Runs a handler that leaves a task behind, and returns the outcome of the call that the task makes afterwards. */
  async function outcomeAfter(end: (flow: Flow, id: string) => unknown): Promise<string> {
    const flow = await startFlow();
    const { messageId } = await flow.collect();
    const outcomes: Promise<string>[] = [];
    let resume = noop;
    flow.work(() => {
      const resumed = new Promise<void>((resolve) => {
        resume = resolve;
      });
      outcomes.push(resumed.then(() => flow.fanOut()).then(() => "sent", String));
      return end(flow, messageId);
    });
    await flow.runs();
    resume();
    await flow.runs();
    return (await Promise.all(outcomes)).join();
  }

  test("sends no parent for a cancelled flow after the handler has thrown, as Promise.all allows", async () => {
    const outcome = await outcomeAfter(async ({ client, fanOut }, id) => {
      await client.queue("collections").cancel(id, { descendants: true });
      await fanOut("first");
    });
    expect(outcome).toContain("the job that sends this parent");
  });

  test("sends an independent parent after the handler has returned", async () => {
    expect(await outcomeAfter(noop)).toBe("sent");
  });

  test("does not join if it is the handler of another worker", async () => {
    const flow = await startFlow();
    await flow.client.ensureQueue("others");
    await flow.client.queue("others").send("unrelated");
    await flow.collect();
    flow.work(
      () => new Promise((end) => flow.client.queue("others").work(() => flow.fanOut().then(end))),
    );
    expect(await flow.runs()).toEqual([{ total: 1, chunks: 0, documents: 0 }]);
  });

  test("finds the job through another copy of this package", async () => {
    const flow = await startFlow();
    const url = new URL("../async/child-scope.ts?copy", import.meta.url);
    const copy: { currentChildScope: typeof currentChildScope } = await import(url.href);
    expect(copy.currentChildScope).not.toBe(currentChildScope);
    let isInScope = false;
    await flow.collect();
    flow.work((_, job) => {
      isInScope = copy.currentChildScope()?.job === job;
    });
    await flow.runs();
    expect(isInScope).toBe(true);
  });
});

describe("the option joins", () => {
  test("false sends an independent flow with public keys, which may be nested", async () => {
    const flow = await startFlow();
    const nested = { queue: "documents", data: 0, key: "d" };
    await flow.collect();
    flow.work(async () => {
      const parent = { queue: "documents", data: 0, key: "outer", joins: false } as const;
      await flow.client.fanOut({ parent, children: [{ ...nested, children: 3 }] });
      await flow.fanOut("d", { joins: false });
    });
    expect(await flow.runs()).toEqual([{ total: 1, chunks: 0, documents: 0 }]);
    expect(await flow.fanOut()).toMatchObject({ duplicate: true });
  });

  test("names the job in a batch handler, which must not leave it out", async () => {
    const flow = await startFlow();
    await flow.collect({ jobs: 2 });
    const refusals: string[] = [];
    const handler = batchHandler(async (jobs) => {
      refusals.push(await flow.fanOut().then(() => "sent", String));
      await Promise.all(jobs.map((joins) => flow.fanOut(joins.id, { joins })));
    });
    flow.client.queue("parse").work(handler);
    expect(await runsAfterChunks(flow)).toEqual([{ ...TWO_DOCUMENTS, total: 4 }]);
    expect(refusals).toEqual([expect.stringContaining("set joins to that message")]);
  });

  test("names the job after a receive", async () => {
    const flow = await startFlow();
    await flow.collect();
    const [job] = await flow.client.queue("parse").receive();
    await flow.fanOut("d", { joins: job?.receiptHandle });
    await job?.ack();
    await expect(flow.fanOut("e", { joins: job })).rejects.toMatchObject({ code: "RECEIPT_STALE" });
    await expect(flow.fanOut("e", { joins: "" })).rejects.toThrow("a received message");
    expect(await runsAfterChunks(flow)).toEqual([ONE_DOCUMENT]);
  });
});

test("a handler cannot send a parent without a key, a nested parent, or a parent to another cluster", async () => {
  const flow = await startFlow();
  // Clusters with the same seed would accept each other's receipts.
  const other = await startFlow({
    faults: { seed: 2, lostResponses: 0, lateFrames: 0, deadLeaders: 0 },
  });
  const document = { queue: "documents", data: 0, key: "d" };
  let outcomes: string[] = [];
  await flow.collect();
  flow.work(async () => {
    const calls: Promise<unknown>[] = [
      flow.client.queue("documents").send({ data: 0, children: 1 }),
      flow.client.fanOut({ parent: document, children: [{ ...document, key: "n", children: 1 }] }),
      other.fanOut(),
    ];
    outcomes = await Promise.all(calls.map((call) => call.then(() => "sent", String)));
  });
  expect(await flow.runs()).toMatchObject([{ total: 1 }]);
  expect(outcomes).toEqual(
    ["deduplication key", "call fanOut in its handler", "another cluster"].map((text) =>
      expect.stringContaining(text),
    ),
  );
});
