/** The programs whose message groups are tenants. Tenants take turns, so jobs do not leave in the order of the log. */
import { assert } from "@kqueuey/base";
import { batchHandler } from "@kqueuey/client";
import { queueUrl } from "../../src/workload/aws-ports.ts";
import { CLUSTER, MIB } from "../cluster.ts";
import { type Application, type Handler, type NewJob, workFor } from "./application.ts";
import type { Program } from "./measure-program.ts";

const JOB_MS = 100;
const SQS_BACKOFF_SECONDS = 900;

/** Draining a backlog must not raise the memory use so far that sends are refused. */
export const TENANTS_IN_MEMORY: Program = {
  description:
    "a worker drains 200 tenants whose 100,000 jobs fill two thirds of the memory budget",
  cluster: { nodes: 1, memoryBytes: 5.5 * MIB },
  run: (app) => drainTenants(app, { tenants: 200, jobsPerTenant: 500 }),
};

/** The backlog is much larger than the node's caches, so its bodies come from the disk. */
export const TENANTS_ON_DISK: Program = {
  description: "a worker drains 1,000 tenants whose 20,000 jobs of 1,000 bytes are on disk",
  cluster: { nodes: 1, sizes: { ...CLUSTER.sizes, cacheBytesMax: MIB } },
  run: (app) => drainTenants(app, { tenants: 1_000, jobsPerTenant: 20, bodyBytes: 1_000 }),
};

/** The failed jobs stay in flight and make their tenant wait, but not for the whole of the newer backlog. */
export const FAILING_TENANT: Program = {
  description:
    "an SQS consumer backs off from five failing jobs of one tenant, beside another's backlog",
  async run(app) {
    await app.createQueue("jobs");
    await app.sendBatch("jobs", 5, { kind: "failing", groupId: "small" });
    await app.sendBatch("jobs", 3, { kind: "healthy", groupId: "small" });
    await app.sendBatch("jobs", 200, { kind: "bulk", groupId: "large" });
    // A consumer that fails causes an unhandled rejection, which fails the run.
    void consumeThroughSqs(app, "jobs");
  },
};

/** The failed jobs must not hold back the other jobs without a group, whose senders have nothing to do with them. */
export const FAILING_UNGROUPED: Program = {
  description:
    "an SQS consumer backs off from 30 failing jobs without a group, beside a tenant's backlog",
  cluster: { nodes: 1 },
  async run(app) {
    await app.createQueue("jobs");
    await app.sendBatch("jobs", 30, { kind: "failing" });
    await app.sendBatch("jobs", 3, { kind: "healthy" });
    await app.sendBatch("jobs", 60, { kind: "bulk", groupId: "large" });
    void consumeThroughSqs(app, "jobs");
  },
};

/** With equal turns, the slow jobs would occupy every handler until their backlogs end after four minutes. */
export const SLOW_TENANTS: Program = {
  description: "a worker runs a tenant's jobs beside the backlogs of two that are 100 times slower",
  cluster: { nodes: 1 },
  async run(app) {
    await app.createQueue("jobs");
    for (const groupId of ["slow", "sluggish"])
      await app.sendBatch("jobs", 120, { kind: "bulk", groupId });
    await app.sendBatch("jobs", 100, { groupId: "fast" });
    app.startWorker("jobs", workByKind({ healthyMs: JOB_MS, bulkMs: 100 * JOB_MS }));
  },
};

/** The slow jobs must leave about half of the handlers to the others. */
export const SLOW_BESIDE_UNGROUPED: Program = {
  description: "a worker runs jobs without a group beside a tenant whose jobs are 100 times slower",
  cluster: { nodes: 1 },
  async run(app) {
    await app.createQueue("jobs");
    await app.sendBatch("jobs", 60, { kind: "bulk", groupId: "slow" });
    await app.sendBatch("jobs", 600, {});
    app.startWorker("jobs", workByKind({ healthyMs: JOB_MS, bulkMs: 100 * JOB_MS }));
  },
};

