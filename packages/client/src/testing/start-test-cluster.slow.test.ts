/** Tests `startTestCluster`: its virtual clock, failover, fault injection and AWS SDK configuration. */
import {
  CreateQueueCommand,
  DeleteMessageCommand,
  GetQueueUrlCommand,
  ReceiveMessageCommand,
  SendMessageCommand,
  SQSClient,
} from "@aws-sdk/client-sqs";
import { MemoryCluster } from "@kqueuey/server/testing";
import { expect, test, vi } from "vitest";
import { createClient } from "../client.ts";
import { startTestCluster } from "./index.ts";

test("a worker keeps processing across a lease expiry and a leader crash", async () => {
  const kq = await startTestCluster({ nodes: 3 });
  const client = kq.client();
  await client.createQueue("orders");
  const orders = client.queue("orders");
  await orders.send("first");
  const [first] = await orders.receive({ visibilityTimeoutMs: 30_000 });
  expect(first?.attempt).toBe(1);
  await kq.advance("29s");
  expect(await orders.receive()).toEqual([]);
  await kq.advance("1s");
  const done: string[] = [];
  const worker = orders.work((message) => {
    done.push(`${message.text} ${message.attempt}`);
  });
  await kq.until(() => done.length === 1);
  expect(done).toEqual(["first 2"]);
  await kq.killLeader();
  await orders.send("second");
  await kq.until(() => done.length === 2);
  expect(done[1]).toBe("second 1");
  await worker.stop();
  await kq.stop();
});

test.each([1, 3, 5])("a cluster of %i nodes starts at the given time", async (nodes) => {
  const now = new Date("2026-01-01T00:00:00Z");
  const kq = await startTestCluster({ nodes, now });
  await kq.client().createQueue("q");
  expect(kq.now()).toEqual(now);
  await kq.stop();
});

test.each([3, 5])(
  "killLeader crashes one of %i nodes, and every group fails over",
  async (nodes) => {
    const kq = await startTestCluster({ nodes });
    const client = kq.client();
    for (let round = 0; round < 2; round++) {
      const { leader } = await client.clusterStatus();
      const crash = vi.spyOn(MemoryCluster.prototype, "crash");
      const led: number[] = [];
      crash.mockImplementationOnce(function (this: MemoryCluster, node) {
        for (const { group, isLeader } of node.engine.replicas()) if (isLeader) led.push(group);
        crash.mockRestore();
        this.crash(node);
      });
      await kq.killLeader();
      expect(led).toHaveLength(nodes + 1);
      expect(kq.history.slice(2 * round).map((line) => line.replace(/^\S+ /, ""))).toEqual([
        `node ${leader} (the leader) crashes`,
        `node ${leader} restarts`,
      ]);
      const after = await client.clusterStatus();
      expect(after.groups?.filter((group) => (group.leader ?? leader) === leader)).toEqual([]);
    }
    await kq.stop();
  },
);

test("a single-node cluster keeps its messages across a crash", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("q");
  await client.queue("q").send("kept");
  await kq.killLeader();
  const [message] = await client.queue("q").receive();
  expect(message?.text).toBe("kept");
  await kq.stop();
});

test("a long poll ends when a message arrives or its wait time passes, and the clock advances only as far as requested", async () => {
  const kq = await startTestCluster({ now: new Date("2026-01-01T00:00:00Z") });
  const client = kq.client();
  await client.createQueue("q");
  const results: string[] = [];
  const poll = async (waitMs: number): Promise<void> => {
    const messages = await client.queue("q").receive({ waitMs });
    results.push(`${kq.now().toISOString()} ${messages.map(({ text }) => text)}`);
  };
  const first = poll(20_000);
  await kq.advance("19s");
  expect(results).toEqual([]);
  await kq.advance("1s");
  await first;
  const second = poll(20_000);
  await kq.advance(5_000);
  await client.queue("q").send("a");
  await second;
  expect(results).toEqual(["2026-01-01T00:00:20.000Z ", "2026-01-01T00:00:25.000Z a"]);
  await kq.stop();
});

test("long polls on any node do not advance the clock", async () => {
  const kq = await startTestCluster({ nodes: 3 });
  const sqs = new SQSClient(kq.sqs);
  const { QueueUrl } = await sqs.send(new CreateQueueCommand({ QueueName: "q" }));
  const before = kq.now();
  const poll = new ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 });
  const polls = [1, 2, 3].map(() => sqs.send(poll));
  await kq.advance(0);
  expect(kq.now()).toEqual(before);
  await kq.advance("20s");
  expect(await Promise.all(polls)).toHaveLength(3);
  await kq.stop();
});

test("stop() finishes even if a handler never returns", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("q");
  await client.queue("q").send("x");
  let hasStarted = false;
  client.queue("q").work(() => {
    hasStarted = true;
    return new Promise(() => undefined);
  });
  await kq.until(() => hasStarted);
  await kq.stop();
  await expect(client.listQueues()).rejects.toMatchObject({ code: "CANCELLED" });
});

