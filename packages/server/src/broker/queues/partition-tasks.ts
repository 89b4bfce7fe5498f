/** Merges the tasks that make up a move task of a partitioned queue: one with the same id in each partition. */
import { equalBytes } from "@kqueuey/base";
import { MOVE_TASKS_MAX, type MoveStatus, type MoveTaskView } from "@kqueuey/queue";

/** A task has the first of these statuses that any of its parts has. */
const STATUS_ORDER: readonly MoveStatus[] = ["running", "failed", "cancelled", "completed"];

/** Merges the tasks of all partitions, and returns the most recent ones, newest first. */
export function mergeTasks(lists: readonly (readonly MoveTaskView[])[]): readonly MoveTaskView[] {
  if (lists.length === 1) return lists[0] ?? [];
  const merged: MoveTaskView[] = [];
  for (const part of lists.flat()) {
    const at = merged.findIndex(({ taskId }) => equalBytes(taskId, part.taskId));
    const known = merged[at];
    if (known === undefined) merged.push(part);
    else merged[at] = combine(known, part);
  }
  return merged.sort((one, other) => other.startedAtMs - one.startedAtMs).slice(0, MOVE_TASKS_MAX);
}

function combine(one: MoveTaskView, other: MoveTaskView): MoveTaskView {
  const isFirst = STATUS_ORDER.indexOf(one.status) <= STATUS_ORDER.indexOf(other.status);
  return {
    ...(isFirst ? one : other),
    moved: one.moved + other.moved,
    toMove: one.toMove + other.toMove,
    startedAtMs: Math.min(one.startedAtMs, other.startedAtMs),
  };
}
