/**
 * Lists the scripted simulator scenarios by name. Planted bugs are deliberate defects that test whether the simulator
 * detects them. Each scenario drives a cluster into the rare state in which such a bug causes a failure.
 */

import type { Scenario } from "../src/run.ts";
import type { ScenarioName } from "./scenario-name.ts";
import { corruptWalMiddle } from "./scenarios/corrupt-wal-middle.ts";
import { corruptionThenPowerLoss } from "./scenarios/corruption-then-power-loss.ts";
import { deadSharedBody } from "./scenarios/dead-shared-body.ts";
import { divergedLeader } from "./scenarios/diverged-leader.ts";
import { idleRequestId, keyAfterOutage } from "./scenarios/ended-periods.ts";
import { lostChild, recoveredParents } from "./scenarios/fan-in.ts";
import { figure8 } from "./scenarios/figure-8.ts";
import { fullThenDrained } from "./scenarios/full-then-drained.ts";
import { grantWithoutReplica } from "./scenarios/grant-without-replica.ts";
import { crashThenPowerLoss, slowDiskThenPowerLoss } from "./scenarios/intact-disk.ts";
import { cutLink, harmlessDelays, killedLeader, overloadedLeader } from "./scenarios/leadership.ts";
import { longOutage } from "./scenarios/long-outage.ts";
import {
  halfOfAJointChange,
  learnersOnly,
  removedUnaware,
  wipedMajority,
} from "./scenarios/membership.ts";
import { oldLayout } from "./scenarios/old-layout.ts";
import { oneOfThreeAlone } from "./scenarios/one-of-three-alone.ts";
import { outdatedMetadata } from "./scenarios/outdated-metadata.ts";
import { recoveredConfiguration } from "./scenarios/recovered-configuration.ts";
import { recoveredTopic } from "./scenarios/recovered-topic.ts";
import {
  corruptBatchRead,
  corruptEntryReplicated,
  corruptRestartFiles,
  lateRepairResponse,
  unreadCorruption,
} from "./scenarios/repair.ts";
import { replacedSuffix } from "./scenarios/replaced-suffix.ts";
import { repeatedRestores, restoredNode } from "./scenarios/restore.ts";
import { rollingStaleDisks } from "./scenarios/rolling-stale-disks.ts";
import { sameId } from "./scenarios/same-id.ts";
import { foundingMajority, loneFounder } from "./scenarios/second-cluster.ts";
import { sharedBody } from "./scenarios/shared-body.ts";
import {
  largeMessages,
  slowCatchUp,
  slowRepair,
  slowSnapshot,
  unpacedFrames,
} from "./scenarios/slow-links.ts";
import { twoCandidates } from "./scenarios/two-candidates.ts";
import { unevenDisks } from "./scenarios/uneven-disks.ts";

/** All scenarios by name. */
export const SCENARIOS: Readonly<Record<ScenarioName, Scenario>> = {
  "two-candidates": twoCandidates,
  "figure-8": figure8,
  "replaced-suffix": replacedSuffix,
  "learners-only": learnersOnly,
  "half-of-a-joint-change": halfOfAJointChange,
  "wiped-majority": wipedMajority,
  "removed-unaware": removedUnaware,
  "corrupt-wal-middle": corruptWalMiddle,
  "corruption-then-power-loss": corruptionThenPowerLoss,
  "long-outage": longOutage,
  "slow-disk-then-power-loss": slowDiskThenPowerLoss,
  "crash-then-power-loss": crashThenPowerLoss,
  "corrupt-batch-read": corruptBatchRead,
  "corrupt-entry-replicated": corruptEntryReplicated,
  "late-repair-response": lateRepairResponse,
  "corrupt-restart-files": corruptRestartFiles,
  "unread-corruption": unreadCorruption,
  "full-then-drained": fullThenDrained,
  "uneven-disks": unevenDisks,
  "one-of-three-alone": oneOfThreeAlone,
  "diverged-leader": divergedLeader,
  "rolling-stale-disks": rollingStaleDisks,
  "same-id": sameId,
  "idle-request-id": idleRequestId,
  "key-after-outage": keyAfterOutage,
  "restored-node": restoredNode,
  "lone-founder": () => loneFounder(5, false),
  "founding-majority": () => foundingMajority(),
  "repeated-restores": repeatedRestores,
  "outdated-metadata": outdatedMetadata,
  "recovered-configuration": recoveredConfiguration,
  "recovered-topic": recoveredTopic,
  "recovered-parents": recoveredParents,
  "lost-child": lostChild,
  "dead-shared-body": deadSharedBody,
  "shared-body": sharedBody,
  "large-messages": largeMessages,
  "unpaced-frames": unpacedFrames,
  "slow-snapshot": slowSnapshot,
  "slow-catch-up": slowCatchUp,
  "slow-repair": slowRepair,
  "old-layout": oldLayout,
  "cut-link": cutLink,
  "killed-leader": killedLeader,
  "harmless-delays": harmlessDelays,
  "overloaded-leader": overloadedLeader,
  "grant-without-replica": grantWithoutReplica,
};
