/** The read-only view of a queue's move tasks. */
import type { QueueId } from "../../format/ids.ts";
import type { MoveFailure, MoveStatus, MoveTasks } from "../../state/moves/move-tasks.ts";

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
  /** The number of messages that were available when the task started. */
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
    toMove: task.toMove,
    startedAtMs: task.startedWall,
  }));
}
