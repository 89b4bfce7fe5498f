/** Tests combining the gaps of several calls of a search. */
import { expect, test } from "vitest";
import { listGapQueues, mergeSearchGaps } from "./search-gaps.ts";

function gap(reason: string, queues: string[], sentence: string) {
  return { reason, queues, text: sentence.replace("%", listGapQueues(queues)) };
}

test("the notes of several calls about finished jobs become one for each reason", () => {
  const merged = mergeSearchGaps(
    [gap("no_history", ["a", "b", "c"], "Off: %."), gap("short_history", ["x"], "Before 09: %.")],
    [
      gap("no_history", ["c", "d", "e", "f"], "Off: %."),
      gap("short_history", ["y"], "Before 08: %."),
    ],
  );
  expect(merged.map(({ text }) => text)).toEqual([
    "Off: a, b, c, d, e and 1 more.",
    "Before 09: x, y.",
  ]);
});

test("a note that cannot be joined is repeated only for a new queue", () => {
  const [a, b] = [gap("long", ["a"], "In %: cut."), gap("long", ["b"], "In %: cut.")];
  expect(mergeSearchGaps([a, gap("unfinished", ["a"], "Stopped in %.")], [a])).toEqual([a]);
  expect(mergeSearchGaps([a], [b])).toEqual([a, b]);
});
