/**
 * Checks the pausing of queues in data groups. A pause commits in group 0 and reaches the queue's own group later, but
 * it must be in force there by the time of its response, whichever node leads either group.
 */
import type { History } from "../history/history.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** The period from the response to a pause until the next request to resume the queue, in true time. */
interface Pause {
  readonly queue: string;
  readonly fromMs: number;
  untilMs: number;
}

/** Looks for receives that got messages although they began and ended within a pause. */
export class PausedQueues implements Checker {
  readonly name = "paused-queues";
  readonly promise = "a paused queue delivers no messages";
  readonly #violations = new ViolationList(this.name, this.promise);

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended({ history }: RunEnd): void {
    const pauses = pausesOf(history);
    const firstUses = new Map<string, number>();
    for (const { invoked, completed } of history.calls()) {
      const { operation, call, atMs } = invoked;
      if (operation.kind !== "receive") continue;
      // A repeated attempt id returns the messages that its first use leased, which may have been before the pause.
      const key = `${operation.queue} ${operation.attempt ?? `call ${call}`}`;
      const beganMs = firstUses.get(key) ?? atMs;
      firstUses.set(key, beganMs);
      if (completed?.response.kind !== "granted") continue;
      if (completed.response.messages.length === 0) continue;
      const pause = pauses.find(
        ({ queue, fromMs, untilMs }) =>
          queue === operation.queue && fromMs < beganMs && completed.atMs < untilMs,
      );
      if (pause === undefined) continue;
      this.#violations.report(
        `call ${call} at ${atMs} received from ${pause.queue}, which was paused from ${pause.fromMs} to ${pause.untilMs}`,
      );
    }
  }
}

/** Returns the pauses. A single client makes them, one at a time, so a request to resume ends the latest pause. */
function pausesOf(history: History): Pause[] {
  const pauses: Pause[] = [];
  for (const { invoked, completed } of history.calls()) {
    const { operation } = invoked;
    if (operation.kind !== "set") continue;
    const { queue, isPaused } = operation;
    const latest = pauses.at(-1);
    if (isPaused === true && completed?.response.kind === "done") {
      pauses.push({ queue, fromMs: completed.atMs, untilMs: Number.POSITIVE_INFINITY });
    } else if (isPaused === false && latest !== undefined) {
      latest.untilMs = Math.min(latest.untilMs, invoked.atMs);
    }
  }
  return pauses;
}
