/**
 * The registry of scripted scenarios. Each drives a cluster into the specific state in which some bug has an effect.
 */
import type { Direction } from "../src/run.ts";
import type { ScenarioName } from "./scenario-name.ts";
import { damagedMiddle } from "./scenarios/damaged-middle.ts";
import { damagedThenUnplugged } from "./scenarios/damaged-then-unplugged.ts";
import { figure8 } from "./scenarios/figure-8.ts";
import { fullThenDrained } from "./scenarios/full-then-drained.ts";
import {
  forgottenMajority,
  halfOfAJointChange,
  learnersOnly,
  removedUnheard,
} from "./scenarios/members.ts";
import { damagedOnItsWay, lateAnswer } from "./scenarios/mended.ts";
import { night } from "./scenarios/night.ts";
import { oddLeader } from "./scenarios/odd-leader.ts";
import { oldCopiesInTurn } from "./scenarios/old-copies-in-turn.ts";
import { olderNodes } from "./scenarios/older-nodes.ts";
import { oneOfThreeAlone } from "./scenarios/one-of-three-alone.ts";
import { replacedSuffix } from "./scenarios/replaced-suffix.ts";
import { sameId } from "./scenarios/same-id.ts";
import { killedThenUnplugged, slowThenUnplugged } from "./scenarios/sound-disk.ts";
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
