/**
 * Protects slots and concurrency limits at feature level 7, where a purge removes running jobs together with their
 * leases. The leader delivers nothing from such a queue until those leases would have ended. By then, each worker has
 * failed to renew its lease and has aborted its handler.
 */
import type { QueueId, QueueMachine } from "@kqueuey/queue";

/** The collaborators of {@link PurgeHolds}. */
interface PurgeHoldsDeps {
  machine(): Pick<QueueMachine, "purgeHoldUntilMs">;
  clusterNow(): number;
}

/** The queues whose deliveries wait after a purge. */
export class PurgeHolds {
  readonly #deps: PurgeHoldsDeps;
  /** The queues for which `has` has returned true, and whose receives must therefore be woken. */
  readonly #held = new Set<QueueId>();

  constructor(deps: PurgeHoldsDeps) {
    this.#deps = deps;
  }

  /** Whether the queue's deliveries must wait. */
  has(queue: QueueId): boolean {
    const untilMs = this.#deps.machine().purgeHoldUntilMs(queue);
    if (untilMs === 0 || untilMs <= this.#deps.clusterNow()) return false;
    this.#held.add(queue);
    return true;
  }

  /** Adds the queues whose holds have ended to `woken`. */
  wakeEnded(woken: Set<QueueId>): void {
    for (const queue of this.#held) {
      if (this.has(queue)) continue;
      this.#held.delete(queue);
      woken.add(queue);
    }
  }
}
