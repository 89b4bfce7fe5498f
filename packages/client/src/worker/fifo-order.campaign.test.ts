/** Tests that workers and `messages()` preserve the order of each group on a FIFO queue. */
import { expect, test } from "vitest";
import type { Message } from "../api/types.ts";
import { startTestCluster, type TestFaults } from "../testing/index.ts";

/** Creates a FIFO queue with the given number of messages per group, named a0, a1, b0 and so on. */
async function start(groups: Readonly<Record<string, number>>, faults?: TestFaults) {
  const kq = await startTestCluster(faults === undefined ? {} : { nodes: 3, faults });
  const client = kq.client();
  await client.ensureQueue("accounts.fifo");
  const accounts = client.queue("accounts.fifo");
  for (const [groupId, count] of Object.entries(groups)) {
    const bodies = Array.from({ length: count }, (_, i) => `${groupId}${i}`);
    await accounts.sendBatch(bodies.map((body) => ({ body, groupId, key: body })));
  }
  const pass = (ms: number): Promise<void> =>
    new Promise((resolve) => void kq.transport.timers.schedule(ms, resolve));
  return { kq, client, accounts, pass };
}

/** Returns a seeded generator of integers in [0, end). */
function draws(seed: number): (end: number) => number {
  let state = seed + 1;
  return (end) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * end);
  };
}

test("messages of one group run one at a time, while other groups run concurrently", async () => {
  const { kq, accounts } = await start({ a: 20, b: 1 });
  const started: string[] = [];
  const finish = new Map<string, () => void>();
  accounts.work(({ text }) => {
    started.push(text);
    return new Promise<void>((resolve) => finish.set(text, resolve));
  });
  await kq.advance("1s");
  expect(started).toEqual(["a0", "b0"]);
  finish.get("a0")?.();
  await kq.advance("1s");
  expect(started).toEqual(["a0", "b0", "a1"]);
  for (const end of finish.values()) end();
  await kq.stop();
});

test("a failed message blocks its own group but no other", async () => {
  const { kq, accounts } = await start({ a: 3, b: 30 });
  const done: string[] = [];
  const worker = accounts.work(
    ({ text, attempt }) => {
      if (text === "a0" && attempt < 3) throw new Error("not yet");
      done.push(text);
    },
    { onError: () => undefined },
  );
  await kq.advance("900ms");
  expect(done).toEqual(Array.from({ length: 30 }, (_, i) => `b${i}`));
  await kq.until(() => worker.stats().completed === 33, "10s");
  expect(done.slice(30)).toEqual(["a0", "a1", "a2"]);
  await kq.stop();
});

test("a message released in a messages() loop is redelivered before the rest of its group", async () => {
  const { kq, accounts } = await start({ a: 3 });
  const seen: string[] = [];
  const loop = async (): Promise<void> => {
    for await (const message of accounts.messages()) {
      seen.push(message.text);
      if (seen.length === 1) await message.release({ delayMs: 1_000 });
      else await message.ack();
      if (message.text === "a2") break;
    }
  };
  const ended = loop();
  await kq.advance("5s");
  await ended;
  expect(seen).toEqual(["a0", "a0", "a1", "a2"]);
  await kq.stop();
});

test("three groups are prefetched together, and each runs sequentially in order", async () => {
  const { kq, accounts, pass } = await start({ a: 40, b: 40, c: 40 });
  const started: string[] = [];
  const running = new Set<string | undefined>();
  let mostWaiting = 0;
  const worker = accounts.work(async ({ text, groupId }) => {
    expect(running.has(groupId)).toBe(false);
    running.add(groupId);
    started.push(text);
    mostWaiting = Math.max(mostWaiting, worker.stats().waiting);
    await pass(5);
    running.delete(groupId);
  });
  await kq.until(() => worker.stats().completed === 120);
  for (const group of ["a", "b", "c"]) {
    const texts = started.filter((text) => text.startsWith(group));
    expect(texts).toEqual(Array.from({ length: 40 }, (_, i) => `${group}${i}`));
  }
  expect(mostWaiting).toBeGreaterThan(20);
  expect(worker.stats()).toMatchObject({ running: 0, waiting: 0, failed: 0, lost: 0 });
  await kq.stop();
});

type Pass = (ms: number) => Promise<void>;

/** The ways in which the first attempt at a message can end while others of its group are prefetched. */
const ENDS: readonly (readonly [string, (message: Message, pass: Pass) => Promise<unknown>])[] = [
  ["fails", () => Promise.reject(new Error("not yet"))],
  ["is released", (message) => message.release()],
  ["times out", (_, pass) => pass(10_000)],
  [
    "was released elsewhere, so that its ack fails,",
    ({ receiptHandle }, pass) => pass(1).then(() => releaseElsewhere(receiptHandle)),
  ],
];

