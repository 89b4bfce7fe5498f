/** Tests how the live message bodies of a log are grouped into batches. */
import { logIndex } from "@kqueuey/base";
import { type QueueId, type QueueMachine, queueId, sequence } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { bodyBatches } from "./body-batches.ts";

/** Fakes a state machine with one live body for each (entry, queue) pair. */
function machineWith(bodies: readonly [entry: number, queue: QueueId][]) {
  const machine: Pick<QueueMachine, "visitLiveBodies"> = {
    visitLiveBodies: ({ from, upTo }, visit) => {
      for (const [entry, queue] of bodies)
        if (entry >= from && entry <= upTo) visit(logIndex(entry), 0, queue, sequence(1));
    },
  };
  return machine;
}

test("every live body appears in exactly one batch, grouped by queue", () => {
  const [one, two] = [queueId(1), queueId(2)];
  const entries = [1, 65_535, 65_536, 65_537, 131_071, 131_072];
  const machine = machineWith([
    [1, two],
    ...entries.map((entry): [number, QueueId] => [entry, one]),
  ]);
  const progress: number[] = [];
  const batches = [...bodyBatches(machine, logIndex(131_072), (part) => progress.push(part))];
  const found = batches.map(({ queueId, refs }) => [queueId, ...refs.map(({ entry }) => entry)]);
  expect(found).toEqual([
    [two, 1],
    [one, 1, 65_535],
    [one, 65_536, 65_537, 131_071],
    [one, 131_072],
  ]);
  expect(progress.map((part) => part.toFixed(3))).toEqual(["0.500", "1.000", "1.000"]);
  expect(progress.at(-1)).toBe(1);
});

test("the scan of a long log skips the ranges without live bodies", () => {
  const machine = machineWith([
    [2 ** 33, queueId(1)],
    [1, queueId(1)],
  ]);
  const progress: number[] = [];
  const batches = [...bodyBatches(machine, logIndex(2 ** 34), (part) => progress.push(part))];
  expect(batches.map(({ refs }) => refs[0]?.entry)).toEqual([1, 2 ** 33]);
  expect(progress.length).toBe(3);
  expect(progress.at(-1)).toBe(1);
});

test("a batch contains at most 256 bodies", () => {
  const bodies = Array.from({ length: 600 }, (): [number, QueueId] => [1, queueId(1)]);
  const batches = [...bodyBatches(machineWith(bodies), logIndex(1), () => undefined)];
  expect(batches.map(({ refs }) => refs.length)).toEqual([256, 256, 88]);
});
