/**
 * Stages each incident, and each healthy situation that resembles one, with real workers in virtual time. `doctor`,
 * `queue show` and `top` must give the expected diagnosis in every deployment.
 */
import type { AppProcess, StackCluster } from "@kqueuey/stack";
import { expect, test } from "vitest";
import { runCommand } from "../../../../packages/cli/src/testing/command-line.ts";
import type {
  ClusterClient,
  CreateQueueOptions,
  MessageOptions,
} from "../../../../packages/client/src/index.ts";
import { DeadLetter, Postpone, RetryLater } from "../../../../packages/client/src/index.ts";
import { simulate } from "../../../../packages/stack/src/cluster/stack-cluster.ts";

type Handler = (app: AppProcess, id: string) => unknown;

/** The queue of one situation. */
interface Stage {
  readonly client: ClusterClient;
  readonly queue: string;
  sleep(ms: number): Promise<void>;
  /** Sends jobs, which all belong to one message group in a FIFO queue. */
  send(count: number, options?: Omit<MessageOptions, "key">): Promise<unknown>;
  /** Starts a worker process with a concurrency of three. */
  work(host: string, handler: Handler): AppProcess;
}

interface Situation {
  /** The number of jobs at the start. */
  readonly jobs: number;
  readonly attributes?: CreateQueueOptions["attributes"];
  readonly stage?: (stage: Stage) => unknown;
  readonly expected?: readonly [kind: string, facts: RegExp];
  /** Whether the diagnosis describes normal operation, so that the queue needs no attention. */
  readonly isExpected?: true;
  /** What a new leader reports instead, because it has not seen the cause. */
  readonly symptom?: string;
  /** What a node may report just after its restart, because no checkpoint records the cause. */
  readonly firstSymptom?: string;
}

/** The commands run this long after the start. */
const CHECK_AT_MS = 200_000;
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;
const QUICK_RETRIES = { retry: { initialMs: 10_000, maxMs: 10_000 } };

const hang: Handler = () => new Promise(() => undefined);
const fail: Handler = () => Promise.reject(new Error("database \u001b[31mdown"));
const take =
  (ms: number): Handler =>
  (app) =>
    app.sleep(ms);

