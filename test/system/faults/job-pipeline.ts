/**
 * A producer and two workers that run throughout a fault. Every job on the source queue ends as one message on the
 * target queue: even jobs send a follow-up message, and odd jobs are dead-lettered.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type ClusterClient, DeadLetter, type Message } from "@kqueuey/client";
import { expect } from "vitest";
import { until } from "../harness/until.ts";

const SEND_INTERVAL_MS = 100;
/** The number of jobs that must pass through the pipeline to show progress. */
const PROGRESS_JOBS = 4;

/** The names of the queues. The target must be the dead-letter queue of the source. */
export interface PipelineQueues {
  readonly source: string;
  readonly target: string;
}

/** Runs the jobs and records what each client observes. */
export class JobPipeline {
  readonly #queues: PipelineQueues;
  readonly #producer: ClusterClient;
  /** The message id of each confirmed job, indexed by the job's number. */
  readonly #confirmed: string[] = [];
  /** The messages that each worker has received, by message id. A redelivery adds no entry, but a duplicate does. */
  readonly #handled = new Map<string, Message>();
  readonly #arrived = new Map<string, Message>();
  readonly #producing: Promise<void>;
  #sendError: unknown;
  #isStopped = false;

  /** Starts the pipeline. Each role has its own client, so that none learns about a failure from another. */
  constructor(connect: () => ClusterClient, queues: PipelineQueues) {
    this.#queues = queues;
    this.#producer = connect();
    const options = { onError: (): void => undefined, stopTimeoutMs: 0 };
    connect()
      .queue(queues.source)
      .work((message, context) => {
        this.#handled.set(message.id, message);
        if (Number(message.text) % 2 === 1) throw new DeadLetter("odd jobs fail");
        context.send(queues.target, message.text);
      }, options);
    connect()
      .queue(queues.target)
      .work((message) => void this.#arrived.set(message.id, message), options);
    this.#producing = this.#produce().catch((error: unknown) => {
      this.#sendError = error;
    });
  }

  /** Waits until several further jobs, and all earlier ones, have reached the target queue's worker. */
  async expectProgress(): Promise<void> {
    await this.#expectArrivals(this.#confirmed.length + PROGRESS_JOBS);
  }

  /** Stops the producer, and checks that each job was stored once and had exactly one effect. */
  async finish(): Promise<void> {
    this.#isStopped = true;
    await this.#producing;
    await this.#expectArrivals(this.#confirmed.length);
    const { source, target } = this.#queues;
    for (const queue of [source, target]) {
      await expect
        .poll(() => this.#producer.describeQueue(queue))
        .toMatchObject({ available: 0, inFlight: 0, delayed: 0 });
    }
    expect(inJobOrder(this.#handled).map(({ id }) => id)).toEqual(this.#confirmed);
    expect(
      inJobOrder(this.#arrived).map(({ text, deadLetterSource }) => [text, deadLetterSource]),
    ).toEqual(this.#confirmed.map((_, job) => [String(job), job % 2 === 1 ? source : undefined]));
  }

  async #produce(): Promise<void> {
    const queue = this.#producer.queue(this.#queues.source);
    while (!this.#isStopped) {
      const { messageId } = await queue.send(String(this.#confirmed.length));
      this.#confirmed.push(messageId);
      await pause(SEND_INTERVAL_MS);
    }
  }

  async #expectArrivals(jobs: number): Promise<void> {
    const arrived = (): number =>
      [...this.#arrived.values()].filter(({ text }) => Number(text) < jobs).length;
    await until(() => this.#sendError !== undefined || arrived() >= jobs, {
      timeoutMs: 60_000,
      what: () =>
        `the first ${jobs} jobs (${this.#confirmed.length} confirmed, ${this.#handled.size} handled, ${arrived()} arrived)`,
    });
    expect(this.#sendError, "the error of a send").toBeUndefined();
  }
}

function inJobOrder(messages: ReadonlyMap<string, Message>): Message[] {
  return [...messages.values()].toSorted((a, b) => Number(a.text) - Number(b.text));
}
