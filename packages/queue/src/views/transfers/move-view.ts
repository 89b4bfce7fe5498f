/** The read-only view of a queue's move tasks. */

import { LEFT_REASONS, type LeftCounts } from "../../format/dead-letters/redrive-plan.ts";
import type { QueueId } from "../../format/ids.ts";
import type { MoveFailure, MoveStatus, MoveTask, MoveTasks } from "../../state/moves/move-tasks.ts";

/** The settings and progress of a move task. */
export interface MoveTaskView {
  /** The 16-byte id of the task. */
  readonly taskId: Uint8Array;
  readonly status: MoveStatus;
  readonly failure: MoveFailure;
  /** Undefined if each message returns to the queue that dead-lettered it. */
  readonly destination: QueueId | undefined;
  /** Undefined if the task uses the default rate. */
  readonly perSecond: number | undefined;
  readonly moved: number;
  /** The number of messages that stayed in the source because of a slot conflict. It is absent if none did. */
  readonly skipped?: number;
  /** The other messages that a task with a plan has left. It is absent unless the task has completed and left some. */
  readonly left?: Readonly<LeftCounts>;
  /** The number of messages that the task had to move when it started. */
  readonly toMove: number;
  /** In wall-clock ms. */
  readonly startedAtMs: number;
}

/** Returns the views of the tasks, newest first. */
export function viewTasks(tasks: MoveTasks | undefined): MoveTaskView[] {
  if (tasks === undefined) return [];
  return tasks.tasks.toReversed().map((task) => ({
    taskId: task.id.slice(),
    status: task.status,
    failure: task.failure,
    destination: task.destination === 0 ? undefined : (task.destination as QueueId),
    perSecond: task.perSecond === 0 ? undefined : task.perSecond,
    moved: task.moved,
    ...(task.skips !== undefined && task.skips.count > 0 && { skipped: task.skips.count }),
    ...viewLeft(task),
    toMove: task.toMove,
    startedAtMs: task.startedWall,
  }));
}

function viewLeft({ status, left: counted, skips }: MoveTask): Pick<MoveTaskView, "left"> {
  if (status !== "completed" || counted === undefined) return {};
  const left = { ...counted, busy: Math.max(0, counted.busy - (skips?.count ?? 0)) };
  return LEFT_REASONS.some((reason) => left[reason] > 0) ? { left } : {};
}
