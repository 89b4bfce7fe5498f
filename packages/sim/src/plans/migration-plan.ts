/**
 * Makes a plan start from the data of an earlier feature level (`npm run sim -- --migration`). The plan's own faults
 * begin when the old nodes stop, and further faults are aimed at the restart and at the entries that raise the level.
 * A cluster of the previous release needs no migration. In both cases, an operator then requests the highest level.
 */
import type { Prng } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import type { Fault } from "../faults/fault.ts";
import type { Plan, UpgradePlan } from "../plan.ts";
import { stream } from "../random-streams.ts";
import { drawFounderCrash } from "./group-plan.ts";
import { JOBS_LEVEL, oldLevelOf, roundOf } from "./run-kind.ts";

/** The time that the restart and the elections take from the fault phase, in ms. */
const MIGRATION_MS = 4_000;
/** The time that the restarts of a rolling upgrade take from the fault phase, in ms. */
const ROLLING_MS = 2_000;

/** Adds old data to a plan with data groups. Every third migration has a dead member. */
export function withMigration(plan: Plan): Plan {
  const { seed, nodes } = plan;
  if (oldLevelOf(seed) === LEVEL_MIN) {
    return { ...plan, upgrade: drawUpgrade(plan, 0), faultyMs: plan.faultyMs + ROLLING_MS };
  }
  const random = stream(seed, "migration");
  const downMsMax = random.pick([20, 300, 1_500]);
  const deadMember = roundOf(seed) % 3 === 1 ? random.between(1, nodes) : undefined;
  const faultyMs = plan.faultyMs + MIGRATION_MS;
  return {
    ...plan,
    oldData: {
      level: plan.jobs === undefined ? oldLevelOf(seed) : Math.max(JOBS_LEVEL, oldLevelOf(seed)),
      writingMs: random.between(300, 2_000),
      power: random.chance(1, 2),
      downMs: Array.from({ length: nodes }, () => random.between(1, downMsMax)),
      ...(deadMember !== undefined && { deadMember }),
    },
    upgrade: drawUpgrade(plan, MIGRATION_MS / 2),
    faultyMs,
    faults: [...drawAimedFaults(random, faultyMs), ...plan.faults],
    lastingMinority: deadMember === undefined ? plan.lastingMinority : [deadMember],
  };
}

function drawUpgrade({ seed, faultyMs }: Plan, earliestMs: number): UpgradePlan {
  const random = stream(seed, "upgrade");
  const atMs = earliestMs + random.between(0, Math.ceil(faultyMs / 2));
  return { atMs, pauseMs: random.pick([100, 200, 400]) };
}

function drawAimedFaults(random: Prng, durationMs: number): Fault[] {
  const common = { atMs: 0, power: random.chance(1, 2), durationMs };
  const drawEffects = (counts: readonly number[], most: readonly number[]): number[] =>
    Array.from({ length: random.pick(counts) }, () => random.between(1, random.pick(most)));
  const faults = drawEffects([0, 1, 1, 3], [4, 15, 40]).map(
    (effect): Fault => ({ kind: "migration-crash", effect, ...common }),
  );
  const effects = drawEffects([0, 0, 2, 4], [40, 120, 300]);
  if (effects.length > 0) faults.push({ kind: "startup-crashes", effects, ...common });
  if (random.chance(1, 2)) faults.push(drawFounderCrash(random, 0, durationMs));
  return faults;
}
