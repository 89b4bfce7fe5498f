/** The wire format of a queue's move tasks, the background jobs that redrive its messages to another queue. */
import type { Codec } from "@kqueuey/base";
import { copied, list, oneOf, raw, struct, u8, u32, u48, zeroAs } from "@kqueuey/base";
import type { MoveTaskView } from "@kqueuey/queue";
import {
  MOVE_FAILURES,
  MOVE_STATUSES,
  MOVE_TASKS_MAX,
  queueId,
  TASK_ID_BYTES,
} from "@kqueuey/queue";

const TASK = struct<MoveTaskView>({
  taskId: copied(raw(TASK_ID_BYTES)),
  status: oneOf(MOVE_STATUSES),
  failure: oneOf(MOVE_FAILURES),
  destination: zeroAs(undefined, u48, queueId),
  perSecond: zeroAs(undefined, u32, Number),
  moved: u48,
  toMove: u48,
  startedAtMs: u48,
});

/** The move tasks of one queue. */
export const MOVE_TASKS: Codec<readonly MoveTaskView[]> = list(u8, TASK, MOVE_TASKS_MAX);
