/**
 * Move tasks, which move messages out of a queue in the background, typically to redrive a dead-letter queue. A task is
 * replicated state. It advances at the start of each log entry, based on the entry's cluster time. A failover, restart
 * or snapshot therefore neither loses nor repeats a step, and the rate limit still holds afterwards. The leader only
 * has to propose empty entries that advance the time, as it does for deadlines.
 *
 * A moved message keeps its id and body. Its enqueue time and receive count are reset. A message for another Raft group
 * goes through the outbox, and counts as moved only when that group has stored it.
 */

import { readSubscribedQueues } from "../../format/commands/subscribed-queues.ts";
import { REDRIVE_PLAN } from "../../format/dead-letters/redrive-plan.ts";
import { TASK_ID_BYTES } from "../../format/ids.ts";
import {
  FIFO_GROUPS_MAX,
  HOUSEKEEPING_STEPS_MAX,
  MOVE_DURATION_MS_MAX,
  MOVES_RUNNING_MAX,
  OUTBOX_MOVES_MAX,
} from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import {
  CREDIT_PER_MESSAGE,
  creditFor,
  creditMax,
  MOVE_FAILURES,
  MOVE_STATUSES,
  type MoveFailure,
  type MoveStatus,
  type MoveTask,
  type MoveTasks,
  nextStepOf,
} from "../../state/moves/move-tasks.ts";
import { Redrive } from "../../state/moves/redrive.ts";
import type { ReadyHeads } from "../../state/order/ready-heads.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { referenceTo } from "../../state/pages/page-pool.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import type { ShippedItem } from "../../state/transfers/transfer-state.ts";
import { type Call, queueOf, reject } from "../call.ts";
import { originFor, relocate } from "../dead-letters/dead-letter.ts";
import { recordFinished } from "../history/recording.ts";
import { raiseLevelFor } from "../levels/raise-level.ts";
import { hasSlotConflict, orderOf } from "../messages/slot-precedence.ts";
import { detach } from "../messages/state-transitions.ts";
import { refreshReadyHeads } from "../order/fifo.ts";
import { markDestination } from "../outbox/moved-jobs.ts";
import { putOutbox, returnWaitingMoves } from "../outbox/outbox.ts";
import { isFull, takeRoom } from "./destination-room.ts";
import {
  countLeft,
  countPlanned,
  giveUpDestination,
  plannedDestination,
} from "./planned-redrive.ts";
import { plannedLetters } from "./postponed-letters.ts";
import { nextReturned, removeSequence, skipMessage } from "./skipped-messages.ts";
import { countSelected, nextSelected, type StepBudget, sourceOf } from "./source-filter.ts";

/** Applies `startMove`. */
export function applyStartMove(core: Core, call: Call): void {
  const source = queueOf(core, call);
  if (source === undefined) return;
  const id = readTaskId(call);
  const destination = call.u48();
  const perSecond = call.u32();
  const shares = call.hasMore ? call.u16() : 1;
  const selected = call.hasMore ? call.u48() : 0;
  const filter = selected === 0 ? undefined : { source: selected, counted: 0, next: 0 };
  const subscribedQueues = call.hasMore ? readSubscribedQueues(call) : undefined;
  const plan = call.hasMore ? REDRIVE_PLAN.read(call.reader()) : undefined;
  if ((filter ?? subscribedQueues) !== undefined) raiseLevelFor(core, "movesSelectSources");
  const known = core.moves.of(source.id);
  // A task with this id exists if the command is a retry that arrived after its request id was forgotten.
  const same = known?.find(id);
  if (same !== undefined) {
    completeWithTask(call, same);
    return;
  }
  if (known?.running !== undefined) {
    reject(core, call, "task-running");
    return;
  }
  if (!mayStartTask(core, source)) {
    reject(core, call, "limit-reached");
    return;
  }
  const horizon = Math.min(source.nextSequence, plan?.before ?? source.nextSequence);
  const redrive = plan && new Redrive(plan);
  const task: MoveTask = {
    id,
    destination,
    perSecond,
    shares,
    horizon,
    toMove: redrive === undefined ? source.available : countPlanned(source, redrive, horizon),
    startedAt: core.now,
    startedWall: core.wall,
    moved: 0,
    status: "running",
    failure: "none",
    steppedAt: core.now,
    credit: 0,
    rooms: new Map(),
    awaited: 0,
    filter,
    subscribedQueues,
    redrive,
  };
  if (filter !== undefined) countSelected(source, task, filter, { left: HOUSEKEEPING_STEPS_MAX });
  core.moves.start(source.id, task);
  hashTaskStatus(core, source.id, "running");
  completeWithTask(call, task);
}

