/** The client load that runs during a maintenance operation (see `maintenance.ts`). */
import { setTimeout as pause } from "node:timers/promises";
import type { QueueHandle } from "@kqueuey/client";
import { bodySource } from "../bodies.ts";

const SMALL_BYTES = 128;
const BATCH = 100;
const CALLERS = 8;
/** The total body size of one call in `fill`. */
const CALL_BYTES = 1_048_576;

/** Sends messages until it is stopped, and records when the sends are confirmed. */
export class BackgroundLoad {
  readonly #queue: QueueHandle;
  readonly #body = bodySource(SMALL_BYTES);
  /** The time and message count of every confirmed send. */
  readonly #confirms: { readonly atMs: number; readonly count: number }[] = [];
  #isStopped = false;

  constructor(queue: QueueHandle) {
    this.#queue = queue;
  }

  /** Sends `rate` single messages per second, without waiting for earlier sends to be confirmed. */
  async sendAt(rate: number): Promise<void> {
    const startedMs = performance.now();
    const inFlight = new Set<Promise<void>>();
    for (let index = 0; !this.#isStopped; index++) {
      if (performance.now() < startedMs + (index * 1_000) / rate) await pause(1);
      const sent = this.#queue.send(this.#body()).then(() => this.#confirmed(1));
      inFlight.add(sent);
      void sent.finally(() => inFlight.delete(sent));
    }
    await Promise.all(inFlight);
  }

  /** Sends, receives and acknowledges batches as fast as the cluster allows. */
  async sendAndReceive(): Promise<void> {
    await Promise.all(
      Array.from({ length: CALLERS }, () => Promise.all([this.#send(), this.#receive()])),
    );
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Returns the longest gap between confirmed sends in the given interval, in ms. */
  longestPause(fromMs: number, toMs: number): number {
    const times = this.#confirms.map(({ atMs }) => atMs).filter((ms) => ms >= fromMs && ms <= toMs);
    const marks = [fromMs, ...times, toMs];
    return Math.max(...marks.slice(1).map((ms, i) => ms - (marks[i] ?? ms)));
  }

  /** Returns the confirmed messages per second in the given interval. */
  rate(fromMs: number, toMs: number): number {
    const within = this.#confirms.filter(({ atMs }) => atMs >= fromMs && atMs < toMs);
    return (within.reduce((sum, { count }) => sum + count, 0) * 1_000) / (toMs - fromMs);
  }

  #confirmed(count: number): void {
    this.#confirms.push({ atMs: performance.now(), count });
  }

  async #send(): Promise<void> {
    while (!this.#isStopped) {
      await this.#queue.sendBatch(Array.from({ length: BATCH }, this.#body));
      this.#confirmed(BATCH);
    }
  }

  async #receive(): Promise<void> {
    while (!this.#isStopped) {
      const messages = await this.#queue.receive({ maxMessages: BATCH, waitMs: 200 });
      if (messages.length > 0) await this.#queue.tombstone(messages);
    }
  }
}

/** Sends messages with a total body size of `bytes`, and returns the elapsed time in ms. */
export async function fill(
  queue: QueueHandle,
  { bytes, bodyBytes }: { readonly bytes: number; readonly bodyBytes: number },
): Promise<number> {
  const startedMs = performance.now();
  const body = bodySource(bodyBytes);
  const batchSize = Math.max(1, Math.floor(CALL_BYTES / bodyBytes));
  let left = Math.ceil(bytes / bodyBytes);
  const send = async (): Promise<void> => {
    while (left > 0) {
      const count = Math.min(batchSize, left);
      left -= count;
      await queue.sendBatch(Array.from({ length: count }, body));
    }
  };
  await Promise.all(Array.from({ length: 4 }, send));
  return performance.now() - startedMs;
}
