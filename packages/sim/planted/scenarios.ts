/**
 * The registry of scripted scenarios. Each drives a cluster into the specific state in which some bug has an effect.
 */
import type { Direction } from "../src/run.ts";
import type { ScenarioName } from "./scenario-name.ts";
import { damagedMiddle } from "./scenarios/corrupt-wal-middle.ts";
import { damagedThenUnplugged } from "./scenarios/corruption-then-power-loss.ts";
import { oddLeader } from "./scenarios/diverged-leader.ts";
import { figure8 } from "./scenarios/figure-8.ts";
import { fullThenDrained } from "./scenarios/full-then-drained.ts";
import { killedThenUnplugged, slowThenUnplugged } from "./scenarios/intact-disk.ts";
import { night } from "./scenarios/long-outage.ts";
import {
  forgottenMajority,
  halfOfAJointChange,
  learnersOnly,
  removedUnheard,
} from "./scenarios/membership.ts";
import { olderNodes } from "./scenarios/older-nodes.ts";
import { oneOfThreeAlone } from "./scenarios/one-of-three-alone.ts";
import { damagedOnItsWay, lateAnswer } from "./scenarios/repair.ts";
import { replacedSuffix } from "./scenarios/replaced-suffix.ts";
import { oldCopiesInTurn } from "./scenarios/rolling-stale-disks.ts";
import { sameId } from "./scenarios/same-id.ts";
import { twoCandidates } from "./scenarios/two-candidates.ts";
import { unevenDisks } from "./scenarios/uneven-disks.ts";

export const SCENARIOS: Readonly<Record<ScenarioName, Direction>> = {
  "two-candidates": twoCandidates,
  "figure-8": figure8,
  "replaced-suffix": replacedSuffix,
  "learners-only": learnersOnly,
  "half-of-a-joint-change": halfOfAJointChange,
  "forgotten-majority": forgottenMajority,
  "removed-unheard": removedUnheard,
  "damaged-middle": damagedMiddle,
  "damaged-then-unplugged": damagedThenUnplugged,
  night,
  "slow-then-unplugged": slowThenUnplugged,
  "killed-then-unplugged": killedThenUnplugged,
  "damaged-on-its-way": damagedOnItsWay,
  "late-answer": lateAnswer,
  "full-then-drained": fullThenDrained,
  "uneven-disks": unevenDisks,
  "one-of-three-alone": oneOfThreeAlone,
  "odd-leader": oddLeader,
  "old-copies-in-turn": oldCopiesInTurn,
  "same-id": sameId,
  "older-nodes": olderNodes,
};
