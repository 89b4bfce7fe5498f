/** The scenarios for the order, the failures, the limits and the management of jobs. */
import { QueueEvents } from "bullmq";
import { expect, onTestFinished } from "vitest";
import { until } from "../../harness/until.ts";
import type { JobSystem } from "./job-system.ts";
import {
  duringFirstJob,
  fail,
  HOUR_MS,
  type ScenarioTable,
  settle,
  waitForRuns,
} from "./scenario.ts";

const DELAYED = { bullmq: { delay: HOUR_MS }, kqueuey: { delayMs: HOUR_MS } };
/** Without `strictPriority`, an older job would start before the last of these. */
const URGENT = Array.from({ length: 12 }, (_, index) => `urgent ${index}`);

/** The scenarios for the rows that are not about deduplication or flows. */
export const JOB_SCENARIOS: ScenarioTable = {
  '`queue.add("charge", data)`': [
    {
      title: "each added job runs once, even if it equals another",
      runs: ["charge", "refund", "charge"],
      async run(system) {
        for (const name of ["charge", "refund", "charge"]) await system.add(name);
        system.work();
        await settle(system);
      },
    },
  ],
  "`delay`, `priority`": [
    {
      title: "jobs run by priority, and a delayed job waits",
      attributes: { strictPriority: true },
      runs: [...URGENT, "normal", "low"],
      async run(system) {
        await system.add("delayed", DELAYED);
        await system.add("low", { bullmq: { priority: 3 }, kqueuey: { priority: "low" } });
        await system.add("normal", { bullmq: { priority: 2 } });
        for (const name of URGENT)
          await system.add(name, { bullmq: { priority: 1 }, kqueuey: { priority: "high" } });
        system.work();
        await settle(system, { delayed: 1 });
      },
    },
  ],
  "`attempts`, `backoff`": [
    {
      title: "the attempts include the first run",
      attributes: { attempts: 3, retry: { initialMs: 20 } },
      runs: ["bad", "bad", "bad"],
      async run(system) {
        await system.add("bad", {
          bullmq: { attempts: 3, backoff: { type: "exponential", delay: 20 } },
        });
        system.work(fail);
        await settle(system, { failed: 1 });
      },
    },
  ],
  "`UnrecoverableError`, `DelayedError`": [
    {
      title: "a postponement uses no attempt, and a permanent failure skips the remaining ones",
      attributes: { attempts: 2 },
      runs: ["job", "job", "job", "job"],
      async run(system) {
        await system.add("job", { bullmq: { attempts: 2 } });
        system.work((job) => (job.run < 4 ? job.postpone() : job.failPermanently()));
        await settle(system, { failed: 1 });
      },
    },
  ],
  "stalled jobs, `lockDuration`": [
    {
      title: "a stalled job runs again if it has another attempt",
      attributes: { attempts: 2 },
      worker: { bullmq: { stalledInterval: 200 } },
      runs: ["job", "job"],
      run: (system) => stall(system, 2),
    },
    {
      title: "a job that stalls in its last attempt runs again only in BullMQ",
      worker: { bullmq: { stalledInterval: 200 } },
      runs: ["job", "job"],
      difference: { runs: ["job"], documentedAs: "an expired lease uses an attempt" },
      run: (system) => stall(system, 1),
    },
  ],
  '`worker.on("failed")`': [
    {
      title: "the worker reports each failed attempt with its job, but no postponement",
      attributes: { attempts: 2 },
      runs: ["bad", "bad", "bad"],
      async run(system) {
        await system.add("bad", { bullmq: { attempts: 2 } });
        system.work((job) => (job.run === 1 ? job.postpone() : fail()));
        await settle(system, { failed: 1 });
        await expect.poll(() => system.failures).toEqual(Array(2).fill("bad: Error: offline"));
      },
    },
  ],
  "`attempts` per job, `drain(true)`, `getJobCounts()`": [
    {
      title: "each job has its own number of attempts, which defaults to one",
      attributes: { attempts: 5 },
      hasAttemptsPerJob: true,
      runs: ["three", "three", "three", "postponed", "postponed"],
      async run(system) {
        system.work((job) => (job.name === "postponed" && job.run === 1 ? job.postpone() : fail()));
        await system.add("three", {
          bullmq: { attempts: 3 },
          kqueuey: { attributes: { attempts: "3" } },
        });
        await settle(system, { failed: 1 });
        await system.add("postponed");
        await settle(system, { failed: 2 });
      },
    },
    {
      title: "draining removes several pages of waiting jobs, and keeps the running job",
      runs: ["running"],
      async run(system) {
        await system.add("running");
        await duringFirstJob(system, async () => {
          await Promise.all(Array.from({ length: 250 }, () => system.add("waiting")));
          await system.add("delayed", DELAYED);
          await system.either({
            bullmq: (queue) => queue.drain(true),
            kqueuey: ({ name }, client, { drain }) => drain(client, name),
          });
          await settle(system, { active: 1 });
        });
      },
    },
    {
      title: "jobs are counted by their state",
      runs: ["job"],
      async run(system) {
        for (const options of [{}, {}, {}, {}, DELAYED, DELAYED]) await system.add("job", options);
        await system.abandonNext(HOUR_MS);
        expect(await system.counts()).toEqual({ waiting: 3, active: 1, delayed: 2, failed: 0 });
      },
    },
  ],
  "`getCompleted()`": [
    {
      title: "a completed job is listed, and a failed job is not listed as completed",
      attributes: { historyMs: HOUR_MS },
      runs: ["good", "bad"],
      async run(system) {
        for (const name of ["good", "bad"]) await system.add(name);
        system.work(({ name }) => name === "bad" && fail());
        await settle(system);
        const completed = await system.either<unknown>({
          bullmq: async (queue) => (await queue.getCompleted()).map(({ name }) => name),
          async kqueuey({ name }, client) {
            const { messages } = await client.peekMessages(name, { state: "finished" });
            return messages
              .filter(({ finished }) => finished?.outcome === "done")
              .map(({ text }) => text);
          },
        });
        expect(completed).toEqual(["good"]);
      },
    },
  ],
  "`limiter`, global concurrency, groups": [
    {
      title: "a rate limit holds back the third job",
      attributes: { limit: { rate: { count: 2, perMs: HOUR_MS, burst: 2 } } },
      worker: { bullmq: { limiter: { max: 2, duration: HOUR_MS } } },
      runs: ["first", "second"],
      run: startThree,
    },
    // Only the commercial edition of BullMQ has groups, so one group is compared with a whole queue.
    ...["limit", "groupLimit"].map((limit) => ({
      title: `the concurrency in ${limit} holds back the third job`,
      attributes: { [limit]: { inFlight: 2 } },
      runs: ["first", "second"],
      async run(system: JobSystem) {
        await system.either<unknown>({
          bullmq: (queue) => queue.setGlobalConcurrency(2),
          kqueuey: async () => undefined,
        });
        await startThree(system);
      },
    })),
  ],
  "`job.remove()`, `job.changeDelay()`, `job.retry()`": [
    {
      title: "a removed job never runs, and a rescheduled job runs at its new time",
      runs: ["rescheduled"],
      async run(system) {
        const removed = await system.add("removed");
        const rescheduled = await system.add("rescheduled", DELAYED);
        await system.either({
          async bullmq(queue) {
            await (await queue.getJob(removed))?.remove();
            await (await queue.getJob(rescheduled))?.changeDelay(10);
          },
          async kqueuey(queue) {
            await queue.cancel(removed);
            await queue.reschedule(rescheduled, { delayMs: 10 });
          },
        });
        system.work();
        await settle(system);
      },
    },
    {
      title: "a manual retry gives one more attempt in BullMQ, and all attempts in KQueuey",
      attributes: { attempts: 2 },
      runs: ["bad", "bad", "bad"],
      difference: { runs: ["bad", "bad", "bad", "bad"], documentedAs: "resets the attempts" },
      async run(system) {
        const id = await system.add("bad", { bullmq: { attempts: 2 } });
        system.work(fail);
        await settle(system, { failed: 1 });
        await system.either<unknown>({
          bullmq: async (queue) => (await queue.getJob(id))?.retry(),
          kqueuey: (queue) => queue.redrive(id),
        });
        await waitForRuns(system, 3);
        await settle(system, { failed: 1 });
      },
    },
  ],
  "`upsertJobScheduler`": [
    {
      title: "a schedule repeats its job, and builds no backlog while there is no worker",
      runs: ["tick", "tick"],
      async run(system) {
        const cron = "* * * * * *";
        const upsert = () =>
          system.either<unknown>({
            bullmq: (queue) => queue.upsertJobScheduler("tick", { pattern: cron }),
            kqueuey: (queue) =>
              queue.putSchedule("tick", { cron, message: "tick", overlap: "skip" }),
          });
        await upsert();
        await upsert();
        const thirdRunMs = Date.now() + 3_000;
        await until(() => Date.now() > thirdRunMs, { what: "three runs to become due" });
        const { waiting = 0, delayed = 0 } = await system.counts();
        expect(waiting + delayed).toBeLessThanOrEqual(1);
        // The second run occupies the worker until the test ends, so that no third one starts.
        let hasEnded = false;
        system.work(({ run }) => until(() => run === 1 || hasEnded, { what: "the test to end" }));
        onTestFinished(() => {
          hasEnded = true;
        });
        await waitForRuns(system, 2);
      },
    },
  ],
  "`job.waitUntilFinished()`, `job.updateProgress()`": [
    {
      title: "a caller gets the result of a job, or an error if the job fails",
      runs: ["good", "bad"],
      async run(system) {
        system.work(({ name }) => (name === "good" ? { pages: 3 } : fail()));
        const call = (name: string) =>
          system.either<unknown>({
            async bullmq(queue) {
              const events = new QueueEvents(queue.name, {
                connection: queue.opts.connection,
                lastEventId: "0",
              });
              onTestFinished(() => events.close());
              return (await queue.add(name, {})).waitUntilFinished(events);
            },
            kqueuey: async (queue) => (await queue.call(name)).data,
          });
        expect(await call("good")).toEqual({ pages: 3 });
        await expect(call("bad")).rejects.toThrow("offline");
      },
    },
    {
      title: "the sender reads the progress of a running job",
      runs: ["job"],
      async run(system) {
        const id = await system.add("job", { kqueuey: { keepResultMs: HOUR_MS } });
        const progress = () =>
          system.either<unknown>({
            bullmq: async (queue) => (await queue.getJob(id))?.progress,
            kqueuey: async (queue) => (await queue.result(id)).progress,
          });
        await duringFirstJob(system, async () => await expect.poll(progress).toBe("started"));
      },
    },
  ],
};

async function stall(system: JobSystem, attempts: number): Promise<void> {
  await system.add("job", { bullmq: { attempts } });
  await system.abandonNext(1_000);
  system.work();
  await settle(system);
}

async function startThree(system: JobSystem): Promise<void> {
  for (const name of ["first", "second", "third"]) {
    await system.add(name, { kqueuey: { groupId: "customer" } });
    await system.abandonNext(HOUR_MS);
  }
}
