/** Tests the history of finished messages across restores, dead-letter queues and permissions. */
import { encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context } from "../../../test/partition-bench.ts";
import { backUp, restoreCluster } from "../../backup/testing/group-backups.ts";

const HISTORY = { jobs: { historyMs: 3_600_000 } };

test("a restored cluster has the records of its backup, including the most recent ones", async () => {
  const bench = new JobBench();
  await bench.create("q", HISTORY);
  const ids = new Map<string, string>();
  for (const body of ["first", "second"]) ids.set(body, await bench.sendOne("q", body));
  for (const id of ids.values()) await bench.cancel("q", id);
  const file = await backUp(bench.cluster);
  const copy = new JobBench(
    await restoreCluster(file, { nodes: 2, startMs: bench.cluster.nowMs() }),
  );
  copy.settle();
  for (const [body, id] of ids)
    expect((await copy.explain("q", id)).record?.body).toEqual(encodeUtf8(body));
  const replicas = copy.cluster.nodes.flatMap(({ engine }) => [...engine.replicas()]);
  expect(replicas.some(({ machine }) => machine.history.hasPending)).toBe(false);
});

test("a worker without a name is identified by its access key and address, for callers that may receive", async () => {
  const bench = new JobBench();
  await bench.create("q", HISTORY);
  const id = await bench.sendOne("q", "job");
  const caller = { ...context(), principal: "mailer", from: "192.0.2.7" };
  await bench.run((broker) =>
    broker.receive(caller, "q", { maxMessages: 1, visibilityTimeoutMs: 0 }),
  );
  await bench.cancel("q", id);
  expect((await bench.explain("q", id)).record?.finished?.worker).toBe("mailer@192.0.2.7");
  const hidden = await bench.run((broker) =>
    broker.explainMessage(context(), "q", id, () => false),
  );
  expect([hidden.record, hidden.history]).toEqual([undefined, undefined]);
  expect(hidden.text).toMatch(/^gone/);
});

test("an attempt from before a retry of the dead letter is not attributed to the last worker", async () => {
  const bench = new JobBench();
  await bench.createWithDeadLetters(HISTORY);
  const id = await bench.sendOne("q", "job");
  await bench.release("q", await bench.receiveOne("q"), { failure: "broken" });
  bench.settle();
  await bench.retry("q", id);
  bench.settle();
  const caller = { ...context(), principal: "mailer", from: "192.0.2.7" };
  const { messages } = await bench.run((broker) =>
    broker.receive(caller, "q", { maxMessages: 1, visibilityTimeoutMs: 600_000 }),
  );
  await bench.acknowledge("q", messages);
  bench.failOver("q");
  const { record } = await bench.explain("q", id);
  expect(record?.finished?.worker).toBe("mailer@192.0.2.7");
  expect(record?.job?.attempts.map(({ worker }) => worker)).toEqual(["tester"]);
});

test("a dead letter has its truncated stack trace in both queues", async () => {
  const bench = new JobBench();
  await bench.createWithDeadLetters(HISTORY);
  const id = await bench.sendOne("q", "job");
  await bench.release("q", await bench.receiveOne("q"), {
    failure: "broken",
    stack: "é".repeat(2_000),
  });
  bench.settle();
  for (const queue of ["q", "dead"])
    expect((await bench.explain(queue, id)).job?.attempts).toMatchObject([
      { stack: "é".repeat(1_024) },
    ]);
});

test.each([
  [6, undefined, []],
  [7, "order-4711", ["large", "small"]],
])(
  "at level %d, a record has the key %s and the attributes %j",
  async (pinnedLevel, key, names) => {
    const bench = new JobBench({ pinnedLevel });
    await bench.create("q", HISTORY);
    const values = { large: "x".repeat(400), left: "y".repeat(400), small: "north" };
    const attributes = Object.entries(values).map(([name, value]) => ({
      name,
      type: "String",
      value: encodeUtf8(value),
    }));
    const id = await bench.sendOne("q", "job", { deduplicationId: "order-4711", attributes });
    await bench.cancel("q", id);
    const early = (await bench.explain("q", id)).record;
    bench.settle();
    const { record } = await bench.explain("q", id);
    expect(record).toEqual(early);
    expect(record).toMatchObject({ deduplicationId: key, body: encodeUtf8("job") });
    expect(record?.attributes.map(({ name }) => name)).toEqual(names);
    for (const search of ["ORDER-4711", "north"]) {
      const query = { state: "finished", after: 0, limit: 10, bodyBytes: 0, search } as const;
      const { messages } = await bench.run((broker) => broker.peekMessages(context(), "q", query));
      expect(messages).toHaveLength(key === undefined ? 0 : 1);
    }
  },
);