/** The tasks in the partitions of one queue are one task to the user, so they count once towards the limit. */
function mayStartTask(core: Core, source: QueueState): boolean {
  const queueOfSource = (id: number): number => core.queues.get(id)?.partition?.parent ?? id;
  const queues = new Set(core.moves.running.map((tasks) => queueOfSource(tasks.source)));
  return queues.size < MOVES_RUNNING_MAX || queues.has(queueOfSource(source.id));
}

/** Applies `cancelMove`. */
export function applyCancelMove(core: Core, call: Call): void {
  const source = queueOf(core, call);
  if (source === undefined) return;
  const id = readTaskId(call);
  const tasks = core.moves.of(source.id);
  const task = tasks?.find(id);
  if (tasks === undefined || task === undefined || task.status !== "running") {
    reject(core, call, "task-not-found");
    return;
  }
  core.moves.touch(tasks);
  endTask(core, tasks, "cancelled", "none");
  completeWithTask(call, task);
}

function readTaskId(call: Call): Uint8Array {
  call.at += TASK_ID_BYTES;
  return call.data.slice(call.at - TASK_ID_BYTES, call.at);
}

function completeWithTask(call: Call, task: MoveTask): void {
  const record = call.beginRecord();
  record?.raw(task.id);
  record?.u48(task.moved);
  if (call.needsOutcome) {
    call.outcome = { kind: "move", taskId: task.id.slice(), moved: task.moved, replayed: false };
  }
}

/** Runs one step of each task that is due, moving at most `steps` messages in total. */
export function stepMoves(core: Core, steps: number): void {
  let left = steps;
  let due = 0;
  for (const { running } of core.moves.running)
    if (running && nextStepOf(running) <= core.now) due += 1;
  for (const tasks of core.moves.running) {
    const task = tasks.running;
    if (task === undefined || nextStepOf(task) > core.now) continue;
    if (left === 0) return;
    core.moves.touch(tasks);
    // Without a share for each task, a fast one would use up the steps of every entry until it has finished.
    const share = core.rules.movesShareSteps ? Math.ceil(left / due) : left;
    left -= share - stepTask(core, { tasks, task }, share);
    due -= 1;
  }
}

/** Runs one step of a task and returns the remaining steps. */
function stepTask(
  core: Core,
  { tasks, task }: { readonly tasks: MoveTasks; readonly task: MoveTask },
  steps: number,
): number {
  const source = core.queues.get(tasks.source);
  if (source === undefined) return steps;
  const earned = creditFor(task, core.now - task.steppedAt);
  task.credit = Math.min(task.credit + earned, creditMax(task));
  task.steppedAt = core.now;
  const unanswered = task.awaited;
  task.awaited = 0;
  if (core.now - task.startedAt > MOVE_DURATION_MS_MAX) {
    endTask(core, tasks, "failed", "too-long");
    return steps;
  }
  const { fifo } = source;
  // A group that a limit has parked has a ready head, but is not in the round.
  const mayHaveParked = (source.jobs?.wakeups.size ?? 0) + (fifo?.groups.parkedCount ?? 0) > 0;
  if (fifo !== undefined && !mayHaveParked) refreshReadyHeads(core.pool, fifo, source.nextSequence);
  const cursor = fifo?.readyHeads ?? { from: 0 };
  const budget = { left: steps };
  const { redrive } = task;
  const letters =
    redrive && plannedLetters({ core, queue: source, task, redrive, budget, unanswered });
  for (; ; budget.left--) {
    const next = letters ? letters.next().value : nextMessage(source, task, cursor, budget);
    const { left } = budget;
    if (next === undefined) {
      if (hasMovesInTransit(core, source) || countLeft(source, task, budget))
        endOnceArrived(core, { tasks, task, source }, "none");
      return budget.left;
    }
    if (next === "out-of-steps" || left === 0 || task.credit < CREDIT_PER_MESSAGE) return left;
    if (task.awaited !== 0) return left;
    if (
      next === "blocked" ||
      source.outboxMoves >= OUTBOX_MOVES_MAX ||
      isFull(core, destinationOf(task, next))
    ) {
      waitOneStep(task);
      return left;
    }
    if (!takeRoom(core, task, destinationOf(task, next))) return left;
    const failure = moveOne(core, task, next);
    if (failure !== undefined && !giveUpDestination(core, task, destinationOf(task, next))) {
      endOnceArrived(core, { tasks, task, source }, failure);
      return left;
    }
    task.credit -= CREDIT_PER_MESSAGE;
  }
}

