/** Checks that every period lasts for its length and then ends, even if no entry could be written in the meantime. */
import { PurgeQueueCommand, SQSClient } from "@aws-sdk/client-sqs";
import { must } from "@kqueuey/base";
import type { ClusterClient } from "@kqueuey/client";
import { type InProcessCluster, startTestCluster } from "@kqueuey/client/testing";
import { MemoryCluster } from "@kqueuey/server/testing";
import { describe, expect, onTestFinished, test, vi } from "vitest";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const WEEK_MS = 7 * DAY_MS;

interface Run {
  readonly kq: InProcessCluster;
  readonly cluster: MemoryCluster;
}

/** Something that is in force for a limited time. */
interface Period {
  readonly name: string;
  /** A time within the period. */
  readonly withinMs: number;
  /** A time after it. */
  readonly afterMs: number;
  /** Starts the period, and returns a function that tells whether it is still in force. */
  start(client: ClusterClient, kq: InProcessCluster): Promise<Probe>;
}
type Probe = (client: ClusterClient) => Promise<boolean>;

const KEY = { withinMs: DAY_MS - MINUTE_MS, afterMs: 25 * HOUR_MS + 2 * MINUTE_MS };
const FIVE_MINUTES = { withinMs: 4 * MINUTE_MS, afterMs: 6 * MINUTE_MS };
const ONE_HOUR = { withinMs: 59 * MINUTE_MS, afterMs: 61 * MINUTE_MS };

/** The period in which `send` stores nothing when it is repeated. The queue is empty during that period. */
function deduplication(
  { name, queue = "q", partitions = 1 }: { name: string; queue?: string; partitions?: number },
  send: (client: ClusterClient) => Promise<unknown>,
): Period {
  const sendAndDrain = async (client: ClusterClient): Promise<number> => {
    await send(client);
    return (await drain(client, queue)).length;
  };
  return {
    name,
    ...(queue.endsWith(".fifo") ? FIVE_MINUTES : KEY),
    async start(client) {
      await client.ensureQueue(queue, { attributes: { partitions } });
      expect(await sendAndDrain(client)).toBeGreaterThan(0);
      return async (later) => (await sendAndDrain(later)) === 0;
    },
  };
}

async function drain(client: ClusterClient, queue = "q"): Promise<string[]> {
  const messages = await client.queue(queue).receive({ maxMessages: 10, waitMs: 0 });
  await Promise.all(messages.map((message) => message.ack()));
  return messages.length === 0
    ? []
    : [...messages.map(({ text }) => text), ...(await drain(client, queue))];
}

/** Sends a message to the queue `source`, and acknowledges it with a follow-up message that has a key. */
async function followUp(client: ClusterClient): Promise<boolean> {
  await client.ensureQueue("source");
  const source = client.queue("source");
  await source.send("job");
  const [job] = await source.receive();
  const send = [{ queue: "q", message: { body: "follow-up", key: "k" } }];
  return source.complete(must(job, "a job"), { send });
}

async function isHeldBack(client: ClusterClient): Promise<boolean> {
  await client.queue("q").send({ body: "next", groupId: "g" });
  return (await drain(client)).length === 0;
}

