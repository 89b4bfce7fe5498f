/**
 * The rules of a move task that has a plan. It passes over the messages that it cannot return, instead of failing at
 * the first one. When it has nothing more to move, it counts what remains by reason. Counting at the end sees each
 * message once, however often it has come back from the outbox.
 */

import { sumLeft } from "../../format/dead-letters/redrive-plan.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import type { MoveTask } from "../../state/moves/move-tasks.ts";
import type { Redrive } from "../../state/moves/redrive.ts";
import { countsBySource, isInDepth, sourceKeyOf } from "../../state/pages/source-tally.ts";
import type { QueueState } from "../../state/queue.ts";
import { type StepBudget, scan } from "./source-filter.ts";

/** The start of a task visits at most this many messages above its horizon. Any others stay in its `toMove`. */
const LATER_MESSAGES_MAX = 65_536;

/** Returns the queue to which the task moves a message, or 0 if the message stays. */
export function plannedDestination(redrive: Redrive, { page, position }: Located): number {
  const route = redrive.routeOf(sourceKeyOf(page, position));
  return typeof route === "number" ? route : 0;
}

/** Returns the number of messages below the horizon that have a destination. */
export function countPlanned(queue: QueueState, redrive: Redrive, horizon: number): number {
  let planned = 0;
  for (const [key, count] of countsBySource(queue))
    if (typeof redrive.routeOf(key) === "number") planned += count;
  const later = { from: horizon, end: queue.nextSequence };
  scan(queue, later, { left: LATER_MESSAGES_MAX }, (page, position) => {
    if (isInDepth(page, position) && plannedDestination(redrive, { page, position }) !== 0)
      planned -= 1;
    return false;
  });
  return planned;
}

/**
 * Makes a task leave all further messages for a destination that has refused one. Returns false if the task must fail
 * instead, because it has no plan or no other destination. The caller must have touched the task.
 */
export function giveUpDestination(core: Core, task: MoveTask, destination: number): boolean {
  if (task.redrive === undefined || task.destination !== 0) return false;
  core.chain.number(destination);
  task.redrive.refused.add(destination);
  return true;
}

/** Continues to count the messages that a task leaves. Returns false if it has run out of steps. */
export function countLeft(queue: QueueState, task: MoveTask, budget: StepBudget): boolean {
  const { redrive, horizon } = task;
  if (redrive === undefined) return true;
  const rest = { from: redrive.counted, end: horizon };
  redrive.counted = scan(queue, rest, budget, (page, position) => {
    const route = redrive.routeOf(sourceKeyOf(page, position));
    if (route === undefined || !isInDepth(page, position)) return false;
    task.left ??= sumLeft();
    task.left[typeof route === "number" ? "busy" : route] += 1;
    return false;
  });
  return redrive.counted >= horizon;
}
