/** Tests how the parts of a move task are merged and archived. */
import { type MoveTaskView, queueId, sumLeft } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { archiveTasks, mergePartitionTasks, type PartitionTasks } from "./partition-tasks.ts";

const TASK: MoveTaskView = {
  taskId: new Uint8Array(16),
  status: "completed",
  failure: "none",
  destination: undefined,
  perSecond: undefined,
  moved: 1,
  toMove: 4,
  startedAtMs: 1,
};

function part(id: number, fields: Partial<MoveTaskView>): PartitionTasks {
  return { queueId: queueId(id), tasks: [{ ...TASK, ...fields }] };
}

test("what a redrive has left is added up by reason, including the partitions in the archive", () => {
  const archived = part(1, { skipped: 1, left: { ...sumLeft(), busy: 2, "source-deleted": 5 } });
  const others = [part(2, {}), part(3, { left: { ...sumLeft(), busy: 3 } })];
  const left = { ...sumLeft(), busy: 5, "source-deleted": 5 };
  expect(mergePartitionTasks(archiveTasks(undefined, archived), others)).toEqual([
    { ...TASK, moved: 3, toMove: 12, skipped: 1, left },
  ]);
});

test("a task that has left nothing has no counts", () => {
  const [merged] = mergePartitionTasks(archiveTasks(undefined, part(1, {})), [part(2, {})]);
  expect(merged).toStrictEqual({ ...TASK, moved: 2, toMove: 8 });
});
