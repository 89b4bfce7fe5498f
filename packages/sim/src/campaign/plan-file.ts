/**
 * Reads and writes simulation plans as JSON. A plan that lacks fields of the current version is rejected, because it
 * would not reproduce the original run.
 */

import type { BasePlan, Plan } from "../plan.ts";

/** A plan that is malformed or was written by an incompatible version of the simulator. */
export class PlanError extends Error {
  override readonly name = "PlanError";
}

/** Serialises a plan as indented JSON. */
export function writePlan(plan: BasePlan): string {
  return `${JSON.stringify(plan, undefined, 2)}\n`;
}

/** Parses a plan from JSON text. Throws `PlanError`. */
export function readPlan<P extends BasePlan = Plan>(text: string, sample: object): P {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new PlanError(`the plan is not valid JSON: ${String(error)}`);
  }
  return decodePlan<P>(value, sample);
}

/** Validates a parsed JSON value as a plan that has the fields of `sample`. Throws `PlanError`. */
export function decodePlan<P extends BasePlan = Plan>(value: unknown, sample: object): P {
  checkShape(value, sample, "plan");
  const faults = field(value, "faults");
  if (!Array.isArray(faults)) throw new PlanError("plan.faults must be a list");
  for (const fault of faults) {
    if (typeof field(fault, "kind") !== "string" || typeof field(fault, "atMs") !== "number") {
      throw new PlanError("each item of plan.faults must have a kind and an atMs");
    }
  }
  // The cast is safe because the shape was validated against a sample plan above.
  return value as P;
}

/** Requires every field of `sample` in `value`, with the same type. List items must match the sample's first item. */
function checkShape(value: unknown, sample: unknown, path: string): void {
  if (Array.isArray(sample)) {
    if (!Array.isArray(value)) throw new PlanError(`${path} must be a list`);
    const [first] = sample;
    if (first === undefined) return;
    for (const [at, item] of value.entries()) checkShape(item, first, `${path}[${at}]`);
  } else if (typeof sample === "object" && sample !== null) {
    for (const [key, part] of Object.entries(sample)) {
      checkShape(field(value, key), part, `${path}.${key}`);
    }
  } else if (typeof value !== typeof sample) {
    throw new PlanError(`${path} must be a ${typeof sample}`);
  }
}

function field(value: unknown, key: string): unknown {
  if (typeof value !== "object" || value === null) return undefined;
  return Object.entries(value).find(([name]) => name === key)?.[1];
}
