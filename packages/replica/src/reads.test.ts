/** Tests when the leader serves or fails its pending linearizable reads. */
import { logIndex } from "@kqueuey/base";
import { expect, test } from "vitest";
import { Reads } from "./reads.ts";

function bench(): {
  readonly reads: Reads;
  readonly told: string[];
  add(name: string): number;
} {
  const reads = new Reads();
  const told: string[] = [];
  const add = (name: string): number =>
    reads.add({
      answer: () => told.push(`${name} answered`),
      lost: () => told.push(`${name} lost`),
    });
  return { reads, told, add };
}

test("a read is answered once it is confirmed and the state is that far", () => {
  const { reads, told, add } = bench();
  const [a, b, c] = [add("a"), add("b"), add("c")];
  reads.confirmed(a, logIndex(5));
  reads.confirmed(c, logIndex(5));
  reads.confirmed(b, logIndex(7));
  reads.answerUpTo(logIndex(4));
  expect(told).toEqual([]);
  reads.answerUpTo(logIndex(5));
  expect(told).toEqual(["a answered", "c answered"]);
  reads.confirmed(a, logIndex(5));
  reads.answerUpTo(logIndex(9));
  expect(told).toEqual(["a answered", "c answered", "b answered"]);
});

test("who is left when leadership goes hears it once", () => {
  const { reads, told, add } = bench();
  const [asked, confirmed, removed] = [add("asked"), add("confirmed"), add("removed")];
  reads.confirmed(confirmed, logIndex(5));
  reads.remove(removed);
  reads.loseAll();
  reads.loseAll();
  reads.confirmed(asked, logIndex(5));
  reads.answerUpTo(logIndex(9));
  expect(told).toEqual(["asked lost", "confirmed lost"]);
});

test("one that is confirmed while others are answered is answered with them", () => {
  const { reads, told, add } = bench();
  const late = add("late");
  const first = reads.add({
    answer: () => reads.confirmed(late, logIndex(5)),
    lost: () => told.push("lost"),
  });
  reads.confirmed(first, logIndex(5));
  reads.answerUpTo(logIndex(5));
  expect(told).toEqual(["late answered"]);
});
