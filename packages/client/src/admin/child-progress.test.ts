/** Tests the advice that follows a complete listing of a flow. */
import { expect, test } from "vitest";
import { CHILD_REPAIR, describeMissingChildren } from "./child-progress.ts";

function countsOf(...failedIndexes: number[]) {
  const failed = failedIndexes.length;
  return { total: 5, done: 4 - failed, failed, pending: 1, failedIndexes };
}

const SECTION = {
  queue: "sections",
  messageId: "section",
  state: "waiting",
  parent: { id: "root", index: 1 },
  children: countsOf(2, 1),
};

function letterOf(index: number) {
  const parent = { id: "section", index };
  return { queue: "pages.dead", messageId: `letter-${index}`, state: "dead", parent };
}

test("the advice names a nested parent whose failed children have no message", () => {
  expect(describeMissingChildren("root", countsOf(), [SECTION])).toBe(
    `the failed children with the indexes 1, 2 of the parent section in sections have no dead letter to redrive: ${CHILD_REPAIR}`,
  );
  expect(describeMissingChildren("root", countsOf(), [SECTION, letterOf(2)])).toContain(
    "the failed child with the index 1 of the parent section in sections has",
  );
});

test("the advice starts with the listed parent, and counts the nested ones", () => {
  expect(describeMissingChildren("ROOT", countsOf(2), [SECTION, letterOf(2)])).toBe(
    `the failed child with the index 2 has no dead letter to redrive, and 1 more parent has such children: ${CHILD_REPAIR}`,
  );
});

test("there is no advice for children that have dead letters, or for those of a released parent", () => {
  const listed = [SECTION, letterOf(1), letterOf(2)];
  expect(describeMissingChildren("root", countsOf(), listed)).toBeUndefined();
  const released = { ...SECTION, state: "available" };
  expect(describeMissingChildren("root", countsOf(), [released])).toBeUndefined();
});