const SITUATIONS: Readonly<Record<string, Situation>> = {
  "no-worker": { jobs: 5, expected: ["no_worker", /^5 waiting/] },
  "hung-consumer": {
    jobs: 5,
    stage: ({ client, queue }) => client.queue(queue).receive({ maxMessages: 1 }),
    expected: ["no_worker", /^5 waiting.*; the last attempt failed on /],
  },
  "nothing-finishes": {
    jobs: 53,
    stage: ({ work }) => work("web-2", hang),
    expected: ["stalled", /^nothing finished for 3m \d+s; 3 running on web-2; 50 waiting$/],
  },
  "hung-under-a-limit": {
    jobs: 20,
    attributes: { limit: { inFlight: 2 } },
    stage({ work }) {
      let calls = 0;
      work("web-1", (app, id) => (calls++ < 6 ? app.sleep(500) : hang(app, id)));
    },
    expected: ["stalled", /appears hung$/],
  },
  "cancelled-handlers": {
    jobs: 20,
    stage: ({ work, client, queue }) =>
      work("web-1", async (app, id) => {
        await client.queue(queue).cancel(id, { running: true });
        await hang(app, id);
      }),
    expected: ["slot_held", /^3 of 3 handlers/],
  },
  "every-job-fails": {
    jobs: 10,
    stage: ({ work }) => [work("web-1", fail), work("web-2", fail)],
    expected: ["failing", /in a row failed.*database/],
  },
  "every-job-is-dead": {
    jobs: 10,
    attributes: { attempts: 1 },
    stage: ({ work }) => work("web-1", fail),
    expected: ["failing", /^10 attempts in a row failed on web-1/],
  },
  "one-host-fails": {
    jobs: 0,
    async stage({ work, send, sleep }) {
      work("web-1", take(1_000));
      work("web-2", fail);
      for (let round = 0; round < 19; round++) await Promise.all([send(6), sleep(10_000)]);
    },
    expected: ["host_failing", /failed on web-2, /],
  },
  "uncaught-exceptions": {
    jobs: 30,
    stage: (stage) => restartRepeatedly(stage, (app) => app.exit()),
    expected: ["crashing", /crashes on web-1/],
    symptom: "no_worker",
  },
  "out-of-memory": {
    jobs: 30,
    stage: (stage) => restartRepeatedly(stage, (app) => app.kill()),
    expected: ["crashing", /crashes on web-1/],
    symptom: "no_worker",
  },
  paused: {
    jobs: 5,
    stage: ({ client, queue }) => client.pauseQueue(queue),
    expected: ["paused", /^5 waiting$/],
  },
  "rate-limit": {
    jobs: 5,
    attributes: { limit: { rate: { count: 1, perMs: 3_600_000 } } },
    stage: ({ work }) => work("web-1", take(10)),
    expected: ["limited", /^4 waiting/],
    isExpected: true,
  },
  "too-few-workers": {
    jobs: 400,
    stage: ({ work }) => work("web-1", take(15_000)),
    expected: [
      "too_few_workers",
      /^3 running on web-1; \d+ waiting, which will take about [23]\dm/,
    ],
  },
  "five-minute-backlog": {
    jobs: 100,
    stage: ({ work }) => work("web-1", take(15_000)),
    expected: ["too_few_workers", /which will take about [45]m/],
    isExpected: true,
  },
  "growing-backlog": {
    jobs: 0,
    stage({ work, send, sleep }) {
      work("web-1", take(3_000));
      // The rates cover only a few seconds, so the jobs must keep arriving while the commands run.
      for (let ms = 0; ms < CHECK_AT_MS + 30_000; ms += 1_000)
        void sleep(ms)
          .then(() => send(2))
          .catch(() => undefined);
    },
    expected: ["too_few_workers", /waiting, and jobs arrive at least as fast as they finish$/],
  },
  "one-large-group.fifo": {
    jobs: 3_000,
    stage: ({ work }) => work("web-1", take(1_000)),
    expected: ["too_few_groups", /waiting, which will take about 4\dm/],
  },
  "retention-with-a-slow-worker": {
    jobs: 0,
    attributes: { retentionMs: 90_000 },
    stage: (stage) => [stage.work("web-1", take(3_000)), sendSteadily(stage, 20)],
    expected: ["retention", /^\d+ deleted, the last /],
    firstSymptom: "too_few_workers",
  },
  "full-under-a-limit": {
    jobs: 20,
    attributes: { maxMessages: 20, limit: { rate: { count: 1, perMs: 3_600_000 } } },
    stage: ({ work }) => work("web-1", take(10)),
    expected: ["full", /^19 of at most 20 messages.*held back by its rate limit/],
  },
  "one-customer-fails": {
    jobs: 0,
    attributes: QUICK_RETRIES,
    async stage(stage) {
      await stage.send(4);
      const { messages } = await stage.client.peekMessages(stage.queue);
      stage.work("web-1", (app, id) => messages.some((each) => each.id === id) && fail(app, id));
      await sendSteadily(stage, 1);
    },
    expected: ["failing", /^\d+ of \d+ attempts failed in 15 minutes, the last with: .*database/],
  },
  "group-on-hold": {
    jobs: 0,
    async stage({ work, send }) {
      await send(5, { groupId: "customer-7" });
      work("web-1", () => Promise.reject(new RetryLater("HTTP 429", { holdGroupMs: 3_600_000 })));
    },
    expected: ["limited", /waiting/],
    isExpected: true,
  },
  "expiry-without-workers": {
    jobs: 0,
    stage: (stage) => sendSteadily(stage, 2, { ttlMs: 30_000 }),
    expected: ["expiring", /^\d+ recently expired; 0 attempts started/],
  },
  "expiry-with-slow-workers": {
    jobs: 0,
    stage: (stage) => [
      stage.work("web-1", take(30_000)),
      sendSteadily(stage, 20, { ttlMs: 20_000 }),
    ],
    expected: ["expiring", /^\d+ recently expired; \d+ attempts started/],
  },
  "endless-retries": {
    jobs: 1,
    attributes: { ...QUICK_RETRIES, attempts: 0 },
    stage: ({ work }) => work("web-1", fail),
    expected: ["retrying", /^job \S+ has had \d+ attempts: .*database/],
  },
  "endless-retries-among-successes": {
    jobs: 1,
    attributes: { ...QUICK_RETRIES, attempts: 0 },
    stage(stage) {
      stage.work("web-1", failingFirstJob(new DeadLetter("no sum")));
      return sendSteadily(stage, 2);
    },
    expected: ["retrying", /attempts: .*no sum/],
  },
  "most-handlers-hang": {
    jobs: 1_000,
    stage: ({ work }) => work("web-1", withSlowCalls([10, 11], hang)),
    expected: ["hung", /^job \S+ has run for 3m.*took at most /],
    symptom: "too_few_workers",
  },
  "one-handler-hangs": {
    jobs: 20,
    stage: (stage) => [stage.work("web-1", withSlowCalls([10], hang)), sendSteadily(stage, 1)],
    expected: ["hung", /^job \S+ has run for 3m/],
  },
  "failing-head.fifo": {
    jobs: 5,
    attributes: { attempts: 100, ...QUICK_RETRIES },
    stage: ({ work }) => work("web-1", fail),
    expected: ["blocked", /waiting; the oldest job is 3m/],
  },
  "postponed-head.fifo": {
    jobs: 5,
    stage(stage) {
      stage.work("web-1", failingFirstJob(new Postpone({ delayMs: 5_000 })));
      return sendSteadily(stage, 1, { groupId: "other" });
    },
    expected: ["blocked", /waiting; the oldest job is 3m/],
  },

  "advancing-group.fifo": { jobs: 600, stage: ({ work }) => work("web-1", take(1_000)) },
  "slowly-advancing-group.fifo": { jobs: 15, stage: ({ work }) => work("web-1", take(45_000)) },
  "delaying.fifo": {
    jobs: 600,
    attributes: { delayMs: 30_000 },
    stage: (stage) => [stage.work("web-1", take(1_000)), sendSteadily(stage, 1)],
  },
  "one-longer-job": {
    jobs: 0,
    async stage(stage) {
      let handler = take(20_000);
      stage.work("web-1", (app, id) => handler(app, id));
      await stage.send(3);
      await stage.sleep(CHECK_AT_MS - 100_000);
      handler = take(130_000);
      await stage.send(1);
    },
  },
  "a-few-expiries": {
    jobs: 0,
    async stage(stage) {
      await stage.send(10, { ttlMs: 1_000 });
      await stage.sleep(5_000);
      stage.work("web-1", take(10));
      await stage.send(100, { ttlMs: 60_000 });
    },
  },
  "occasional-failures": {
    jobs: 0,
    stage(stage) {
      let calls = 0;
      stage.work("web-1", (app, id) => ++calls % 10 === 0 && fail(app, id));
      return sendSteadily(stage, 4);
    },
  },
  "keeping-up": {
    jobs: 0,
    stage: (stage) => [stage.work("web-1", take(1_000)), sendSteadily(stage, 4)],
  },
  idle: { jobs: 0, stage: ({ work }) => work("web-1", take(10)) },

  "first-long-job": { jobs: 1, stage: ({ work }) => work("web-1", take(600_000)) },
  "usual-long-jobs": { jobs: 7, stage: ({ work }) => work("web-1", take(120_000)) },
  "short-burst": {
    jobs: 0,
    async stage({ work, send, sleep }) {
      work("web-1", take(3_000));
      await sleep(CHECK_AT_MS - 20_000);
      await send(100);
    },
  },
  "one-poison-job": {
    jobs: 1,
    attributes: { attempts: 100, ...QUICK_RETRIES },
    stage: ({ work }) => work("web-1", fail),
  },
  "poison-among-delayed-jobs": {
    jobs: 1,
    attributes: { attempts: 100, ...QUICK_RETRIES },
    async stage({ work, send }) {
      work("web-1", fail);
      await send(10, { delayMs: 900_000 });
    },
  },
  "rolling-deploy": {
    jobs: 12,
    async stage({ work, sleep }) {
      const old = [1, 2, 3, 4].map((n) => work(`old-${n}`, take(600_000)));
      await sleep(2_000);
      for (const [n, app] of old.entries()) {
        work(`new-${n}`, take(100_000));
        app.kill();
        await sleep(10_000);
      }
    },
  },
  "ended-incident": {
    jobs: 10,
    attributes: QUICK_RETRIES,
    async stage({ work, sleep }) {
      let handler = fail;
      for (const host of ["web-1", "web-2"]) work(host, (app, id) => handler(app, id));
      await sleep(CHECK_AT_MS - 30_000);
      handler = take(10);
    },
  },
  "recovered-long-job": {
    jobs: 1,
    attributes: { ...QUICK_RETRIES, attempts: 0 },
    stage({ work }) {
      let attempts = 0;
      work("web-1", (app, id) => (++attempts <= 10 ? fail : take(600_000))(app, id));
    },
  },
  "drained-before-leases-expire": {
    jobs: 0,
    attributes: { attempts: 1 },
    async stage({ work, send, sleep }) {
      for (let round = 0; round < 3; round++) {
        await send(1);
        const app = work("web-1", hang);
        await sleep(2_000);
        app.kill();
      }
      work("web-2", take(10));
      await send(3);
    },
  },
  "delayed-jobs": { jobs: 0, stage: ({ send }) => send(10, { delayMs: 900_000 }) },
  "just-due-jobs": {
    jobs: 0,
    async stage({ work, send }) {
      work("web-1", take(20_000));
      await send(10, { delayMs: CHECK_AT_MS - 5_000 });
    },
  },
  "dead-letters": {
    jobs: 0,
    async stage({ client, queue }) {
      const deadLetter = { queue, maximumReceives: 1 };
      await client.createQueue("source", { attributes: { deadLetter } });
      await client.queue("source").send("job");
      client
        .queue("source")
        .work(() => Promise.reject(new Error("bad")), { onError: () => undefined });
    },
  },
};

