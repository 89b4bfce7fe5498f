/** Formats the report of a failed run. */
import { describeViolation, type Violation } from "../checkers/checker.ts";
import type { BasePlan } from "../plan.ts";
import { describeFault, VIOLATION_PREFIX } from "./timeline.ts";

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
const LINE_LENGTH_MAX = 750;

/** Returns the lines that report the violations and the replay command. */
export function describeFailure(failure: Failure, commit: string): string[] {
  const { name, replay, violations } = failure;
  return [
    `FAILED ${name}, commit ${commit}`,
    ...describeViolations(violations),
    `  replay: ${replay}`,
  ];
}

/** Returns the lines that report the first violations. Safety comes first, so that no other class can hide it. */
export function describeViolations(violations: readonly Violation[]): string[] {
  const rank = ({ checkClass = "safety" }: Violation): number => Number(checkClass !== "safety");
  const lines = violations
    .toSorted((one, other) => rank(one) - rank(other))
    .slice(0, VIOLATIONS_SHOWN)
    .map((each) => `  ${VIOLATION_PREFIX}${describeViolation(each).slice(0, LINE_LENGTH_MAX)}`);
  const more = violations.length - VIOLATIONS_SHOWN;
  return more > 0 ? [...lines, `  and ${more} more`] : lines;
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
