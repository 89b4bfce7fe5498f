/**
 * The load of the fault tests: senders and workers on three client libraries that keep running through any fault, and
 * the histories of what they observe. Workers abandon some messages and release others, so redelivery is constant.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { Counters } from "@kqueuey/sim";
import { type Delivery, History } from "../harness/history.ts";
import { pauseAfterCall } from "../harness/pacing.ts";
import { at, call, numberAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { bodyOf, keyIn, keyOf } from "./bodies.ts";
import type { Caller, Received } from "./caller.ts";
import { ClientCaller } from "./client-caller.ts";
import { HttpCaller } from "./http-caller.ts";
import { SdkCaller } from "./sdk-caller.ts";

/** The settings of the load. */
export interface LoadOptions {
  readonly endpoints: readonly string[];
  /** The approximate body size. The default is 200. */
  readonly bodyBytes?: number;
  /** The default is 3 s. */
  readonly visibilityTimeoutMs?: number;
  /** A sender's pause between calls, because throughput is not the goal. The default is 50. */
  readonly sendPauseMs?: number;
  /** A suffix for the queue names, for a cluster that already has the queues of another load. */
  readonly suffix?: string;
}

const BATCH = 10;
/** An SQS batch may hold at most 1 MiB in total. */
const SQS_BODY_BYTES_MAX = 20_000;
const POLL_MS = 1_000;
/** Out of this many deliveries, a worker abandons one and releases another. */
const ABANDON_EVERY = 40;
const FAILURE_PAUSE_MS = 200;
const ATTRIBUTE_PAUSE_MS = 250;
/** The default retention of four days. Each attribute change adds a millisecond. */
const RETENTION_MS = 345_600_000;
const ATTEMPT = { timeoutMs: 3_000 } as const;

/** The native API and the SQS API use separate queues, because their callers order grants differently. */
const QUEUES = ["native", "sqs"] as const;
type QueueName = (typeof QUEUES)[number];

/** Runs the senders, workers and attribute changes, and records their histories. */
export class Load {
  readonly histories: Readonly<Record<QueueName, History>> = {
    native: new History("native"),
    sqs: new History("sqs"),
  };
  readonly #options: Required<LoadOptions>;
  readonly #sending = new AbortController();
  readonly #working = new AbortController();
  readonly #callers: Caller[] = [];
  readonly #senders: Promise<void>[] = [];
  readonly #workers: Promise<void>[] = [];
  readonly #corruptBodies: string[] = [];
  readonly #failures = new Map<string, number>();

