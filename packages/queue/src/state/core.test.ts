/** Tests the bookkeeping in `Core`: body counts, the queue list and wake-ups. */
import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../format/ids.ts";
import { BodyCounts, Core } from "./core.ts";
import { QueueState } from "./queue.ts";

describe("BodyCounts", () => {
  it("draining reports each count once and merges consecutive counts of one entry", () => {
    const counts = new BodyCounts();
    const reported: (readonly [number, number])[] = [];
    const report = (entry: number, count: number): void => {
      reported.push([entry, count]);
    };
    counts.drain(report);
    for (const [entry, count] of [
      [7, 2],
      [7, 3],
      [8, 1],
      [7, 1],
    ] as const)
      counts.add(entry, count);
    counts.drain(report);
    counts.drain(report);
    expect(reported).toEqual([
      [7, 5],
      [8, 1],
      [7, 1],
    ]);
  });
});

describe("the queue list of Core", () => {
  const queueOf = (id: number): QueueState => new QueueState(queueId(id));

  it("queues are ordered by id, and every addition or removal is counted", () => {
    const core = new Core(groupId(0));
    const queues = [5, 2, 9, 1, 7].map(queueOf);
    for (const queue of queues) core.addQueue(queue);
    expect(core.queueOrder).toEqual([1, 2, 5, 7, 9]);
    for (const queue of queues.slice(1, 3)) core.removeQueue(queue);
    expect(core.queueOrder).toEqual([1, 5, 7]);
    expect([...core.queues.keys()]).toEqual([5, 1, 7]);
    expect(core.queueChanges).toBe(7);
  });

  it("the ids of the last 1,024 deleted queues are kept", () => {
    const core = new Core(groupId(0));
    for (let id = 1; id <= 1_024; id++) core.rememberDeleted(queueId(id));
    expect(core.deletedQueues.length).toBe(1_024);
    core.rememberDeleted(queueId(1_025));
    expect(core.deletedQueues.length).toBe(1_024);
    expect([core.deletedQueues[0], core.deletedQueues.at(-1)]).toEqual([2, 1_025]);
  });

  it("a queue that is woken twice is listed once", () => {
    const core = new Core(groupId(0));
    const queue = queueOf(1);
    core.wake(queue);
    core.wake(queue);
    expect(core.woken).toEqual([queue]);
  });
});
