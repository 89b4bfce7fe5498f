/** Tests that the budget for results finds the same largest queue whatever the order of the changes. */
import { Prng } from "@kqueuey/base";
import { expect, test } from "vitest";
import { ResultBudget } from "./result-budget.ts";

test("the largest queue follows every change of size, and the lowest id wins a tie", () => {
  const random = new Prng(1);
  const budget = new ResultBudget();
  const sizes = [0, 0, 0, 0, 0];
  for (let step = 0; step < 1_000; step++) {
    const [queue, size] = [random.between(1, 4), random.between(0, 3)];
    budget.onResize(queue, size - (sizes[queue] ?? 0));
    sizes[queue] = size;
    expect(budget.largestQueue).toBe(sizes.indexOf(Math.max(...sizes)));
  }
});
