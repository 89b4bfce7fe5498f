/** Tests what repeated shutdowns and a closing client do to jobs. */
import type { WorkerHandle } from "@kqueuey/client";
import { expect, test } from "vitest";
import type { AppProcess } from "../../src/cluster/app-process.ts";
import { simulate } from "../../src/cluster/stack-cluster.ts";

const JOBS = ["a", "b", "c", "d"];
const LEASE_MS = 10_000;

test.each(["close", "exit", "linger"] as const)(
  "jobs that outlast two graceful shutdowns wait for their leases, and then run together (%s)",
  (ending) =>
    simulate({}, async (stack) => {
      const operator = stack.spawn("operator").client();
      const attributes = { attempts: 3, visibilityTimeoutMs: LEASE_MS };
      await operator.createQueue("videos", { attributes });
      await operator.queue("videos").sendBatch(JOBS);
      for (const attempt of [1, 2, 3]) {
        const app = stack.spawn(`worker-${attempt}`, { hasRenewalThread: true });
        const client = app.client();
        const running: number[] = [];
        const worker = client
          .queue("videos")
          .work(({ receiveCount }) => new Promise(() => running.push(receiveCount)), {
            stopTimeoutMs: 1_000,
          });
        // No handler ever ends, so suspects would never get their turns.
        await stack.until(() => running.length === JOBS.length);
        expect(running).toEqual(JOBS.map(() => attempt));
        await worker.stop();
        if (ending === "close") await client.close().then(() => app.kill());
        else if (ending === "exit") await app.exit("success");
        expect(await operator.describeQueue("videos")).toMatchObject({ available: 0 });
      }
    }),
);

test("a job whose error makes the application stop its worker is dead-lettered after its attempts", () =>
  simulate({}, async (stack) => {
    const operator = stack.spawn("operator").client();
    await operator.createQueue("imports", { attributes: { attempts: 3 } });
    await operator.queue("imports").send("missing.csv");
    const attempts: number[] = [];
    const start = (app: AppProcess): void => {
      const handler = ({ receiveCount }: { receiveCount: number }): Promise<void> => {
        attempts.push(receiveCount);
        app.raiseError();
        void worker
          .stop()
          .then(() => app.exit("failure"))
          .then(() => start(stack.spawn("worker", { hasRenewalThread: true })));
        return new Promise(() => undefined);
      };
      const queue = app.client().queue("imports");
      const worker: WorkerHandle = queue.work(handler, { stopTimeoutMs: 2_000 });
    };
    start(stack.spawn("worker", { hasRenewalThread: true }));
    await stack.until(() => attempts.length > 3, 120_000);
    expect(attempts).toEqual([1, 2, 3]);
    expect(await operator.describeQueue("imports.dead")).toMatchObject({ available: 1 });
  }));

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
