/** The features and the tutorial's shop on KQueuey. The producer and the workers share one client. */
import {
  type ClusterClient,
  DeadLetter,
  type MessageHandler,
  type WorkerHandle,
  type WorkOptions,
} from "@kqueuey/client";
import { ensureDefaultQueue } from "../default-queue.ts";
import { connectKqueuey } from "../drivers/kqueuey.ts";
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

const FOLLOW_UPS = "follow-ups";
const WORK_OPTIONS: WorkOptions = {
  concurrency: CONCURRENCY,
  onError: (error) => {
    if (!(error instanceof PlannedFailure || error instanceof DeadLetter)) console.error(error);
  },
};

/** Creates the applications on a KQueuey cluster. */
export class KqueueyApplications implements Applications {
  readonly #client: ClusterClient;

  constructor(target: Target) {
    this.#client = connectKqueuey(target);
  }

  /** The client library of a baseline may be older than a feature. */
  supports({ producer }: Feature): boolean {
    return producer !== "fan-out" || "fanOut" in this.#client;
  }

  async feature(feature: Feature, onFinished: OnFinished): Promise<Application> {
    const { producer, attributes = {} } = feature;
    if (producer === "fan-out") return await this.#fanIn(onFinished);
    const queues = queueNames(feature).map((name) => this.#client.queue<JobData>(name));
    const topic = this.#client.topic<JobData>(feature.name);
    for (const { name } of queues) {
      await ensureDefaultQueue(this.#client, name, attributes);
      if (producer === "publish") await topic.subscribe(name);
    }
    const laterQueues = feature.handler === "follow-up" ? [FOLLOW_UPS] : [];
    for (const name of laterQueues) await ensureDefaultQueue(this.#client, name);
    const handler = handlerOf(feature, onFinished);
    return {
      send: (id) => {
        const data = { id, text: PADDING };
        const queue = queues[id % queues.length];
        if (queue === undefined) throw new Error(`"${feature.name}" has no queue`);
        if (producer === "publish") return topic.publish({ data });
        if (producer === "call") return queue.call({ data }).then(() => onFinished(id));
        return queue.send({ data, ...feature.options?.(id) });
      },
      startWorkers: () =>
        stopperOf([
          ...queues.map((queue) => queue.work(handler, WORK_OPTIONS)),
          ...laterQueues.map((name) => this.#startLastWorker(name, onFinished)),
        ]),
    };
  }

  async shop(onFinished: OnFinished): Promise<Application> {
    const attributes = { attempts: 3, historyMs: HISTORY_MS, retry: { initialMs: RETRY_MS } };
    for (const name of ["payments", "invoices", "customs"])
      await ensureDefaultQueue(this.#client, name, attributes);
    const orders = this.#client.topic<Order>("orders");
    await orders.subscribe("payments");
    await orders.subscribe("customs", { filter: { country: EXPORT_COUNTRIES } });
    const pay: MessageHandler<Order> = ({ data: { id, euros, card } }, context) => {
      if (card === "slow" && context.attempt === 1)
        throw new PlannedFailure("the bank did not respond");
      if (card === "expired") {
        onFinished(id);
        throw new DeadLetter("the card has expired");
      }
      context.send("invoices", { data: { id, euros } });
    };
    return {
      send: (id) => orders.publish({ key: `order-${id}`, data: orderOf(id) }),
      startWorkers: () =>
        stopperOf([
          this.#client.queue<Order>("payments").work(pay, WORK_OPTIONS),
          this.#startLastWorker("invoices", onFinished),
          this.#startLastWorker("customs", onFinished),
        ]),
    };
  }

  async #fanIn(onFinished: OnFinished): Promise<Application> {
    for (const name of ["parents", "children"]) await ensureDefaultQueue(this.#client, name);
    const parents = this.#client.queue<JobData>("parents");
    const children = this.#client.queue<JobData>("children");
    return {
      send: (id) => {
        const data = { id, text: PADDING };
        return this.#client.fanOut({
          parent: { queue: parents, data, key: `job-${id}` },
          children: Array.from({ length: CHILDREN }, () => ({ queue: children, data })),
        });
      },
      startWorkers: () =>
        stopperOf([
          children.work(() => undefined, WORK_OPTIONS),
          this.#startLastWorker(parents.name, onFinished),
        ]),
    };
  }

  #startLastWorker(name: string, onFinished: OnFinished): WorkerHandle {
    const queue = this.#client.queue<{ readonly id: number }>(name);
    return queue.work(({ data }) => onFinished(data.id), WORK_OPTIONS);
  }
}

function handlerOf(
  { handler, producer }: Feature,
  onFinished: OnFinished,
): MessageHandler<JobData> {
  return ({ data }, context) => {
    if (handler === "fail-once" && context.attempt === 1)
      throw new PlannedFailure("the first attempt fails");
    if (handler === "progress") context.progress("50 %");
    if (handler === "follow-up") context.send(FOLLOW_UPS, { data });
    else if (producer !== "call") onFinished(data.id);
    if (handler === "fail") throw new PlannedFailure("every attempt fails");
    return handler === "result" ? { id: data.id } : undefined;
  };
}

function stopperOf(workers: readonly WorkerHandle[]): ReturnType<Application["startWorkers"]> {
  return Promise.resolve(() => Promise.all(workers.map((worker) => worker.stop())));
}
