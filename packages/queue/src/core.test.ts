/** Tests the bookkeeping in `Core`: body counts, the queue list and wake-ups. */
import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { BodyCounts, Core } from "./core.ts";
import { queueId } from "./ids.ts";
import { QueueState } from "./queue.ts";

describe("counts of bodies", () => {
  it("are told once, those of one entry together", () => {
    const counts = new BodyCounts();
    const told: (readonly [number, number])[] = [];
    const tell = (entry: number, count: number): void => {
      told.push([entry, count]);
    };
    counts.drain(tell);
    for (const [entry, count] of [
      [7, 2],
      [7, 3],
      [8, 1],
      [7, 1],
    ] as const)
      counts.add(entry, count);
    counts.drain(tell);
    counts.drain(tell);
    expect(told).toEqual([
      [7, 5],
      [8, 1],
      [7, 1],
    ]);
  });
});

describe("the queues of a machine", () => {
  const queueOf = (id: number): QueueState => new QueueState(queueId(id));

  it("are in the order of their ids, and each change of them is counted", () => {
    const core = new Core(groupId(0));
    const queues = [5, 2, 9, 1, 7].map(queueOf);
    for (const queue of queues) core.addQueue(queue);
    expect(core.queueOrder).toEqual([1, 2, 5, 7, 9]);
    for (const queue of queues.slice(1, 3)) core.removeQueue(queue);
    expect([core.queueOrder, core.deletedQueues]).toEqual([
      [1, 5, 7],
      [2, 9],
    ]);
    expect([...core.queues.keys()]).toEqual([5, 1, 7]);
    expect(core.queueChanges).toBe(7);
  });

  it("are remembered when they are gone, the last 1,024 of them", () => {
    const core = new Core(groupId(0));
    for (let id = 1; id <= 1_024; id++) core.removeQueue(queueOf(id));
    expect(core.deletedQueues.length).toBe(1_024);
    core.removeQueue(queueOf(1_025));
    expect(core.deletedQueues.length).toBe(1_024);
    expect([core.deletedQueues[0], core.deletedQueues.at(-1)]).toEqual([2, 1_025]);
  });

  it("are woken once", () => {
    const core = new Core(groupId(0));
    const queue = queueOf(1);
    core.wake(queue);
    core.wake(queue);
    expect(core.woken).toEqual([queue]);
  });
});