const KEYED = { body: "report", key: "k" };
const PERIODS: readonly Period[] = [
  deduplication({ name: "a deduplication key" }, (client) => client.queue("q").send(KEYED)),
  deduplication({ name: "a key in a batch" }, (client) =>
    client.queue("q").sendBatch([KEYED, { body: "other", key: "other" }]),
  ),
  deduplication({ name: "a claimed key", partitions: 3 }, (client) =>
    client.queue("q").send({ ...KEYED, slot: "s" }),
  ),
  deduplication({ name: "the key of a follow-up message" }, followUp),
  deduplication({ name: "the key of a publish" }, async (client) => {
    await client.topic("t").subscribe("q");
    await client.topic("t").publish(KEYED);
  }),
  deduplication({ name: "the key of a parent" }, (client) =>
    client.fanOut({ parent: { queue: "q", ...KEYED }, children: [{ queue: "q", body: "child" }] }),
  ),
  deduplication({ name: "a FIFO deduplication id", queue: "q.fifo" }, (client) =>
    client.queue("q.fifo").send({ ...KEYED, groupId: "g" }),
  ),
  {
    name: "a receive attempt id",
    ...FIVE_MINUTES,
    async start(client) {
      await client.ensureQueue("q.fifo");
      await client.queue("q.fifo").send({ ...KEYED, groupId: "g" });
      const options = { attemptId: "a", visibilityTimeoutMs: HOUR_MS, waitMs: 0 };
      const probe: Probe = async (each) => (await each.queue("q.fifo").receive(options)).length > 0;
      await probe(client);
      return probe;
    },
  },
  {
    name: "a kept result",
    ...ONE_HOUR,
    async start(client) {
      await client.ensureQueue("q");
      await client.queue("q").send({ body: "job", slot: "s", keepResultMs: HOUR_MS });
      await drain(client);
      return async (later) => (await later.queue("q").result({ slot: "s" })).status === "done";
    },
  },
  {
    name: "a history record",
    withinMs: 59 * MINUTE_MS,
    afterMs: 2 * HOUR_MS,
    async start(client) {
      await client.ensureQueue("q", { attributes: { historyMs: HOUR_MS } });
      await client.queue("q").send("job");
      await drain(client);
      return async (later) =>
        (await later.peekMessages("q", { state: "finished" })).messages.length > 0;
    },
  },
  {
    name: "the hold of a group",
    ...ONE_HOUR,
    async start(client) {
      await client.ensureQueue("q");
      await client.queue("q").send({ body: "job", groupId: "g" });
      await client.queue("q").release(await client.queue("q").receive(), { holdGroupMs: HOUR_MS });
      return isHeldBack;
    },
  },
  ...(["limit", "groupLimit"] as const).map(
    (limit): Period => ({
      name: `the rate of a ${limit}`,
      ...ONE_HOUR,
      async start(client) {
        const attributes = { [limit]: { rate: { count: 1, perMs: HOUR_MS } } };
        await client.ensureQueue("q", { attributes });
        expect(await isHeldBack(client)).toBe(false);
        return isHeldBack;
      },
    }),
  ),
  {
    name: "the slot of a unique job with a time to live",
    ...ONE_HOUR,
    async start(client) {
      await client.ensureQueue("q");
      const job = { body: "job", slot: "s", replace: false, ttlMs: HOUR_MS };
      await client.queue("q").send(job);
      return async (later) => (await later.queue("q").send(job)).duplicate === true;
    },
  },
  {
    name: "the interval between SQS purges",
    withinMs: 30_000,
    afterMs: 2 * MINUTE_MS,
    async start(client, kq) {
      await client.ensureQueue("q");
      const purge = new PurgeQueueCommand({ QueueUrl: `${kq.sqs.endpoint}/000000000000/q` });
      const isRefused = (): Promise<boolean> =>
        new SQSClient(kq.sqs).send(purge).then(
          () => false,
          (error: Error) => error.name === "PurgeQueueInProgress" || Promise.reject(error),
        );
      await isRefused();
      return isRefused;
    },
  },
];

/** The ways in which time can pass without any call. */
const GAPS = {
  idle: ({ kq }, ms) => kq.advance(ms),
  stopped: stop,
  suspended: ({ cluster: { time } }, ms) => time.moveTo(time.nowMs + ms),
  "without a quorum": ({ cluster }, ms) => {
    for (const { id } of cluster.nodes.slice(1)) cluster.frozen.add(id);
    cluster.advance(5_000);
    cluster.time.moveTo(cluster.time.nowMs + ms - 5_000);
    cluster.frozen.clear();
    cluster.advanceUntil("the cluster serves again", () => cluster.isServing);
  },
} satisfies Record<string, (run: Run, ms: number) => unknown>;

