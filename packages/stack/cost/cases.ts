/** The workloads whose cost is counted. Each runs on three nodes, with the default settings of clients and workers. */
import { assert, must } from "@kqueuey/base";
import { batchHandler, type ClusterClient } from "@kqueuey/client";
import type { StackCluster } from "../src/cluster/stack-cluster.ts";
import { queueUrl } from "../src/workload/aws-ports.ts";
import type { Load, Script } from "./load.ts";

/** One workload. A case whose script sends nothing is counted per second, and every other case per job. */
export interface CostCase {
  readonly description: string;
  /** The load that runs before the count starts, so that the clients have connected and found their leaders. */
  readonly warmUp: Script;
  /** The load that is counted. */
  readonly script: Script;
  /** Creates the queues and starts the applications. Their handlers must call `recordJob` for each job. */
  start(stack: StackCluster, recordJob: () => void): Promise<Load>;
}

const FLEET = { producers: 100, workers: 100, queues: 50, handlerMs: 10 };
const PARTITIONED = { clients: 20, partitions: 3 };
const MANY_QUEUES = 200;
const BATCH_MESSAGES = 100;
const CHILDREN = 24;
const SQS_CONSUMERS = 10;
const IDLE_WORKERS = 100;
const RUNNING = { workers: 10, jobsPerWorker: 10, jobMs: 3_600_000 };

const SMALL_JOB = { data: { text: "x".repeat(160) } };
const KIB_JOB = { body: "x".repeat(1_024) };

/** This warm-up uses every producer of the fleet and each of the many queues. */
const WARM_UP: Script = { durationMs: 200, bursts: 4, sendsPerBurst: 50 };
const SHORT_WARM_UP: Script = { durationMs: 200, bursts: 4, sendsPerBurst: 10 };
const ONE_CLIENT: Script = { durationMs: 250, bursts: 10, sendsPerBurst: 50 };
const NO_LOAD: Load = { send: () => Promise.resolve() };

