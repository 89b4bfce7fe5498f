/**
 * The reference implementation of move (redrive) tasks. It derives which messages a task moves, and when, only from the
 * timestamps in the log. `Rules` performs each individual move.
 */

import type { MoveCommand } from "./entry-reader.ts";
import { collides } from "./jobs/unique-rules.ts";
import type { Departure, Message, Moment, Queue, Task, TaskStatus } from "./model.ts";
import { type AuditedOutcome, rejected } from "./outcome.ts";
import { Redrive } from "./redrive.ts";
import { isSameKind, type Rules } from "./rules.ts";

const RUNNING_MAX = 100;
const REMEMBERED_MAX = 10;
/** The default rate of a task, in messages per second. */
const DEFAULT_RATE = 10_000;
const STEP_MS = 100;
const OFFERED_MAX = 2_048;
/** A task that was paused may catch up by moving faster, but only by this many ms worth of messages. */
const SAVED_MS_MAX = 200;
const DURATION_MS_MAX = 36 * 3_600_000;

/** A step that is later than this is recorded as late. */
export const LATE_MS = 5_000;

/** Cluster time of the task's next step. */
export function nextStepOf(task: Task): number {
  if (task.awaited !== 0) return task.steppedAt + STEP_MS;
  if (task.credit >= 1_000) return task.steppedAt;
  const waitMs = Math.ceil(((1_000 - task.credit) * task.shares) / task.rate);
  return task.steppedAt + Math.max(STEP_MS, waitMs);
}

/** Returns what a completed task with a plan has left, by reason and apart from the slot conflicts. No count is 0. */
export function leftBy({ status, redrive, skipped }: Task): ReadonlyMap<string, number> {
  const left = new Map(status === "completed" ? redrive?.remaining : undefined);
  const busy = (left.get("busy") ?? 0) - skipped;
  if (busy > 0) left.set("busy", busy);
  else left.delete("busy");
  return left;
}

/** Returns the credit that the task earns in `ms`. */
function earnedIn({ rate, shares }: Task, ms: number): number {
  return Math.floor((ms * rate) / shares);
}

/** Starts, cancels and advances move tasks. */
export class MoveTasks {
  /** The tasks of each existing source queue, oldest first. */
  readonly tasks: Map<Queue, Task[]> = new Map();
  /** The tasks that the current entry changed. */
  readonly touched: Set<Task> = new Set();
  /** Every task of the run. */
  readonly all: Task[] = [];
  readonly #rules: Rules;

  constructor(rules: Rules) {
    this.#rules = rules;
  }

  execute(source: Queue, command: MoveCommand, at: Moment): AuditedOutcome {
    const tasks = this.tasks.get(source) ?? [];
    const same = tasks.find(({ id }) => id === command.taskId);
    if (command.kind === "cancelMove") {
      if (same?.status !== "running") return rejected("task-not-found");
      this.end(same, "cancelled", at);
      return { kind: "task", moved: same.moved };
    }
    if (same !== undefined) return { kind: "task", moved: same.moved };
    if (tasks.some(isRunning)) return rejected("task-running");
    if (this.#running().length >= RUNNING_MAX) return rejected("limit-reached");
    const redrive = command.plan && new Redrive(source, command.plan);
    const task: Task = {
      id: command.taskId,
      source,
      destination: command.destination,
      rate: command.perSecond === 0 ? DEFAULT_RATE : command.perSecond,
      shares: command.shares,
      horizon: redrive?.horizon ?? source.nextSequence,
      toMove: redrive?.countPlanned() ?? source.counters.available,
      startedAt: at.now,
      moved: 0,
      status: "running",
      steppedAt: at.now,
      credit: 0,
      rooms: new Map(),
      awaited: 0,
      resumesAt: 0,
      returned: new Set(),
      skipped: 0,
      late: [],
      redrive,
    };
    this.all.push(task);
    this.tasks.set(source, [...tasks, task].slice(-REMEMBERED_MAX));
    this.touched.add(task);
    return { kind: "task", moved: 0 };
  }

  /** Ends a running task. The messages that tasks have put in the outbox return, unless they are shipped. */
  end(task: Task, status: TaskStatus, at: Moment): void {
    task.status = status;
    this.touched.add(task);
    this.#returnWaiting(task.source, at);
  }

  /** Acts on a destination in another Raft group that has turned out not to exist. */
  loseDestination(task: Task, destination: number, at: Moment): void {
    if (task.status !== "running" || giveUp(task, destination)) return;
    this.end(task, "failed queue-gone", at);
  }

  /** Takes back the waiting messages of the queue's running task, if that has given up the destination. */
  returnIfGivenUp(source: Queue, destination: number, at: Moment): void {
    const task = this.tasks.get(source)?.find(isRunning);
    if (task?.redrive?.refused.has(destination) === true) this.#returnWaiting(source, at);
  }

  /** Lets the queue's running task continue, if it waits for this destination. */
  reportRoom(source: number, target: number, room: number): void {
    const task = this.#running().find((each) => each.source.id === source);
    if (task === undefined) return;
    if (task.awaited !== target && task.redrive?.postponed.has(target) !== true) return;
    task.awaited = 0;
    task.rooms.set(target, room);
  }

  /** Makes the queue's running task ask for room again, after a full destination has refused a message. */
  waitForRoom(source: Queue, at: Moment): void {
    this.tasks.get(source)?.find(isRunning)?.rooms.clear();
    this.#returnWaiting(source, at);
  }

  #returnWaiting(source: Queue, at: Moment): void {
    for (const departure of this.#inTransit(source)) {
      if (departure.state === "waiting") this.takeBack(departure, at);
    }
  }