test.each([
  { nodes: 1, edges: 0, secured: false, partitions: 1 },
  { nodes: 3, edges: 1, secured: true, partitions: 2 },
])("doctor, queue show and top agree on each situation with %o", ({ partitions, ...plan }) =>
  simulate(plan, async (stack) => {
    const run = commandLineOf(stack);
    const json = async (...args: string[]) => JSON.parse(await run(...args, "--json"));
    const client = stack.spawn("sender").client();
    const situations = Object.entries(SITUATIONS);
    for (const [queue, { attributes }] of situations) {
      const split = attributes?.limit === undefined && queue !== "dead-letters" && { partitions };
      const fifo = queue.endsWith(".fifo") && { fifo: FIFO };
      await client.createQueue(queue, { attributes: { ...attributes, ...split, ...fifo } });
    }
    const staged = situations.map(async ([queue, situation], index) => {
      const stage = stageOf(stack, client, queue, 100 * (index + 1));
      if (situation.jobs > 0) await stage.send(situation.jobs);
      await situation.stage?.(stage);
    });
    await Promise.all([...staged, stack.sleep(CHECK_AT_MS)]);

    const [doctor, top] = await Promise.all([run("doctor"), run("top")]);
    for (const [queue, { expected }] of situations) {
      const { diagnosis } = await json("queue", "show", queue);
      expect
        .soft(diagnosis && [diagnosis.kind, diagnosis.facts], queue)
        .toEqual(expected && [expected[0], expect.stringMatching(expected[1])]);
      expect.soft(diagnosis?.isExpected, queue).toBe(SITUATIONS[queue]?.isExpected);
      const isBlocked = diagnosis?.kind === "blocked";
      expect.soft(doctor.includes(` ${queue} may have a blocked`), queue).toBe(isBlocked);
      for (const out of [...(isBlocked ? [] : [doctor]), top, await run("queue", "show", queue)]) {
        const shown = new RegExp(`(?:^| )${queue}: (.*?)(?: \\(|\\n).*\\n +next: (.*)`, "m").exec(
          out,
        );
        expect.soft(shown?.slice(1), queue).toEqual(diagnosis && [diagnosis.cause, diagnosis.next]);
        expect(out).not.toContain("\u001b");
      }
    }
    expect(situations.filter(([, { expected }]) => !expected).length).toBeGreaterThanOrEqual(15);
    const incidents = situations.filter(
      ([, { expected, isExpected }]) => expected && expected[0] !== "blocked" && !isExpected,
    );
    expect
      .soft(doctor)
      .toMatch(new RegExp(`^NOTE.*; ${incidents.length} queues need attention\n$`, "s"));

    if (plan.nodes === 1) return;
    // New leaders know less, so they may say nothing, but they must not blame the workers of a healthy queue.
    for (const id of stack.sim.ids) stack.sim.crashAtEffect(id, 1, "power");
    await stack.sleep(1_000);
    await stack.heal();
    for (const waitMs of [0, 15_000]) {
      await stack.sleep(waitMs);
      for (const { queue, kind } of (await json("top")).diagnoses) {
        const { expected, symptom, firstSymptom } = SITUATIONS[queue] ?? {};
        const allowed = [symptom ?? expected?.[0], waitMs === 0 ? firstSymptom : undefined];
        expect.soft(allowed, `${queue} ${waitMs} ms after a failover`).toContain(kind);
      }
    }
    // Leaders are balanced after half a minute, and each then needs a minute to see that nothing finishes.
    await stack.sleep(90_000);
    const { diagnosis } = await json("queue", "show", "hung-under-a-limit");
    expect(diagnosis).toMatchObject({ kind: "stalled" });
  }),
);

