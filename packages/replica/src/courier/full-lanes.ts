/**
 * Backs off from target queues that have reached their maximum length. The pause applies only to the lane whose copies
 * were refused. Dead letters and follow-up messages still reach the same queue.
 */
import type { Lane } from "@kqueuey/queue";

/** The pause after the first refusal, and after one of a shipment that was partly stored. */
const PAUSE_MS_MIN = 100;
/** The pause doubles up to this limit, because every attempt writes its bodies to the target's log. */
const PAUSE_MS_MAX = 3_200;
/** The number of copies with which a lane tests for room after its queue has stored none. */
const PROBE_COPIES = 8;

interface Pause {
  readonly untilMs: number;
  readonly pauseMs: number;
  /** The number of messages that the target stored before it refused one. */
  readonly stored: number;
}

/** The paused lanes of one period of leadership. */
export class FullLanes {
  readonly #pauses = new Map<string, Pause>();

  isPaused({ source, target }: Lane, nowMs: number): boolean {
    return this.#pauses.size > 0 && nowMs < (this.#pauses.get(keyOf(source, target))?.untilMs ?? 0);
  }

  /** Pauses a lane whose target has refused a message of a shipment, after it had stored `stored` others. */
  pause({ source, target }: Lane, stored: number, nowMs: number): void {
    const key = keyOf(source, target);
    const doubled = stored > 0 ? 0 : 2 * (this.#pauses.get(key)?.pauseMs ?? 0);
    const pauseMs = Math.min(Math.max(doubled, PAUSE_MS_MIN), PAUSE_MS_MAX);
    this.#pauses.set(key, { untilMs: nowMs + pauseMs, pauseMs, stored });
  }

  resume({ source, target }: Lane): void {
    this.#pauses.delete(keyOf(source, target));
  }

  /** Returns how many copies a full lane may ship. Each refused copy takes space from the other lanes. */
  copiesToOffer({ source, target }: Lane): number {
    return PROBE_COPIES + 2 * (this.#pauses.get(keyOf(source, target))?.stored ?? 0);
  }

  /** Forgets the lanes that have not been refused again for so long that they must have been closed. */
  prune(nowMs: number): void {
    for (const [key, { untilMs }] of this.#pauses)
      if (nowMs > untilMs + PAUSE_MS_MAX) this.#pauses.delete(key);
  }
}

function keyOf(source: number, target: number): string {
  return `${source}/${target}`;
}