function nextMessage(
  source: QueueState,
  task: MoveTask,
  cursor: Cursor,
  budget: StepBudget,
): ReturnType<typeof nextSelected> {
  const { skips, filter } = task;
  if (skips !== undefined) {
    const returned = nextReturned(source, skips);
    if (returned !== undefined) return returned;
    cursor.from = Math.max(cursor.from, skips.end);
    if (filter !== undefined) filter.next = Math.max(filter.next, skips.end);
  }
  return filter
    ? nextSelected(source, task, filter, budget)
    : nextMovable(source, cursor, task.horizon);
}

/** Ends a task that can take no more messages, unless some are still in transit. The next step then tries again. */
function endOnceArrived(
  core: Core,
  { tasks, task, source }: { tasks: MoveTasks; task: MoveTask; source: QueueState },
  failure: MoveFailure,
): void {
  if (hasMovesInTransit(core, source)) waitOneStep(task);
  else endTask(core, tasks, failure === "none" ? "completed" : "failed", failure);
}

function hasMovesInTransit(core: Core, source: QueueState): boolean {
  return source.outboxMoves > 0 || core.transfers.hasShippedMoves(source.id);
}

/** Postpones the next step by `MOVE_STEP_MS`. With credit for a message, the task would be due in every entry. */
function waitOneStep(task: MoveTask): void {
  task.credit = Math.min(task.credit, CREDIT_PER_MESSAGE - 1);
}

/** Counts a message that another Raft group has stored, even if its task has been cancelled since. */
export function countArrivedMove(core: Core, item: ShippedItem): void {
  const found = taskOf(core, item);
  if (found === undefined) return;
  core.moves.touch(found.tasks);
  found.task.moved += 1;
}

/** Counts a message that has collided with one in another Raft group, even if its task has been cancelled since. */
export function countSkippedMove(core: Core, item: ShippedItem): void {
  const found = taskOf(core, item);
  if (found === undefined) return;
  core.moves.touch(found.tasks);
  skipMessage(found.task, item.sequence);
  removeSequence(found.task.redrive?.backlogs.get(item.target)?.returned ?? [], item.sequence);
}

/** Fails the task of a message that its destination in another Raft group has refused, unless the task can go on. */
export function failRefusedMove(core: Core, item: ShippedItem): void {
  const found = taskOf(core, item);
  if (found?.task.status !== "running") return;
  core.moves.touch(found.tasks);
  if (giveUpDestination(core, found.task, item.target)) return;
  endTask(core, found.tasks, "failed", "queue-gone");
}

/** Finds the task that put a message in the outbox. A task's first step is always later than its start. */
function taskOf(core: Core, item: ShippedItem): { tasks: MoveTasks; task: MoveTask } | undefined {
  const tasks = core.moves.of(item.queue);
  const task = tasks?.tasks.findLast(({ startedAt }) => startedAt < item.queuedAt);
  return tasks && task && { tasks, task };
}

interface Found {
  readonly page: QueuePage;
  readonly position: number;
}

/** The scan position of a step. Earlier messages are either not movable or tracked in `ReadyHeads`. */
type Cursor = Pick<ReadyHeads, "from">;

/**
 * Returns the oldest ready message with a sequence number below `horizon`. In a FIFO queue only the first message of a
 * group qualifies, so that no message overtakes a leased or delayed message.
 */
function nextMovable(queue: QueueState, cursor: Cursor, horizon: number): Found | undefined {
  const tracked = oldestTrackedHead(queue);
  if (tracked !== undefined) return isBelow(tracked, horizon) ? tracked : undefined;
  for (let index = queue.pages.indexAfter(cursor.from - 1); ; index++) {
    const page = queue.pages.at(index);
    if (page === undefined || page.firstSequence >= horizon) return undefined;
    let position = readyFrom(page, Math.max(0, cursor.from - page.firstSequence));
    while (position >= 0 && !isGroupHead(queue, page, position))
      position = readyFrom(page, position + 1);
    if (position < 0) continue;
    if (!isBelow({ page, position }, horizon)) return undefined;
    cursor.from = page.firstSequence + position;
    return { page, position };
  }
}

function isBelow({ page, position }: Found, horizon: number): boolean {
  return page.firstSequence + position < horizon;
}

/**
 * In a FIFO queue, returns the oldest message that the scan has already passed and that has since become ready and
 * first in its group.
 */
function oldestTrackedHead(queue: QueueState): Found | undefined {
  const sequence = queue.fifo?.readyHeads.oldest(
    (each) => findReadyHead(queue, each) !== undefined,
  );
  return sequence === undefined ? undefined : findReadyHead(queue, sequence);
}