/** All cases by name. */
export const CASES: Readonly<Record<string, CostCase>> = {
  "fleet-low": {
    description: "100 producers and 100 workers on 50 queues, at 10 jobs/s",
    warmUp: WARM_UP,
    script: { durationMs: 6_000, bursts: 60, sendsPerBurst: 1 },
    start: startFleet,
  },
  "fleet-high": {
    description: "the same fleet at 2,000 jobs/s",
    warmUp: WARM_UP,
    script: { durationMs: 250, bursts: 25, sendsPerBurst: 20 },
    start: startFleet,
  },
  partitions: {
    description: "20 producers and 20 workers on one queue with three partitions, at 200 jobs/s",
    // Each client must have called every partition, so that it knows their leaders.
    warmUp: { durationMs: 1_000, bursts: 200, sendsPerBurst: 1 },
    script: { durationMs: 1_000, bursts: 200, sendsPerBurst: 1 },
    start: startPartitionedFleet,
  },
  plain: {
    description: "one client that sends and handles jobs on one queue",
    warmUp: WARM_UP,
    // These jobs are so cheap that the heartbeats would dominate the spread of a shorter period.
    script: { ...ONE_CLIENT, durationMs: 1_000, bursts: 40 },
    start: (stack, recordJob) => startPlainJobs(stack, recordJob, 1),
  },
  results: {
    description: "one client that waits for the result of each job",
    warmUp: SHORT_WARM_UP,
    script: ONE_CLIENT,
    async start(stack, recordJob) {
      await createQueues(stack, 1);
      return startCalls(stack, recordJob);
    },
  },
  "moved-results": {
    description: "the same client on a queue that has moved to another Raft group",
    warmUp: SHORT_WARM_UP,
    script: ONE_CLIENT,
    async start(stack, recordJob) {
      await createMovedQueue(stack);
      return startCalls(stack, recordJob);
    },
  },
  "follow-ups": {
    description: "one client whose jobs each send a follow-up job to a second queue",
    warmUp: SHORT_WARM_UP,
    script: { ...ONE_CLIENT, sendsPerBurst: 25 },
    async start(stack, recordJob) {
      await createQueues(stack, 2);
      const client = connect(stack, "app");
      const [first, second] = [client.queue(queueName(0)), client.queue(queueName(1))];
      first.work((_message, context) => {
        recordJob();
        context.send(second, SMALL_JOB);
      });
      second.work(recordJob);
      return { jobsPerSend: 2, send: () => first.send(SMALL_JOB) };
    },
  },
  "moved-follow-ups": {
    description:
      "one client whose jobs each send a follow-up job to their own queue, which has moved",
    warmUp: SHORT_WARM_UP,
    script: { ...ONE_CLIENT, sendsPerBurst: 25 },
    async start(stack, recordJob) {
      await createMovedQueue(stack);
      const queue = connect(stack, "app").queue(queueName(0));
      queue.work(({ data }, context) => {
        recordJob();
        if (data === "first") context.send(queue, SMALL_JOB);
      });
      return { jobsPerSend: 2, send: () => queue.send({ data: "first" }) };
    },
  },
  "failed-jobs": {
    description: "one client whose jobs fail their only attempt, each with its own reason",
    warmUp: SHORT_WARM_UP,
    script: ONE_CLIENT,
    async start(stack, recordJob) {
      const client = connect(stack, "app");
      await client.ensureQueue(queueName(0), { attributes: { attempts: 1 } });
      const queue = client.queue(queueName(0));
      queue.work(
        ({ id }) => {
          recordJob();
          throw new Error(`the order ${id} does not exist`);
        },
        { onError: () => undefined },
      );
      return { send: () => queue.send(SMALL_JOB) };
    },
  },
  "fan-in": {
    description: "one client whose parents each wait for 24 children in a second queue",
    warmUp: { durationMs: 200, bursts: 4, sendsPerBurst: 1 },
    script: { durationMs: 500, bursts: 20, sendsPerBurst: 1 },
    async start(stack, recordJob) {
      await createQueues(stack, 2);
      const client = connect(stack, "app");
      const [parents, queue] = [client.queue(queueName(0)), client.queue(queueName(1))];
      parents.work(recordJob);
      queue.work(recordJob);
      const children = range(CHILDREN).map(() => ({ queue, ...SMALL_JOB }));
      const parent = { queue: parents, ...SMALL_JOB };
      return {
        jobsPerSend: CHILDREN + 1,
        send: (index) => client.fanOut({ parent: { ...parent, key: `p${index}` }, children }),
      };
    },
  },
  batches: {
    description: "one client that sends and handles batches of 100 jobs of 1 KiB",
    warmUp: { durationMs: 100, bursts: 4, sendsPerBurst: 1 },
    script: { durationMs: 400, bursts: 20, sendsPerBurst: 1 },
    async start(stack, recordJob) {
      await createQueues(stack, 1);
      const queue = connect(stack, "app").queue(queueName(0));
      queue.work(
        batchHandler((messages) => messages.forEach(recordJob), { maxMessages: BATCH_MESSAGES }),
      );
      const batch = range(BATCH_MESSAGES).map(() => KIB_JOB);
      return { jobsPerSend: BATCH_MESSAGES, send: () => queue.sendBatch(batch) };
    },
  },
  "many-queues": {
    description: "one client that sends and handles jobs on 200 queues",
    warmUp: WARM_UP,
    script: ONE_CLIENT,
    start: (stack, recordJob) => startPlainJobs(stack, recordJob, MANY_QUEUES),
  },
  sqs: {
    description: "signed SQS calls that send, receive and delete single messages through all nodes",
    warmUp: SHORT_WARM_UP,
    script: { durationMs: 400, bursts: 20, sendsPerBurst: 10 },
    start: startSqs,
  },
  "idle-workers": {
    description: "100 workers that wait on 50 empty queues",
    warmUp: withoutSends(3_000),
    // Every worker repeats its long poll once in this period.
    script: withoutSends(20_000),
    async start(stack, recordJob) {
      await createQueues(stack, FLEET.queues);
      for (const index of range(IDLE_WORKERS)) {
        connect(stack, `worker ${index}`)
          .queue(queueName(index % FLEET.queues))
          .work(recordJob);
        // Workers that start together would also ping and poll together.
        await stack.sleep(30);
      }
      return NO_LOAD;
    },
  },
  "running-jobs": {
    description: "10 workers that each renew the leases of 10 long jobs",
    warmUp: withoutSends(2_000),
    script: withoutSends(10_000),
    start: startLongJobs,
  },
};

async function startFleet(stack: StackCluster, recordJob: () => void): Promise<Load> {
  await createQueues(stack, FLEET.queues);
  const queueOf = (role: string, index: number) =>
    connect(stack, `${role} ${index}`).queue(queueName(index % FLEET.queues));
  for (const index of range(FLEET.workers)) {
    queueOf("worker", index).work(async () => {
      await stack.sleep(FLEET.handlerMs);
      recordJob();
    });
    await stack.sleep(3);
  }
  const producers = range(FLEET.producers).map((index) => queueOf("producer", index));
  return { send: (index) => inRotation(producers, index).send(SMALL_JOB) };
}

