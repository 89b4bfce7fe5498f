/**
 * The features and the tutorial's shop on BullMQ. The producers share one connection and the workers another, apart
 * from the blocking connection that each worker opens itself. Finished jobs are removed unless a case needs them.
 */
import {
  FlowProducer,
  type Processor,
  Queue,
  QueueEvents,
  UnrecoverableError,
  Worker,
} from "bullmq";
import type { Redis } from "ioredis";
import { connectRedis } from "../drivers/bullmq.ts";
import type { Target } from "../load-protocol.ts";
import {
  type Application,
  type Applications,
  CONCURRENCY,
  EXPORT_COUNTRIES,
  type JobData,
  type OnFinished,
  type Order,
  orderOf,
  PADDING,
  PlannedFailure,
} from "./application.ts";
import { CHILDREN, type Feature, HISTORY_MS, queueNames, RETRY_MS } from "./features.ts";

/** Creates the applications on a Redis server. */
export class BullmqApplications implements Applications {
  readonly #producers: Redis;
  readonly #workers: Redis;

  constructor(target: Target) {
    // Every queue and worker listens to the events of its connection.
    this.#producers = connectRedis(target).setMaxListeners(0);
    this.#workers = connectRedis(target).setMaxListeners(0);
  }

  supports(feature: Feature): boolean {
    return feature.bullmq !== undefined;
  }

  async feature(feature: Feature, onFinished: OnFinished): Promise<Application> {
    if (feature.producer === "fan-out") return this.#flow(feature, onFinished);
    const options = { connection: this.#producers, defaultJobOptions: { removeOnComplete: true } };
    const queues = queueNames(feature).map((name) => new Queue(name, options).setMaxListeners(0));
    const inFlight = feature.attributes?.limit?.inFlight;
    if (inFlight !== undefined) await queues[0]?.setGlobalConcurrency(inFlight);
    const followUps =
      feature.handler === "follow-up" ? new Queue("follow-ups", options) : undefined;
    const events =
      feature.producer === "call" ? new QueueEvents(queues[0]?.name ?? "", options) : undefined;
    await events?.waitUntilReady();
    const handler = handlerOf(feature, followUps, onFinished);
    return {
      send: async (id) => {
        const data = { id, text: PADDING };
        const job = await queues[id % queues.length]?.add("job", data, feature.bullmq?.(id));
        if (events !== undefined) await job?.waitUntilFinished(events).then(() => onFinished(id));
      },
      startWorkers: () =>
        stopperOf([
          ...queues.map((queue) => this.#startWorker(queue, handler)),
          ...(followUps === undefined ? [] : [this.#startLastWorker(followUps, onFinished)]),
        ]),
    };
  }

  /** BullMQ has no topics, so the producer applies the filter. Job ids keep a retry from adding a second job. */
  shop(onFinished: OnFinished): Promise<Application> {
    const defaultJobOptions = {
      attempts: 3,
      backoff: { type: "exponential", delay: RETRY_MS },
      removeOnComplete: { age: HISTORY_MS / 1_000 },
    };
    const open = (name: string): Queue =>
      new Queue(name, { connection: this.#producers, defaultJobOptions });
    const [payments, invoices, customs] = [open("payments"), open("invoices"), open("customs")];
    const pay: Processor<Order> = async ({ data: { id, euros, card }, attemptsMade }) => {
      if (card === "slow" && attemptsMade === 0)
        throw new PlannedFailure("the bank did not respond");
      if (card === "expired") {
        onFinished(id);
        throw new UnrecoverableError("the card has expired");
      }
      await invoices.add("invoice", { id, euros }, { jobId: `order-${id}` });
    };
    return Promise.resolve({
      send: (id) => {
        const order = orderOf(id);
        const queues = EXPORT_COUNTRIES.includes(order.country) ? [payments, customs] : [payments];
        return Promise.all(
          queues.map((queue) => queue.add("order", order, { jobId: `order-${id}` })),
        );
      },
      startWorkers: () =>
        stopperOf([
          this.#startWorker(payments, pay),
          this.#startLastWorker(invoices, onFinished),
          this.#startLastWorker(customs, onFinished),
        ]),
    });
  }

  #flow(feature: Feature, onFinished: OnFinished): Application {
    const flows = new FlowProducer({ connection: this.#producers });
    const [parents, children] = [{ name: "parents" }, { name: "children" }];
    return {
      send: (id) => {
        const job = { name: "job", data: { id, text: PADDING }, opts: { removeOnComplete: true } };
        return flows.add({
          ...job,
          queueName: parents.name,
          opts: { ...job.opts, ...feature.bullmq?.(id) },
          children: Array.from({ length: CHILDREN }, () => ({ ...job, queueName: children.name })),
        });
      },
      startWorkers: () =>
        stopperOf([
          this.#startWorker(children, () => Promise.resolve()),
          this.#startLastWorker(parents, onFinished),
        ]),
    };
  }

  #startWorker<Data>({ name }: Pick<Queue, "name">, handler: Processor<Data>): Worker {
    return new Worker(name, handler, { connection: this.#workers, concurrency: CONCURRENCY });
  }

  #startLastWorker(queue: Pick<Queue, "name">, onFinished: OnFinished): Worker {
    return this.#startWorker<{ readonly id: number }>(queue, ({ data }) =>
      Promise.resolve(onFinished(data.id)),
    );
  }
}

function handlerOf(
  { handler, producer }: Feature,
  followUps: Queue | undefined,
  onFinished: OnFinished,
): Processor<JobData> {
  return async (job) => {
    if (handler === "fail-once" && job.attemptsMade === 0)
      throw new PlannedFailure("the first attempt fails");
    if (handler === "progress") await job.updateProgress(50);
    if (followUps !== undefined) await followUps.add("job", job.data);
    else if (producer !== "call") onFinished(job.data.id);
    if (handler === "fail") throw new PlannedFailure("every attempt fails");
    return handler === "result" ? { id: job.data.id } : undefined;
  };
}

async function stopperOf(workers: readonly Worker[]): Promise<() => Promise<unknown>> {
  await Promise.all(workers.map((worker) => worker.waitUntilReady()));
  return () => Promise.all(workers.map((worker) => worker.close()));
}
