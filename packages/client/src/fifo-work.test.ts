/** Tests that workers and `messages()` preserve the order of each group on a FIFO queue. */
import { expect, test } from "vitest";
import type { Message } from "./api/types.ts";
import { startTestCluster, type TestFaults } from "./testing/index.ts";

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

test("messages of one group are worked on one after the other, those of others meanwhile", async () => {
  const { kq, accounts } = await start({ a: 20, b: 1 });
  const begun: string[] = [];
  const finish = new Map<string, () => void>();
  accounts.work(({ text }) => {
    begun.push(text);
    return new Promise<void>((resolve) => finish.set(text, resolve));
  });
  await kq.advance("1s");
  expect(begun).toEqual(["a0", "b0"]);
  finish.get("a0")?.();
  await kq.advance("1s");
  expect(begun).toEqual(["a0", "b0", "a1"]);
  for (const end of finish.values()) end();
  await kq.stop();
});

test("a group waits for its message that failed, and others go on", async () => {
  const { kq, accounts } = await start({ a: 3, b: 30 });
  const done: string[] = [];
  const worker = accounts.work(
    ({ text, receiveCount }) => {
      if (text === "a0" && receiveCount < 3) throw new Error("not yet");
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

test("a loop that gives a message back gets others of its group after it", async () => {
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

test("messages of three groups are fetched together, and each group's run one by one in their order", async () => {
  const { kq, accounts, pass } = await start({ a: 40, b: 40, c: 40 });
  const begun: string[] = [];
  const running = new Set<string | undefined>();
  let mostWaiting = 0;
  const worker = accounts.work(async ({ text, groupId }) => {
    expect(running.has(groupId)).toBe(false);
    running.add(groupId);
    begun.push(text);
    mostWaiting = Math.max(mostWaiting, worker.stats().waiting);
    await pass(5);
    running.delete(groupId);
  });
  await kq.until(() => worker.stats().completed === 120);
  for (const group of ["a", "b", "c"]) {
    const texts = begun.filter((text) => text.startsWith(group));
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
  ["runs longer than it may", (_, pass) => pass(10_000)],
  [
    "was released elsewhere meanwhile, so that its ack fails,",
    ({ receiptHandle }, pass) => pass(1).then(() => releaseElsewhere(receiptHandle)),
  ],
];

let releaseElsewhere: (receiptHandle: string) => Promise<unknown> = () => Promise.resolve();

test.each(ENDS)(
  "a message that %s comes again before those after it, whose wait is not counted",
  async (_, end) => {
    const { kq, accounts, pass } = await start({ a: 30 });
    releaseElsewhere = (receiptHandle) => accounts.release([receiptHandle]);
    const begun: string[] = [];
    let ended: string | undefined;
    const worker = accounts.work(
      async (message) => {
        const { text, receiveCount } = message;
        begun.push(`${text} ${receiveCount}`);
        if (ended !== undefined || worker.stats().waiting < 3) return;
        ended = text;
        await end(message, pass);
      },
      { onError: () => undefined, handlerTimeoutMs: 1_000, visibilityTimeoutMs: 3_000 },
    );
    await kq.until(() => begun.includes("a29 1"));
    const inOrder = Array.from({ length: 30 }, (__, i) => `a${i} 1`);
    const at = inOrder.indexOf(`${ended} 1`) + 1;
    expect(begun).toEqual([...inOrder.slice(0, at), `${ended} 2`, ...inOrder.slice(at)]);
    await kq.until(() => worker.stats().running === 0);
    await kq.stop();
  },
);

test("the next of a group begins when a handler's own ack has deleted the one before, awaited or not", async () => {
  const { kq, accounts } = await start({ a: 30 });
  const begun: string[] = [];
  const worker = accounts.work((message) => {
    begun.push(`${message.text} ${message.receiveCount}`);
    void message.ack();
  });
  await kq.until(() => worker.stats().completed === 30);
  expect(begun).toEqual(Array.from({ length: 30 }, (_, i) => `a${i} 1`));
  await kq.stop();
});

test("a worker that stops gives back what waits for its group, in order and not counted", async () => {
  const { kq, accounts, pass } = await start({ a: 30 });
  const begun: string[] = [];
  let inHand = 0;
  const worker = accounts.work(async ({ text }) => {
    begun.push(text);
    inHand = worker.stats().waiting;
    if (inHand > 2) await pass(1_000);
  });
  await kq.until(() => inHand > 2);
  const stopped = worker.stop();
  await kq.advance("2s");
  await stopped;
  const left = await accounts.receive({ maxMessages: 30 });
  const given = left.map(({ text, receiveCount }) => `${text} ${receiveCount}`);
  const expected = Array.from({ length: 30 }, (_, i) => `a${i} 1`).slice(begun.length);
  expect(given).toEqual(expected);
  expect(expected.length).toBeGreaterThan(inHand);
  await kq.stop();
});

test("once handlers are slow, what waits for its group goes back: another worker may be free for it", async () => {
  const { kq, accounts, pass } = await start({ a: 60, b: 60 });
  let ms = 1;
  const worker = accounts.work(() => pass(ms), { concurrency: 1 });
  await kq.until(() => worker.stats().waiting > 7);
  ms = 2_000;
  await kq.advance("5s");
  expect(worker.stats()).toMatchObject({ running: 1, waiting: 1 });
  ms = 1;
  await kq.until(() => worker.stats().completed === 120);
  await kq.stop();
});

test.each([1, 2, 3])(
  "no message begins before all earlier ones of its group are done, whatever fails (seed %i)",
  async (seed) => {
    const groups = { a: 20, b: 12, c: 5, d: 1 };
    const { kq, accounts, pass } = await start(groups, { seed });
    const draw = draws(seed);
    const done = new Set<string>();
    const last = new Map<string, number>();
    const wrong: string[] = [];
    const handler = async (message: Message): Promise<void> => {
      const { text, groupId = "" } = message;
      const at = Number(text.slice(1));
      if (at > 0 && !done.has(`${groupId}${at - 1}`)) wrong.push(`${text} too early`);
      if (at < (last.get(groupId) ?? 0)) wrong.push(`${text} once more after a later one`);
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
    const retry = { first: 10, max: 1_000 };
    const options = { onError: () => undefined, retry, visibilityTimeoutMs: 5_000 };
    const workers = [1, 7].map((concurrency) =>
      accounts.work(handler, { ...options, concurrency }),
    );
    await kq.until(() => done.size === 38);
    expect(wrong).toEqual([]);
    await Promise.all([...workers.map((worker) => worker.stop()), kq.advance("1m")]);
    await kq.stop();
  },
);
