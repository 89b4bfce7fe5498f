/**
 * Backs off from target queues that have reached their maximum length. Only move tasks are refused for that reason, so
 * the pause applies to the refused lane. Dead letters and follow-up messages in other lanes still reach the same queue.
 */
import { DELIVERY, type Lane, type OutboxMessage } from "@kqueuey/queue";

/** The pause after the first refusal, and after one of a shipment that was partly stored. */
const PAUSE_MS_MIN = 100;
/** The pause doubles up to this limit, because every attempt writes its bodies to the target's log. */
export const PAUSE_MS_MAX = 3_200;

/** The paused lanes of one period of leadership. */
export class FullLanes {
  readonly #pauses = new Map<string, { readonly untilMs: number; readonly pauseMs: number }>();

  isPaused({ source, target }: Lane, nowMs: number): boolean {
    return this.#pauses.size > 0 && nowMs < (this.#pauses.get(keyOf(source, target))?.untilMs ?? 0);
  }

  /** Records the target's results for a shipment. */
  record(
    shipment: readonly (OutboxMessage | undefined)[],
    results: Uint8Array,
    nowMs: number,
  ): void {
    if (this.#pauses.size === 0 && !results.includes(DELIVERY.queueFull)) return;
    const refused = new Set<string>();
    for (const [position, message] of shipment.entries()) {
      if (message === undefined) continue;
      const key = keyOf(message.queue, message.target);
      if (results[position] === DELIVERY.stored) this.#pauses.delete(key);
      else if (results[position] === DELIVERY.queueFull) refused.add(key);
    }
    for (const key of refused) {
      const doubled = 2 * (this.#pauses.get(key)?.pauseMs ?? 0);
      const pauseMs = Math.min(Math.max(doubled, PAUSE_MS_MIN), PAUSE_MS_MAX);
      this.#pauses.set(key, { untilMs: nowMs + pauseMs, pauseMs });
    }
    // A lane that has not been refused again for this long has been closed.
    for (const [key, { untilMs }] of this.#pauses)
      if (nowMs > untilMs + PAUSE_MS_MAX) this.#pauses.delete(key);
  }
}

function keyOf(source: number, target: number): string {
  return `${source}/${target}`;
}
