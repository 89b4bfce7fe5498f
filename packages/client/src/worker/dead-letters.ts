/**
 * Moves a message to the dead-letter queue at a handler's request. The client sends a "final" release, and the cluster
 * moves the message atomically, together with the reason.
 */

import { KQueueyError } from "@kqueuey/contract";
import type { DeadLetterPolicy } from "../api/attribute-types.ts";
import type { QueueDescription } from "../api/queue-types.ts";
import type { Timers } from "../api/transport.ts";
import type { WorkOptions } from "../api/types.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import { storedReason } from "../failures/failure-text.ts";

const NO_REASON = "no reason given";
/** How long the cached dead-letter policy may be used: one minute in `isLastAttempt`, and five seconds in `prepare`. */
const POLICY_MAX_AGE_MS = 60_000;
const POLICY_FRESH_AGE_MS = 5_000;

/**
 * Throw this from a handler to skip all remaining retries. The message moves to the dead-letter queue at once, with the
 * error's redacted message as its `lastError`. SQS clients see the reason in the attribute `DeadLetterReason`.
 *
 * ```ts
 * import { createClient, DeadLetter } from "@kqueuey/client";
 *
 * const client = createClient({ endpoints: ["http://127.0.0.1:9324"] });
 * client.queue("orders").work(async (message) => {
 *   if (message.text === "") throw new DeadLetter("an order without a body");
 * });
 * ```
 */
export class DeadLetter extends Error {
  override readonly name = "DeadLetter";

  /** Returns whether `value` is a `DeadLetter`, including one created by another copy of this package. */
  static is(value: unknown): value is DeadLetter {
    return value instanceof Error && value.name === "DeadLetter";
  }
}

/** The client operations that dead-lettering needs. */
export interface DeadLettersDeps {
  readonly timers: Timers;
  describe(queue: string): Promise<Pick<QueueDescription, "attributes">>;
}

/** Caches one queue's dead-letter policy and prepares its messages for dead-lettering. */
export class DeadLetters {
  readonly #queue: string;
  readonly #deps: DeadLettersDeps;
  #policy: DeadLetterPolicy | undefined;
  #fetchedMs = Number.NEGATIVE_INFINITY;
  #fetch: Promise<void> = Promise.resolve();

  constructor(queue: string, deps: DeadLettersDeps) {
    this.#queue = queue;
    this.#deps = deps;
  }

  /**
   * Whether the message will be dead-lettered if this attempt fails. Unless a redelivery says so itself, this is false
   * until the dead-letter policy is known, which is first fetched when the worker sees a redelivered message.
   */
  isLastAttempt(message: DeliveredMessage): boolean {
    const { attempt } = message;
    if (attempt > 1 && message.isLastAttempt === true) return true;
    // This check is only a precaution, so a stale policy is acceptable.
    if (attempt > 1) this.#refreshPolicy(POLICY_MAX_AGE_MS).catch(() => undefined);
    return this.#policy !== undefined && attempt >= this.#policy.maximumReceives;
  }

  /**
   * Prepares to dead-letter a message. Rejects if there is no dead-letter queue, in which case the worker retries the
   * message.
   */
  async prepare(message: DeliveredMessage, reason: string): Promise<void> {
    await this.#refreshPolicy(POLICY_FRESH_AGE_MS);
    const deadLetter = this.#policy;
    if (deadLetter === undefined) {
      const text = `${this.#queue} has no dead-letter queue: configure one with setQueueAttributes`;
      throw new KQueueyError("INVALID_ATTRIBUTE", text);
    }
    // If the dead-letter queue was deleted, a final release redelivers the message at once, and the handler would fail
    // again in an endless loop. So when a message comes back with the same reason, check that the dead-letter queue
    // exists.
    const wasRedelivered = message.attempt > 1 && message.lastError === finalReason(reason);
    if (wasRedelivered) await this.#checkExists(deadLetter.queue);
  }

  async #checkExists(queue: string): Promise<void> {
    try {
      await this.#deps.describe(queue);
    } catch (error) {
      // Ignore other errors, because the worker's access key may have no rights on that queue.
      if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") throw error;
    }
  }

  /** Refreshes the policy if it is older than `ms`. Rejects if the queue cannot be described. */
  #refreshPolicy(ms: number): Promise<void> {
    const { timers, describe } = this.#deps;
    const nowMs = timers.nowMs();
    if (nowMs - this.#fetchedMs < ms) return this.#fetch;
    this.#fetchedMs = nowMs;
    this.#fetch = describe(this.#queue).then(
      ({ attributes }) => {
        this.#policy = attributes.deadLetter;
      },
      (error: unknown) => {
        // Backdate the fetch time, so that `prepare` fetches the policy again at once and `isLastAttempt` does so after
        // five seconds.
        this.#fetchedMs = nowMs - POLICY_MAX_AGE_MS + POLICY_FRESH_AGE_MS;
        throw error;
      },
    );
    return this.#fetch;
  }
}

/** Returns the reason for dead-lettering a message whose handler threw `error`, or undefined to retry it. */
export function deadLetterReason(
  { dataError }: DeliveredMessage,
  error: unknown,
  invalidData: WorkOptions["invalidData"],
): string | undefined {
  if (invalidData === "dead-letter" && error === dataError) return dataError?.message;
  try {
    return DeadLetter.is(error) ? `${error.message}` : undefined;
  } catch {
    // The error's getters or proxy traps threw.
    return undefined;
  }
}

/** Returns a reason in the form in which the cluster stores it. */
export function finalReason(reason: string): string {
  return storedReason(reason) || NO_REASON;
}
