/**
 * The driver for BullMQ on Redis. It sends a batch with `addBulk` and receives with a high-concurrency Worker whose
 * jobs complete when the workload acknowledges them. Completed jobs are removed, as is usual at this volume, except
 * in the workload with a history.
 */
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import type { Batch, Driver } from "../driver.ts";
import { NO_MESSAGES, UNREACHED_RATE } from "../driver.ts";
import type { JobFeature } from "../load-protocol.ts";
import { DeliveryBuffer } from "./delivery-buffer.ts";

const CONCURRENCY = 500;

interface ActiveJob {
  readonly body: Uint8Array;
  done(): void;
}

/** A `Driver` for one BullMQ queue. */
export class BullmqDriver implements Driver {
  readonly #url: string;
  readonly #deliveries = new DeliveryBuffer<ActiveJob>();
  #queue: Queue | undefined;
  #worker: Worker | undefined;
  #feature: JobFeature | undefined;

  constructor(url: string) {
    this.#url = url;
  }

  #connection(): Redis {
    return new Redis(this.#url, { maxRetriesPerRequest: null });
  }

  open(queue: string, feature?: JobFeature): Promise<void> {
    this.#feature = feature;
    this.#queue = new Queue(queue, { connection: this.#connection() });
    return Promise.resolve();
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    const opts = { removeOnComplete: this.#feature !== "history" };
    await this.#queue?.addBulk(
      bodies.map((body, i) => ({
        name: "m",
        data: Buffer.from(body.buffer, body.byteOffset, body.length).toString("base64"),
        opts: this.#feature === "priorities" ? { priority: 1 + (i % 3), ...opts } : opts,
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
      { connection: this.#connection(), concurrency: CONCURRENCY },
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

  work(concurrency: number, handle: (body: Uint8Array) => void): Promise<void> {
    const limiter = { max: UNREACHED_RATE, duration: 1_000 };
    this.#worker = new Worker(
      this.#queue?.name ?? "",
      (job) => {
        handle(Buffer.from(String(job.data), "base64"));
        return Promise.resolve();
      },
      {
        connection: this.#connection(),
        concurrency,
        ...(this.#feature === "limit" && { limiter }),
      },
    ).on("error", (error) => {
      throw error;
    });
    return Promise.resolve();
  }

  async depth(): Promise<number> {
    return (await this.#queue?.getWaitingCount()) ?? 0;
  }

  async close(): Promise<void> {
    await this.#worker?.close(true);
    await this.#queue?.close();
  }
}
