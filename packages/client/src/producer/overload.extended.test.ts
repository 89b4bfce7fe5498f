/** Tests what senders see when a node stores 1 MiB per second, and when some of its queues are unavailable. */
import { decodeFrame, FRAME_KIND, KQueueyError, METHOD } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import type { Transport } from "../api/transport.ts";
import { createClient } from "../client.ts";
import { createTestCluster, type TestRequest, type Verdict } from "../testing/index.ts";

const BYTES_PER_MS = 1_049;
const BODY = new Uint8Array(131_072);
const LARGE_BODY = new Uint8Array(250_000);
const QUEUES = Array.from({ length: 12 }, (_, at) => `q${at}`);
const TIMEOUT_MS = 15_000;

/** Lets sends and publishes reach the node at a limited rate. All other frames pass them. */
function withSlowSends(transport: Transport, drops: (frame: Buffer) => boolean): Transport {
  const { timers } = transport;
  let freeAtMs = 0;
  const connect: Transport["connect"] = (...args) => {
    const socket = transport.connect(...args);
    return {
      ping: () => socket.ping(),
      terminate: () => socket.terminate(),
      bufferedBytes: () => 0,
      send: (bytes) => {
        const { kind, method } = decodeFrame(bytes);
        const isSend = method === METHOD.send || method === METHOD.publish;
        if (kind !== FRAME_KIND.request || !isSend) return socket.send(bytes);
        if (drops(Buffer.from(bytes))) return;
        freeAtMs = Math.max(freeAtMs, timers.nowMs()) + bytes.length / BYTES_PER_MS;
        timers.schedule(Math.ceil(freeAtMs - timers.nowMs()), () => socket.send(bytes));
      },
    };
  };
  return { ...transport, connect };
}

async function start(batch: { maxBytes?: number } = { maxBytes: BODY.length }) {
  const rules = {
    verdict: (_request: TestRequest): Verdict => "answer",
    drops: (_frame: Buffer) => false,
  };
  const cluster = createTestCluster({ time: "manual", intercept: (each) => rules.verdict(each) });
  const client = createClient({
    endpoints: cluster.endpoints,
    transport: withSlowSends(cluster.transport, (frame) => rules.drops(frame)),
    timeoutMs: TIMEOUT_MS,
    batch,
  });
  onTestFinished(() => client.close());
  for (const name of [...QUEUES, "quiet"]) await client.createQueue(name);
  let sends = 0;
  const flood = (count: number) =>
    Array.from({ length: count }, () => outcomeOf(client.queue(`q${sends++ % 12}`).send(BODY)));
  const stored = async (): Promise<number> => {
    const described = await Promise.all(QUEUES.map((name) => client.describeQueue(name)));
    return described.reduce((sum, { available }) => sum + available, 0);
  };
  return { cluster, client, rules, flood, stored };
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "ok",
    (error: unknown) => KQueueyError.from(error).code,
  );
}

async function count(outcomes: readonly Promise<string>[]): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const outcome of await Promise.all(outcomes)) counts[outcome] = (counts[outcome] ?? 0) + 1;
  return counts;
}

test("at three times the capacity, the excess is refused and not stored, and a quiet queue is served", async () => {
  const { cluster, client, flood, stored } = await start();
  const flooded: Promise<string>[] = [];
  const quiet: Promise<string>[] = [];
  for (let step = 0; step < 320; step++) {
    flooded.push(...flood(3));
    if (step % 8 === 0) quiet.push(outcomeOf(client.queue("quiet").send("x")));
    await cluster.advance(125);
  }
  const last = flood(24);
  flooded.push(...last);
  await cluster.advance(1);
  expect(await Promise.race([...last, Promise.resolve("waiting")])).toBe("THROTTLED");
  await cluster.advance(TIMEOUT_MS + 5_000);
  const { ok = 0, THROTTLED = 0, DEADLINE_EXCEEDED = 0 } = await count(flooded);
  expect(ok).toBeGreaterThan(360);
  expect(THROTTLED).toBeGreaterThan(480);
  expect(await stored()).toBeLessThanOrEqual(ok + DEADLINE_EXCEEDED);
  expect(await count(quiet)).toEqual({ ok: 40 });
});

test("a single queue at eight times the capacity keeps getting confirmations", async () => {
  const { cluster, client } = await start({});
  const sends: Promise<string>[] = [];
  for (let step = 0; step < 320; step++) {
    for (let left = 4; left > 0; left--) sends.push(outcomeOf(client.queue("q0").send(LARGE_BODY)));
    await cluster.advance(125);
  }
  await cluster.advance(TIMEOUT_MS + 5_000);
  const { ok = 0 } = await count(sends);
  expect(ok).toBeGreaterThan(40 * 4);
  expect((await client.describeQueue("q0")).available - ok).toBeLessThan(20);
});

