/** Runs a mutant that survived the fast tests through a few simulated clusters, with the simulator's checkers. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundle } from "../../../packages/sim/planted/bundle.ts";
import { StalePatch } from "../../../packages/sim/planted/patch.ts";
import { TrialThread } from "../../../packages/sim/planted/trial.ts";
import { planOf } from "../../../packages/sim/src/plan.ts";

const FAULTY_MS = 8_000;

/** The seeds on which the unmutated code is known to pass. */
const passingSeeds = new Set<number>();

/** Returns the seed and the checker that killed the mutant, or undefined. `changed` is the mutated file's full text. */
export async function simulate(
  { file, source, changed }: Readonly<Record<"file" | "source" | "changed", string>>,
  seeds: number,
): Promise<string | undefined> {
  const folder = await mkdtemp(join(tmpdir(), "mutant-"));
  try {
    const path = join(folder, "mutant.mjs");
    const patch = { file: file.replace(/^packages\//, ""), find: source, replace: changed };
    await bundle([patch], path);
    const seed = await firstFailingSeed(path, 1, seeds);
    if (seed === undefined) return undefined;
    // A seed on which the unmutated code also fails says nothing about the mutant.
    if (!passingSeeds.has(seed.at)) {
      const baseline = join(folder, "baseline.mjs");
      await bundle([], baseline);
      if ((await firstFailingSeed(baseline, seed.at, seed.at)) !== undefined) return undefined;
      passingSeeds.add(seed.at);
    }
    return `simulation of seed ${seed.at}: ${seed.by}`;
  } catch (error) {
    if (error instanceof StalePatch) return undefined; // The simulator does not include this file.
    throw error;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function firstFailingSeed(
  path: string,
  from: number,
  upTo: number,
): Promise<{ readonly at: number; readonly by: string } | undefined> {
  const thread = new TrialThread(path);
  try {
    for (let at = from; at <= upTo; at++) {
      const trial = { plan: planOf(at, { faultyMs: FAULTY_MS }), scenario: undefined };
      const [first] = (await thread.run(trial)).violations;
      if (first !== undefined) return { at, by: first.checker };
    }
    return undefined;
  } finally {
    await thread.stop();
  }
}
