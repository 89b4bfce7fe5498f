/** A suite connects a catalogue of planted bugs to the simulator that must catch them. */
import type { FirstFailing } from "../src/shrink/ddmin.ts";
import type { Bug } from "./bug.ts";
import { patchedSources } from "./bundle.ts";
import { readPins } from "./pins.ts";

/** A catalogue with its pins and its simulator. A plan must be JSON data without `null`. */
export interface Suite<Entry extends Bug, Plan extends object> {
  /** The npm script that checks the suite. */
  readonly script: string;
  readonly bugs: readonly Entry[];
  readonly pinFile: URL;
  /** The module to bundle, which calls `serveTrials`. */
  readonly workerFile: URL;
  /** Returns the plan of a seed, adjusted so that it is likely to trigger the bug. */
  planOf(bug: Entry, seed: number): Plan;
  /** Returns a cheaper plan that still catches the bug. `firstFailing` finds nothing once its runs are used up. */
  shrink(plan: Plan, firstFailing: FirstFailing<Plan>): Promise<Plan>;
}

/** Describes every duplicate name, stale patch, missing pin and obsolete pin. It runs no simulation. */
export async function catalogueErrors(
  suite: Pick<Suite<Bug, object>, "script" | "bugs" | "pinFile">,
): Promise<string[]> {
  const pins = readPins(suite.pinFile);
  const names = new Set<string>();
  const errors: string[] = [];
  for (const { name, patches, caughtBy } of suite.bugs) {
    if (names.has(name)) errors.push(`${name} is the name of several bugs`);
    names.add(name);
    await patchedSources(patches).catch((error: unknown) =>
      errors.push(`${name} must be updated: ${String(error)}`),
    );
    if (!caughtBy.includes(pins.get(name)?.checker ?? "")) {
      errors.push(`${name} has no pin; run npm run ${suite.script} -- --pin --only ${name}`);
    }
  }
  const obsolete = [...pins.keys()].filter((name) => !names.has(name));
  return [...errors, ...obsolete.map((name) => `${name} is not in the catalogue; delete its pin`)];
}
