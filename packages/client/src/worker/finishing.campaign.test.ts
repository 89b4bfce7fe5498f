/** Tests that a worker can end and renew its leases behind a backlog of sends, and after a long outage. */
import { expect, onTestFinished, test } from "vitest";
import { textsIn } from "../../test/job-cluster.ts";
import { noop } from "../async/noop.ts";
import {
  type ClientOptions,
  createClient,
  DeadLetter,
  KQueueyError,
  type MessageHandler,
} from "../index.ts";
import { createTestCluster, type TestRequest, type Verdict } from "../testing/index.ts";

const FULL = new KQueueyError("STORAGE_FULL", "the disk is full");

async function start(options: Partial<ClientOptions> = {}) {
  const rules = { verdict: (_request: TestRequest): Verdict => "answer" };
  const cluster = createTestCluster({
    time: "manual",
    intercept: (request) => rules.verdict(request),
  });
  // Every backoff is as long as it can be.
  const transport = { ...cluster.transport, random: () => 0.999 };
  const client = createClient({ endpoints: cluster.endpoints, transport, ...options });
  const observer = createClient(cluster);
  onTestFinished(() => void Promise.all([client.close(), observer.close()]));
  await client.createQueue("q", { attributes: { attempts: 3 } });
  await client.createQueue("other");
  await client.queue("q").send("job");
  /** Starts a worker, and returns it paused, when its jobs have started. Each job calls `end` after five seconds. */
  const work = async (end: MessageHandler, visibilityTimeoutMs: number) => {
    const worker = client.queue("q").work(
      async (message, context) => {
        await new Promise<void>((resolve) => transport.timers.schedule(5_000, resolve));
        return end(message, context);
      },
      { visibilityTimeoutMs, stopTimeoutMs: 1_000, onError: noop },
    );
    await cluster.advance(100);
    worker.pause();
    return worker;
  };
  const outages = {
    "a crash": { begin: () => cluster.nodes[0]?.crash(), end: () => cluster.nodes[0]?.restart() },
    "a lost quorum": { begin: () => cluster.elect(undefined), end: () => cluster.elect(1) },
  };
  return { cluster, client, observer, rules, work, outages };
}

const ENDINGS = {
  returns: noop,
  "calls ack": async (message) => void (await message.ack()),
  "sends a follow-up": (_message, { send }) => send("other", "next"),
  "is a dead letter": () => Promise.reject(new DeadLetter("invalid")),
  throws: () => Promise.reject(new Error("failed")),
} satisfies Record<string, MessageHandler>;

test.for([2, 1_024])(
  "a job keeps and ends its lease while %i unanswered sends hold every permit",
  async (maxCallsInFlight) => {
    const { cluster, client, observer, rules, work } = await start({ maxCallsInFlight });
    const worker = await work(ENDINGS["sends a follow-up"], 2_000);
    rules.verdict = ({ method }) => (method === "send" ? "ignore" : "answer");
    for (let at = 0; at < maxCallsInFlight; at++)
      client.queue("other").sendBatch(["x"], { timeoutMs: 20_000 }).catch(noop);
    await cluster.advance(6_000);
    expect(worker.stats()).toMatchObject({ completed: 1, lost: 0 });
    expect(await textsIn(observer, "other")).toEqual(["next"]);
  },
);

test("a refused send leaves its permit to other calls, and still fails with the refusal", async () => {
  const { cluster, client, rules } = await start({ maxCallsInFlight: 1, timeoutMs: 2_000 });
  rules.verdict = ({ queue }) => (queue === "other" ? FULL : "answer");
  const refused = client
    .queue("other")
    .send("x")
    .catch((error: unknown) => error);
  await cluster.advance(100);
  await client.queue("q").send("y");
  await cluster.advance(2_000);
  expect(await refused).toMatchObject({ code: "STORAGE_FULL" });
});

for (const outage of ["a crash", "a lost quorum"] as const) {
  test.for(Object.entries(ENDINGS))(
    `a job that %s during ${outage} of 100 s ends promptly afterwards`,
    async ([ending, handler]) => {
      const { cluster, observer, work, outages } = await start();
      await work(handler, 600_000);
      outages[outage].begin();
      await cluster.advance(100_000);
      outages[outage].end();
      await cluster.advance(3_000);
      const { available, delayed, inFlight } = await observer.describeQueue("q");
      expect([available + delayed, inFlight]).toEqual([ending === "throws" ? 1 : 0, 0]);
    },
  );
}

test("completions are retried after their leases are lost and their request ids are forgotten", async () => {
  const { cluster, client, observer, rules, work } = await start();
  await client.queue("q").send("second");
  await work(ENDINGS["sends a follow-up"], 10_000);
  rules.verdict = () => new KQueueyError("OUTCOME_UNKNOWN", "the leader was lost");
  await cluster.advance(300_000);
  rules.verdict = () => "answer";
  await cluster.advance(1_000);
  expect(await textsIn(observer, "other")).toEqual(["next", "next"]);
});

test("an acknowledgement stops retrying after its worker has ended", async () => {
  const { cluster, work, outages } = await start({ timeoutMs: 2_000 });
  const errors: unknown[] = [];
  const worker = await work(
    (message) => message.ack().catch((error: unknown) => errors.push(error)),
    600_000,
  );
  outages["a crash"].begin();
  await cluster.advance(20_000);
  expect(errors).toEqual([]);
  await Promise.all([worker.stop(), cluster.advance(11_000)]);
  expect(errors).toMatchObject([{ code: "UNAVAILABLE" }]);
});
