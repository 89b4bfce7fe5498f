/** Tests the client library against a real cluster: discovery, failover, lease renewal and retries. */
import { batchHandler, type ClusterClient, createClient, KQueueyError } from "@kqueuey/client";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { pauseAfterCall } from "../harness/pacing.ts";
import { until } from "../harness/until.ts";

function connect(cluster: Cluster, endpoints = cluster.endpoints): ClusterClient {
  const client = createClient({ endpoints, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  return client;
}

const shared = shareCluster();

describe("the client", () => {
  test("the client discovers the cluster from one endpoint, then sends, processes and acknowledges messages", async () => {
    const cluster = await shared();
    const client = connect(cluster, [cluster.url(2)]);
    expect(await client.createQueue("jobs")).toEqual({ created: true });
    expect(await client.createQueue("jobs")).toEqual({ created: false });
    const queue = client.queue("jobs");
    const sent = await Promise.all(Array.from({ length: 100 }, (_, n) => queue.send(`job ${n}`)));
    expect(new Set(sent.map((one) => one.messageId)).size).toBe(100);
    const seen = new Set<string>();
    const worker = queue.work((message) => {
      seen.add(message.text);
    });
    await until(() => worker.stats().completed === 100, { what: "all jobs to complete" });
    await worker.stop();
    expect(seen.size).toBe(100);
    expect(await client.describeQueue("jobs")).toMatchObject({ available: 0, inFlight: 0 });
  });

  test("a batch handler that throws for 10 of 1,000 messages with one attempt dead-letters only those", async () => {
    await using client = createClient({ endpoints: (await shared()).endpoints, timeoutMs: 60_000 });
    await client.createQueue("rows", { attributes: { attempts: 1 } });
    const queue = client.queue<number>("rows");
    await queue.sendBatch(Array.from({ length: 1_000 }, (_, data) => ({ data })));
    const bad = [0, 1, 49, 50, 99, 310, 390, 555, 998, 999];
    const worker = queue.work(
      batchHandler((messages) => {
        for (const { data } of messages) if (bad.includes(data)) throw new Error(`row ${data}`);
      }),
      { onError: () => undefined },
    );
    const reasons = async () => {
      const { messages } = await client.peekMessages("rows", { state: "dead_letters", limit: 100 });
      return messages.map(({ lastError }) => lastError).sort();
    };
    await until(async () => worker.stats().completed === 990 && (await reasons()).length >= 10, {
      what: "all jobs to end",
    });
    expect(await reasons()).toEqual(bad.map((row) => `Error: row ${row}`).sort());
  });

  test("a sender and a worker continue without loss or duplicates across two consecutive leader failures", async () => {
    const cluster = await shared();
    const client = connect(cluster);
    await client.createQueue("more", { attributes: { visibilityTimeoutMs: 5_000 } });
    const queue = client.queue("more");
    const done = new Map<string, number>();
    const worker = queue.work(
      (message) => {
        done.set(message.text, (done.get(message.text) ?? 0) + 1);
      },
      { concurrency: 50, onError: () => undefined },
    );
    const ids = new Map<string, string>();
    const stop = new AbortController();
    const sending = (async () => {
      for (let n = 0; !stop.signal.aborted; n += 1) {
        const text = `job ${n}`;
        const calledAtMs = performance.now();
        ids.set(text, (await queue.send(text)).messageId);
        await pauseAfterCall(calledAtMs, 1);
      }
    })();
    for (let round = 0; round < 2; round += 1) {
      const goal = ids.size + 200;
      await until(() => ids.size >= goal, { what: "200 more sends" });
      const leader = await cluster.leader({ queue: "more" });
      await cluster.kill(leader);
      await cluster.leader({ queue: "more", except: leader });
      cluster.start(leader);
      await cluster.leader();
    }
    const goal = ids.size + 200;
    await until(() => ids.size >= goal, { what: "200 more sends" });
    stop.abort();
    await sending;
    await until(() => done.size === ids.size, { what: "every job to complete" });
    await worker.stop();
    // Every job has its own message id.
    expect(new Set(ids.values()).size).toBe(ids.size);
    await until(
      async () => {
        const { available, inFlight } = await client.describeQueue("more");
        return available + inFlight === 0;
      },
      { what: "the queue to be empty" },
    );
  });

  test("a worker renews the lease of a handler that runs longer than the visibility timeout", async () => {
    const cluster = await shared();
    const client = connect(cluster);
    await client.createQueue("slow", { attributes: { visibilityTimeoutMs: 5_000 } });
    const queue = client.queue("slow");
    await queue.send("one");
    let release = (): void => undefined;
    let deliveries = 0;
    const worker = queue.work(
      () => {
        deliveries += 1;
        return new Promise<void>((resolve) => {
          release = resolve;
        });
      },
      { visibilityTimeoutMs: 5_000 },
    );
    await until(() => deliveries === 1, { what: "the delivery" });
    // A second consumer waits for longer than the lease, and must receive nothing.
    expect(await queue.receive({ waitMs: 11_000 })).toEqual([]);
    release();
    await until(() => worker.stats().completed === 1, { what: "the handler to complete" });
    await worker.stop();
    expect(deliveries).toBe(1);
    expect(await client.describeQueue("slow")).toMatchObject({ available: 0, inFlight: 0 });
  });

  test("a message is retried when its handler throws, and a send to a missing queue fails with QUEUE_NOT_FOUND", async () => {
    const cluster = await shared();
    const client = connect(cluster);
    await client.createQueue("retry");
    const queue = client.queue("retry");
    await queue.send("flaky");
    const counts: number[] = [];
    const worker = queue.work(
      (message) => {
        counts.push(message.receiveCount);
        if (message.receiveCount < 3) throw new Error("not yet");
      },
      { retryDelayMs: () => 0, onError: () => undefined },
    );
    await until(() => worker.stats().completed === 1, { what: "the third attempt" });
    await worker.stop();
    expect(counts).toEqual([1, 2, 3]);
    const rejection = await client
      .queue("nowhere")
      .send("a")
      .catch((error: unknown) => error);
    expect(KQueueyError.is(rejection) && rejection.code).toBe("QUEUE_NOT_FOUND");
  });
});
