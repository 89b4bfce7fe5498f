/**
 * Protects the attempts of messages at feature level 7. At that level, reviving an expired lease overwrites the receive
 * count if the message's delay has been ended early, by an extension of 0 ms or by a rescheduling. The leader proposes
 * such a revival as an ordinary extension, whose caller learns that the message is not in flight.
 *
 * The applied state lacks the commands that are still being committed, so the guard tracks those that can end a delay.
 */
import {
  COMMAND,
  filterRevivals,
  firstLevelWith,
  isRescheduling,
  type QueueId,
  type QueueMachine,
} from "@kqueuey/queue";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { PendingCommand } from "../proposals/proposals.ts";

const SAFE_LEVEL = firstLevelWith("boundsLeaseStart");

/** The collaborators of {@link RevivalGuard}. */
interface RevivalGuardDeps extends Pick<LeaderContext, "propose"> {
  machine(): Pick<QueueMachine, "level" | "isRevivalNegative">;
}

/** Proposes admitted commands without their unsafe revivals. */
export class RevivalGuard {
  readonly #deps: RevivalGuardDeps;
  /** The number of pending commands that can end a delay, by "queue/sequence", or by "queue" for a rescheduling. */
  readonly #pending = new Map<string, number>();

  constructor(deps: RevivalGuardDeps) {
    this.#deps = deps;
  }

  propose(
    queueId: QueueId | 0,
    command: Uint8Array,
    operations: number,
    pending: PendingCommand,
  ): void {
    const deps = this.#deps;
    if (queueId === 0 || deps.machine().level >= SAFE_LEVEL)
      deps.propose(command, operations, pending);
    else if (command[0] === COMMAND.extend) {
      const released = new Set<string>();
      const safe = filterRevivals(command, (sequence, ms) => {
        const key = `${queueId}/${sequence}`;
        if (ms === 0) released.add(key);
        const isChanging =
          released.has(key) || this.#pending.has(key) || this.#pending.has(`${queueId}`);
        return ms === 0 || !(isChanging || deps.machine().isRevivalNegative(queueId, sequence, ms));
      });
      deps.propose(safe, operations, this.#track([...released], pending));
    } else if (isRescheduling(command))
      deps.propose(command, operations, this.#track([`${queueId}`], pending));
    else deps.propose(command, operations, pending);
  }

  /** Counts the keys until their command is applied or lost. Returns the callbacks to use instead of `pending`. */
  #track(keys: readonly string[], pending: PendingCommand): PendingCommand {
    if (keys.length === 0) return pending;
    this.#count(keys, 1);
    return {
      settled: (outcome) => {
        this.#count(keys, -1);
        pending.settled(outcome);
      },
      lost: () => {
        this.#count(keys, -1);
        pending.lost();
      },
    };
  }

  #count(keys: readonly string[], change: 1 | -1): void {
    for (const key of keys) {
      const count = (this.#pending.get(key) ?? 0) + change;
      if (count === 0) this.#pending.delete(key);
      else this.#pending.set(key, count);
    }
  }
}