async function startPartitionedFleet(stack: StackCluster, recordJob: () => void): Promise<Load> {
  const { clients, partitions } = PARTITIONED;
  const administrator = stack.spawn("administrator").client();
  await administrator.ensureQueue(queueName(0), { attributes: { partitions } });
  await administrator.close();
  const queuesOf = (role: string) =>
    range(clients).map((index) => connect(stack, `${role} ${index}`).queue(queueName(0)));
  for (const queue of queuesOf("worker")) queue.work(recordJob);
  const producers = queuesOf("producer");
  return { send: (index) => inRotation(producers, index).send(SMALL_JOB) };
}

async function startPlainJobs(
  stack: StackCluster,
  recordJob: () => void,
  queueCount: number,
): Promise<Load> {
  await createQueues(stack, queueCount);
  const client = connect(stack, "app");
  const queues = range(queueCount).map((index) => client.queue(queueName(index)));
  for (const queue of queues) queue.work(recordJob);
  return { send: (index) => inRotation(queues, index).send(SMALL_JOB) };
}

function startCalls(stack: StackCluster, recordJob: () => void): Load {
  const queue = connect(stack, "app").queue(queueName(0));
  queue.work(() => {
    recordJob();
    return { isDone: true };
  });
  return { send: () => queue.call(SMALL_JOB) };
}

/** The calls go to the nodes in rotation, as they would behind a load balancer. */
async function startSqs(stack: StackCluster, recordJob: () => void): Promise<Load> {
  await createQueues(stack, 1);
  await stack.secure(1);
  await stack.sleep(1_000);
  const app = stack.spawn("app");
  let calls = 0;
  const call = async (action: string, input: object): Promise<string> => {
    const node = inRotation(stack.sim.ids, calls++);
    const request = { QueueUrl: queueUrl(queueName(0)), ...input };
    const { status, body } = await app.sqs(action, request, { node });
    assert(status === 200, `${action} failed with status ${status}: ${body}`);
    return body;
  };
  const consume = async (): Promise<never> => {
    for (;;) {
      const body = await call("ReceiveMessage", { WaitTimeSeconds: 20, MaxNumberOfMessages: 10 });
      const { Messages = [] }: { Messages?: { ReceiptHandle: string }[] } = JSON.parse(body);
      await Promise.all(
        Messages.map(({ ReceiptHandle }) =>
          call("DeleteMessage", { ReceiptHandle }).then(recordJob),
        ),
      );
    }
  };
  // A consumer that fails causes an unhandled rejection, which fails the run.
  for (const _ of range(SQS_CONSUMERS)) void consume();
  return { send: () => call("SendMessage", { MessageBody: JSON.stringify(SMALL_JOB.data) }) };
}

/** No handler returns. A lost lease is recorded as a job that the script did not send, which fails the run. */
async function startLongJobs(stack: StackCluster, recordJob: () => void): Promise<Load> {
  await createQueues(stack, RUNNING.workers);
  let started = 0;
  for (const index of range(RUNNING.workers)) {
    const queue = connect(stack, `worker ${index}`).queue(queueName(index));
    await queue.sendBatch(range(RUNNING.jobsPerWorker).map(() => SMALL_JOB));
    queue.work((_message, { signal }) => {
      started += 1;
      signal.addEventListener("abort", recordJob);
      return stack.sleep(RUNNING.jobMs);
    });
    await stack.sleep(110);
  }
  const jobs = RUNNING.workers * RUNNING.jobsPerWorker;
  assert(await stack.until(() => started === jobs), "all long jobs must start");
  return NO_LOAD;
}

async function createQueues(stack: StackCluster, count: number): Promise<void> {
  const client = stack.spawn("administrator").client();
  await Promise.all(range(count).map((index) => client.ensureQueue(queueName(index))));
  await client.close();
}

/** Creates a queue that has one partition after two changes, and waits until its older partitions have been removed. */
async function createMovedQueue(stack: StackCluster): Promise<void> {
  const client = stack.spawn("administrator").client();
  await client.ensureQueue(queueName(0));
  for (const partitions of [2, 1]) await client.setQueueAttributes(queueName(0), { partitions });
  while ((await client.describeQueue(queueName(0))).partitions?.length !== 1)
    await stack.sleep(1_000);
  await client.close();
}

/** Starts an application process with one client. */
function connect(stack: StackCluster, name: string): ClusterClient {
  return stack.spawn(name, { hasRenewalThread: true }).client();
}

function withoutSends(durationMs: number): Script {
  return { durationMs, bursts: 0, sendsPerBurst: 0 };
}

function queueName(index: number): string {
  return `jobs-${index}`;
}

function inRotation<T>(items: readonly T[], index: number): T {
  return must(items[index % items.length], "an item");
}

function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}
