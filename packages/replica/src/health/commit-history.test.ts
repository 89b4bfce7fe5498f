/** Tests which entries count as committed ten seconds ago. */
import { logIndex, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CommitHistory } from "./commit-history.ts";

/** Returns a history whose leader has reported index 5 twice a second for a minute. */
function idleHistory(): CommitHistory {
  const history = new CommitHistory();
  for (let atMs = 0; atMs <= 60_000; atMs += 500) history.record(term(2), logIndex(5), atMs);
  return history;
}

test("the first entry after an idle period is overdue only ten seconds after its report", () => {
  const history = idleHistory();
  history.record(term(2), logIndex(9), 60_500);
  expect([history.overdueIndex(70_499), history.overdueIndex(70_500)]).toEqual([5, 9]);
});

test("the entries in the first report after a long silence are overdue at once", () => {
  const history = idleHistory();
  history.record(term(2), logIndex(600), 90_000);
  expect(history.overdueIndex(90_000)).toBe(600);
});

test("a deposed leader's report does not end a silence", () => {
  const history = idleHistory();
  history.record(term(1), logIndex(3), 89_900);
  history.record(term(2), logIndex(600), 90_000);
  expect(history.overdueIndex(90_000)).toBe(600);
});

test("the entries that a recovery has lost are no longer expected", () => {
  const history = idleHistory();
  history.record(term(2), logIndex(9), 60_500);
  history.record(term(3), logIndex(4), 61_000);
  expect(history.overdueIndex(90_000)).toBe(4);
});