  /** Returns a message from the outbox. Its task skips it if it has collided. */
  takeBack(departure: Departure, at: Moment): void {
    const { message, task, hasCollided } = departure;
    this.#rules.returnFromOutbox(departure, at);
    const running = this.tasks.get(message.queue)?.find(isRunning);
    running?.redrive?.takeBack(departure);
    if (task === undefined) return;
    running?.returned.add(message);
    if (hasCollided) skip(task, message);
  }

  /** Counts a message that another Raft group has stored, even if its task has ended since. */
  countArrival(task: Task): void {
    if (this.tasks.get(task.source)?.includes(task) !== true) return;
    task.moved += 1;
    this.touched.add(task);
  }

  /** Whether the queue is the source of a running task. */
  isRunningOn(source: Queue): boolean {
    return this.tasks.get(source)?.some(isRunning) === true;
  }

  /** Drops the tasks of a deleted queue. */
  forget(source: Queue): void {
    this.tasks.delete(source);
  }

  /** Advances the tasks that are due, in source queue order, and moves at most `steps` messages. */
  advanceTime(steps: number, at: Moment): void {
    let left = steps;
    const due = this.#running().filter((task) => nextStepOf(task) <= at.now);
    for (const [position, task] of due.entries()) {
      const dueAt = nextStepOf(task);
      const share = this.#rules.isUniform ? Math.ceil(left / (due.length - position)) : left;
      if (left === 0) return;
      this.touched.add(task);
      if (at.now > dueAt + LATE_MS) task.late.push({ dueAt, takenAt: at.now });
      const earned = earnedIn(task, at.now - task.steppedAt);
      task.credit = Math.min(task.credit + earned, Math.max(1_000, earnedIn(task, SAVED_MS_MAX)));
      task.steppedAt = at.now;
      const unanswered = task.awaited;
      task.awaited = 0;
      if (at.now - task.startedAt > DURATION_MS_MAX) this.end(task, "failed too-long", at);
      else left -= share - this.#step(task, share, unanswered, at);
    }
  }

