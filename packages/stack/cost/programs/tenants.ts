/** The programs whose message groups are tenants. Tenants take turns, so jobs do not leave in the order of the log. */
import { assert } from "@kqueuey/base";
import { queueUrl } from "../../src/workload/aws-ports.ts";
import { CLUSTER, MIB } from "../cluster.ts";
import type { Application, NewJob } from "./application.ts";
import type { Program } from "./measure-program.ts";

const SQS_JOB_MS = 100;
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

/** The failed jobs stay in flight and make their tenant noisy, so its healthy jobs wait behind the newer backlog. */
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
      await consumer.sleep(SQS_JOB_MS);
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
