/** Formats the report of a failed run. */
import type { Violation } from "../checkers/checker.ts";
import type { BasePlan } from "../plan.ts";
import { describeFault } from "./timeline.ts";

/** A plan whose run had violations. */
export interface Failure<P = BasePlan> {
  /** For example "seed 42". */
  readonly name: string;
  /** The command that replays the failure. */
  readonly replay: string;
  readonly plan: P;
  readonly violations: readonly Violation[];
}

const VIOLATIONS_SHOWN = 5;
const WHAT_MAX = 600;

/** Returns the lines that report the violations and the replay command. */
export function describeFailure(failure: Failure, commit: string): string[] {
  const { name, replay, violations } = failure;
  const lines = [`FAILED ${name}, commit ${commit}`];
  for (const { checker, promise, what } of violations.slice(0, VIOLATIONS_SHOWN)) {
    lines.push(`  violated: ${promise}`, `    found by ${checker}: ${what.slice(0, WHAT_MAX)}`);
  }
  const more = violations.length - VIOLATIONS_SHOWN;
  if (more > 0) lines.push(`  and ${more} more`);
  lines.push(`  replay: ${replay}`);
  return lines;
}

/** Returns the lines that compare a plan with its shrunk form and list the remaining faults. */
export function describeShrunk<P extends BasePlan>(
  before: P,
  after: P,
  describeSize: (plan: P) => string,
): string[] {
  const lines = [`  shrunk from ${describeSize(before)}`, `           to ${describeSize(after)}`];
  for (const fault of after.faults) lines.push(`    ${describeFault(fault)}`);
  return lines;
}
