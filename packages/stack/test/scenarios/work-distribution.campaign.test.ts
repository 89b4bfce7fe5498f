/** Tests how jobs are divided among workers and among their polls. */
import { HEALTHY_NETWORK } from "@kqueuey/sim";
import { expect, test } from "vitest";
import { runScenario, type Scenario } from "./scenario.ts";

const ROUNDS = 40;
const network = { ...HEALTHY_NETWORK, delayMs: { from: 10, to: 10 } };

function range(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index);
}

test("two workers keep sharing single jobs after one of them has got a pair", () =>
  runScenario(async ({ app, stack }) => {
    const producer = app.client();
    await producer.createQueue("jobs");
    const counts = range(2).map(() => ({ jobs: 0 }));
    for (const count of counts) {
      const handle = (): void => {
        count.jobs += 1;
      };
      app.client().queue("jobs").work(handle, { concurrency: 10 });
    }
    await stack.sleep(100);
    // Single jobs make a worker open spare polls, and a pair makes it return to one poll.
    for (const round of range(200)) {
      await producer.queue("jobs").sendBatch(round === 20 ? ["a", "b"] : ["a"]);
      await stack.sleep(10);
    }
    expect(Math.min(...counts.map(({ jobs }) => jobs))).toBeGreaterThan(90);
  }));

test.each([
  { partitions: 1, afterMs: 300 },
  { partitions: 1, afterMs: 1_500 },
  { partitions: 3, afterMs: 300 },
  { partitions: 3, afterMs: 1_500 },
])(
  "idle workers share a burst that arrives just after their polls ($partitions partitions, after $afterMs ms)",
  ({ partitions, afterMs }) =>
    runScenario(async ({ app, stack }) => {
      const producer = app.client();
      await producer.createQueue("jobs", { attributes: { partitions } });
      const reached: number[] = [];
      for (const worker of range(10)) {
        const handle = async (): Promise<void> => {
          reached.push(worker);
          await app.sleep(1_000);
        };
        app.client().queue("jobs").work(handle, { concurrency: 10 });
      }
      await stack.sleep(afterMs);
      await producer.queue("jobs").sendBatch(range(10).map(String));
      await stack.until(() => reached.length === 10);
      expect(new Set(reached).size).toBeGreaterThanOrEqual(8);
    }),
);

/** Sends each queue a job every 10 ms through the workers' own client, and returns the receives per job. */
async function receivesPerJob(queueCount: number): Promise<number> {
  let [receives, jobs] = [0, 0];
  const onCall = (operation: string) => () => {
    if (operation === "receive") receives += 1;
  };
  const script = async ({ app, stack }: Scenario): Promise<void> => {
    const client = app.client();
    const names = range(queueCount).map((index) => `jobs-${index}`);
    await Promise.all(names.map((name) => client.createQueue(name)));
    const handle = (): void => {
      jobs += 1;
    };
    for (const name of names) client.queue(name).work(handle, { concurrency: 50 });
    const sends: Promise<unknown>[] = [];
    for (const _ of range(ROUNDS)) {
      sends.push(...names.map((name) => client.queue(name).send("x")));
      await stack.sleep(10);
    }
    await Promise.all(sends);
    await stack.until(() => jobs === ROUNDS * queueCount);
  };
  await runScenario(script, { network, onCall });
  return receives / jobs;
}

test("the jobs of a saturated client share their receives more than those of a busy one", async () => {
  expect(await receivesPerJob(80)).toBeLessThan(0.75 * (await receivesPerJob(10)));
});
