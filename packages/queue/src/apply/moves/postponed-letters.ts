/**
 * Chooses the letters of a move task that has a plan, so that an obstacle at one destination holds up no other.
 *
 * The task makes one *first pass* over its queue. When it reaches a letter that has to wait, it *postpones* that
 * letter's destination, and the first pass leaves all further letters for that destination to its backlog. A backlog
 * has its own cursor, so the task never scans again what it has already moved. In a FIFO queue, a backlog also *holds*
 * each message group that has a letter in flight or delayed, and continues with the other groups.
 *
 * - The cursor of a backlog never passes that of the first pass. A backlog that has caught up is dropped.
 * - In a standard queue no cursor moves back, so a letter that collides in its slot is skipped and counted once. A
 *   letter that returns from the outbox is listed instead, and is taken before the others of its backlog.
 * - A FIFO queue has no slots. The cursor of a backlog moves back to a letter that has returned or is no longer held.
 */

import { HELD_GROUPS_MAX, POSTPONED_DESTINATIONS_MAX } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import { type Located, locate } from "../../state/message-location.ts";
import type { MoveTask } from "../../state/moves/move-tasks.ts";
import type { Backlog, Redrive } from "../../state/moves/redrive.ts";
import { purposeOf } from "../../state/outbox-messages.ts";
import { isReady, STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { isFull, needsReport } from "./destination-room.ts";
import { plannedDestination } from "./planned-redrive.ts";
import { insertSequence } from "./skipped-messages.ts";
import { type StepBudget, scan } from "./source-filter.ts";

/** One step of a task with a plan. The caller has touched the task. */
export interface RedriveStep {
  readonly core: Core;
  readonly queue: QueueState;
  readonly task: MoveTask;
  readonly redrive: Redrive;
  readonly budget: StepBudget;
  /** The destination in another Raft group that has reported no room since the previous step asked for it, or 0. */
  readonly unanswered: number;
}

/**
 * Yields the letters that can move now, and returns why there are no more, or undefined if the task has none left. The
 * caller resumes the generator only after it has moved or skipped the letter, or has given up its destination.
 */
export function* plannedLetters(
  step: RedriveStep,
): Generator<Located, "blocked" | "out-of-steps" | undefined> {
  const { core, task, redrive } = step;
  const { backlogs } = redrive;
  reviewBacklogs(step);
  if ((yield* firstPass(step)) === "out-of-steps") return "out-of-steps";
  for (const [destination, backlog] of backlogs) {
    if ((yield* drainBacklog(step, destination, backlog)) === "out-of-steps") return "out-of-steps";
    redrive.dropIfCaughtUp(destination);
  }
  if (backlogs.size === 0 && redrive.next >= task.horizon) return undefined;
  // A task that awaits a report takes its next step as soon as one arrives.
  task.awaited = [...backlogs.keys()].find((each) => needsReport(core, task, each)) ?? 0;
  return "blocked";
}

/** Makes the task offer a letter again that is about to return from the outbox. The caller must have touched it. */
export function postponeReturned(redrive: Redrive, letter: Located): void {
  const destination = plannedDestination(redrive, letter);
  const sequence = sequenceOf(letter);
  const isFifo = letter.page.queue.fifo !== undefined;
  if (destination === 0 || !(isFifo || purposeOf(letter) === "move")) return;
  if (sequence >= (redrive.backlogs.get(destination) ?? redrive).next) return;
  const backlog = redrive.postpone(destination);
  if (isFifo) backlog.next = sequence;
  else insertSequence(backlog.returned, sequence);
}

/** Releases the groups whose letter is no longer busy, and lets the backlogs take turns at using the task's rate. */
function reviewBacklogs(step: RedriveStep): void {
  const { queue, redrive } = step;
  for (const [destination, backlog] of redrive.backlogs) {
    for (const [group, sequence] of backlog.heldGroups) {
      const letter = locate(queue, sequence);
      if (letter && isCandidate(step, letter, destination) && !isLetterReady(letter)) continue;
      backlog.heldGroups.delete(group);
      backlog.next = Math.min(backlog.next, sequence);
    }
    redrive.dropIfCaughtUp(destination);
  }
  const [first] = redrive.backlogs;
  if (first === undefined) return;
  redrive.backlogs.delete(first[0]);
  redrive.backlogs.set(...first);
}

function* firstPass(step: RedriveStep): Generator<Located, "out-of-steps" | undefined> {
  const { core, task, redrive } = step;
  const stopsAt = (letter: Located): boolean => {
    const destination = plannedDestination(redrive, letter);
    if (destination === 0 || redrive.backlogs.has(destination)) return false;
    return isCandidate(step, letter, destination);
  };
  while (redrive.backlogs.size < POSTPONED_DESTINATIONS_MAX) {
    const letter = seek(step, redrive, task.horizon, stopsAt);
    if (letter === undefined || letter === "out-of-steps") return letter;
    const destination = plannedDestination(redrive, letter);
    const sequence = sequenceOf(letter);
    if (!isLetterReady(letter) || destination === step.unanswered || isFull(core, destination))
      redrive.postpone(destination);
    else yield letter;
    redrive.next = sequence + 1;
  }
  return undefined;
}

/** Yields the letters of a backlog until it has caught up or has to wait. */
function* drainBacklog(
  step: RedriveStep,
  destination: number,
  backlog: Backlog,
): Generator<Located, "out-of-steps" | undefined> {
  const { core, task, redrive } = step;
  const stopsAt = (letter: Located): boolean =>
    isCandidate(step, letter, destination) && !passesOver(redrive, backlog, letter);
  for (;;) {
    const returned = firstReturned(step, destination, backlog);
    const letter = returned ?? seek(step, backlog, redrive.next, stopsAt);
    if (letter === undefined || letter === "out-of-steps") return letter;
    if (!isLetterReady(letter) || isFull(core, destination) || needsReport(core, task, destination))
      return undefined;
    yield letter;
    if (returned === undefined) backlog.next += 1;
    else backlog.returned.shift();
  }
}

/** Whether a FIFO letter has to wait within its group. If the letter is not ready, the backlog holds that group. */
function passesOver(redrive: Redrive, { heldGroups }: Backlog, letter: Located): boolean {
  const { page, position } = letter;
  const group = page.queue.fifo?.groups.keyOf(page.group(position)).join();
  if (group === undefined) return false;
  const heldAt = heldGroups.get(group);
  if (heldAt !== undefined && heldAt <= sequenceOf(letter)) return true;
  if (isLetterReady(letter)) return false;
  if (heldAt === undefined && redrive.heldGroupCount >= HELD_GROUPS_MAX) return false;
  heldGroups.set(group, sequenceOf(letter));
  return true;
}

/** Returns the oldest listed letter, and forgets the earlier ones that someone has received or deleted since. */
function firstReturned(
  step: RedriveStep,
  destination: number,
  { returned }: Backlog,
): Located | undefined {
  for (let sequence = returned[0]; sequence !== undefined; sequence = returned[0]) {
    const letter = locate(step.queue, sequence);
    if (letter !== undefined && isCandidate(step, letter, destination)) return letter;
    returned.shift();
  }
  return undefined;
}

/** Advances a cursor to the next letter below `end` at which it has to stop. */
function seek(
  { queue, budget }: RedriveStep,
  cursor: { next: number },
  end: number,
  stopsAt: (letter: Located) => boolean,
): Located | "out-of-steps" | undefined {
  const range = { from: cursor.next, end };
  cursor.next = scan(queue, range, budget, (page, position) => stopsAt({ page, position }));
  if (cursor.next >= end) return undefined;
  return budget.left === 0 ? "out-of-steps" : locate(queue, cursor.next);
}

/** Whether the task has to move a letter to `destination`. Only in a FIFO queue does it wait for a busy one. */
function isCandidate(
  { queue, redrive }: RedriveStep,
  letter: Located,
  destination: number,
): boolean {
  const state = letter.page.state(letter.position);
  const isAwaited = queue.fifo !== undefined && state !== STATE.outbox && state !== STATE.dead;
  return (isAwaited || isReady(state)) && plannedDestination(redrive, letter) === destination;
}

function isLetterReady({ page, position }: Located): boolean {
  return isReady(page.state(position));
}

function sequenceOf({ page, position }: Located): number {
  return page.firstSequence + position;
}
