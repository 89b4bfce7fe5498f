/**
 * Creates the declared queues, schedules, topics and subscriptions that do not exist, when a node starts.
 *
 * It never changes the settings of what exists, so a node with an old file cannot undo a change, and any number of
 * nodes may run it at once. It calls the broker without authorization, because the operator of the node supplied the
 * file. It retries after every error, since even a rejection can end, for example when an operator creates a missing
 * queue.
 *
 * One queue must not keep the node from serving all others. A step that is rejected, or that fails for too long, is
 * therefore put aside: the node becomes ready with a condition, and retries the step in the background.
 */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { KQueueyError } from "@kqueuey/contract";
import type { CallContext } from "../broker/broker.ts";
import type { Conditions } from "../observe/conditions.ts";
import type { Logger } from "../observe/log.ts";
import { type CreationDeps, creationWaves, type Step } from "./creation-steps.ts";
import type { Declarations } from "./declarations.ts";

/** The collaborators of `Declarer`. */
export interface DeclarerDeps {
  readonly broker: CreationDeps["broker"];
  readonly conditions: Pick<Conditions, "set">;
  readonly logger: Logger;
  /** Whether the node has a leader and is up to date. Calls would otherwise only time out. */
  canCall(): boolean;
  monotonicMs(): number;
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
    const { broker, conditions, logger } = this.#deps;
    let waves = await this.#runWaves(
      creationWaves(this.#declarations, { broker, context: this.#context }),
    );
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

  async #pause(ms: number): Promise<void> {
    // The timer rejects only when the node stops, which the caller checks itself.
    await sleep(ms, undefined, { signal: this.#stopping.signal }).catch(() => undefined);
  }
}