test("the commands name the worker that holds a job, and the worker of a failed attempt", () =>
  simulate({}, async (stack) => {
    const run = commandLineOf(stack);
    const client = stack.spawn("sender").client();
    const start = async (queue: string, host: string, handler: Handler): Promise<string> => {
      await client.createQueue(queue, { attributes: { attempts: 1 } });
      stageOf(stack, client, queue, 7).work(host, handler);
      return (await client.queue(queue).send("job")).messageId;
    };
    expect(await run("workers")).toBe("no workers\n");
    const [held, dead] = [await start("held", "web-1", hang), await start("bad", "web-2", fail)];
    await stack.sleep(30_000);
    for (const line of [
      `message explain held ${held}`,
      "message peek held --state all",
      `find ${held}`,
    ])
      expect.soft(await run(...line.split(" "))).toMatch(/running for 3\d ?s on web-1:7/);
    for (const line of [
      `message explain bad ${dead}`,
      "message peek bad --state dead",
      `find ${dead}`,
      `dlq show bad ${dead}`,
    ])
      expect.soft(await run(...line.split(" "))).toContain("web-2:7");
    expect((await run("workers")).split("\n").slice(1, 3)).toEqual([
      expect.stringMatching(
        `^web-1:7 +busy .* web-1 +3\\ds ago +held +1 of 3 +3\\ds .held ${held}`,
      ),
      expect.stringMatching(/^web-2:7 +idle .* bad +0 of 3 +- +1 \(.*database/),
    ]);
    expect(JSON.parse(await run("workers", "held", "--json"))).toMatchObject({
      workers: [{ name: "web-1:7", oldestJob: { messageId: held } }],
      isIncomplete: false,
    });
  }));

test("workers omits a worker that has crashed, and does not call a stopped worker idle", () =>
  simulate({}, async (stack) => {
    const client = stack.spawn("sender").client();
    await client.createQueue("mail", { attributes: { attempts: 1 } });
    const { work, send, sleep } = stageOf(stack, client, "mail", 1);
    await send(1);
    const crashing = work("web-1", hang);
    await sleep(500);
    const killed = work("web-2", hang);
    await sleep(500);
    killed.kill();
    await crashing.exit();
    await sleep(26_000);
    expect(await commandLineOf(stack)("workers")).toMatch(/^.*\nweb-2:2 +not polling .*\n$/);
  }));

test("after a restart of every node, the commands still report failed jobs and a held job", () =>
  simulate({ nodes: 3 }, async (stack) => {
    const run = commandLineOf(stack);
    const client = stack.spawn("sender").client();
    const retry = { initialMs: 600_000, maxMs: 600_000 };
    await client.createQueue("failing", { attributes: { retry } });
    await client.createQueue("held");
    const { work, send, sleep } = stageOf(stack, client, "failing", 1);
    await send(6);
    const worker = work("web-1", fail);
    await client.queue("held").send("job");
    await client.queue("held").receive({ visibilityTimeoutMs: 3_600_000 });
    await sleep(5_000);
    worker.kill();
    for (const id of stack.sim.ids) stack.sim.crashAtEffect(id, 1, "power");
    await stack.sleep(1_000);
    await stack.heal();
    expect(await run("doctor")).toMatch(
      /failing: most jobs have failed.*most failures:\n +failing +6 failed earlier/s,
    );
    expect(await run("workers")).toContain("there may be more workers");
    expect(await run("workers")).not.toContain("no workers");
  }));

/** Sends `count` jobs every five seconds until the check. */
async function sendSteadily(
  { send, sleep }: Stage,
  ...args: Parameters<Stage["send"]>
): Promise<void> {
  for (let ms = 0; ms < CHECK_AT_MS; ms += 5_000) await Promise.all([send(...args), sleep(5_000)]);
}

/** Returns a handler that takes half a second, except in the calls with these numbers. */
function withSlowCalls(numbers: readonly number[], slow: Handler): Handler {
  let calls = 0;
  return (app, id) => (numbers.includes(calls++) ? slow(app, id) : app.sleep(500));
}

/** Returns a handler that always throws `error` for the first job that it gets, and finishes all others. */
function failingFirstJob(error: Error): Handler {
  let first: string | undefined;
  return (_, id) => {
    first ??= id;
    if (id === first) throw error;
  };
}

async function restartRepeatedly(
  { work, sleep }: Stage,
  end: (app: AppProcess) => unknown,
): Promise<void> {
  for (let round = 0; round < 9; round++) {
    const app = work("web-1", hang);
    await sleep(2_000);
    await end(app);
    await sleep(18_000);
  }
}

function stageOf(
  stack: StackCluster,
  client: ClusterClient,
  queue: string,
  firstPid: number,
): Stage {
  let [pid, sent] = [firstPid, 0];
  return {
    client,
    queue,
    sleep: (ms) => stack.sleep(ms),
    send: (length, options) =>
      client.queue(queue).sendBatch(
        Array.from({ length }, () => ({
          data: "job",
          ...(queue.endsWith(".fifo") && { groupId: "all", key: `job-${sent++}` }),
          ...options,
        })),
      ),
    work(host, handler) {
      const app = stack.spawn(`${host}:${pid++}`, { hasRenewalThread: true });
      const options = { concurrency: 3, onError: () => undefined };
      app
        .client()
        .queue(queue)
        .work(async ({ id }) => void (await handler(app, id)), options);
      return app;
    },
  };
}

/** Returns a function that runs a command. The nodes' addresses are hidden, so that `doctor` opens no real socket. */
function commandLineOf(stack: StackCluster): (...args: string[]) => Promise<string> {
  const operator = stack.spawn("operator");
  const connect = (): ClusterClient => {
    const client = operator.client();
    const readStatus = client.clusterStatus.bind(client);
    client.clusterStatus = async () => {
      const status = await readStatus();
      return { ...status, nodes: status.nodes.map((node) => ({ ...node, clientUrl: "" })) };
    };
    return client;
  };
  return async (...args) => {
    const { out, err } = await runCommand(args, { connect });
    return out || err;
  };
}
