/**
 * Draws the trees of tasks that the fan-in application sends, records what their handlers do, and checks each parent
 * against that record. A task counts as finished from the moment at which its handler has done its work, which is
 * before the acknowledgement. A parent that starts earlier has therefore certainly started too early.
 */
import { must, type Prng } from "@kqueuey/base";
import type { ChildCounts } from "@kqueuey/client";
import type { Findings } from "../checks/findings.ts";

/** The queue of the parents, that of their children, and that of most heirs. */
export type Stage = "parents" | "first" | "second";

/** One message. Its body is its number. */
export interface Task {
  readonly number: number;
  readonly stage: Stage;
  /** Only a parent has this list, which may be empty. */
  readonly children?: readonly Task[];
  readonly allowFailures?: boolean;
  /** The follow-up message that inherits this task's place. */
  readonly heir?: Task;
  /** A follow-up message that is sent before the heir, and that inherits nothing. */
  readonly notice?: Task;
  /** Whether the parent of this task's place runs even if the task is cancelled. */
  readonly isOptional: boolean;
  /** What the next run does instead of finishing. */
  failure: "retry" | "death" | undefined;
  /** The child that a repeated `fanOut` sends once more after its place has failed, and that then sends this task. */
  resentWith?: Task;
  messageId?: string;
  /** The id of the task's message after such a repeat. */
  secondId?: string;
  hasFinished?: true;
  hasDied?: true;
  /** A cancellation frees the key of a child, so a repeated `fanOut` may store it again. */
  isCancelled?: true;
  /** The highest number of done children that a read has reported. */
  doneSeen?: number;
}

const CHILDREN_MAX = 6;
const FAILED_INDEXES_MAX = 100;
/** A large parent has about as many failures and heirs as one with this many children, so that its run stays short. */
const EVENTFUL_CHILDREN_MAX = 20;

/** The tasks of one run. */
export class TaskLedger {
  readonly #random: Prng;
  readonly #findings: Findings;
  readonly #tasks: Task[] = [];

  constructor(random: Prng, findings: Findings) {
    this.#random = random;
    this.#findings = findings;
  }

  /** The parents whose handlers have not finished, with inner parents before their own parents. */
  get unfinishedParents(): Task[] {
    return this.#tasks.filter(({ children, hasFinished }) => children && !hasFinished);
  }

  /** Draws a parent with its children. One of them may be a parent itself. */
  drawParent(count = this.#random.between(0, CHILDREN_MAX)): Task {
    return this.#drawParent(count, false);
  }

