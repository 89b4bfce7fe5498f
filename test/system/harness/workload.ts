/**
 * Senders and workers that keep running through faults, over plain HTTP. A failed call is retried on the next node with
 * the same request id. Everything that they observe is recorded in a `History`.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { type Delivery, History } from "./history.ts";
import { pauseAfterCall } from "./pacing.ts";
import { CallFailure, type CallOptions, call, listAt, numberAt, textAt } from "./rpc.ts";
import { until } from "./until.ts";

/** A sender's pause between calls. A few hundred messages per second find the same bugs as thousands would. */
const SEND_PAUSE_MS = 50;
const RETRY_MS = 50;
const RETRY_FOR_MS = 60_000;
const ATTEMPT_TIMEOUT_MS = 5_000;

/** The settings of a workload. */
export interface WorkloadOptions extends Pick<CallOptions, "ca" | "accessKey"> {
  readonly endpoints: readonly string[];
  readonly queue: string;
  /** The default is 10 s. */
  readonly visibilityTimeoutMs?: number;
  /** The number of messages per send and the maximum per receive. The default is 20. */
  readonly batch?: number;
  /** A sender's pause between calls. The default is 50 ms. */
  readonly sendPauseMs?: number;
}

/** The message counts of a queue. */
export interface Depth {
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
}

/** Sends, receives and acknowledges messages on one queue. Senders and workers can be started again after a stop. */
export class Workload {
  readonly history: History = new History();
  /** The errors of the attempts that failed and were retried. */
  readonly retriedErrors: string[] = [];
  readonly #options: WorkloadOptions;
  readonly #batch: number;
  readonly #attempt: CallOptions;
  readonly #senders: Promise<void>[] = [];
  readonly #workers: Promise<void>[] = [];
  #sending = new AbortController();
  #working = new AbortController();
  #next = 0;
  #endpointIndex = 0;
  #failure: { readonly error: unknown } | undefined;

  constructor(options: WorkloadOptions) {
    this.#options = options;
    this.#batch = options.batch ?? 20;
    this.#attempt = { timeoutMs: ATTEMPT_TIMEOUT_MS, ca: options.ca, accessKey: options.accessKey };
  }

  async createQueue(attributes: Readonly<Record<string, unknown>> = {}): Promise<void> {
    const visibilityTimeoutMs = this.#options.visibilityTimeoutMs ?? 10_000;
    await this.call("CreateQueue", { attributes: { visibilityTimeoutMs, ...attributes } });
  }

