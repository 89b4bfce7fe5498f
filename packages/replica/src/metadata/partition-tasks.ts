/**
 * Merges the parts of the move tasks of a partitioned queue: a task has one part with the same id in each partition.
 * Before a drained partition is removed, its parts are added to an *archive* in an `extra` attribute of the queue, so
 * that its tasks stay listed with their full counts.
 */
import { decodeWith, encodeWith, equalBytes, list, struct, toHex, u16, u48 } from "@kqueuey/base";
import {
  MOVE_TASKS_MAX,
  type MoveStatus,
  type MoveTaskView,
  type QueueId,
  sumLeft,
} from "@kqueuey/queue";
import { MOVE_TASKS } from "../wire/move-tasks.ts";

/** The name of the attribute that holds the archive, which no API uses. */
export const TASK_ARCHIVE_ATTRIBUTE = "kqueuey.tasks";

/** The tasks that one partition reports. */
export interface PartitionTasks {
  readonly queueId: QueueId;
  readonly tasks: readonly MoveTaskView[];
}

interface Archive {
  /** The partitions that were archived last. They may still exist, and must not be counted twice. */
  readonly partitions: readonly number[];
  readonly tasks: readonly MoveTaskView[];
}

/** As many partitions as a queue can have at a time: four generations of 64. */
const ARCHIVED_IDS_MAX = 256;
const ARCHIVE = struct<Archive>({
  partitions: list(u16, u48, ARCHIVED_IDS_MAX),
  tasks: MOVE_TASKS,
});

/** A task has the first of these statuses that any of its parts has. */
const STATUS_ORDER: readonly MoveStatus[] = ["running", "failed", "cancelled", "completed"];

/** Returns the queue's most recent tasks, newest first. The caller reads the archive after the partitions. */
export function mergePartitionTasks(
  archiveText: string | undefined,
  parts: readonly PartitionTasks[],
): readonly MoveTaskView[] {
  const archive = readArchive(archiveText);
  const others = parts.filter(({ queueId }) => !archive.partitions.includes(queueId));
  return mergeTasks(
    [archive, ...others].map(({ tasks }) => tasks).filter((tasks) => tasks.length > 0),
  );
}

/** Returns the archive with the tasks of a partition added, or undefined if there is nothing to add. */
export function archiveTasks(
  archiveText: string | undefined,
  part: PartitionTasks,
): string | undefined {
  const { partitions } = readArchive(archiveText);
  if (part.tasks.length === 0 || partitions.includes(part.queueId)) return undefined;
  const tasks = mergePartitionTasks(archiveText, [part]);
  return toHex(
    encodeWith(ARCHIVE, {
      tasks,
      partitions: [...partitions, part.queueId].slice(-ARCHIVED_IDS_MAX),
    }),
  );
}

function readArchive(text = ""): Archive {
  const bytes = Uint8Array.from(text.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
  return decodeWith(ARCHIVE, bytes) ?? { partitions: [], tasks: [] };
}

function mergeTasks(lists: readonly (readonly MoveTaskView[])[]): readonly MoveTaskView[] {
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
  const skipped = (one.skipped ?? 0) + (other.skipped ?? 0);
  return {
    ...(isFirst ? one : other),
    ...(skipped > 0 && { skipped }),
    ...((one.left ?? other.left) && { left: sumLeft(one.left, other.left) }),
    moved: one.moved + other.moved,
    toMove: one.toMove + other.toMove,
    startedAtMs: Math.min(one.startedAtMs, other.startedAtMs),
  };
}
