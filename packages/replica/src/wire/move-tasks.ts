/**
 * The wire format of a queue's move tasks, the background jobs that redrive its messages to another queue. It is also a
 * stored format, because partition-tasks.ts archives the tasks of drained partitions with it.
 */
import type { Codec } from "@kqueuey/base";
import { copied, list, oneOf, raw, struct, u8, u32, u48, zeroAs } from "@kqueuey/base";
import type { MoveTaskView } from "@kqueuey/queue";
import {
  LEFT_COUNTS,
  MOVE_FAILURES,
  MOVE_STATUSES,
  MOVE_TASKS_MAX,
  queueId,
  TASK_ID_BYTES,
} from "@kqueuey/queue";

/** This bit of the failure byte says that the number of skipped messages follows the task. It needs feature level 8. */
const HAS_SKIPPED = 0x40;
/** This bit says that the numbers of the other messages that the task has left come last. It needs feature level 11. */
const HAS_LEFT = 0x20;

const FIELDS = struct<
  Omit<MoveTaskView, "failure" | "skipped" | "left"> & { readonly failure: number }
>({
  taskId: copied(raw(TASK_ID_BYTES)),
  status: oneOf(MOVE_STATUSES),
  failure: u8,
  destination: zeroAs(undefined, u48, queueId),
  perSecond: zeroAs(undefined, u32, Number),
  moved: u48,
  toMove: u48,
  startedAtMs: u48,
});

const TASK: Codec<MoveTaskView> = {
  write(writer, { skipped, left, ...task }) {
    const flags = (skipped === undefined ? 0 : HAS_SKIPPED) | (left === undefined ? 0 : HAS_LEFT);
    FIELDS.write(writer, { ...task, failure: MOVE_FAILURES.indexOf(task.failure) | flags });
    if (skipped !== undefined) writer.u48(skipped);
    if (left !== undefined) LEFT_COUNTS.write(writer, left);
  },
  read(reader) {
    const fields = FIELDS.read(reader);
    if (fields === undefined) return undefined;
    const failure = MOVE_FAILURES[fields.failure & ~(HAS_SKIPPED | HAS_LEFT)];
    if (failure === undefined) reader.fail();
    const skipped = (fields.failure & HAS_SKIPPED) === 0 ? {} : { skipped: reader.u48() };
    const left = (fields.failure & HAS_LEFT) === 0 ? undefined : LEFT_COUNTS.read(reader);
    return { ...skipped, ...(left && { left }), ...fields, failure: failure ?? "none" };
  },
};

/** The move tasks of one queue. */
export const MOVE_TASKS: Codec<readonly MoveTaskView[]> = list(u8, TASK, MOVE_TASKS_MAX);