test("a load at twice the capacity is stored if it ends in time, even after an overload", async () => {
  const { cluster, flood } = await start();
  const offer = async (steps: number, perStep: number): Promise<Promise<string>[]> => {
    const sends: Promise<string>[] = [];
    for (let step = 0; step < steps; step++) {
      sends.push(...flood(perStep));
      await cluster.advance(125);
    }
    await cluster.advance(TIMEOUT_MS + 5_000);
    return sends;
  };
  expect(await count(await offer(80, 3))).toHaveProperty("THROTTLED");
  expect(await count(await offer(100, 2))).toEqual({ ok: 200 });
});

test("sends with a short timeout fail beside a load that ends in time, and none of that load is refused", async () => {
  const { cluster, client, flood } = await start();
  const sends: Promise<string>[] = [];
  const impatient: Promise<string>[] = [];
  for (let step = 0; step < 80; step++) {
    sends.push(...flood(2));
    if (step === 56)
      for (let left = 4; left > 0; left--)
        impatient.push(outcomeOf(client.queue("quiet").send(BODY, { timeoutMs: 2_000 })));
    await cluster.advance(125);
  }
  await cluster.advance(TIMEOUT_MS);
  expect(await count(impatient)).toHaveProperty("DEADLINE_EXCEEDED");
  expect(await count(sends)).toEqual({ ok: 160 });
});

test("a burst that needs almost its whole timeout is stored", async () => {
  const { cluster, flood } = await start();
  const burst = flood(116);
  await cluster.advance(TIMEOUT_MS);
  expect(await count(burst)).toEqual({ ok: 116 });
});

test("sendBatch and publishBatch wait for the window for longer than their timeout in total", async () => {
  const { cluster, client } = await start();
  await client.createTopic("events");
  const bodies = Array.from({ length: 15 }, () => BODY);
  const loads = [
    ...QUEUES.map((name) => client.queue(name).sendBatch(bodies)),
    client.topic("events").publishBatch(bodies.map(() => "x".repeat(BODY.length))),
  ].map(outcomeOf);
  await cluster.advance(2 * TIMEOUT_MS);
  expect(await count(loads)).toEqual({ ok: 13 });
});

test.each<Verdict>(["ignore", new KQueueyError("UNAVAILABLE", "no quorum")])(
  "an outage of most queues refuses none of their sends, and does not hold up another queue (%s)",
  async (verdict) => {
    const { cluster, client, rules, flood } = await start();
    rules.drops = (frame) => verdict === "ignore" && !frame.includes("quiet");
    rules.verdict = ({ queue }) => (queue === "quiet" ? "answer" : verdict);
    const unavailable = flood(verdict === "ignore" ? 600 : 12);
    await cluster.advance(1_000);
    const healthy = outcomeOf(client.queue("quiet").send(BODY, { timeoutMs: 5_000 }));
    await cluster.advance(2 * TIMEOUT_MS);
    expect(await healthy).toBe("ok");
    expect(await count(unavailable)).not.toHaveProperty("THROTTLED");
  },
);

test("a send that is cancelled while it waits for the window is not sent", async () => {
  const { cluster, client, flood } = await start();
  const burst = flood(48);
  const controller = new AbortController();
  const sent = outcomeOf(client.queue("quiet").send(BODY, { signal: controller.signal }));
  await cluster.advance(1);
  controller.abort();
  await cluster.advance(TIMEOUT_MS);
  expect(await count([...burst, sent])).toEqual({ ok: 48, CANCELLED: 1 });
  expect(await client.describeQueue("quiet")).toMatchObject({ available: 0 });
});

test("children whose parent is unavailable neither fail nor delay the other sends to their queue", async () => {
  const { cluster, client, rules } = await start();
  await client.createQueue("parents");
  const parent = client.queue("parents").send({ body: "parent", children: 10 });
  await cluster.advance(100);
  const { messageId: id } = await parent;
  rules.drops = (frame) => frame.includes("parents");
  const queue = client.queue("quiet");
  const children: Promise<string>[] = [];
  const others: Promise<string>[] = [];
  for (let index = 0; index < 10; index++) {
    children.push(outcomeOf(queue.send({ body: "c", parent: { queue: "parents", id, index } })));
    others.push(outcomeOf(queue.send("other", { timeoutMs: 1_000 })));
    await cluster.advance(100);
  }
  await cluster.advance(2 * TIMEOUT_MS);
  expect(await count(others)).toEqual({ ok: 10 });
  expect(await count(children)).toEqual({ DEADLINE_EXCEEDED: 10 });
});