let releaseElsewhere: (receiptHandle: string) => Promise<unknown> = () => Promise.resolve();

test.each(ENDS)(
  "a message that %s is redelivered before its successors, whose receives are not counted",
  async (_, end) => {
    const { kq, accounts, pass } = await start({ a: 30 });
    releaseElsewhere = (receiptHandle) => accounts.release([receiptHandle]);
    const started: string[] = [];
    let ended: string | undefined;
    const worker = accounts.work(
      async (message) => {
        const { text, attempt } = message;
        started.push(`${text} ${attempt}`);
        if (ended !== undefined || worker.stats().waiting < 3) return;
        ended = text;
        await end(message, pass);
      },
      { onError: () => undefined, handlerTimeoutMs: 1_000, visibilityTimeoutMs: 3_000 },
    );
    await kq.until(() => started.includes("a29 1"));
    const inOrder = Array.from({ length: 30 }, (__, i) => `a${i} 1`);
    const at = inOrder.indexOf(`${ended} 1`) + 1;
    expect(started).toEqual([...inOrder.slice(0, at), `${ended} 2`, ...inOrder.slice(at)]);
    await kq.until(() => worker.stats().running === 0);
    await kq.stop();
  },
);

test("the next message of a group starts after the handler's own ack, even if the ack is not awaited", async () => {
  const { kq, accounts } = await start({ a: 30 });
  const started: string[] = [];
  const worker = accounts.work((message) => {
    started.push(`${message.text} ${message.attempt}`);
    void message.ack();
  });
  await kq.until(() => worker.stats().completed === 30);
  expect(started).toEqual(Array.from({ length: 30 }, (_, i) => `a${i} 1`));
  await kq.stop();
});

test("a stopping worker releases blocked messages in order, without counting their receives", async () => {
  const { kq, accounts, pass } = await start({ a: 30 });
  const started: string[] = [];
  let prefetched = 0;
  const worker = accounts.work(async ({ text }) => {
    started.push(text);
    prefetched = worker.stats().waiting;
    if (prefetched > 2) await pass(1_000);
  });
  await kq.until(() => prefetched > 2);
  const stopped = worker.stop();
  await kq.advance("2s");
  await stopped;
  const left = await accounts.receive({ maxMessages: 30 });
  const given = left.map(({ text, attempt }) => `${text} ${attempt}`);
  const expected = Array.from({ length: 30 }, (_, i) => `a${i} 1`).slice(started.length);
  expect(given).toEqual(expected);
  expect(expected.length).toBeGreaterThan(prefetched);
  await kq.stop();
});

test("when handlers become slow, blocked messages are released for other workers", async () => {
  const { kq, accounts, pass } = await start({ a: 60, b: 60 });
  let ms = 1;
  const worker = accounts.work(() => pass(ms), { concurrency: 1 });
  await kq.until(() => worker.stats().waiting > 7);
  ms = 2_000;
  await kq.advance("5s");
  expect(worker.stats()).toMatchObject({ running: 1, waiting: 0 });
  ms = 1;
  await kq.until(() => worker.stats().completed === 120);
  await kq.stop();
});

test.each([1, 2, 3])(
  "under faults, no message starts before all earlier ones of its group are done (seed %i)",
  async (seed) => {
    const groups = { a: 20, b: 12, c: 5, d: 1 };
    const { kq, accounts, pass } = await start(groups, { seed });
    const draw = draws(seed);
    const done = new Set<string>();
    const last = new Map<string, number>();
    const violations: string[] = [];
    const handler = async (message: Message): Promise<void> => {
      const { text, groupId = "" } = message;
      const at = Number(text.slice(1));
      if (at > 0 && !done.has(`${groupId}${at - 1}`)) violations.push(`${text} started too early`);
      if (at < (last.get(groupId) ?? 0))
        violations.push(`${text} was repeated after a later message`);
      last.set(groupId, at);
      await pass(draw(20));
      const how = draw(12);
      if (how === 0) throw new Error("not yet");
      if (how === 1) await message.release();
      else {
        done.add(text);
        if (how === 2) message.ack().catch(() => undefined);
        if (how === 3) await message.ack().catch(() => undefined);
      }
    };
    const retry = { initialMs: 10, maxMs: 1_000, jitterPercent: 0 };
    const options = { onError: () => undefined, retry, visibilityTimeoutMs: 5_000 };
    const workers = [1, 7].map((concurrency) =>
      accounts.work(handler, { ...options, concurrency }),
    );
    await kq.until(() => done.size === 38);
    expect(violations).toEqual([]);
    await Promise.all([...workers.map((worker) => worker.stop()), kq.advance("1m")]);
    await kq.stop();
  },
);
