/**
 * The driver for BullMQ on Redis. It sends a batch with `addBulk` and receives with a high-concurrency Worker whose
 * jobs complete when the workload acknowledges them. Completed jobs are removed, as is usual at this volume.
 */
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import type { Target } from "../load-protocol.ts";
import { CREDENTIALS } from "../sqs/signer.ts";
import { DeliveryBuffer } from "./delivery-buffer.ts";
import type { Batch, Driver } from "./driver.ts";
import { NO_MESSAGES } from "./driver.ts";

const CONCURRENCY = 500;

interface ActiveJob {
  readonly body: Uint8Array;
  done(): void;
}

/** A `Driver` for one BullMQ queue. */
export class BullmqDriver implements Driver {
  readonly #target: Target;
  readonly #deliveries = new DeliveryBuffer<ActiveJob>();
  #queue: Queue | undefined;
  #worker: Worker | undefined;

  constructor(target: Target) {
    this.#target = target;
  }

  open(queue: string): Promise<void> {
    this.#queue = new Queue(queue, { connection: connectRedis(this.#target) });
    return Promise.resolve();
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    const opts = { removeOnComplete: true };
    await this.#queue?.addBulk(
      bodies.map((body) => ({
        name: "m",
        data: Buffer.from(body.buffer, body.byteOffset, body.length).toString("base64"),
        opts,
      })),
    );
  }

  async receive(max: number, waitMs: number): Promise<Batch> {
    const name = this.#queue?.name ?? "";
    this.#worker ??= new Worker(
      name,
      (job) =>
        new Promise<void>((done) => {
          this.#deliveries.push({ body: Buffer.from(String(job.data), "base64"), done });
        }),
      { connection: connectRedis(this.#target), concurrency: CONCURRENCY },
    ).on("error", (error) => {
      throw error;
    });
    const jobs = await this.#deliveries.take(max, waitMs);
    if (jobs.length === 0) return NO_MESSAGES;
    return {
      bodies: jobs.map((each) => each.body),
      acknowledge: () => {
        for (const each of jobs) each.done();
        return Promise.resolve();
      },
    };
  }

  async close(): Promise<void> {
    await this.#worker?.close(true);
    await this.#queue?.close();
  }
}

/** Opens a connection with the settings that BullMQ's workers require. */
export function connectRedis({ addresses: [url = ""], ca }: Target): Redis {
  const security = ca === undefined ? {} : { tls: { ca }, password: CREDENTIALS.secretAccessKey };
  return new Redis(url, { maxRetriesPerRequest: null, ...security });
}
