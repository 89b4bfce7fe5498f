/** Removes faults from a failed plan. Real runs are not deterministic, so the result need not be minimal. */
import { minimise } from "@kqueuey/sim";
import type { Plan } from "./plan.ts";

/**
 * Returns the smallest plan that was seen to repeat the kind of `violation`, or undefined if the plan itself does not.
 * `run` returns the violations of a plan, and is not called after `signal` has aborted.
 */
export async function shrinkPlan(
  plan: Plan,
  violation: string,
  run: (plan: Plan) => Promise<readonly string[]>,
  signal: AbortSignal,
): Promise<Plan | undefined> {
  const fails = async (faults: Plan["faults"]): Promise<boolean> =>
    !signal.aborted && (await run({ ...plan, faults })).map(kindOf).includes(kindOf(violation));
  if (!(await fails(plan.faults))) return undefined;
  const faults = await minimise(plan.faults, async (candidates) => {
    for (const [index, candidate] of candidates.entries()) if (await fails(candidate)) return index;
    return undefined;
  });
  return { ...plan, faults };
}

/** Removes the details and the numbers, which differ between runs. */
function kindOf(violation: string): string {
  return violation.replaceAll(/:.*|\d+/gs, "");
}
