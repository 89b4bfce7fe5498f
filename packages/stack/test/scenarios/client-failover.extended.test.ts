/** Tests the client library on three nodes: discovery, failover, lease renewal and retries. */
import { batchHandler, KQueueyError } from "@kqueuey/client";
import { expect, test } from "vitest";
import { runScenario } from "./scenario.ts";

const OPTIONS = { timeoutMs: 60_000 };

test("the client discovers the cluster from one endpoint, then sends, processes and acknowledges messages", () =>
  runScenario(async (scenario) => {
    const client = scenario.app.client({ ...OPTIONS, endpoints: [scenario.stack.urlOf(2)] });
    expect(await client.createQueue("jobs")).toEqual({ created: true });
    expect(await client.createQueue("jobs")).toEqual({ created: false });
    const queue = client.queue("jobs");
    const sent = await Promise.all(Array.from({ length: 100 }, (_, n) => queue.send(`job ${n}`)));
    expect(new Set(sent.map((one) => one.messageId)).size).toBe(100);
    const seen = new Set<string>();
    const worker = queue.work((message) => {
      seen.add(message.text);
    });
    await scenario.until("all jobs to complete", () => worker.stats().completed === 100);
    await worker.stop();
    expect(seen.size).toBe(100);
    expect(await client.describeQueue("jobs")).toMatchObject({ available: 0, inFlight: 0 });
  }));

test("a batch handler that throws for 10 of 1,000 messages with one attempt dead-letters only those", () =>
  runScenario(async (scenario) => {
    const client = scenario.app.client(OPTIONS);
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
      const { messages } = await client.peekMessages("rows", { state: "dead", limit: 100 });
      return messages.map(({ lastError }) => lastError).sort();
    };
    await scenario.until(
      "all jobs to end",
      async () => worker.stats().completed === 990 && (await reasons()).length >= 10,
    );
    expect(await reasons()).toEqual(bad.map((row) => `Error: row ${row}`).sort());
  }));

test("a sender and a worker continue without loss or duplicates across two consecutive leader failures", () =>
  runScenario(async (scenario) => {
    const client = scenario.app.client(OPTIONS);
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
        ids.set(text, (await queue.send(text)).messageId);
        await scenario.app.sleep(5);
      }
    })();
    for (let round = 0; round < 2; round += 1) {
      const goal = ids.size + 200;
      await scenario.until("200 more sends", () => ids.size >= goal);
      const leader = await scenario.leaderOf("more");
      scenario.sim.crash(leader, "process");
      await scenario.leaderOf("more", leader);
      scenario.sim.start(leader);
      await scenario.untilHealthy();
    }
    const goal = ids.size + 200;
    await scenario.until("200 more sends", () => ids.size >= goal);
    stop.abort();
    await sending;
    await scenario.until("every job to complete", () => done.size === ids.size);
    await worker.stop();
    // Every job has its own message id.
    expect(new Set(ids.values()).size).toBe(ids.size);
    await scenario.until("the queue to be empty", async () => {
      const { available, inFlight } = await client.describeQueue("more");
      return available + inFlight === 0;
    });
  }));

test("a worker renews the lease of a handler that runs longer than the visibility timeout", () =>
  runScenario(async (scenario) => {
    const client = scenario.app.client(OPTIONS);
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
    await scenario.until("the delivery", () => deliveries === 1);
    // A second consumer waits for longer than the lease, and must receive nothing.
    expect(await queue.receive({ waitMs: 11_000 })).toEqual([]);
    release();
    await scenario.until("the handler to complete", () => worker.stats().completed === 1);
    await worker.stop();
    expect(deliveries).toBe(1);
    expect(await client.describeQueue("slow")).toMatchObject({ available: 0, inFlight: 0 });
  }));

test("a message is retried when its handler throws, and a send to a missing queue fails with QUEUE_NOT_FOUND", () =>
  runScenario(async (scenario) => {
    const client = scenario.app.client(OPTIONS);
    await client.createQueue("retry");
    const queue = client.queue("retry");
    await queue.send("flaky");
    const counts: number[] = [];
    const worker = queue.work(
      (message) => {
        counts.push(message.attempt);
        if (message.attempt < 3) throw new Error("not yet");
      },
      { retryDelayMs: () => 0, onError: () => undefined },
    );
    await scenario.until("the third attempt", () => worker.stats().completed === 1);
    await worker.stop();
    expect(counts).toEqual([1, 2, 3]);
    const rejection = await client
      .queue("nowhere")
      .send("a")
      .catch((error: unknown) => error);
    expect(KQueueyError.is(rejection) && rejection.code).toBe("QUEUE_NOT_FOUND");
  }));
