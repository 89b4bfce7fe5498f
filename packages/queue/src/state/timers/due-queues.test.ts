/** Tests the order in which due queues are visited. */
import { expect, test } from "vitest";
import { DueQueues } from "./due-queues.ts";

test("due queues are visited once in id order, including later ones that become due meanwhile", () => {
  const queues = new DueQueues();
  for (const id of [2 ** 40, 100, 97]) queues.lower(id, 5);
  queues.lower(98, 6);
  const visited: number[] = [];
  queues.visitDue(5, (id) => {
    visited.push(id);
    if (id === 100) for (const other of [1, 99, 100, 101, 500]) queues.lower(other, 4);
    return 9;
  });
  expect(visited).toEqual([97, 100, 101, 500, 2 ** 40]);
  expect([1, 97, 98, 99, 100, 101].map((id) => queues.dueAtOf(id))).toEqual([4, 9, 6, 4, 4, 9]);
  expect(queues.dueAt).toBe(4);
});

test("a forgotten queue is not visited, and its neighbour still is", () => {
  const queues = new DueQueues();
  for (const id of [40, 41, 70]) queues.lower(id, 5);
  for (const id of [8, 40, 70]) queues.forget(id);
  const visited: number[] = [];
  queues.visitDue(5, (id) => visited.push(id));
  expect(visited).toEqual([41]);
});