/** Both tenants hold hundreds of leases, so both have long waits. */
export const WIDE_WORKER: Program = {
  description: "a worker with 1,000 handlers runs a tenant's jobs beside a slower tenant's backlog",
  cluster: { nodes: 1 },
  async run(app) {
    await app.createQueue("jobs");
    await app.sendBatch("jobs", 2_000, { kind: "bulk", groupId: "slow" });
    await app.sendBatch("jobs", 1_500, { groupId: "fast" });
    app.startWorker("jobs", workByKind({ healthyMs: 1_000, bulkMs: 10_000 }), {
      concurrency: 1_000,
    });
  },
};

/** One receive gives a tenant many leases, which must not make it wait for the jobs without a group. */
export const BATCHED_TENANTS: Program = {
  description: "a batch handler runs a tenant's jobs beside an older backlog without groups",
  cluster: { nodes: 1 },
  async run(app) {
    await app.createQueue("jobs");
    await app.sendBatch("jobs", 1_500, { kind: "bulk" });
    await app.sendBatch("jobs", 300, { groupId: "small" });
    const worker = app.stack.spawn("worker");
    const handler = batchHandler(
      async (messages) => {
        const jobs = messages.map(({ text }) => app.jobs.start(text));
        await worker.sleep(1_000);
        for (const job of jobs) job.finish();
      },
      { maxMessages: 100 },
    );
    worker.client().queue("jobs").work(handler, { concurrency: 1 });
  },
};

/** The tenant's new jobs must wait neither for those leases to expire nor for the other tenant's backlog. */
export const ABANDONED_LEASES: Program = {
  description:
    "a worker has died with 1,000 leases of a tenant, which sends more jobs behind another's backlog",
  cluster: { nodes: 1 },
  async run(app) {
    await app.createQueue("jobs");
    await app.sendBatch("jobs", 1_000, { kind: "bulk", groupId: "unlucky" });
    const leased = await app.client.queue("jobs").receive({ maxMessages: 1_000 });
    assert(leased.length === 1_000, `the receive returned only ${leased.length} messages`);
    await app.sendBatch("jobs", 1_500, { kind: "bulk", groupId: "large" });
    await app.sendBatch("jobs", 10, { groupId: "unlucky" });
    app.startWorker("jobs", workFor(JOB_MS));
  },
};

function workByKind({ healthyMs, bulkMs }: { healthyMs: number; bulkMs: number }): Handler {
  return (delivery) => workFor(delivery.job.kind === "bulk" ? bulkMs : healthyMs)(delivery);
}

interface Backlog extends Pick<NewJob, "bodyBytes"> {
  readonly tenants: number;
  readonly jobsPerTenant: number;
}

/** Each tenant sends one batch. While a worker drains them, a further tenant keeps sending healthy jobs. */
async function drainTenants(
  app: Application,
  { tenants, jobsPerTenant, ...job }: Backlog,
): Promise<void> {
  await app.createQueue("jobs");
  for (let tenant = 0; tenant < tenants; tenant++)
    await app.sendBatch("jobs", jobsPerTenant, { kind: "bulk", groupId: `t${tenant}`, ...job });
  app.startWorker("jobs", (delivery) => delivery.job.finish());
  await app.repeat({ everyMs: 50, forMs: 5_000 }, () => app.send("jobs", { groupId: "new" }));
}

/** Handles one message at a time, and backs off from a failed one by extending its visibility timeout. */
async function consumeThroughSqs(app: Application, queue: string): Promise<never> {
  const consumer = app.stack.spawn("consumer");
  const call = async (action: string, input: object): Promise<string> => {
    const { status, body } = await consumer.sqs(action, { QueueUrl: queueUrl(queue), ...input });
    assert(status === 200, `${action} failed with status ${status}: ${body}`);
    return body;
  };
  for (;;) {
    const { Messages = [] }: { Messages?: { Body: string; ReceiptHandle: string }[] } = JSON.parse(
      await call("ReceiveMessage", { WaitTimeSeconds: 20 }),
    );
    for (const { Body, ReceiptHandle } of Messages) {
      const job = app.jobs.start(Body);
      await consumer.sleep(JOB_MS);
      if (job.kind === "failing") {
        const backoff = { ReceiptHandle, VisibilityTimeout: SQS_BACKOFF_SECONDS };
        await call("ChangeMessageVisibility", backoff);
      } else {
        job.finish();
        await call("DeleteMessage", { ReceiptHandle });
      }
    }
  }
}
