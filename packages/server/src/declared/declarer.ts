/**
 * Creates the declared queues, schedules, topics and subscriptions that do not exist, when a node starts.
 *
 * It never changes what exists, so a node with an old file cannot undo a change, and any number of nodes may run it at
 * once. It calls the broker without authorization, because the operator of the node supplied the file. It retries after
 * every error, since even a rejection can end, for example when an operator creates a missing queue.
 *
 * One queue must not keep the node from serving all others. A step that is rejected, or that fails for too long, is
 * therefore put aside: the node becomes ready with a condition, and retries the step in the background.
 */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { type ErrorCode, FIFO_DEFAULTS, isFifoQueueName, KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";
import type { Conditions } from "../observe/conditions.ts";
import type { Logger } from "../observe/log.ts";
import type { Declarations, DeclaredQueue } from "./declarations.ts";
import { type DeclaredSchedule, scheduleInputOf } from "./declared-schedule.ts";
import type { DeclaredSubscription, DeclaredTopic } from "./declared-topic.ts";

/** The collaborators of `Declarer`. */
export interface DeclarerDeps {
  readonly broker: Pick<
    Broker,
    | "listQueues"
    | "createQueue"
    | "listSchedules"
    | "putSchedule"
    | "createTopic"
    | "listTopics"
    | "describeSubscription"
    | "subscribe"
  >;
  readonly conditions: Pick<Conditions, "set">;
  readonly logger: Logger;
  /** Whether the node has a leader and is up to date. Calls would otherwise only time out. */
  canCall(): boolean;
  monotonicMs(): number;
}

/** The creation of one queue, schedule, topic or subscription. */
interface Step {
  /** Names it in the log output. */
  readonly fields: Readonly<
    Partial<Record<"queue" | "schedule" | "topic" | "subscription" | "at", string>>
  >;
  /** Resolves with whether it had to be created. */
  run(): Promise<boolean>;
}

/** Creating a queue takes several commits, so a file with many queues would be slow one at a time. */
const CONCURRENT_STEPS_MAX = 8;
const POLL_MS = 20;
/** The wait before a retry doubles from the first of these to the second. */
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 5_000;
/** How long after the first retryable error the node still waits for its steps before it becomes ready. */
const UNREADY_MS_MAX = 60_000;

/** Runs once per process, and keeps the node unready until every step has succeeded or has been put aside. */
export class Declarer {
  readonly #declarations: Declarations;
  readonly #deps: DeclarerDeps;
  readonly #stopping = new AbortController();
  readonly #context: CallContext = { principal: "cluster", signal: this.#stopping.signal };
  /** The last error of each step that is being retried. */
  readonly #failures = new Map<Step, KQueueyError>();
  readonly #totals = { created: 0, existing: 0 };
  #waitsUntilMs = Number.POSITIVE_INFINITY;
  #isReady = false;

  constructor(declarations: Declarations, deps: DeclarerDeps) {
    this.#declarations = declarations;
    this.#deps = deps;
    // Each step may have several calls in flight, so many listeners are not a leak.
    setMaxListeners(0, this.#stopping.signal);
  }

  /** Resolves when everything exists, or after `stop`. It never rejects. */
  async run(): Promise<void> {
    const { file } = this.#declarations;
    const { conditions, logger } = this.#deps;
    let waves = await this.#runWaves(this.#waves());
    for (
      let waitMs = RETRY_FIRST_MS;
      waves.length > 0;
      waitMs = Math.min(2 * waitMs, RETRY_MAX_MS)
    ) {
      if (this.#isStopping()) return;
      this.#isReady ||= !this.#mustWait(waves.flat());
      if (this.#isReady)
        conditions.set("declare.incomplete", true, { file, missing: waves.flat().length });
      await this.#pause(waitMs);
      waves = await this.#runWaves(waves);
    }
    this.#isReady = true;
    conditions.set("declare.incomplete", false);
    logger.info("declare.done", { file, ...this.#totals });
  }

  /** Returns why the node is not ready yet, if it is not. The text is public, so it names no queue. */
  unreadyReason(): string | undefined {
    return this.#isReady ? undefined : "creating the declared queues";
  }

  stop(): void {
    this.#stopping.abort();
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /**
   * Groups the steps so that each depends only on earlier groups: dead-letter queues, their sources, topics, and then
   * schedules and subscriptions.
   */
  #waves(): readonly (readonly Step[])[] {
    const { file, queues, topics } = this.#declarations;
    const depths = new Map<string, number>();
    const waves: Step[][] = [];
    for (const queue of queues) {
      const depth = (depths.get(queue.attributes.deadLetter?.queue ?? "") ?? -1) + 1;
      depths.set(queue.name, depth);
      const fields = { queue: queue.name, at: `${file}:${queue.line}` };
      waves[depth] ??= [];
      waves[depth].push({ fields, run: () => this.#createQueue(queue) });
    }
    const ofSchedules = queues.flatMap(({ name: queue, schedules }) =>
      schedules.map((schedule) => ({
        fields: { queue, schedule: schedule.name, at: `${file}:${schedule.line}` },
        run: () => this.#createSchedule(queue, schedule),
      })),
    );
    const ofTopics = topics.map((topic) => ({
      fields: { topic: topic.name, at: `${file}:${topic.line}` },
      run: () => this.#createTopic(topic),
    }));
    const ofSubscriptions = topics.flatMap(({ name: topic, subscriptions }) =>
      subscriptions.map((subscription) => ({
        fields: { topic, subscription: subscription.queue, at: `${file}:${subscription.line}` },
        run: () => this.#subscribe(topic, subscription),
      })),
    );
    return [...waves, ofTopics, [...ofSchedules, ...ofSubscriptions]];
  }

  /** Tries each step once, and returns those that remain. */
  async #runWaves(waves: readonly (readonly Step[])[]): Promise<readonly (readonly Step[])[]> {
    const left: Step[][] = [];
    for (const wave of waves) {
      // A queue that is about to be created would make the steps that depend on it look rejected.
      const isBlocked = !this.#isReady && this.#mustWait(left.flat());
      const failed = isBlocked ? [...wave] : await this.#runWave(wave);
      if (failed.length > 0) left.push(failed);
    }
    return left;
  }

  async #runWave(wave: readonly Step[]): Promise<Step[]> {
    const remaining = wave.values();
    const failed: Step[] = [];
    const work = async (): Promise<void> => {
      for (const step of remaining) if (!(await this.#attempt(step))) failed.push(step);
    };
    await Promise.all(Array.from({ length: CONCURRENT_STEPS_MAX }, work));
    return failed;
  }

  /** Whether one of these steps may still succeed in time for the node's start. */
  #mustWait(steps: readonly Step[]): boolean {
    const isRetryable = steps.some((step) => this.#failures.get(step)?.retryable !== false);
    return isRetryable && this.#deps.monotonicMs() < this.#waitsUntilMs;
  }

  /** Resolves with whether the step succeeded. */
  async #attempt(step: Step): Promise<boolean> {
    while (!this.#isStopping() && !this.#deps.canCall()) await this.#pause(POLL_MS);
    if (this.#isStopping()) return false;
    try {
      const isCreated = await step.run();
      this.#failures.delete(step);
      this.#totals[isCreated ? "created" : "existing"] += 1;
      this.#deps.logger.info(isCreated ? "declare.created" : "declare.exists", step.fields);
      return true;
    } catch (error) {
      this.#onFailure(step, KQueueyError.from(error));
      return false;
    }
  }

  #onFailure(step: Step, error: KQueueyError): void {
    const { code, message: why, retryable } = error;
    if (this.#isStopping() || this.#failures.get(step)?.message === why) return;
    this.#failures.set(step, error);
    if (retryable)
      this.#waitsUntilMs = Math.min(this.#waitsUntilMs, this.#deps.monotonicMs() + UNREADY_MS_MAX);
    const advice = retryable
      ? "the node keeps trying"
      : "the node keeps trying: remove the cause, or correct the file and restart the node";
    const level = retryable ? "warn" : "error";
    this.#deps.logger[level]("declare.failed", { ...step.fields, code, why, advice });
  }

  async #createQueue({ name, attributes: declared }: DeclaredQueue): Promise<boolean> {
    const { broker } = this.#deps;
    // A listing asks only group 0, and writes nothing. A name sorts before all others that start with it.
    const [first] = await broker.listQueues(this.#context, { prefix: name, after: "", limit: 1 });
    if (first === name) return false;
    const attributes = isFifoQueueName(name) ? { fifo: FIFO_DEFAULTS, ...declared } : declared;
    const options = { attributes, extra: {}, tags: {} };
    return wasCreated(broker.createQueue(this.#context, name, options), "QUEUE_EXISTS");
  }

  async #createTopic({ name, attributes }: DeclaredTopic): Promise<boolean> {
    const { broker } = this.#deps;
    const [first] = await broker.listTopics(this.#context, {
      prefix: name,
      after: "",
      limit: 1,
      withStats: false,
    });
    if (first?.name === name) return false;
    return wasCreated(broker.createTopic(this.#context, name, attributes), "TOPIC_EXISTS");
  }

  async #subscribe(topic: string, { queue, settings }: DeclaredSubscription): Promise<boolean> {
    // Even with equal settings, subscribing again would give a client's subscription the node's right to the queue.
    try {
      await this.#deps.broker.describeSubscription(this.#context, topic, { queue });
      return false;
    } catch (error) {
      if (!KQueueyError.is(error) || error.code !== "SUBSCRIPTION_NOT_FOUND") throw error;
    }
    const { envelope, ...others } = settings;
    const options = { queue, ifDifferent: "fail", isRaw: !envelope, ...others } as const;
    return wasCreated(
      this.#deps.broker.subscribe(this.#context, topic, options),
      "SUBSCRIPTION_EXISTS",
    );
  }

  async #createSchedule(queue: string, { name, definition }: DeclaredSchedule): Promise<boolean> {
    // Unlike a put, a listing does not depend on the queue's own Raft group.
    const { schedules } = await this.#deps.broker.listSchedules(this.#context, queue, { name });
    if (schedules.length > 0) return false;
    const put = { name, definition: scheduleInputOf(definition), onlyIfMissing: true };
    const { outcome } = await this.#deps.broker.putSchedule(this.#context, queue, put);
    return outcome === "created";
  }

  async #pause(ms: number): Promise<void> {
    // The timer rejects only when the node stops, which the caller checks itself.
    await sleep(ms, undefined, { signal: this.#stopping.signal }).catch(() => undefined);
  }
}

/** `conflict` is the error which says that another node or a client has created it with other settings. */
async function wasCreated(
  call: Promise<{ readonly created: boolean }>,
  conflict: ErrorCode,
): Promise<boolean> {
  try {
    return (await call).created;
  } catch (error) {
    if (KQueueyError.is(error) && error.code === conflict) return false;
    throw error;
  }
}
