/** A property test of batch workers with random limits and bad messages, on a cluster that loses and delays frames. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { type BatchHandler, batchHandler } from "../../index.ts";
import { startTestCluster } from "../../testing/index.ts";

const GOOD = ["succeed", "setResult"] as const;
const BAD = ["throw", "fail", "retryAlone"] as const;

interface Job {
  readonly index: number;
  readonly groupId: string;
  readonly action: (typeof GOOD)[number] | (typeof BAD)[number];
}

const scenarios = fc.record({
  jobs: fc
    .array(
      fc.record({
        groupId: fc.constantFrom("a", "b", "c"),
        action: fc.constantFrom(...GOOD, ...GOOD, ...GOOD, ...BAD),
      }),
      { minLength: 10, maxLength: 30 },
    )
    .map((jobs) => jobs.map((job, index): Job => ({ index, ...job }))),
  attempts: fc.integer({ min: 1, max: 3 }),
  concurrency: fc.integer({ min: 1, max: 3 }),
  limits: fc.record({
    maxMessages: fc.integer({ min: 2, max: 20 }),
    maxWaitMs: fc.constantFrom(0, 50),
    maxBytes: fc.constantFrom(200, 10_000),
  }),
});

function isBad({ action }: Job): boolean {
  return BAD.some((bad) => bad === action);
}

/** Commits the good jobs of each call that returns. In a FIFO queue, it skips the rest of a group after a failure. */
function transaction(committed: Job[], isFifo: boolean): BatchHandler<Job> {
  return (messages, batch) => {
    const failedGroups = new Set<string>();
    const done: Job[] = [];
    for (const message of messages) {
      const { action, groupId } = message.data;
      if (isFifo && failedGroups.has(groupId)) continue;
      if (action === "throw") throw new Error("bad");
      if (action !== "succeed") batch[action](message, action);
      if (isBad(message.data)) failedGroups.add(groupId);
      else done.push(message.data);
    }
    committed.push(...done);
  };
}

test.each(["standard", "FIFO"])(
  "in a %s queue, each good job commits once, and only bad jobs use attempts",
  async (kind) => {
    await using kq = await startTestCluster({
      faults: { seed: 1, deadLeaders: 0, lateFrames: 20 },
    });
    const client = kq.client();
    const isFifo = kind === "FIFO";
    const ordered = (jobs: Job[]) =>
      jobs.sort((a, b) => (isFifo ? a.groupId.localeCompare(b.groupId) : a.index - b.index));
    let runs = 0;
    const property = fc.asyncProperty(
      scenarios,
      async ({ jobs, attempts, concurrency, limits }) => {
        const queue = client.queue<Job>(`jobs-${runs++}${isFifo ? ".fifo" : ""}`);
        await client.createQueue(queue.name, { attributes: { attempts } });
        await queue.sendBatch(
          jobs.map((data) => ({
            data,
            groupId: data.groupId,
            key: `${data.index}`,
            keepResultMs: 1_000,
          })),
        );
        const committed: Job[] = [];
        const violations: string[] = [];
        const handler = batchHandler<Job>((messages, batch) => {
          const bytes = messages.reduce((sum, { body }) => sum + body.length, 0);
          if (messages.length > limits.maxMessages || bytes > limits.maxBytes)
            violations.push("a batch is too large");
          if (messages.some(({ data, attempt }) => attempt > 1 && !isBad(data)))
            violations.push("a good job used an attempt");
          return transaction(committed, isFifo)(messages, batch);
        }, limits);
        const worker = queue.work(handler, {
          concurrency,
          retryDelayMs: () => 0,
          onError: () => undefined,
        });
        const good = jobs.filter((job) => !isBad(job));
        const failures = attempts * (jobs.length - good.length);
        await kq.until(
          () => worker.stats().completed + worker.stats().failed >= good.length + failures,
          "1m",
        );
        await worker.stop();
        expect([violations, ordered(committed)]).toEqual([[], ordered(good)]);
        expect(worker.stats()).toEqual({
          running: 0,
          waiting: 0,
          completed: good.length,
          failed: failures,
          lost: 0,
        });
      },
    );
    // The runs share a cluster, so a shrunk scenario would meet other faults.
    await fc.assert(property, { numRuns: 10, endOnFailure: true });
  },
);