  /** Returns the task of a message, and checks that the task has not been stored too often. */
  identify(body: string, messageId: string): Task {
    const task = must(this.#tasks[Number(body)], "the task of a message");
    task.messageId ??= messageId;
    if (task.messageId === messageId || task.isCancelled) return task;
    if (task.resentWith !== undefined && mayHaveFailed(task.resentWith))
      task.secondId ??= messageId;
    if (task.secondId !== messageId)
      this.#findings.report("repeated-fan-outs", `task ${body} of ${task.stage} was stored again`);
    return task;
  }

  /** Checks the counts with which a handler starts. */
  checkStart(task: Task, counts: ChildCounts | undefined): void {
    const { children, allowFailures, number } = task;
    if (children === undefined) {
      if (counts !== undefined) this.#report(task, "is no parent", counts);
      return;
    }
    const early = children.findIndex(
      (child) => !isDone(child) && !(allowFailures && mayHaveFailed(child)),
    );
    if (early >= 0) this.#report(task, `started before its child ${early} had ended`, counts);
    else if (counts?.pending !== 0 || (counts.failed > 0 && !allowFailures))
      this.#report(task, "started with incomplete counts", counts);
    else this.checkCounts(task, counts);
    this.#findings.add("parents");
    if (counts?.failed) this.#findings.add("parentsWithFailures");
    if (this.#tasks.some((each) => each.number > number && each.children?.includes(task)))
      this.#findings.add("innerParents");
  }

  /** Checks the counts that a read or a delivery has reported. They may be behind the handlers, but never ahead. */
  checkCounts(task: Task, counts: ChildCounts): void {
    const { children = [] } = task;
    const { total, done, failed, pending, failedIndexes } = counts;
    const failedChildren = new Set(failedIndexes.map((index) => children[index]));
    const candidates = children.filter((child) => isDone(child) && !failedChildren.has(child));
    if (total !== children.length || done + failed + pending !== total)
      this.#report(task, `has ${children.length} children`, counts);
    else if (failedChildren.size !== Math.min(failed, FAILED_INDEXES_MAX))
      this.#report(task, "does not list each failed child once", counts);
    else if ([...failedChildren].some((child) => child === undefined || !mayHaveFailed(child)))
      this.#report(task, "lists a child that has never died", counts);
    else if (done > candidates.length)
      this.#report(task, `has only ${candidates.length} finished children`, counts);
  }

  /** Like `checkCounts`, for reads that follow each other. A place only rises, so the done count never falls. */
  checkProgress(task: Task, counts: ChildCounts): void {
    this.checkCounts(task, counts);
    const { doneSeen = 0 } = task;
    if (counts.done < doneSeen) this.#report(task, `had ${doneSeen} done children before`, counts);
    task.doneSeen = counts.done;
  }

  #drawParent(count: number, isInner: boolean): Task {
    const random = this.#random;
    const allowFailures = random.chance(1, 3);
    const children = Array.from({ length: count }, (_, index) => {
      if (!isInner && index === 1 && random.chance(1, 3))
        return this.#drawParent(random.between(0, CHILDREN_MAX / 2), true);
      if (count <= EVENTFUL_CHILDREN_MAX || random.chance(EVENTFUL_CHILDREN_MAX, count))
        return this.#drawChild("first", allowFailures);
      return this.#add({ stage: "first", isOptional: allowFailures, failure: undefined });
    });
    for (const child of children)
      if (!allowFailures && child.children === undefined) markResent(child, child);
    // An inner parent may pass its own place on. Any other parent has none, so its "heir" is an ordinary follow-up.
    const heir = random.chance(1, 3) && { heir: this.#drawChild("second", false) };
    const failure = this.#drawFailure();
    return this.#add({
      stage: "parents",
      children,
      allowFailures,
      isOptional: false,
      failure,
      ...heir,
    });
  }

  #drawChild(stage: Stage, isOptional: boolean): Task {
    const random = this.#random;
    const next = random.pick(["second", "second", "first"] as const);
    const hasHeir = random.chance(1, stage === "first" ? 2 : 6);
    return this.#add({
      stage,
      isOptional,
      failure: this.#drawFailure(),
      ...(hasHeir && { heir: this.#drawChild(next, isOptional) }),
      ...(random.chance(1, 5) && {
        notice: this.#add({ stage: next, isOptional: false, failure: undefined }),
      }),
    });
  }

  #drawFailure(): Task["failure"] {
    return this.#random.chance(1, 4) ? this.#random.pick(["retry", "death"] as const) : undefined;
  }

  #add(fields: Omit<Task, "number">): Task {
    const task = { number: this.#tasks.length, ...fields };
    this.#tasks.push(task);
    return task;
  }

  #report({ number }: Task, what: string, counts: ChildCounts | undefined): void {
    this.#findings.report("complete-parents", `task ${number} ${what}: ${JSON.stringify(counts)}`);
  }
}

function markResent(task: Task, child: Task): void {
  task.resentWith = child;
  for (const next of [task.heir, task.notice]) if (next !== undefined) markResent(next, child);
}

/** Whether the last stage of a child has finished. */
function isDone({ heir, hasFinished }: Task): boolean {
  return heir === undefined ? hasFinished === true : isDone(heir);
}

/** Whether any stage of a child has died. A later redrive may not have been reported yet. */
function mayHaveFailed({ heir, hasDied }: Task): boolean {
  return hasDied === true || (heir !== undefined && mayHaveFailed(heir));
}
