/**
 * Runs a producer and a worker with default timeouts across a fault, and measures their pauses. The clients of NATS and
 * RabbitMQ stay at the server to which they first connect, so these systems get a second pair at a follower.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createClient, DeadLetter } from "@kqueuey/client";
import { ensureDefaultQueue } from "../default-queue.ts";
import {
  BODY_BYTES,
  type FailoverSpec,
  type Measurements,
  QUEUE,
  type Target,
} from "../load-protocol.ts";
import { bodySource, numberedBody, numberOf } from "./bodies.ts";
import type { ClientDeps, Send } from "./failover-clients.ts";
import { connectNats } from "./nats-clients.ts";
import { PauseMeter } from "./pause-meter.ts";
import { connectRabbitmq } from "./rabbitmq-clients.ts";

/** All streams of events must be steady for this long before the fault, and again before the sample ends. */
const STEADY_MS = 1_000;
const START_TIMEOUT_MS = 30_000;
const PAIRS = [
  { sends: "confirmPauseMs", jobs: "deliveryPauseMs" },
  { sends: "followerConfirmPauseMs", jobs: "followerDeliveryPauseMs" },
];

/** The clients of one sample. They end with the load process. */
export class FailoverLoad {
  readonly #target: Target;
  readonly #meters = new Map<string, PauseMeter>();
  readonly #confirmed: number[] = [];
  readonly #deliveries = new Map<number, number>();
  #nextNumber = 0;
  #isSending = true;

  constructor(target: Target) {
    this.#target = target;
  }

  /** Starts the clients, and resolves when they run steadily after a warm-up of `ms` milliseconds. */
  async start({ rate, leader, targetQueue }: FailoverSpec, ms: number): Promise<Measurements> {
    const { driver, addresses: all } = this.#target;
    const pairs = driver === "kqueuey" ? PAIRS.slice(0, 1) : PAIRS;
    for (const [index, metrics] of pairs.entries()) {
      const jobs = this.#addMeter(metrics.jobs);
      const onJob = (body: Uint8Array): void => {
        jobs.record();
        this.#deliveries.set(numberOf(body), (this.#deliveries.get(numberOf(body)) ?? 0) + 1);
      };
      const addresses = [...all.slice(leader + index), ...all.slice(0, leader + index)];
      const send = await this.#connect({ addresses, onJob }, targetQueue);
      void this.#produce(send, rate / pairs.length, this.#addMeter(metrics.sends));
    }
    await pause(ms);
    await waitFor(this.#isSteady, START_TIMEOUT_MS);
    if (!this.#isSteady()) throw new Error("the load did not become steady before the fault");
    return {};
  }

  resetMeters(): Measurements {
    for (const meter of this.#meters.values()) meter.reset();
    return {};
  }

  /** Returns the longest pauses since the reset. A pause that does not end is cut off at `limitMs`. */
  async measurePauses(limitMs: number): Promise<Measurements> {
    await waitFor(this.#isSteady, limitMs);
    return Object.fromEntries([...this.#meters].map(([name, meter]) => [name, meter.longestMs]));
  }

  /** Stops the producers, and waits for the delivery of all confirmed messages. */
  async countLosses(limitMs: number): Promise<Measurements> {
    this.#isSending = false;
    const missing = (): number =>
      this.#confirmed.filter((number) => !this.#deliveries.has(number)).length;
    await waitFor(() => missing() === 0, limitMs);
    const duplicated = [...this.#deliveries.values()].filter((times) => times > 1).length;
    return { lost: missing(), duplicated };
  }

  async #connect(deps: ClientDeps, targetQueue: string | undefined): Promise<Send> {
    if (this.#target.driver === "nats") return await connectNats(deps);
    if (this.#target.driver === "rabbitmq") return await connectRabbitmq(deps);
    const endpoints = deps.addresses;
    const [producer, consumer] = [createClient({ endpoints }), createClient({ endpoints })];
    if (targetQueue !== undefined) await this.#consumeTransfers(targetQueue);
    consumer.queue(QUEUE).work(
      ({ body }, context) => {
        deps.onJob(body);
        if (targetQueue === undefined) return;
        if (numberOf(body) % 2 === 0) throw new DeadLetter("every second job fails");
        context.send(targetQueue, body);
      },
      { onError: () => undefined },
    );
    const queue = producer.queue(QUEUE);
    return (body) => queue.send(body);
  }

  async #consumeTransfers(queue: string): Promise<void> {
    const client = createClient({ endpoints: this.#target.addresses });
    await ensureDefaultQueue(client, queue);
    await client.setQueueAttributes(QUEUE, { deadLetter: { queue, maximumReceives: 10 } });
    const followUps = this.#addMeter("followUpPauseMs");
    const deadLetters = this.#addMeter("deadLetterPauseMs");
    client.queue(queue).work(({ deadLetterSource }) => {
      (deadLetterSource === undefined ? followUps : deadLetters).record();
    });
  }

  /** Sends at a fixed rate without waiting for responses. A failed send is not repeated. */
  async #produce(send: Send, rate: number, meter: PauseMeter): Promise<void> {
    const bodies = bodySource(BODY_BYTES);
    for (let dueMs = performance.now(); this.#isSending; dueMs += 1_000 / rate) {
      const waitMs = dueMs - performance.now();
      if (waitMs > 0) await pause(waitMs);
      const number = this.#nextNumber++;
      const onConfirmed = (): void => {
        this.#confirmed.push(number);
        meter.record();
      };
      send(numberedBody(number, bodies)).then(onConfirmed, () => undefined);
    }
  }

  #addMeter(metric: string): PauseMeter {
    const meter = new PauseMeter();
    this.#meters.set(metric, meter);
    return meter;
  }

  readonly #isSteady = (): boolean =>
    [...this.#meters.values()].every(({ steadyMs }) => steadyMs >= STEADY_MS);
}

async function waitFor(condition: () => boolean, limitMs: number): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!condition() && performance.now() < endMs) await pause(50);
}
