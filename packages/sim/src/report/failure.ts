/** Formats the report of a failed run. */
import type { Violation } from "../checkers/checker.ts";
import type { Plan } from "../plan.ts";
import { describeFault } from "./timeline.ts";

/** A plan whose run had violations. */
export interface Failure {
  /** For example "seed 42". */
  readonly name: string;
  /** The command that replays the failure. */
  readonly replay: string;
  readonly plan: Plan;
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
export function describeShrunk(before: Plan, after: Plan): string[] {
  const lines = [`  shrunk from ${describeSize(before)}`, `           to ${describeSize(after)}`];
  for (const fault of after.faults) lines.push(`    ${describeFault(fault)}`);
  return lines;
}

function describeSize({ faults, nodes, faultyMs, workload }: Plan): string {
  const { senders, workers, readers, administrators, movers, queues } = workload;
  const clients = senders + workers + readers + administrators + movers;
  return (
    `${faults.length} faults, ${nodes} nodes, ${faultyMs / 1_000} s, ${clients} clients, ` +
    `${queues.length} queues`
  );
}
