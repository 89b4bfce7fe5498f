/** Checks that the random schedules are strong enough to detect deliberately planted safety bugs. */
import { describe, expect, test, vi } from "vitest";
import { MatchRecords } from "../src/match-records.ts";
import { Unstable } from "../src/unstable.ts";
import { SafetyViolation } from "./safety-checker.ts";
import { Schedule } from "./schedule.ts";

/** Returns the first safety violation that random schedules find, with its seed, or an empty string. */
function firstViolation(seedsMax: number): string {
  for (let seed = 1; seed <= seedsMax; seed++) {
    try {
      new Schedule({ seed, steps: 1_500 }).run();
    } catch (error) {
      if (error instanceof SafetyViolation) return `seed ${seed}: ${error.message}`;
    }
  }
  return "";
}

describe("random schedules catch a planted bug", () => {
  test("a node that acknowledges what is not on its disk yet", () => {
    const lie = vi.spyOn(Unstable.prototype, "durableTo", "get");
    lie.mockImplementation(function (this: Unstable) {
      return this.handedTo;
    });
    const found = firstViolation(300);
    lie.mockRestore();
    expect(found).toMatch(/leader completeness|state machine safety/);
  });

  test("a group that believes a node whose disk was put back from an old copy", () => {
    const trust = vi.spyOn(MatchRecords.prototype, "judge").mockReturnValue("trusted");
    const found = firstViolation(300);
    trust.mockRestore();
    expect(found).toMatch(/leader completeness|state machine safety/);
  });
});