/** Restarts the only node after it has been down for some time. */
function stop({ kq, cluster }: Run, ms: number): Promise<void> {
  const restart = cluster.restart.bind(cluster);
  vi.spyOn(cluster, "restart").mockImplementationOnce((node) => {
    cluster.time.moveTo(cluster.time.nowMs + ms);
    restart(node);
  });
  return kq.killLeader();
}

async function start(nodes = 1): Promise<Run> {
  const step = vi.spyOn(MemoryCluster.prototype, "step");
  const kq = await startTestCluster({ nodes, now: new Date("2030-01-01") });
  const cluster = must(
    step.mock.contexts.find((each) => each instanceof MemoryCluster),
    "the cluster has started",
  );
  step.mockRestore();
  onTestFinished(() => kq.stop());
  return { kq, cluster };
}

async function isInForceAfter(period: Period, gap: keyof typeof GAPS, ms: number) {
  const run = await start(gap === "without a quorum" ? 3 : 1);
  const client = run.kq.client();
  const probe = await period.start(client, run.kq);
  await client.close();
  await GAPS[gap](run, ms);
  return probe(run.kq.client());
}

describe.each([
  ["idle", PERIODS],
  ["stopped", PERIODS],
  ["suspended", PERIODS.slice(0, 2)],
  ["without a quorum", PERIODS.slice(0, 2)],
] as const)("a cluster that is %s", (gap, periods) => {
  test.each(periods)("ends $name on time", async (period) => {
    expect(await isInForceAfter(period, gap, period.withinMs)).toBe(true);
    expect(await isInForceAfter(period, gap, period.afterMs)).toBe(false);
  });
});

test("an idle cluster frees the records of all its calls with a few entries per Raft group", async () => {
  const { kq, cluster } = await start();
  const client = kq.client();
  await client.ensureQueue("q");
  await client.ensureQueue("q.fifo");
  const machines = () => [...cluster.node.engine.replicas()].map(({ machine }) => machine);
  const messages = Array.from({ length: 50 }, (_, at) => ({
    ...KEYED,
    key: `${at}`,
    groupId: "g",
  }));
  for (const queue of ["q", "q.fifo"]) {
    await client.queue(queue).sendBatch(messages);
    await drain(client, queue);
  }
  const recordBytes = (): number[] =>
    machines().flatMap(({ meter }) => [
      meter.ledgerBytes,
      ...meter.archives.map(({ bytes }) => bytes),
    ]);
  expect(Math.max(...recordBytes())).toBeGreaterThan(0);
  const before = cluster.appliedEntries;
  await kq.advance(WEEK_MS);
  expect(Math.max(...recordBytes())).toBe(0);
  expect(machines().map(({ recordsDueMs }) => recordsDueMs)).toEqual([Infinity, Infinity]);
  // Each group rotates its ledger twice. The data group also expires the FIFO ids, and ends their grace.
  expect(cluster.appliedEntries - before).toBeLessThanOrEqual(8);
});

test.each([1, 3])(
  "a follow-up message that %i partitions stored just before a week's outage is not stored again",
  async (partitions) => {
    const { kq, cluster } = await start();
    const client = kq.client();
    await client.ensureQueue("q", { attributes: { partitions } });
    // The courier never learns that its send has succeeded, so the message stays in the outbox.
    const { engine } = cluster.node;
    const call = engine.call.bind(engine);
    vi.spyOn(engine, "call").mockImplementation((group, request, done) =>
      call(group, request, "isTransfer" in request && request.isTransfer ? () => {} : done),
    );
    await followUp(client);
    expect(await drain(client)).toEqual(["follow-up"]);
    expect((await client.describeQueue("source")).inTransit).toBeDefined();
    await client.close();
    await stop({ kq, cluster }, WEEK_MS);
    const later = kq.client();
    await kq.advance("10s");
    expect((await later.describeQueue("source")).inTransit).toBeUndefined();
    expect(await drain(later)).toEqual([]);
  },
);