test("calls to a stopped cluster fail with an error that says so", async () => {
  const kq = await startTestCluster();
  const client = createClient({ endpoints: kq.endpoints, transport: kq.transport });
  await client.createQueue("q");
  const sqs = new SQSClient({ ...kq.sqs, maxAttempts: 1 });
  const { QueueUrl } = await sqs.send(new GetQueueUrlCommand({ QueueName: "q" }));
  const poll = new ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 });
  const polled = sqs.send(poll);
  await kq.advance(0);
  await kq.stop();
  expect(await polled).not.toHaveProperty("Messages");
  await expect(sqs.send(poll)).rejects.toMatchObject({ code: "ECONNREFUSED" });
  await expect(client.queue("q").send("x")).rejects.toThrow("the test cluster was stopped");
  await client.close();
});

test("the test cluster delivers messages and fails over while fake timers are installed", async () => {
  vi.useFakeTimers();
  try {
    const kq = await startTestCluster({ nodes: 3 });
    const client = kq.client();
    await client.createQueue("q");
    const done: string[] = [];
    client.queue("q").work(({ text }) => void done.push(text));
    await client.queue("q").send("x");
    await kq.until(() => done.length === 1);
    await kq.killLeader();
    await client.queue("q").send("y");
    await kq.advance("1m");
    expect(done).toEqual(["x", "y"]);
    await kq.stop();
  } finally {
    vi.useRealTimers();
  }
});

test("invalid options are rejected with an error that names them", async () => {
  const never = { seed: 1, deadLeaders: -1 };
  await expect(startTestCluster({ nodes: 2 })).rejects.toThrow("nodes is 2; it must be 1, 3 or 5");
  await expect(startTestCluster({ faults: never })).rejects.toThrow("faults.deadLeaders is -1");
  await expect(startTestCluster({ now: new Date("?") })).rejects.toThrow("now is Invalid Date");
  const kq = await startTestCluster();
  await expect(kq.advance(-1)).rejects.toThrow(
    "the time to advance is -1; it must be a number of milliseconds",
  );
  await expect(kq.until(() => false, "5m")).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
  await kq.stop();
});

test("the AWS SDK sends, receives and deletes messages on the test cluster without a network", async () => {
  const kq = await startTestCluster({ nodes: 3 });
  const sqs = new SQSClient(kq.sqs);
  const { QueueUrl } = await sqs.send(new CreateQueueCommand({ QueueName: "orders" }));
  expect(QueueUrl).toBe("http://kqueuey.test:9324/000000000000/orders");
  const waiting = sqs.send(new ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 }));
  await sqs.send(new SendMessageCommand({ QueueUrl, MessageBody: "hello" }));
  const { Messages: [message] = [] } = await waiting;
  expect(message?.Body).toBe("hello");
  await kq.killLeader();
  await sqs.send(
    new DeleteMessageCommand({ QueueUrl, ReceiptHandle: message?.ReceiptHandle ?? "" }),
  );
  await kq.advance("1m");
  expect(await sqs.send(new ReceiveMessageCommand({ QueueUrl }))).not.toHaveProperty("Messages");
  const late = sqs.send(new ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 }), {
    abortSignal: AbortSignal.abort(),
  });
  await expect(late).rejects.toMatchObject({ name: "AbortError" });
  await kq.stop();
});

/** Sends and processes a hundred jobs under faults, and returns the fault history. */
async function workUnderFaults(seed: number): Promise<readonly string[]> {
  const now = new Date("2026-01-01T00:00:00Z");
  const kq = await startTestCluster({ nodes: 3, faults: { seed, deadLeaders: 20 }, now });
  const client = kq.client();
  await client.createQueue("jobs");
  const jobs = client.queue("jobs");
  const sent = Array.from({ length: 100 }, (_, at) => `job ${at}`);
  for (const job of sent) await jobs.send(job);
  const done = new Set<string>();
  const worker = jobs.work(({ text }) => void done.add(text), { onError: () => undefined });
  await kq.until(() => done.size === sent.length);
  await worker.stop();
  expect([...done].sort()).toEqual([...sent].sort());
  await kq.stop();
  return kq.history;
}

test("no message is lost under faults, and the same seed reproduces the same faults", async () => {
  const first = await workUnderFaults(1);
  for (const what of ["response is lost", "frame is delayed", "(the leader) crashes", "restarts"]) {
    expect(first.filter((line) => line.includes(what)).length, what).toBeGreaterThan(0);
  }
  expect(await workUnderFaults(1)).toEqual(first);
  expect(await workUnderFaults(2)).not.toEqual(first);
});

test("a request that is delayed while the clock is stopped does not hang", async () => {
  const kq = await startTestCluster({
    faults: { seed: 1, lateFrames: 1, lostResponses: 0, deadLeaders: 0 },
  });
  const client = kq.client();
  await client.createQueue("q");
  await kq.advance("1s");
  expect((await client.listQueues()).queues).toEqual(["q", "q.dead"]);
  await kq.stop();
});
