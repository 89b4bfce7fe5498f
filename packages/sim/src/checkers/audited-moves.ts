/**
 * Checks move (redrive) tasks. A task moves the messages that were present when it started, oldest first and each once,
 * no faster than its rate and without long pauses. A task with a plan passes over the messages that it cannot return,
 * and reports them. After every log entry, the task's state on every replica must match the auditor's reference model.
 */
import { type NodeId, toHex } from "@kqueuey/base";
import { type QueueMachine, queueId } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor, TaskAfter } from "../auditor/auditor.ts";
import type { Task } from "../auditor/model.ts";
import { LATE_MS, leftBy, nextStepOf } from "../auditor/move-tasks.ts";
import { type Checker, type RunEnd, tooLate, unfinished, type Violation } from "./checker.ts";
import { oneLeaderBetween } from "./one-leader-between.ts";
import { ViolationList } from "./violation-list.ts";

/** Compares each replica's move tasks with the model and checks their pace. */
export class AuditedMoves implements Checker {
  readonly name = "audited-moves";
  readonly promise = "a move task moves each message once, at its rate";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(node: { readonly id: NodeId }, entry: Entry, machine: QueueMachine): void {
    for (const task of this.#auditor.at(entry.index)?.tasks ?? []) {
      this.#compare(node.id, machine, task);
    }
  }

  ended(end: RunEnd): void {
    for (const { id, replica } of end.nodes) {
      if (replica.machine.appliedIndex !== this.#auditor.index) continue;
      for (const [source, tasks] of this.#auditor.moves.tasks) {
        for (const task of tasks) {
          this.#compare(id, replica.machine, { ...task, source: source.id, left: leftBy(task) });
        }
        const kept = replica.machine.moveTasks(queueId(source.id))?.length;
        if (kept === tasks.length) continue;
        this.#violations.report(
          `node ${id} has ${kept} move tasks of ${source.name}, which differs from the model`,
        );
      }
    }
    for (const task of this.#auditor.moves.all) this.#checkPace(task, end.drained);
  }

  #compare(node: NodeId, machine: QueueMachine, expected: TaskAfter): void {
    const tasks = machine.moveTasks(queueId(expected.source)) ?? [];
    const task = tasks.find(({ taskId }) => toHex(taskId) === expected.id);
    const status = task?.failure === "none" ? task.status : `${task?.status} ${task?.failure}`;
    const { moved, toMove } = expected;
    const [left, wanted] = [Object.entries(task?.left ?? {}), [...expected.left]].map(describeLeft);
    const isSame = status === expected.status && task?.moved === moved && task.toMove === toMove;
    if (isSame && left === wanted) return;
    this.#violations.report(
      `at index ${machine.appliedIndex} node ${node} reports a task of queue ${expected.source} as ` +
        `${status}, moved ${task?.moved} of ${task?.toMove}, left [${left}]; expected ` +
        `${expected.status}, ${moved} of ${toMove}, left [${wanted}]`,
    );
  }

  #checkPace(task: Task, drained: boolean): void {
    for (const { dueAt, takenAt } of task.late) {
      if (!oneLeaderBetween(this.#auditor, dueAt, takenAt)) continue;
      this.#violations.report(
        tooLate(`a move step of ${task.source.name} was due at ${dueAt}, but ran at ${takenAt}`),
      );
    }
    const isFinished = task.status !== "running" || task.source.isDeleted;
    if (isFinished || !drained || this.#auditor.now <= nextStepOf(task) + LATE_MS) return;
    this.#violations.report(
      unfinished(`a move task of ${task.source.name} has been due since ${nextStepOf(task)}`),
    );
  }
}

function describeLeft(counts: readonly (readonly [reason: string, count: number])[]): string {
  const parts = counts.flatMap(([reason, count]) => (count > 0 ? `${reason}: ${count}` : []));
  return parts.sort().join(", ");
}
