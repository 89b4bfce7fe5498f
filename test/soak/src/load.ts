/**
 * Generates constant load from several clients during a soak run. Sends are scheduled at a fixed rate, and the workers
 * leave a standing backlog. A failed send is not repeated here: the client library already retries with the same
 * request id, and a message with an unknown outcome may or may not be delivered.
 */
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import {
  type ClusterClient,
  createClient,
  type Message,
  type QueueHandle,
  type WorkerHandle,
} from "@kqueuey/client";
import hdr from "hdr-histogram-js";
import { type Counts, Ledger } from "./ledger.ts";
import {
  contentOf,
  type Destination,
  LEASE_MS,
  numberOf,
  WORKLOADS,
  type Workload,
} from "./workloads.ts";

/** The settings of the load. */
export interface LoadOptions {
  readonly endpoints: readonly string[];
  readonly clients: number;
  /** Messages per second, summed over all clients and workloads. */
  readonly rate: number;
  /** The number of messages that the workers leave in the queues. */
  readonly backlog: number;
  readonly bodyBytes: number;
}

/** The load's statistics since the previous sample. */
export interface Progress {
  readonly acknowledged: number;
  readonly tombstoned: number;
  readonly p50Ms: number | undefined;
  readonly p99Ms: number | undefined;
  readonly failures: number;
}

/** A destination with the ledger of its messages. */
interface TrackedQueue extends Destination {
  readonly workload: Workload;
  readonly ledger: Ledger;
}

const CALL_TIMEOUT_MS = 60_000;
const DRAIN_LIMIT_MS = 180_000;
/** The maximum number of unconfirmed messages per workload. It bounds memory during a long outage. */
const IN_FLIGHT_MESSAGES_MAX = 8_000;
/** A receive takes two small batches, or this part of a large one. */
const RECEIVE_MESSAGES_MAX = 300;
/** One in this many messages is released with a delay. It outlives its batch, so compaction has to move its body. */
const STRAGGLER_EVERY = 499;
const STRAGGLER_DELAY_MS = 60_000;