  /** Moves at most `steps` messages, and returns how many steps are left. */
  #step(task: Task, steps: number, unanswered: number, at: Moment): number {
    const budget = { steps };
    const isFull = (to: number): boolean => this.#isFull(to);
    const isUnknown = (to: number): boolean =>
      this.#rules.queues.get(to)?.isSealed !== false && !task.rooms.get(to);
    const chosen = task.redrive?.choose(budget, { unanswered, isFull, isUnknown });
    for (; ; budget.steps--) {
      const message = chosen ? chosen.next().value : this.#nextMessage(task);
      if (message === "out-of-steps") return 0;
      if (message === "waiting") {
        task.awaited = [...(task.redrive?.postponed.keys() ?? [])].find(isUnknown) ?? 0;
        if (task.awaited === 0 && budget.steps > 0) task.credit = Math.min(task.credit, 999);
        return budget.steps;
      }
      if (message === undefined || message.sequence >= task.horizon) {
        const mayCount = this.#inTransit(task.source).length === 0;
        if (mayCount && task.redrive?.countRemaining(budget) === false) return 0;
        this.#endOnceArrived(task, "completed", at);
        return budget.steps;
      }
      if (budget.steps === 0 || task.credit < 1_000) return budget.steps;
      if (task.source.offered.size >= OFFERED_MAX || isFull(destinationOf(task, message))) {
        task.credit = 999;
        return budget.steps;
      }
      const status = this.#move(task, message, at);
      if (status !== "running") this.#endOnceArrived(task, status, at);
      if (task.awaited !== 0 || status !== "running") return budget.steps;
    }
  }

  /** The task waits for another step while some of its queue's moves are in transit. */
  #endOnceArrived(task: Task, status: TaskStatus, at: Moment): void {
    if (this.#inTransit(task.source).length > 0) task.credit = Math.min(task.credit, 999);
    else this.end(task, status, at);
  }

  #nextMessage({ source, resumesAt, returned }: Task): Message | undefined {
    for (const message of [...returned].sort((a, b) => a.sequence - b.sequence)) {
      if (message.state !== "ready") returned.delete(message);
      else if (message.sequence < resumesAt) return message;
      else break;
    }
    if (resumesAt === 0) return this.#rules.oldestReady(source);
    return [...source.live.values()].find(
      (each) => each.state === "ready" && each.sequence >= resumesAt,
    );
  }

  /** Whether the destination is in this group and full. */
  #isFull(destination: number): boolean {
    const here = this.#rules.queues.get(destination);
    if (here === undefined) return false;
    const lacksMemory = here.jobs.isCapped && here.live.size > 0;
    return (lacksMemory && this.#rules.movesWaitForMemory) || this.#rules.roomIn(here) <= 0;
  }

  /** Moves or skips the message, puts it in the outbox or asks for room. Otherwise returns the task's final status. */
  #move(task: Task, message: Message, at: Moment): TaskStatus {
    const to = destinationOf(task, message);
    if (to === 0) return "failed no-source";
    const here = this.#rules.queues.get(to);
    const target = here?.isSealed === true ? undefined : here;
    if (target === undefined && this.#rules.isUniform && !takeRoom(task, to)) return "running";
    if (target === undefined && this.#rules.hasDataGroups) {
      this.#rules.putInOutbox(message, { target: to, purpose: "move", task }, at);
    } else if (target !== undefined && collides(target, message.job)) {
      skip(task, message);
    } else if (target !== undefined && isSameKind(target, task.source)) {
      this.#rules.moveTo(message, target, at);
      task.moved += 1;
    } else if (!giveUp(task, to)) {
      return "failed queue-gone";
    }
    task.credit -= 1_000;
    return "running";
  }

  /** Returns the queue's moves that wait in its outbox or are shipped, including shipped ones that were purged. */
  #inTransit(source: Queue): Departure[] {
    return this.#rules.departures.filter(({ message, task, state }) => {
      if (message.queue !== source || task === undefined) return false;
      return state === "shipped" || (state === "waiting" && message.state === "outbox");
    });
  }

  #running(): Task[] {
    const running = [...this.tasks.values()].flatMap((tasks) => tasks.filter(isRunning));
    return running.sort((a, b) => a.source.id - b.source.id);
  }
}

function destinationOf({ redrive, destination }: Task, message: Message): number {
  return redrive?.destinationOf(message) ?? (destination === 0 ? message.source : destination);
}

/** Makes a task leave the messages of one destination. Returns false if it has no plan, or only that destination. */
function giveUp({ redrive, destination: chosen }: Task, destination: number): boolean {
  if (redrive === undefined || chosen !== 0) return false;
  redrive.refused.add(destination);
  return true;
}

function skip(task: Task, message: Message): void {
  task.skipped += 1;
  task.resumesAt = Math.max(task.resumesAt, message.sequence + 1);
  task.returned.delete(message);
}

function takeRoom(task: Task, destination: number): boolean {
  const left = (task.rooms.get(destination) ?? 0) - 1;
  if (left >= 0) task.rooms.set(destination, left);
  else task.awaited = destination;
  return left >= 0;
}

function isRunning(task: Task): boolean {
  return task.status === "running";
}
