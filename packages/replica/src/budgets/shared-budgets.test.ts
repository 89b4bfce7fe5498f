/** Tests how the leaders on one node share its limits. */
import { describe, expect, test } from "vitest";
import { Waiters } from "../receives/waiters.ts";
import { type LeaderUsage, SharedBudgets } from "./shared-budgets.ts";

function leaderOn(budgets: SharedBudgets, bytes: number, polls: number): LeaderUsage {
  const leader = { proposedBytes: () => bytes, waitingPolls: () => polls, resultWaits: () => 0 };
  budgets.add(leader);
  return leader;
}

describe("SharedBudgets", () => {
  test("the pending bytes of other leaders count until they step down", () => {
    const budgets = new SharedBudgets();
    const own = leaderOn(budgets, 10, 0);
    const other = leaderOn(budgets, 30, 0);
    expect(budgets.bytesChargedTo(own, 100)).toBe(40);
    budgets.remove(other);
    expect(budgets.bytesChargedTo(own, 100)).toBe(10);
  });

  test("a leader that cannot commit leaves the others their even share of the pending bytes", () => {
    const budgets = new SharedBudgets();
    const own = leaderOn(budgets, 0, 0);
    leaderOn(budgets, 100, 0);
    expect(budgets.bytesChargedTo(own, 100)).toBe(50);
  });

  test("the limit on long polls covers all leaders of the node", () => {
    const budgets = new SharedBudgets();
    const own = leaderOn(budgets, 0, 0);
    const waiters = new Waiters(10, () => budgets.pollsOfOthers(own));
    leaderOn(budgets, 0, 9);
    expect(waiters.full).toBe(false);
    leaderOn(budgets, 0, 1);
    expect(waiters.full).toBe(true);
  });
});
