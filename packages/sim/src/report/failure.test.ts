/** Tests how the report of a failed run shows its violations. */
import { expect, test } from "vitest";
import { tooLate, unfinished } from "../checkers/checker.ts";
import { ViolationList } from "../checkers/violation-list.ts";
import { describeViolations } from "./failure.ts";

test("a report names the class of each violation, and no other class displaces a safety violation", () => {
  const progress = new ViolationList("progress", "work ends");
  progress.report(unfinished("stuck"));
  for (let count = 0; count < 4; count++) progress.report(tooLate("slow"));
  const durability = new ViolationList("durability", "nothing is lost");
  durability.report("lost");
  expect(describeViolations([...progress.list, ...durability.list])).toEqual([
    "  violated: [safety] nothing is lost, found by durability: lost",
    "  violated: [convergence] work ends, found by progress: stuck",
    ...Array.from(
      { length: 3 },
      () => "  violated: [time bound] work ends, found by progress: slow",
    ),
    "  and 1 more",
  ]);
});