  startSenders(count: number): void {
    for (let index = 0; index < count; index += 1) {
      this.#senders.push(
        this.#loop(this.#sending.signal, async () => {
          const calledAtMs = performance.now();
          await this.send(this.#batch);
          await pauseAfterCall(calledAtMs, this.#options.sendPauseMs ?? SEND_PAUSE_MS);
        }),
      );
    }
  }

  startWorkers(count: number): void {
    for (let index = 0; index < count; index += 1) {
      this.#workers.push(
        this.#loop(this.#working.signal, async () => {
          const deliveries = await this.receive(this.#batch, { waitMs: 500 });
          await this.tombstone(deliveries);
        }),
      );
    }
  }

  async stopSenders(): Promise<void> {
    this.#sending.abort();
    this.#sending = new AbortController();
    await Promise.all(this.#senders);
    this.#throwFailure();
  }

  async stopWorkers(): Promise<void> {
    this.#working.abort();
    this.#working = new AbortController();
    await Promise.all(this.#workers);
    this.#throwFailure();
  }

  /** Stops the senders, waits until the workers have emptied the queue, and stops the workers. */
  async drain(timeoutMs = 120_000): Promise<void> {
    await this.stopSenders();
    await until(
      async () => {
        const { available, inFlight, delayed } = await this.depth();
        return this.#failure !== undefined || available + inFlight + delayed === 0;
      },
      { what: `queue ${this.#options.queue} to be empty`, timeoutMs },
    );
    await this.stopWorkers();
  }

  /** Sends `count` messages and waits for their acknowledgement. */
  async send(count: number): Promise<void> {
    const keys = Array.from({ length: count }, () => `k${this.#next++}`);
    for (const key of keys) this.history.attempted(key);
    const messages = keys.map((key) => ({ text: bodyOf(key) }));
    const response = await this.call("Send", { messages });
    listAt(response, "results").forEach((result, index) => {
      const key = keys[index];
      const messageId = textAt(result, "messageId");
      if (key === undefined || messageId === "") {
        throw new Error(`a message was not stored: ${JSON.stringify(result)}`);
      }
      this.history.acknowledged(key, messageId);
    });
  }

  async receive(
    maxMessages: number,
    options: { readonly waitMs?: number; readonly visibilityTimeoutMs?: number } = {},
  ): Promise<Delivery[]> {
    const calledAtMs = performance.now();
    const response = await this.call("Receive", { maxMessages, ...options });
    const respondedAtMs = performance.now();
    return listAt(response, "messages").map((message) => {
      const delivery: Delivery = {
        key: keyOf(textAt(message, "text")),
        messageId: textAt(message, "messageId"),
        receiptHandle: textAt(message, "receiptHandle"),
        receiveCount: numberAt(message, "receiveCount"),
        fencingToken: numberAt(message, "fencingToken"),
        leaseRemainingMs: numberAt(message, "leaseRemainingMs"),
        calledAtMs,
        respondedAtMs,
      };
      this.history.delivered(delivery);
      return delivery;
    });
  }

  /** Tombstones the deliveries and returns the outcomes in the same order. */
  async tombstone(deliveries: readonly Delivery[]): Promise<string[]> {
    if (deliveries.length === 0) return [];
    const calledAtMs = performance.now();
    const receiptHandles = deliveries.map((delivery) => delivery.receiptHandle);
    const response = await this.call("Tombstone", { receiptHandles });
    return listAt(response, "results").map((result, index) => {
      const outcome = textAt(result, "outcome");
      const delivery = deliveries[index];
      if (delivery === undefined)
        throw new Error("the response has more outcomes than the request had receipt handles");
      if (outcome === "effective") this.history.tombstoned(delivery, calledAtMs);
      else if (outcome === "gone") this.history.ended(delivery, calledAtMs);
      return outcome;
    });
  }

  async depth(): Promise<Depth> {
    const { endpoints, queue } = this.#options;
    const response = await this.#withRetries((endpointIndex) => {
      const endpoint = endpoints[endpointIndex % endpoints.length] ?? "";
      return call(endpoint, "QueueService/DescribeQueue", { queue }, this.#attempt);
    });
    return {
      available: numberAt(response, "available"),
      inFlight: numberAt(response, "inFlight"),
      delayed: numberAt(response, "delayed"),
    };
  }

  /** Makes a mutating call, with one request id for all attempts. */
  async call(method: string, fields: Readonly<Record<string, unknown>>): Promise<unknown> {
    const { endpoints, queue } = this.#options;
    const body = { queue, requestId: randomUUID(), ...fields };
    return await this.#withRetries((endpointIndex) => {
      const endpoint = endpoints[endpointIndex % endpoints.length] ?? "";
      return call(endpoint, `QueueService/${method}`, body, this.#attempt);
    });
  }

  /**
   * Retries on the next node until a call succeeds. Throws at once on a non-retryable error, and after a minute
   * otherwise.
   */
  async #withRetries(attempt: (endpointIndex: number) => Promise<unknown>): Promise<unknown> {
    const deadlineMs = performance.now() + RETRY_FOR_MS;
    for (;;) {
      try {
        return await attempt(this.#endpointIndex);
      } catch (error) {
        const permanent = error instanceof CallFailure && !error.retryable;
        if (permanent || performance.now() > deadlineMs) throw error;
        this.retriedErrors.push(String(error));
      }
      this.#endpointIndex += 1;
      await pause(RETRY_MS);
    }
  }

  /** Repeats `step` until `signal` aborts. An error ends the loop and is rethrown when the workload is stopped. */
  async #loop(signal: AbortSignal, step: () => Promise<void>): Promise<void> {
    try {
      while (!signal.aborted) await step();
    } catch (error) {
      this.#failure ??= { error };
    }
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

const PADDING = ".".repeat(80);

/** Builds a message body from its key, so that the body can be verified on delivery. */
function bodyOf(key: string): string {
  return `${key}|${PADDING}${key}`;
}

function keyOf(body: string): string {
  const key = body.split("|", 1).join("");
  if (body !== bodyOf(key))
    throw new Error(`a delivered body differs from the one that was sent: ${body}`);
  return key;
}
