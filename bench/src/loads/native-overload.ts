/**
 * The two sides of a sustained overload through the native client: the senders, and the worker of another client. They
 * run in separate load processes, so that the senders' memory is theirs alone and they do not delay the worker.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type ClusterClient, createClient, KQueueyError, type QueueHandle } from "@kqueuey/client";
import { ensureDefaultQueue } from "../default-queue.ts";
import { connectKqueuey } from "../drivers/kqueuey.ts";
import type { Measurements, SendOutcome, Target } from "../load-protocol.ts";
import { memoryOf } from "../resource-usage.ts";
import { bodySource } from "./bodies.ts";

const CLIENTS = 4;
const QUEUES = Array.from({ length: 20 }, (_, index) => `overloaded-${index}`);
const BODY_BYTES = 2_000;
/** The client combines concurrent sends, so it takes many callers to fill the batches of all queues. */
const CAPACITY_CALLERS = 2_000;
const TICK_MS = 10;
/** The most sends that start in one tick, so that a generator that has fallen behind still reads its responses. */
const TICK_SENDS_MAX = 2_000;
/** Goodput counts only this last share of the overload, because it can collapse as late as the first timeouts. */
const GOODPUT_SHARE = 1 / 3;
const BYSTANDER = { queue: "bystander", concurrency: 10, handlerMs: 1_000 };

/** Clients with default settings that send to all queues in turn, and never repeat a failed send. */
export class NativeSenders {
  readonly #target: Target;
  #clients: readonly ClusterClient[] = [];
  /** One handle for each pair of a client and a queue. */
  #queues: readonly QueueHandle[] = [];
  readonly #bodies = bodySource(BODY_BYTES);
  /** The outcomes of all sends of this process. */
  readonly #totals = noOutcomes();
  #started = 0;

  constructor(target: Target) {
    this.#target = target;
  }

  /** A client that has seen the node without its quota would treat the overload as a temporary slowdown. */
  async #replaceClients(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    this.#clients = Array.from({ length: CLIENTS }, () =>
      createClient({ endpoints: this.#target.addresses, onWaiting: () => undefined }),
    );
    this.#queues = QUEUES.flatMap((name) => this.#clients.map((client) => client.queue(name)));
  }

  async createQueues(): Promise<Measurements> {
    const client = connectKqueuey(this.#target);
    for (const name of QUEUES) await ensureDefaultQueue(client, name);
    await client.close();
    return {};
  }

  /** Measures the rate of callers that each wait for a response, with new clients. */
  async measureCapacity(ms: number): Promise<Measurements> {
    await this.#replaceClients();
    const [startedMs, before] = [performance.now(), this.#totals.confirmed];
    const sendInTurn = async (): Promise<void> => {
      while (performance.now() < startedMs + ms) {
        if ((await this.#send()) !== "confirmed") await pause(TICK_MS);
      }
    };
    await Promise.all(Array.from({ length: CAPACITY_CALLERS }, sendInTurn));
    const confirmed = this.#totals.confirmed - before;
    return { capacity: (confirmed * 1_000) / (performance.now() - startedMs) };
  }

  /** Starts `rate` sends per second, and waits for their outcomes. It keeps nothing per send, to add no memory. */
  async offer(rate: number, ms: number): Promise<Measurements> {
    const [startedMs, loop] = [performance.now(), performance.eventLoopUtilization()];
    const [goodputMs, endMs] = [GOODPUT_SHARE * ms, startedMs + ms];
    const counts = noOutcomes();
    let [offered, settled, goodput] = [0, 0, 0];
    const count = (outcome: SendOutcome): void => {
      const leftMs = endMs - performance.now();
      if (outcome === "confirmed" && leftMs >= 0 && leftMs < goodputMs) goodput += 1;
      counts[outcome] += 1;
      settled += 1;
    };
    for (let nowMs = startedMs; nowMs < endMs; nowMs = performance.now()) {
      const due = Math.min((rate * (nowMs - startedMs)) / 1_000, offered + TICK_SENDS_MAX);
      for (; offered < due; offered++) void this.#send().then(count);
      await pause(TICK_MS);
    }
    const loadPercent = 100 * performance.eventLoopUtilization(loop).utilization;
    const isSettled = (): boolean => settled === offered;
    while (!isSettled()) await pause(TICK_MS);
    return {
      offeredPerSecond: (offered * 1_000) / ms,
      confirmedPerSecond: (goodput * 1_000) / goodputMs,
      loadPercent,
      sendersPeakMiB: memoryOf([process.pid]).peakMiB,
      ...counts,
    };
  }

  /** Throws if the queues hold fewer messages than were confirmed, or more than were sent and not refused. */
  async checkStored(): Promise<Measurements> {
    const client = connectKqueuey(this.#target);
    let stored = 0;
    for (const name of QUEUES) stored += (await client.describeQueue(name)).available;
    await client.close();
    const { confirmed, refused } = this.#totals;
    if (stored < confirmed || stored > this.#started - refused)
      throw new Error(
        `of ${this.#started} sends, ${confirmed} were confirmed and ${refused} refused, but ${stored} are stored`,
      );
    return {};
  }

  #send(): Promise<SendOutcome> {
    const queue = this.#queues[this.#started++ % this.#queues.length];
    if (queue === undefined) throw new Error("the senders have no queue");
    return queue.send(this.#bodies()).then(this.#onConfirmed, this.#onFailed);
  }

  readonly #onConfirmed = (): SendOutcome => this.#record("confirmed");
  readonly #onFailed = (error: unknown): SendOutcome => this.#record(outcomeOf(error));

  #record(outcome: SendOutcome): SendOutcome {
    this.#totals[outcome] += 1;
    return outcome;
  }
}

/** A worker with its own client and its own queue, which needs very little of the node's time. */
export class Bystander {
  readonly #client: ClusterClient;

  constructor({ addresses }: Target) {
    this.#client = createClient({ endpoints: addresses, onWaiting: () => undefined });
  }

  /** Stores twice as many jobs as the worker can do in `ms` milliseconds. */
  async storeJobs(ms: number): Promise<Measurements> {
    await ensureDefaultQueue(this.#client, BYSTANDER.queue);
    const jobs = Array.from({ length: 2 * possibleJobs(ms) }, () => "job");
    await this.#client.queue(BYSTANDER.queue).sendBatch(jobs);
    return {};
  }

  /** Starts the worker, and counts the distinct jobs whose handlers start within `ms` milliseconds. */
  async work(ms: number): Promise<Measurements> {
    const { queue, concurrency, handlerMs } = BYSTANDER;
    const started = new Set<string>();
    let workerErrors = 0;
    this.#client.queue(queue).work(
      async ({ id }) => {
        started.add(id);
        await pause(handlerMs);
      },
      {
        concurrency,
        onError: () => {
          workerErrors += 1;
        },
      },
    );
    await pause(ms);
    return { workerPercent: (100 * started.size) / possibleJobs(ms), workerErrors };
  }
}

function noOutcomes(): Record<SendOutcome, number> {
  return { confirmed: 0, refused: 0, timedOut: 0, failed: 0 };
}

function outcomeOf(error: unknown): SendOutcome {
  if (!(error instanceof KQueueyError)) throw error;
  if (error.code === "THROTTLED") return "refused";
  return ["DEADLINE_EXCEEDED", "OUTCOME_UNKNOWN"].includes(error.code) ? "timedOut" : "failed";
}

/** Returns the number of jobs that the worker starts in `ms` milliseconds if it never waits for the node. */
function possibleJobs(ms: number): number {
  return BYSTANDER.concurrency * Math.ceil(ms / BYSTANDER.handlerMs);
}