/** Runs the senders and workers, and records their results in a ledger for each destination. */
export class Load {
  readonly #queues: readonly TrackedQueue[] = WORKLOADS.flatMap((workload) =>
    workload.destinations.map((each) => ({ workload, ledger: new Ledger(), ...each })),
  );
  readonly #options: LoadOptions;
  readonly #clients: readonly ClusterClient[];
  readonly #workers: WorkerHandle[] = [];
  readonly #latencies = hdr.build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: 600_000_000,
  });
  readonly #loops: Promise<void>[] = [];
  readonly #inFlight = new Set<Promise<void>>();
  #sending = true;
  #working = true;
  #draining = false;
  #failures = 0;
  #previous = { acknowledged: 0, tombstoned: 0, failures: 0 };

  constructor(options: LoadOptions) {
    this.#options = options;
    const { endpoints } = options;
    this.#clients = Array.from({ length: options.clients }, (_, i) =>
      createClient({ endpoints, name: `soak-${i + 1}`, timeoutMs: CALL_TIMEOUT_MS }),
    );
  }

  async start(): Promise<void> {
    const first = this.#client(0);
    for (const { queue, partitions } of this.#queues)
      await first.createQueue(queue, { attributes: { visibilityTimeoutMs: LEASE_MS, partitions } });
    for (const workload of WORKLOADS) await workload.prepare?.(first);
    for (const workload of WORKLOADS) this.#loops.push(this.#sendAll(workload));
    const onFailure = (): void => {
      this.#failures += 1;
    };
    for (const client of this.#clients) {
      this.#workers.push(...WORKLOADS.flatMap((each) => each.work?.(client, onFailure) ?? []));
      for (const each of this.#queues) this.#loops.push(this.#work(client.queue(each.queue), each));
    }
  }

  /** The expected number of messages in all queues. */
  get backlog(): number {
    return this.#total("acknowledged") - this.#total("tombstoned");
  }

  /** Returns the totals of each destination by its name. */
  counts(): Readonly<Record<string, Counts>> {
    return Object.fromEntries(this.#queues.map(({ queue, ledger }) => [queue, ledger.counts()]));
  }

  takeProgress(): Progress {
    const [acknowledged, tombstoned] = [this.#total("acknowledged"), this.#total("tombstoned")];
    const before = this.#previous;
    this.#previous = { acknowledged, tombstoned, failures: this.#failures };
    const none = this.#latencies.totalCount === 0;
    const quantile = (percent: number): number | undefined =>
      none ? undefined : this.#latencies.getValueAtPercentile(percent) / 1_000;
    const [p50Ms, p99Ms] = [quantile(50), quantile(99)];
    this.#latencies.reset();
    return {
      acknowledged: acknowledged - before.acknowledged,
      tombstoned: tombstoned - before.tombstoned,
      p50Ms,
      p99Ms,
      failures: this.#failures - before.failures,
    };
  }

  /** Stops sending, drains the queues and stops the workers. Returns the number of messages left at the time limit. */
  async drain(): Promise<number> {
    this.#sending = false;
    this.#draining = true;
    const endMs = performance.now() + DRAIN_LIMIT_MS;
    let left = Number.POSITIVE_INFINITY;
    // A job or a copy that is still on its way is in no destination, so the ledgers must be complete too.
    const isAwaiting = (): boolean => this.#queues.some(({ ledger }) => ledger.counts().lost > 0);
    while ((left > 0 || this.#inFlight.size > 0 || isAwaiting()) && performance.now() < endMs) {
      await pause(500);
      left = (await this.#depth().catch(() => undefined)) ?? left;
    }
    this.#working = false;
    await Promise.all([...this.#loops, ...this.#workers.map((worker) => worker.stop())]);
    return left;
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  #client(turn: number): ClusterClient {
    const client = this.#clients[turn % this.#clients.length];
    if (client === undefined) throw new Error("the load needs at least one client");
    return client;
  }

  #total(count: "acknowledged" | "tombstoned"): number {
    return this.#queues.reduce((sum, { ledger }) => sum + ledger[count], 0);
  }

  async #depth(): Promise<number> {
    const all = await Promise.all(
      this.#queues.map(({ queue }) => this.#client(0).describeQueue(queue)),
    );
    return all.reduce((sum, each) => sum + each.available + each.inFlight + each.delayed, 0);
  }

  /** Sends in an open loop: each batch starts on schedule, however long the previous one takes. Clients take turns. */
  async #sendAll(workload: Workload): Promise<void> {
    const everyMs = (workload.batch * 1_000) / (workload.share * this.#options.rate);
    let unconfirmed = 0;
    for (let turn = 0, dueMs = performance.now(); this.#sending; turn += 1) {
      if (unconfirmed < IN_FLIGHT_MESSAGES_MAX) {
        const sending = this.#sendBatch(workload, turn, dueMs);
        unconfirmed += workload.batch;
        this.#inFlight.add(sending);
        void sending.finally(() => {
          unconfirmed -= workload.batch;
          this.#inFlight.delete(sending);
        });
      }
      dueMs += everyMs;
      await pause(Math.max(0, dueMs - performance.now()));
    }
    await Promise.all(this.#inFlight);
  }

  async #sendBatch(workload: Workload, turn: number, dueMs: number): Promise<void> {
    const numbers = Array.from({ length: workload.batch }, (_, i) => turn * workload.batch + i);
    const queuesOf = (number: number): readonly TrackedQueue[] =>
      this.#queues.filter((each) => each.workload === workload && each.accepts?.(number) !== false);
    for (const number of numbers) for (const { ledger } of queuesOf(number)) ledger.attempt(number);
    const messages = numbers.map((number) => contentOf(workload, number, this.#options.bodyBytes));
    try {
      const { ids } = await workload.send(this.#client(turn), messages);
      const micros = Math.max(1, Math.round((performance.now() - dueMs) * 1_000));
      this.#latencies.recordValue(Math.min(micros, 600_000_000));
      numbers.forEach((number, i) => {
        if (ids?.[i] === undefined) this.#failures += 1;
        else for (const { ledger } of queuesOf(number)) ledger.acknowledge(number);
      });
    } catch {
      this.#failures += workload.batch;
    }
  }

  async #work(queue: QueueHandle, tracked: TrackedQueue): Promise<void> {
    const { ledger, workload } = tracked;
    const backlog = (this.#options.backlog * workload.share) / workload.destinations.length;
    const maxMessages = Math.min(RECEIVE_MESSAGES_MAX, 2 * workload.batch);
    while (this.#working) {
      if (!this.#draining && ledger.acknowledged - ledger.tombstoned < backlog) {
        await pause(20);
        continue;
      }
      try {
        await this.#finish(queue, tracked, await queue.receive({ maxMessages, waitMs: 500 }));
      } catch {
        this.#failures += 1;
        await pause(100);
      }
    }
  }

  async #finish(
    queue: QueueHandle,
    { ledger, workload }: TrackedQueue,
    messages: readonly Message[],
  ): Promise<void> {
    const done: Message[] = [];
    const stragglers: Message[] = [];
    for (const message of messages) {
      const number = numberOf(message);
      const isFirst = message.receiveCount === 1 && !ledger.wasDelivered(number);
      const isStraggler = number % STRAGGLER_EVERY === 0 && isFirst && !this.#draining;
      ledger.deliver(number, message, this.#isIntact(workload, message));
      if (isStraggler) ledger.release(number);
      (isStraggler ? stragglers : done).push(message);
    }
    const outcomes = done.length === 0 ? [] : await queue.tombstone(done);
    done.forEach((message, i) => {
      if (outcomes[i]?.outcome === "effective")
        ledger.tombstone(numberOf(message), message.fencingToken);
    });
    await Promise.all(stragglers.map((each) => each.release({ delayMs: STRAGGLER_DELAY_MS })));
  }

  #isIntact(workload: Workload, message: Message): boolean {
    const sent = contentOf(workload, numberOf(message), this.#options.bodyBytes);
    // The cluster adds attributes of its own, whose names have this prefix.
    const own = Object.entries(message.attributes).filter(([name]) => !name.startsWith("kqueuey."));
    return (
      message.text === sent.body &&
      message.traceHeader === sent.traceHeader &&
      isDeepStrictEqual(Object.fromEntries(own), sent.attributes ?? {})
    );
  }
}