  constructor(options: LoadOptions) {
    this.#options = {
      bodyBytes: 200,
      visibilityTimeoutMs: 3_000,
      sendPauseMs: 50,
      suffix: "",
      ...options,
    };
  }

  /** Creates the queues and starts a sender and a worker of every kind. */
  async start(): Promise<void> {
    const { visibilityTimeoutMs } = this.#options;
    for (const queue of QUEUES) {
      const calledAtMs = performance.now();
      const attributes = { visibilityTimeoutMs, retentionMs: RETENTION_MS };
      await until(
        () => this.#callAnyNode("CreateQueue", { queue: this.#nameOf(queue), attributes }),
        {
          what: `queue ${queue} to be created`,
        },
      );
      this.histories[queue].created({ retentionMs: RETENTION_MS }, calledAtMs);
      this.#startAttributeLoops(queue);
    }
    const native = this.#callerOptions("native");
    const sqs = this.#callerOptions("sqs");
    this.#startSender("native", new HttpCaller(native("http"), 0));
    this.#startSender("native", new ClientCaller(native("client")));
    this.#startSender("sqs", new SdkCaller(sqs("sdk"), 1));
    this.#startWorker("native", new HttpCaller(native("http.worker"), 1));
    this.#startWorker("native", new ClientCaller(native("client.worker")));
    this.#startWorker("sqs", new SdkCaller(sqs("sdk.worker"), 2));
    this.#startWorker("sqs", new SdkCaller(sqs("sdk.worker2"), 0));
  }

  /** The name of the queue that the native API's callers use. */
  get nativeQueue(): string {
    return this.#nameOf("native");
  }

  /** The name of the queue that the SQS API's callers use. */
  get sqsQueue(): string {
    return this.#nameOf("sqs");
  }

  get acknowledgedCount(): number {
    return this.histories.native.acknowledgedCount + this.histories.sqs.acknowledgedCount;
  }

  /** Waits until `count` more sends have been acknowledged. */
  async waitForSends(count: number, timeoutMs = 120_000): Promise<void> {
    const goal = this.acknowledgedCount + count;
    await until(() => this.acknowledgedCount >= goal, {
      what: () => `${count} more acknowledged sends; ${this.summary()}`,
      timeoutMs,
    });
  }

  /** Stops the senders, waits until the workers have emptied the queues, and stops the workers. */
  async drain(timeoutMs = 120_000): Promise<void> {
    this.#sending.abort();
    await Promise.all(this.#senders);
    const left = async (): Promise<number> => {
      let sum = 0;
      for (const queue of QUEUES) {
        const found = await this.#callAnyNode("DescribeQueue", { queue: this.#nameOf(queue) });
        const counters = countersOf(found);
        sum += counters.available + counters.inFlight + counters.delayed;
      }
      return sum;
    };
    await until(async () => (await left()) === 0, { what: "the queues to be empty", timeoutMs });
    await this.stop();
  }

  async stop(): Promise<void> {
    this.#sending.abort();
    this.#working.abort();
    await Promise.all([...this.#senders, ...this.#workers]);
    await Promise.all(this.#callers.map((caller) => caller.close()));
  }

  /** Describes every violation. Call it after `drain`. */
  violations(): string[] {
    return [
      ...this.#corruptBodies,
      ...QUEUES.flatMap((queue) =>
        this.histories[queue].violations().map((what) => `${queue}: ${what}`),
      ),
    ];
  }

  /** Returns a one-line summary of the load so far. */
  summary(): string {
    const parts = QUEUES.map((queue) => {
      const { acknowledgedCount, deliveredCount, tombstonedCount } = this.histories[queue];
      return `${queue} ${acknowledgedCount} sent, ${deliveredCount} received, ${tombstonedCount} done`;
    });
    const failed = [...this.#failures].map(([what, count]) => `${what} ${count}`);
    return `${parts.join("; ")}; failed calls: ${failed.join(", ") || "none"}`;
  }

  #nameOf(queue: QueueName): string {
    return `${queue}${this.#options.suffix}`;
  }

  #callerOptions(kind: QueueName) {
    const { endpoints, visibilityTimeoutMs } = this.#options;
    const queue = this.#nameOf(kind);
    return (name: string) => ({ name, endpoints, queue, visibilityTimeoutMs });
  }

  #startSender(queue: QueueName, caller: Caller): void {
    const history = this.histories[queue];
    const { bodyBytes } = this.#options;
    const bytes = queue === "sqs" ? Math.min(bodyBytes, SQS_BODY_BYTES_MAX) : bodyBytes;
    let next = 0;
    this.#callers.push(caller);
    const step = async (): Promise<void> => {
      const keys = Array.from({ length: BATCH }, () => keyOf(caller.name, next++, bytes));
      for (const key of keys) history.attempted(key);
      const calledAtMs = performance.now();
      const ids = await caller.send(keys.map(bodyOf));
      keys.forEach((key, index) => {
        const id = ids[index];
        if (id !== undefined) history.acknowledged(key, id);
      });
      await pauseAfterCall(calledAtMs, this.#options.sendPauseMs);
    };
    this.#senders.push(this.#loop(`${caller.name} send`, this.#sending.signal, step));
  }

  #startWorker(queue: QueueName, caller: Caller): void {
    const history = this.histories[queue];
    let seen = 0;
    this.#callers.push(caller);
    const step = async (): Promise<void> => {
      const deliveries = await this.#receive(history, caller);
      const kept = deliveries.filter(() => {
        seen += 1;
        return seen % ABANDON_EVERY !== 0;
      });
      const released = kept.filter((_, index) => (seen + index) % ABANDON_EVERY === 1);
      await this.#release(history, caller, released);
      await this.#acknowledge(
        history,
        caller,
        kept.filter((one) => !released.includes(one)),
      );
    };
    this.#workers.push(this.#loop(`${caller.name} work`, this.#working.signal, step));
  }

  /**
   * Repeatedly sets an attribute to a new unique value and reads it from each node in turn, to check linearizability.
   */
  #startAttributeLoops(kind: QueueName): void {
    const history = this.histories[kind];
    const queue = this.#nameOf(kind);
    const { endpoints } = this.#options;
    let changes = 0;
    let reads = 0;
    const change = async (): Promise<void> => {
      changes += 1;
      const attributes = { retentionMs: RETENTION_MS + changes };
      const changed = history.changing(attributes, performance.now());
      await this.#callAnyNode("SetQueueAttributes", { queue, attributes, requestId: randomUUID() });
      changed("done");
      await pause(ATTRIBUTE_PAUSE_MS);
    };
    const read = async (): Promise<void> => {
      reads += 1;
      const calledAtMs = performance.now();
      const endpoint = endpoints[reads % endpoints.length] ?? "";
      const found = await call(endpoint, "QueueService/DescribeQueue", { queue }, ATTEMPT);
      const respondedAtMs = performance.now();
      const retentionMs = numberAt(at(found, "attributes"), "retentionMs");
      const counters = countersOf(found);
      history.read({ attributes: { retentionMs }, counters, calledAtMs, respondedAtMs });
      await pause(ATTRIBUTE_PAUSE_MS);
    };
    this.#senders.push(this.#loop(`${kind} change`, this.#sending.signal, change));
    this.#senders.push(this.#loop(`${kind} read`, this.#sending.signal, read));
  }

  async #receive(history: History, caller: Caller): Promise<LeasedMessage[]> {
    const calledAtMs = performance.now();
    const messages = await caller.receive(3 * BATCH, POLL_MS);
    const respondedAtMs = performance.now();
    return messages.flatMap((message) => {
      const key = keyIn(message.body);
      if (key === undefined) {
        this.#corruptBodies.push(
          `${message.messageId} was delivered with a body that was never sent`,
        );
        return [];
      }
      const { leaseMs: leaseRemainingMs, ...seen } = message;
      const delivery: Delivery = { ...seen, key, leaseRemainingMs, calledAtMs, respondedAtMs };
      history.delivered(delivery);
      return [{ message, delivery }];
    });
  }

  async #release(
    history: History,
    caller: Caller,
    leased: readonly LeasedMessage[],
  ): Promise<void> {
    if (leased.length === 0) return;
    for (const { delivery } of leased) history.ended(delivery, performance.now());
    await caller.release(leased.map(({ message }) => message));
  }

  async #acknowledge(
    history: History,
    caller: Caller,
    leased: readonly LeasedMessage[],
  ): Promise<void> {
    if (leased.length === 0) return;
    const calledAtMs = performance.now();
    const outcomes = await caller
      .tombstone(leased.map(({ message }) => message))
      .catch((error: unknown) => {
        for (const { delivery } of leased) history.ended(delivery, calledAtMs);
        throw error;
      });
    const respondedAtMs = performance.now();
    leased.forEach(({ delivery }, index) => {
      const outcome = outcomes[index] ?? "unknown";
      // The SQS API does not report whether a delete took effect, but it must have if the lease was still valid.
      const inTime = respondedAtMs < delivery.calledAtMs + 0.9 * delivery.leaseRemainingMs;
      const certain = caller instanceof SdkCaller ? inTime : true;
      if (outcome === "effective" && certain) history.tombstoned(delivery, calledAtMs);
      else if (outcome !== "stale") history.ended(delivery, calledAtMs);
    });
  }

  /** Repeats `step` until `signal` aborts. Errors are counted and the loop continues. */
  async #loop(what: string, signal: AbortSignal, step: () => Promise<void>): Promise<void> {
    while (!signal.aborted) {
      try {
        await step();
      } catch (error) {
        const kind = `${what}: ${error instanceof Error ? error.name : "unknown"}`;
        this.#failures.set(kind, (this.#failures.get(kind) ?? 0) + 1);
        await pause(FAILURE_PAUSE_MS);
      }
    }
  }

  async #callAnyNode(method: string, fields: Readonly<Record<string, unknown>>): Promise<unknown> {
    let failure: unknown;
    for (const endpoint of this.#options.endpoints) {
      try {
        return await call(endpoint, `QueueService/${method}`, fields, ATTEMPT);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}

function countersOf(response: unknown): Counters {
  return {
    available: numberAt(response, "available"),
    inFlight: numberAt(response, "inFlight"),
    delayed: numberAt(response, "delayed"),
  };
}

interface LeasedMessage {
  readonly message: Received;
  readonly delivery: Delivery;
}
