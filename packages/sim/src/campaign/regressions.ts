/**
 * Loads the regression list: every seed that has ever failed. The plan of a seed changes whenever plan generation does,
 * so each entry stores the whole plan, which stays valid.
 */
import { readFileSync } from "node:fs";
import type { BasePlan } from "../plan.ts";
import { decodePlan, PlanError } from "./plan-file.ts";
import type { Program, Simulator } from "./simulator.ts";

/** A past failure and the plan that reproduced it. */
export interface Regression<P> {
  /** A one-sentence description of the bug. */
  readonly symptom: string;
  /** The ISO date on which the bug was found. */
  readonly found: string;
  /** The commit that fixed the bug. */
  readonly fixedBy: string;
  readonly plan: P;
}

/** Reads a simulator's `seeds/regressions.json`. Throws `PlanError`. */
export function readRegressions<P extends BasePlan>(
  program: Simulator<P> & Pick<Program<P>, "regressions" | "sample">,
): Regression<P>[] {
  const list: unknown = JSON.parse(readFileSync(program.regressions, "utf8"));
  if (!Array.isArray(list)) throw new PlanError("regressions.json must contain a list");
  return list.map((value, at) => decode<P>(value, at, program.sample));
}

function decode<P extends BasePlan>(value: unknown, at: number, sample: object): Regression<P> {
  const entry = new Map<string, unknown>(
    typeof value === "object" && value !== null ? Object.entries(value) : [],
  );
  const text = (key: string): string => {
    const found = entry.get(key);
    if (typeof found === "string" && found !== "") return found;
    throw new PlanError(
      `entry ${at + 1} of seeds/regressions.json needs a non-empty string "${key}"`,
    );
  };
  const plan = decodePlan<P>(entry.get("plan"), sample);
  return { symptom: text("symptom"), found: text("found"), fixedBy: text("fixedBy"), plan };
}
