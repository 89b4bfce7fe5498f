/**
 * Remembers the jobs of failed batches until each of them has an outcome of its own.
 *
 * The client's search for the bad job ends when the worker pauses, and the jobs return to the queue uncounted. A job
 * that takes the application down causes such a pause every time, so its batch would be repeated for ever. Jobs that
 * come back from an unfinished search therefore run alone.
 */
import type { Message } from "@kqueuey/client";

/** Beyond this number, the oldest job is forgotten. Other workers may have finished it long ago. */
const JOBS_MAX = 100_000;

/** The unfinished searches of one worker. */
export class FailedBatches {
  /** For each message id, the fencing token of the delivery whose batch failed. */
  readonly #tokens = new Map<string, number>();

  /** Whether any of the messages was part of a failed batch in an earlier delivery. */
  hasRedelivered(messages: readonly Message[]): boolean {
    return messages.some(
      ({ id, fencingToken }) => (this.#tokens.get(id) ?? fencingToken) !== fencingToken,
    );
  }

  /** Records a failed batch, and returns false if it is only a part of one that has already failed. */
  add(messages: readonly Message[]): boolean {
    const isNew = messages.some(({ id }) => !this.#tokens.has(id));
    for (const { id, fencingToken } of messages) this.#tokens.set(id, fencingToken);
    for (const oldest of this.#tokens.keys()) {
      if (this.#tokens.size <= JOBS_MAX) break;
      this.#tokens.delete(oldest);
    }
    return isNew;
  }

  delete(messages: readonly Message[]): void {
    for (const { id } of messages) this.#tokens.delete(id);
  }
}
