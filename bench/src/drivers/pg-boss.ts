/**
 * The driver for pg-boss on PostgreSQL. The library's own worker polls at most twice a second, so this driver instead
 * fetches again as soon as it has finished a batch, as a throughput-sensitive application would.
 */
import { setTimeout as pause } from "node:timers/promises";
import PgBoss from "pg-boss";
import type { Batch, Driver } from "../driver.ts";
import { NO_MESSAGES } from "../driver.ts";

/** The polling interval while the queue is empty. */
const POLL_INTERVAL_MS = 5;

interface JobData {
  readonly body: string;
}

/** A `Driver` for one pg-boss queue. */
export class PgBossDriver implements Driver {
  readonly #boss: PgBoss;
  #queue = "";

  constructor(url: string) {
    this.#boss = new PgBoss({ connectionString: url, max: 16, schedule: false });
    this.#boss.on("error", (error) => {
      throw error;
    });
  }

  async open(queue: string): Promise<void> {
    this.#queue = queue;
    await this.#boss.start();
    await this.#boss.createQueue(queue);
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    const name = this.#queue;
    await this.#boss.insert(
      bodies.map((body) => ({ name, data: { body: Buffer.from(body).toString("base64") } })),
    );
  }

  async receive(max: number, waitMs: number): Promise<Batch> {
    const untilMs = performance.now() + waitMs;
    for (;;) {
      const jobs = await this.#boss.fetch<JobData>(this.#queue, { batchSize: max });
      if (jobs.length > 0) {
        return {
          bodies: jobs.map(({ data }) => Buffer.from(data.body, "base64")),
          acknowledge: () =>
            this.#boss.complete(
              this.#queue,
              jobs.map(({ id }) => id),
            ),
        };
      }
      if (performance.now() >= untilMs) return NO_MESSAGES;
      await pause(POLL_INTERVAL_MS);
    }
  }

  async work(concurrency: number, handle: (body: Uint8Array) => void): Promise<void> {
    for (;;) {
      const { bodies, acknowledge } = await this.receive(concurrency, 1_000);
      for (const body of bodies) handle(body);
      await acknowledge();
    }
  }

  depth(): Promise<number> {
    return this.#boss.getQueueSize(this.#queue);
  }

  async close(): Promise<void> {
    await this.#boss.stop({ graceful: false });
  }
}
