/**
 * Creates the declared queues and schedules that do not exist, when a node starts.
 *
 * It never changes what exists, so a node with an old file cannot undo a change, and any number of nodes may run it at
 * once. It calls the broker without authorization, because the operator of the node supplied the file. It retries after
 * every error, since even a rejection can end, for example when the feature level is raised.
 */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { FIFO_DEFAULTS, isFifoQueueName, KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";
import type { Logger } from "../observe/log.ts";
import type { Declarations, DeclaredQueue } from "./declarations.ts";
import { type DeclaredSchedule, scheduleInputOf } from "./declared-schedule.ts";

/** The collaborators of `Declarer`. */
export interface DeclarerDeps {
  readonly broker: Pick<Broker, "listQueues" | "createQueue" | "putSchedule">;
  readonly logger: Logger;
  /** Whether the node has a leader and is up to date. Calls would otherwise only time out. */
  canCall(): boolean;
}

/** The creation of one queue or schedule. */
interface Step {
  /** Names it in the log output. */
  readonly fields: { readonly queue: string; readonly schedule?: string; readonly at: string };
  /** Resolves with whether it had to be created. */
  run(): Promise<boolean>;
}

/** Why a node is not ready while the cluster rejects something that it declares. */
export const DECLARATION_REJECTED =
  "a declared queue or schedule cannot be created: see declare.failed in the log output";

/** Creating a queue takes several commits, so a file with many queues would be slow one at a time. */
const CONCURRENT_STEPS_MAX = 8;
const POLL_MS = 20;
/** The wait before a retry doubles from the first of these to the second. */
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 5_000;

/** Runs once per process, and keeps the node unready until it has finished. */
export class Declarer {
  readonly #declarations: Declarations;
  readonly #deps: DeclarerDeps;
  readonly #stopping = new AbortController();
  readonly #context: CallContext = { principal: "cluster", signal: this.#stopping.signal };
  /** The last error of each step that is being retried. */
  readonly #failures = new Map<Step, KQueueyError>();
  #isDone = false;

  constructor(declarations: Declarations, deps: DeclarerDeps) {
    this.#declarations = declarations;
    this.#deps = deps;
    // Each step may have several calls in flight, so many listeners are not a leak.
    setMaxListeners(0, this.#stopping.signal);
  }

  /** Resolves when everything exists, or after `stop`. It never rejects. */
  async run(): Promise<void> {
    const { file, queues } = this.#declarations;
    const waves = this.#wavesOf(queues);
    const totals = { created: 0, existing: 0 };
    for (const wave of waves) {
      const remaining = wave.values();
      const work = async (): Promise<void> => {
        for (const step of remaining) {
          const isCreated = await this.#runUntilDone(step);
          if (isCreated === undefined) return;
          totals[isCreated ? "created" : "existing"] += 1;
          this.#deps.logger.info(isCreated ? "declare.created" : "declare.exists", step.fields);
        }
      };
      await Promise.all(Array.from({ length: CONCURRENT_STEPS_MAX }, work));
      if (this.#isStopping()) return;
    }
    this.#isDone = true;
    this.#deps.logger.info("declare.done", { file, ...totals });
  }

  /** Returns why the node is not ready yet, if it is not. The text is public, so it names no queue. */
  unreadyReason(): string | undefined {
    if (this.#isDone) return undefined;
    const isRejected = [...this.#failures.values()].some(({ retryable }) => !retryable);
    return isRejected ? DECLARATION_REJECTED : "creating the declared queues";
  }

  stop(): void {
    this.#stopping.abort();
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** Groups the steps so that each depends only on earlier groups: dead-letter queues, their sources, and schedules. */
  #wavesOf(queues: readonly DeclaredQueue[]): readonly (readonly Step[])[] {
    const { file } = this.#declarations;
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
    return [...waves, ofSchedules];
  }

  /** Resolves with whether the step created something, or with undefined if the node stops first. */
  async #runUntilDone(step: Step): Promise<boolean | undefined> {
    let waitMs = RETRY_FIRST_MS;
    while (!this.#isStopping()) {
      if (!this.#deps.canCall()) {
        await this.#pause(POLL_MS);
        continue;
      }
      try {
        const isCreated = await step.run();
        this.#failures.delete(step);
        return isCreated;
      } catch (error) {
        this.#onFailure(step, KQueueyError.from(error));
      }
      await this.#pause(waitMs);
      waitMs = Math.min(2 * waitMs, RETRY_MAX_MS);
    }
    return undefined;
  }

  #onFailure(step: Step, error: KQueueyError): void {
    const { code, message: why, retryable } = error;
    if (this.#isStopping() || this.#failures.get(step)?.message === why) return;
    this.#failures.set(step, error);
    const advice = retryable
      ? "the node keeps trying, and is not ready until it succeeds"
      : "the node is not ready until it succeeds: remove the cause, or correct the file and restart the node";
    const level = retryable ? "warn" : "error";
    this.#deps.logger[level]("declare.failed", { ...step.fields, code, why, advice });
  }

  async #createQueue({ name, attributes: declared }: DeclaredQueue): Promise<boolean> {
    const { broker } = this.#deps;
    // A listing asks only group 0, and writes nothing. A name sorts before all others that start with it.
    const [first] = await broker.listQueues(this.#context, { prefix: name, after: "", limit: 1 });
    if (first === name) return false;
    const attributes = isFifoQueueName(name) ? { fifo: FIFO_DEFAULTS, ...declared } : declared;
    try {
      const options = { attributes, extra: {}, tags: {} };
      return (await broker.createQueue(this.#context, name, options)).created;
    } catch (error) {
      // Another node or a client has just created the queue with other attributes.
      if (KQueueyError.is(error) && error.code === "QUEUE_EXISTS") return false;
      throw error;
    }
  }

  async #createSchedule(queue: string, { name, definition }: DeclaredSchedule): Promise<boolean> {
    const put = { name, definition: scheduleInputOf(definition), onlyIfMissing: true };
    const { outcome } = await this.#deps.broker.putSchedule(this.#context, queue, put);
    return outcome === "created";
  }

  async #pause(ms: number): Promise<void> {
    // The timer rejects only when the node stops, which the caller checks itself.
    await sleep(ms, undefined, { signal: this.#stopping.signal }).catch(() => undefined);
  }
}
