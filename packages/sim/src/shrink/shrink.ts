/**
 * Shrinks a failing plan while it keeps failing in the same way. It removes faults first. It then reduces the duration,
 * nodes and clients and makes the network, clocks and disks ideal, until nothing more can be removed or the time is up.
 */
import type { Violation } from "../checkers/checker.ts";
import type { BasePlan } from "../plan.ts";
import { type FirstFailing, minimise } from "./ddmin.ts";
import type { Simplification } from "./simplifications.ts";

/** Whether `violations` includes one of the same checker and property as `failure`. */
export function failsLike(failure: Violation, violations: readonly Violation[]): boolean {
  return violations.some(
    ({ checker, promise }) => checker === failure.checker && promise === failure.promise,
  );
}

/** Returns a simpler plan that still fails. `firstFailing` returns undefined when the time is up. */
export async function shrink<P extends BasePlan>(
  plan: P,
  firstFailing: FirstFailing<P>,
  simplifications: readonly Simplification<P>[],
): Promise<P> {
  let best = plan;
  for (;;) {
    const before = best;
    best = await fewerFaults(best, firstFailing);
    for (const simplification of simplifications) {
      best = await simplified(best, simplification, firstFailing);
    }
    if (best === before) return best;
  }
}

async function fewerFaults<P extends BasePlan>(plan: P, firstFailing: FirstFailing<P>): Promise<P> {
  const faults = await minimise(plan.faults, (candidates) =>
    firstFailing(candidates.map((each) => ({ ...plan, faults: each }))),
  );
  return faults.length === plan.faults.length ? plan : { ...plan, faults };
}

async function simplified<P>(
  plan: P,
  simplification: Simplification<P>,
  firstFailing: FirstFailing<P>,
): Promise<P> {
  let best = plan;
  for (;;) {
    const candidates = simplification(best);
    const at = candidates.length === 0 ? undefined : await firstFailing(candidates);
    const found = at === undefined ? undefined : candidates[at];
    if (found === undefined) return best;
    best = found;
  }
}
