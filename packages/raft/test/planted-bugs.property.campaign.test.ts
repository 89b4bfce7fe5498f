/** Injects known safety bugs into Raft and checks that the random fault schedules of schedule.ts detect them. */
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

describe("planted bugs", () => {
  test("random schedules catch a node that acknowledges entries before they are durable", () => {
    const spy = vi.spyOn(Unstable.prototype, "durableTo", "get");
    spy.mockImplementation(function (this: Unstable) {
      return this.submittedTo;
    });
    const found = firstViolation(300);
    spy.mockRestore();
    expect(found).toMatch(/leader completeness|state machine safety/);
  });

  test("random schedules catch a group that trusts a node restored from a stale disk copy", () => {
    const trust = vi.spyOn(MatchRecords.prototype, "checkIdentity").mockReturnValue("trusted");
    const found = firstViolation(300);
    trust.mockRestore();
    expect(found).toMatch(/leader completeness|state machine safety/);
  });
});
