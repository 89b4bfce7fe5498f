/** The programs in which jobs fail or workers die. The healthy jobs beside them should hardly notice. */
import { assert } from "@kqueuey/base";
import { workFor } from "./application.ts";
import type { Program } from "./measure-program.ts";

const MINUTE_MS = 60_000;
/** An error that quotes the response of an HTTP API is about this long. */
const API_ERROR = "Request failed with status 422: the customer does not exist. ".repeat(5);

/** The retries of the failing jobs compete with the healthy jobs for the worker's handlers. */
export const FAILING_JOBS: Program = {
  description: "500 jobs keep failing for a minute, beside ten healthy jobs per second",
  cluster: { nodes: 1 },
  async run(app) {
    await app.createQueue("jobs");
    app.startWorker("jobs", workFor(100));
    await app.sendBatch("jobs", 500, { kind: "failing" });
    await app.repeat({ everyMs: 100, forMs: MINUTE_MS }, () => app.send("jobs"));
  },
};

/** A job records only its last ten failures, so the default of 25 attempts would need no more memory. */
export const DEAD_LETTERS: Program = {
  description: "1,000 jobs fail ten times with a long error, and become dead letters",
  cluster: { nodes: 1 },
  async run(app) {
    const failing = 1_000;
    const retry = { initialMs: 1_000, factor: 1, jitterPercent: 0 };
    await app.createQueue("jobs", { attempts: 10, retry });
    app.startWorker("jobs", workFor(1, API_ERROR));
    await app.sendBatch("jobs", failing, { kind: "failing" });
    await app.repeat({ everyMs: 500, forMs: 15_000 }, () => app.send("jobs"));
    const areAllDead = async () => (await app.countDeadLetters("jobs")) === failing;
    assert(await app.stack.until(areAllDead), "all failing jobs must become dead letters");
  },
};

/** The longest wait is that of the jobs which the killed process held. */
export const KILLED_WORKER: Program = {
  description: "one of two busy workers is killed, and its supervisor restarts it",
  async run(app) {
    await app.createQueue("jobs");
    const work = workFor(1_000);
    let started = 0;
    for (let workers = 0; workers < 2; workers++) {
      app.startWorker("jobs", (delivery) => {
        started += 1;
        if (started === 50) delivery.worker.kill();
        return work(delivery);
      });
    }
    await app.repeat({ everyMs: 100, forMs: 15_000 }, () => app.send("jobs"));
    assert(app.restarts > 0, "a worker must be killed");
  },
};

/** The process gets no chance to report its end, as when the kernel kills it for its memory use. */
export const POISON_JOB: Program = {
  description: "a job kills every worker that runs it, beside five minutes of healthy jobs",
  cluster: { nodes: 1 },
  async run(app) {
    await app.createQueue("jobs");
    const work = workFor(5_000);
    app.startWorker("jobs", async (delivery) => {
      if (delivery.job.kind !== "failing") return await work(delivery);
      await delivery.worker.sleep(100);
      delivery.worker.kill();
      // This sleep never ends, so the dead process does not acknowledge the job.
      await delivery.worker.sleep(1);
    });
    await app.send("jobs", { kind: "failing" });
    await app.repeat({ everyMs: 1_000, forMs: 5 * MINUTE_MS }, () => app.send("jobs"));
    assert(app.restarts > 1, "the job must kill several workers");
  },
};
