/**
 * Loads the regression list: every seed that has ever failed. The plan of a seed changes whenever plan generation does,
 * so an entry may store the whole shrunk plan instead, which stays valid.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type Plan, type PlanSize, planOf } from "../plan.ts";
import { decodePlan, PlanError } from "./plan-file.ts";

/** A past failure and the plan that reproduced it. */
export interface Regression {
  /** A one-sentence description of the bug. */
  readonly symptom: string;
  /** The ISO date on which the bug was found. */
  readonly found: string;
  /** The commit that fixed the bug. */
  readonly fixedBy: string;
  readonly plan: Plan;
}

const PATH = fileURLToPath(new URL("../../seeds/regressions.json", import.meta.url));

/** Reads `seeds/regressions.json`. Throws `PlanError`. */
export function readRegressions(): Regression[] {
  const list: unknown = JSON.parse(readFileSync(PATH, "utf8"));
  if (!Array.isArray(list)) throw new PlanError("regressions.json must contain a list");
  return list.map(decode);
}

/**
 * Each entry records which queue types the simulator had when the failure was found, so that its seed still generates
 * the same plan.
 */
function sizeOf(
  faultyMs: number,
  has: { readonly fifo: boolean; readonly fair: boolean },
): PlanSize {
  if (has.fair) return { faultyMs, withoutCompoundFaults: true };
  return { faultyMs, only: has.fifo ? "fifo" : "standard" };
}

function decode(value: unknown, at: number): Regression {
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
  const number = (key: string): number => {
    const found = entry.get(key);
    if (typeof found === "number" && found >= 0) return found;
    throw new PlanError(
      `entry ${at + 1} of seeds/regressions.json needs a non-negative number "${key}"`,
    );
  };
  const stored = entry.get("plan");
  const plan =
    stored === undefined
      ? planOf(
          number("seed"),
          sizeOf(number("virtualSeconds") * 1_000, {
            fifo: entry.get("fifo") === true,
            fair: entry.get("fair") === true,
          }),
        )
      : decodePlan(stored);
  return { symptom: text("symptom"), found: text("found"), fixedBy: text("fixedBy"), plan };
}