function findReadyHead(queue: QueueState, sequence: number): Found | undefined {
  const page = queue.find(sequence);
  if (page === undefined) return undefined;
  const position = sequence - page.firstSequence;
  return isReady(page, position) && isGroupHead(queue, page, position)
    ? { page, position }
    : undefined;
}

function isReady(page: QueuePage, position: number): boolean {
  const state = page.state(position);
  return state === STATE.fresh || state === STATE.redelivered;
}

/** Returns the first ready position (fresh or redelivered) at or after `from`, or -1. */
function readyFrom(page: QueuePage, from: number): number {
  if (page.groupedReady > 0) return scanReadyFrom(page, from);
  const fresh = page.freshCount > 0 ? page.nextReady(from, false) : -1;
  const redelivered = page.redeliveredCount > 0 ? page.nextReady(from, true) : -1;
  if (fresh < 0 || redelivered < 0) return Math.max(fresh, redelivered);
  return Math.min(fresh, redelivered);
}

/**
 * Like `readyFrom`, but scans the positions, because grouped messages of a standard queue are not in the ready bitmaps.
 */
function scanReadyFrom(page: QueuePage, from: number): number {
  for (let position = from; position < page.used; position++)
    if (isReady(page, position)) return position;
  return -1;
}

/** Whether the message is the first of its FIFO group. Always true in a standard queue. */
function isGroupHead(queue: QueueState, page: QueuePage, position: number): boolean {
  const { fifo } = queue;
  return (
    fifo === undefined || fifo.groups.first(page.group(position)) === referenceTo(page, position)
  );
}

function destinationOf(task: MoveTask, { page, position }: Found): number {
  if (task.redrive !== undefined) return plannedDestination(task.redrive, { page, position });
  return task.destination === 0 ? sourceOf(task, page, position) : task.destination;
}

/** Moves one message, puts it in the outbox or skips it. Returns the reason if the task must fail. */
function moveOne(core: Core, task: MoveTask, { page, position }: Found): MoveFailure | undefined {
  const destination = destinationOf(task, { page, position });
  if (destination === 0) return "no-source";
  const here = core.queues.get(destination);
  const target = here?.sealedAtMs === undefined ? here : undefined;
  const mayBeRemote = core.group !== 0 || core.rules.hasDataGroups;
  // A destination of the wrong type is treated like a deleted one.
  if (target === undefined ? !mayBeRemote : !canTakeFrom(target, page.queue)) return "queue-gone";
  const changesQueue = core.rules.importsMessages && destination !== sourceOf(task, page, position);
  const arrival = { job: page.job(position), order: orderOf({ page, position }), changesQueue };
  if (target !== undefined && hasSlotConflict(core, target, arrival)) {
    core.chain.number(page.firstSequence + position);
    skipMessage(task, page.firstSequence + position);
    return undefined;
  }
  core.touch(page.queue);
  core.touch(page);
  core.chain.mix(STEP.redrive);
  core.chain.number(page.queue.id);
  core.chain.number(page.firstSequence + position);
  core.chain.number(destination);
  detach(core, page, position);
  markDestination(core, { page, position }, changesQueue);
  if (target === undefined) {
    putOutbox(core, { page, position }, destination, "move");
    return undefined;
  }
  task.moved += 1;
  moveAsNew(core, { page, position }, target);
  return undefined;
}

/** Moves a detached message to a queue of this Raft group, where it counts as newly enqueued and never received. */
export function moveAsNew(core: Core, { page, position }: Located, target: QueueState): void {
  recordFinished(core, page, position, "moved");
  const enqueuedSecond = Math.floor(core.now / 1_000);
  const origin = { ...originFor(page, position), source: 0, enqueuedSecond, countOnArrival: 0 };
  relocate(core, { page, position }, target, { origin, firstReceived: 0, failure: "" });
}

/** Whether a queue can take a message of another queue. */
export function canTakeFrom(target: QueueState, source: QueueState): boolean {
  if (target.fifo === undefined || source.fifo === undefined) return target.fifo === source.fifo;
  return target.fifo.groups.count < FIFO_GROUPS_MAX;
}

function endTask(core: Core, tasks: MoveTasks, status: MoveStatus, failure: MoveFailure): void {
  core.moves.end(tasks, status, failure);
  const source = core.queues.get(tasks.source);
  if (source !== undefined) returnWaitingMoves(core, source);
  source?.fifo?.readyHeads.reset();
  hashTaskStatus(core, tasks.source, status);
  core.chain.mix(MOVE_FAILURES.indexOf(failure));
}

function hashTaskStatus(core: Core, source: number, status: MoveStatus): void {
  core.chain.mix(STEP.task);
  core.chain.number(source);
  core.chain.mix(MOVE_STATUSES.indexOf(status));
}
