/** Pins the rules of the released feature levels, because existing logs are replayed with them. */

import { expect, test } from "vitest";
import { isKnownLevel, rulesOf } from "./level-rules.ts";
import { LEVEL_MAX } from "./limits.ts";

/** For each level, the rules that differ from the level before it. */
const CHANGES = [
  [2, ""],
  [3, "hasDataGroups"],
  [4, "hasPartitions tracksKeyedSends"],
  [5, "hasJobRecords queuesStoreSchedules"],
  [
    6,
    `partitionsRespectLimits sealKeepsFifoGroups sealKeepsSlots sealOutlastsRetries replacementSharesId
    reportsReplacements suspendsMovedOptions cancelsAnyMessage cancellationFreesKey reportsForeignIds
    evictsResultsFairly canPostpone renewsDuringBackoff reportsLastAttempts replicatesParking
    receivesShareBudget boundsFifoExpiry movesShareSteps hasTopics transitSurvivesPurge
    lengthExcludesTransit followUpsIgnoreLength followUpsKeepSendTime movesWaitForRoom
    movesSelectSources dropsDeletedDeadLetterTarget queuesStoreSchedules hasScheduleRegistry
    hasStoredBatches`,
  ],
  [
    7,
    `countsPostponements acceptsEarlierReceipts readsSqsHandles explainsUndeliverableCopies
    exportsMessages retentionSkipsOutages recordsSupersededSlot dividesDelayChanges
    exemptsQuietGenerations hasNodeBudget excerptsHaveMetadata hasActivityQueries storesPageRuns
    shipsFollowUpRuns`,
  ],
  [
    8,
    `hasUniqueSlots storesBatchCaps boundsLeaseStart purgeCancelsRunningJobs movesWaitForMemory
    importsMessages batchesCompletions hasKeyedBatches feedsCappedQueues`,
  ],
  [
    9,
    `ordersCompletions explainsOmittedResults batchesResultWaits slotsKeepLaterSend marksSlotArrivals
    marksWorkerLeases returnKeepsAge hasSupportKeys`,
  ],
  [
    10,
    `purgeFreesKeys hasFanIn reportsAwaitedEnds countsInterruptions rotatesGroups keepsCopies
    retentionCanBeOff recordsEveryRun marksRedrivenAttempts storesKeyDigests hasJointCompletions`,
  ],
  [
    11,
    `sealSupersedesSlotResults omitsUnneededMarks hasFlows backsOffCrashes postponesBehindHold
    turnsCountLeases followUpsStayInPartition lastDropIgnoresDiscards outagesEndKeys
    inheritsRetention redrivesSkip`,
  ],
] as const;

test.each(CHANGES)(
  "feature level %i changes the same rules as when it was released",
  (level, names) => {
    const before = new Map(Object.entries(rulesOf(level - 1)));
    const changed = Object.entries(rulesOf(level)).filter(
      ([name, value]) => typeof value === "boolean" && value !== before.get(name),
    );
    expect(changed.map(([name]) => name)).toEqual(names.match(/\w+/g) ?? []);
  },
);

test("only the levels from 1 to the highest supported one are known", () => {
  expect([0, 1, LEVEL_MAX, LEVEL_MAX + 1].map(isKnownLevel)).toEqual([false, true, true, false]);
});
