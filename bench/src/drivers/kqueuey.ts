/**
 * The KQueuey driver. It uses the official client with one connection and sends batches as the workload forms them.
 * Single messages are received through a worker, which prefetches like the consumers of the other systems.
 */
import {
  type ClusterClient,
  createClient,
  type Message,
  type QueueHandle,
  type WorkerHandle,
} from "@kqueuey/client";
import { ensureDefaultQueue } from "../default-queue.ts";
import type { Target } from "../load-protocol.ts";
import { ACCESS_KEY } from "../sqs/signer.ts";
import { DeliveryBuffer } from "./delivery-buffer.ts";
import type { Batch, Driver } from "./driver.ts";
import { NO_MESSAGES } from "./driver.ts";

/** Exceeds the number of receiving callers, because every running handler holds a message for one caller. */
const CONCURRENCY = 64;
const PREFETCH = 1_000;

/** A message whose handler is waiting. `acknowledge` makes the handler return, and the worker then acknowledges it. */
interface ActiveMessage {
  readonly message: Message;
  readonly acknowledge: () => void;
}

/** A `Driver` for one KQueuey queue. */
export class KqueueyDriver implements Driver {
  readonly #client: ClusterClient;
  #queue: QueueHandle;
  readonly #deliveries = new DeliveryBuffer<ActiveMessage>();
  #worker: WorkerHandle | undefined;

  constructor(target: Target) {
    this.#client = connectKqueuey(target);
    this.#queue = this.#client.queue("bench");
  }

  async open(name: string): Promise<void> {
    await ensureDefaultQueue(this.#client, name);
    this.#queue = this.#client.queue(name);
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    const [only] = bodies;
    if (bodies.length === 1 && only !== undefined) await this.#queue.send(only);
    else await this.#queue.sendBatch([...bodies]);
  }

  async receive(max: number, waitMs: number): Promise<Batch> {
    if (max === 1) return this.#receiveOne(waitMs);
    const messages = await this.#queue.receive({ maxMessages: max, waitMs });
    if (messages.length === 0) return NO_MESSAGES;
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

  async close(): Promise<void> {
    await this.#worker?.stop();
    await this.#client.close();
  }
}

/** Creates a client whose timeout outlasts the stalls of a saturated machine. */
export function connectKqueuey({ addresses, ca }: Target): ClusterClient {
  const security = ca === undefined ? {} : { tls: { ca }, accessKey: ACCESS_KEY };
  return createClient({ endpoints: addresses, name: "bench", timeoutMs: 60_000, ...security });
}
