/**
 * The KQueuey driver. It uses the official client with one connection and sends batches as the workload forms them.
 * Single messages are received through a worker, which prefetches like the consumers of the other systems.
 */
import {
  type ClusterClient,
  createClient,
  type Message,
  type QueueHandle,
  type TopicHandle,
  type WorkerHandle,
} from "@kqueuey/client";
import { type Metadata, randomMetadata } from "../bodies.ts";
import type { Batch, Driver } from "../driver.ts";
import { NO_MESSAGES, UNREACHED_RATE } from "../driver.ts";
import type { DriverFeature } from "../load-protocol.ts";
import { DeliveryBuffer } from "./delivery-buffer.ts";

/** Exceeds the number of receiving callers, because every running handler holds a message for one caller. */
const CONCURRENCY = 64;
const PREFETCH = 1_000;
const BATCH_MAX = 1_000;
const PRIORITIES = ["high", "normal", "low"] as const;

/** A message whose handler is waiting. `acknowledge` makes the handler return, and the worker then acknowledges it. */
interface ActiveMessage {
  readonly message: Message;
  readonly acknowledge: () => void;
}

/** A `Driver` for one KQueuey queue. */
export class KqueueyDriver implements Driver {
  readonly #client: ClusterClient;
  #queue: QueueHandle;
  #topic: TopicHandle | undefined;
  readonly #deliveries = new DeliveryBuffer<ActiveMessage>();
  #worker: WorkerHandle | undefined;
  #hasPriorities = false;
  /** The metadata for each position in a batch. It is empty unless the workload asks for metadata. */
  #metadata: readonly Metadata[] = [];

  constructor(endpoints: readonly string[]) {
    this.#client = createClient({ endpoints, name: "bench", timeoutMs: 60_000 });
    this.#queue = this.#client.queue("bench");
  }

  async open(name: string, feature?: DriverFeature): Promise<void> {
    const attributes = {
      ...(feature === "limit" && { limit: { rate: { count: UNREACHED_RATE } } }),
      ...(feature === "history" && { historyMs: 86_400_000 }),
    };
    this.#hasPriorities = feature === "priorities";
    if (feature === "metadata") this.#metadata = Array.from({ length: BATCH_MAX }, randomMetadata);
    await this.#client.createQueue(name, { attributes });
    this.#queue = this.#client.queue(name);
  }

  async subscribe(topic: string, queue: string): Promise<void> {
    await this.open(queue);
    this.#topic = this.#client.topic(topic);
    await this.#topic.subscribe(queue);
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    const [only] = bodies;
    if (this.#topic !== undefined) {
      if (bodies.length === 1 && only !== undefined) await this.#topic.publish(only);
      else await this.#topic.publishBatch(bodies);
    } else if (this.#metadata.length > 0) {
      const messages = bodies.map((body, i) => {
        const metadata = this.#metadata[i % BATCH_MAX];
        return { body, attributes: metadata?.attributes, traceHeader: metadata?.traceHeader };
      });
      await this.#queue.sendBatch(messages);
    } else if (this.#hasPriorities)
      await this.#queue.sendBatch(bodies.map((body, i) => ({ body, priority: PRIORITIES[i % 3] })));
    else if (bodies.length === 1 && only !== undefined) await this.#queue.send(only);
    else await this.#queue.sendBatch([...bodies]);
  }

  async receive(max: number, waitMs: number): Promise<Batch> {
    if (max === 1) return this.#receiveOne(waitMs);
    const messages = await this.#queue.receive({ maxMessages: max, waitMs });
    if (messages.length === 0) return NO_MESSAGES;
    // The client decodes metadata on access, so the driver reads it as an application would.
    if (this.#metadata.length > 0 && !messages.every(hasMetadata))
      throw new Error("a message was delivered without its attributes or its trace header");
    return {
      bodies: messages.map((message) => message.body),
      acknowledge: async () => {
        await this.#queue.tombstone(messages);
      },
    };
  }

  async #receiveOne(waitMs: number): Promise<Batch> {
    this.#worker ??= this.#queue.work(
      (message) =>
        new Promise((resolve) => this.#deliveries.push({ message, acknowledge: () => resolve() })),
      { concurrency: CONCURRENCY, prefetch: PREFETCH, stopTimeoutMs: 0 },
    );
    const [active] = await this.#deliveries.take(1, waitMs);
    if (active === undefined) return NO_MESSAGES;
    return {
      bodies: [active.message.body],
      acknowledge: () => {
        active.acknowledge();
        return Promise.resolve();
      },
    };
  }

  work(concurrency: number, handle: (body: Uint8Array) => void): Promise<void> {
    this.#worker = this.#queue.work((message) => handle(message.body), { concurrency });
    return Promise.resolve();
  }

  async depth(): Promise<number> {
    return (await this.#client.describeQueue(this.#queue.name)).available;
  }

  async close(): Promise<void> {
    await this.#worker?.stop();
    await this.#client.close();
  }
}

function hasMetadata({ attributes, traceHeader }: Message): boolean {
  return attributes["tenant"] !== undefined && traceHeader !== undefined;
}
