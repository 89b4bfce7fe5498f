/** Tests what repeated shutdowns and a closing client do to jobs. */
import type { WorkerHandle } from "@kqueuey/client";
import { expect, test } from "vitest";
import type { AppProcess } from "../../src/cluster/app-process.ts";
import { simulate } from "../../src/cluster/stack-cluster.ts";

const JOBS = ["a", "b", "c", "d"];
const LEASE_MS = 10_000;

test.each(["close", "exit", "linger"] as const)(
  "jobs that outlast three shutdowns wait for their leases, and use no attempt (%s)",
  (ending) =>
    simulate({}, async (stack) => {
      const operator = stack.spawn("operator").client();
      const attributes = { attempts: 3, visibilityTimeoutMs: LEASE_MS };
      await operator.createQueue("videos", { attributes });
      await operator.queue("videos").sendBatch(JOBS);
      for (const deployment of [1, 2, 3, 4]) {
        const app = stack.spawn(`worker-${deployment}`, { hasRenewalThread: true });
        const client = app.client();
        const running: number[] = [];
        const worker = client
          .queue("videos")
          .work(({ attempt }) => new Promise(() => running.push(attempt)), {
            stopTimeoutMs: 1_000,
          });
        // No handler ever ends, so suspects would never get their turns.
        await stack.until(() => running.length === JOBS.length);
        expect(running).toEqual(JOBS.map(() => 1));
        await worker.stop();
        if (ending === "close") await client.close().then(() => app.kill());
        else if (ending === "exit") await app.exit();
        await stack.sleep(LEASE_MS / 2);
        expect(await operator.describeQueue("videos")).toMatchObject({ inFlight: JOBS.length });
      }
    }),
);

test.each([
  ["stops its worker and exits", 35, (worker, app) => worker.stop().then(() => app.exit())],
  [
    "stops its worker and exits at once",
    35,
    (worker, app) => Promise.race([worker.stop(), app.exit()]),
  ],
  ["exits", 25, (_, app) => app.exit()],
  ["is killed", 25, async (_, app) => app.kill()],
] satisfies [string, number, (worker: WorkerHandle, app: AppProcess) => Promise<void>][])(
  "a job whose process always %s is a dead letter after %i runs with 25 attempts",
  (_, runs, end) =>
    simulate({ nodes: 1 }, async (stack) => {
      const operator = stack.spawn("operator").client();
      const attributes = { attempts: 25, retry: { initialMs: 100, maxMs: 100 } };
      await operator.createQueue("imports", { attributes });
      await operator.queue("imports").send("missing.csv");
      const attempts: number[] = [];
      const start = (): void => {
        const app = stack.spawn(`worker-${attempts.length}`, { hasRenewalThread: true });
        const handler = ({ attempt }: { attempt: number }): Promise<void> => {
          attempts.push(attempt);
          app.after(100, () => void end(worker, app).then(start));
          return new Promise(() => undefined);
        };
        const options = { stopTimeoutMs: 500, visibilityTimeoutMs: 2_000 };
        const worker: WorkerHandle = app.client().queue("imports").work(handler, options);
      };
      start();
      await stack.until(() => attempts.length > runs, 120_000);
      const counted = Array.from({ length: 25 }, (_, at) => at + 1);
      expect(attempts).toEqual([...Array(runs - 25).fill(1), ...counted]);
      expect(await operator.describeQueue("imports.dead")).toMatchObject({ available: 1 });
    }),
);

test.each(["returns", "sends a follow-up message", "completes its job"] as const)(
  "a stop during an outage reports one error for the jobs of a handler that %s",
  (ending) =>
    simulate({ nodes: 1 }, async (stack) => {
      const app = stack.spawn("app");
      const client = app.client();
      await client.createQueue("mails");
      const queue = client.queue("mails");
      await queue.sendBatch(JOBS);
      const errors: unknown[] = [];
      const worker = queue.work(
        async (message, job) => {
          await app.sleep(1_000);
          if (ending === "sends a follow-up message") job.send("mails", "next");
          if (ending === "completes its job") await queue.complete(message, { result: 1 });
        },
        { stopTimeoutMs: 2_000, onError: (error) => void errors.push(error) },
      );
      await stack.until(() => worker.stats().running === JOBS.length);
      for (const id of stack.sim.ids) stack.sim.crash(id, "process");
      await worker.stop();
      const details = { unconfirmed: JOBS.length };
      expect(errors).toMatchObject([{ code: "OUTCOME_UNKNOWN", details }]);
      expect(worker.stats()).toMatchObject(details);
      stack.sim.startAll();
    }),
);

test.each(["complete", "complete with a timeout", "tombstone"] as const)(
  "close waits for pending calls of %s",
  (call) =>
    simulate({}, async (stack) => {
      const app = stack.spawn("app");
      const [operator, client] = [app.client(), app.client()];
      for (const name of ["in", "out"]) await operator.createQueue(name);
      await operator.queue("in").sendBatch(Array.from({ length: 100 }, String));
      const queue = client.queue("in");
      const messages = await queue.receive({ maxMessages: 100 });
      const send = [{ queue: "out", message: "next" }];
      const options = call === "complete" ? {} : { timeoutMs: 5_000 };
      const calls = Promise.allSettled(
        call === "tombstone"
          ? [queue.tombstone(messages)]
          : messages.map((message) => queue.complete(message, { send }, options)),
      );
      await client.close();
      expect((await calls).filter(({ status }) => status === "rejected")).toEqual([]);
      expect(await operator.describeQueue("in")).toMatchObject({ available: 0, inFlight: 0 });
    }),
);
