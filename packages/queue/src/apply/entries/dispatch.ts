/** Routes each command kind to the function that applies it. */

import type { CommandKind } from "../../format/commands/command.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import type { Call } from "../call.ts";
import { applyCatalogueStep, applyReserve } from "../catalogue/catalogue-steps.ts";
import { applyAdvancePartition, applyPartitionQueue } from "../catalogue/generations.ts";
import { inheritRetention } from "../catalogue/managed-retention.ts";
import { applyConfirmSync, applyToRemoteQueue } from "../catalogue/remote-admin.ts";
import {
  applyArchiveCounts,
  applyDeleteTopic,
  applyForgetSubscriptions,
  applyPutSubscription,
  applyRemoveSubscription,
} from "../catalogue/topic-admin.ts";
import { applyCancelMatching } from "../changes/cancel-matching.ts";
import { applyChangeMessage } from "../changes/change-message.ts";
import { applyRemoveMessages } from "../changes/remove-messages.ts";
import { applyInit, applyRaiseLevel } from "../cluster/cluster-commands.ts";
import { applyEndFreeze, applyFreeze } from "../cluster/freeze.ts";
import { applySetLayout } from "../cluster/layout.ts";
import { applyRecoverGroup } from "../cluster/recover-group.ts";
import { applyClaimKey } from "../dedup/claim-key.ts";
import { applyClearReports } from "../fan-in/children.ts";
import { applyClaimPlace, applyCloseParents } from "../fan-in/parent-commands.ts";
import { applyReportChildren } from "../fan-in/report-children.ts";
import { applyComplete, applyCompleteBatch } from "../follow-ups/complete.ts";
import { applyStoreExcerpts } from "../history/recording.ts";
import { applyTombstoneEarlier } from "../leases/earlier-receipts.ts";
import { applySettle } from "../leases/settle.ts";
import { applyExtendJobs, applyReleaseJobs, applyStoreTraces } from "../leases/settle-jobs.ts";
import { applyTombstone } from "../leases/tombstone.ts";
import { raiseLevel } from "../levels/raise-level.ts";
import { applyLimitMemory } from "../limits/limit-memory.ts";
import { applyReportRoom } from "../moves/destination-room.ts";
import { applyCancelMove, applyStartMove } from "../moves/move.ts";
import { applyHoldGroups } from "../partitions/group-holds.ts";
import {
  applyChangeGroups,
  applyCreate,
  applyDelete,
  applyPurge,
  applySet,
} from "../queues/queues.ts";
import { applySyncQueue } from "../queues/sync-queue.ts";
import { applyReceive } from "../receives/receive.ts";
import { applyAdoptSchedules, applyDropSchedules } from "../schedules/handover.ts";
import { applySettleRuns } from "../schedules/runs.ts";
import {
  applyChangeSchedule,
  applyFireSchedule,
  applyPutSchedule,
} from "../schedules/schedules.ts";
import { applyStoreRuns } from "../schedules/store-runs.ts";
import { applyKeyedBatch, type Execute } from "../sends/keyed-batch.ts";
import { applySend } from "../sends/send.ts";
import { applySendFifo } from "../sends/send-fifo.ts";
import { applySendJobs } from "../sends/send-jobs.ts";
import { applyDiscardCopies } from "../topics/copy-lanes.ts";
import { applyPublish } from "../topics/publish.ts";
import { applyRecall, applySettleShipment, applyShip } from "../transfers/source.ts";
import { applyDeliver } from "../transfers/target.ts";

type Apply = (core: Core, call: Call, execute: Execute) => void;

const APPLY: Readonly<Record<CommandKind, Apply>> = {
  send: applySend,
  sendBatch: applySend,
  sendGrouped: applySend,
  sendKeyed: applyKeyedBatch,
  publishKeyed: applyKeyedBatch,
  sendFifo: applySendFifo,
  receive: applyReceive,
  tombstone: applyTombstone,
  tombstoneRanges: applyTombstone,
  tombstoneEarlier: applyTombstoneEarlier,
  extend: (core, call) => applySettle(core, call, "extend"),
  release: (core, call) => applySettle(core, call, "release"),
  undelivered: (core, call) => applySettle(core, call, "undelivered"),
  fail: (core, call) => applySettle(core, call, "fail"),
  startMove: applyStartMove,
  cancelMove: applyCancelMove,
  reserveQueue: applyReserve,
  createQueue: withInheritance(remoteOrLocal(applyCreate)),
  setQueue: withInheritance(remoteOrLocal(applySet)),
  changeGroups: remoteOrLocal(applyChangeGroups),
  purgeQueue: remoteOrLocal(applyPurge),
  confirmQueue: remoteOrLocal(applyCatalogueStep),
  markDeleting: remoteOrLocal(applyCatalogueStep),
  deleteQueue: remoteOrLocal(applyDelete),
  forgetQueue: remoteOrLocal(applyCatalogueStep),
  syncQueue: applySyncQueue,
  confirmSync: applyConfirmSync,
  partitionQueue: applyPartitionQueue,
  advancePartition: applyAdvancePartition,
  initCluster: applyInit,
  raiseLevel: applyRaiseLevel,
  setLayout: applySetLayout,
  freeze: (_core, call) => applyFreeze(call),
  endFreeze: applyEndFreeze,
  recoverGroup: applyRecoverGroup,
  ship: applyShip,
  deliver: applyDeliver,
  settleShipment: applySettleShipment,
  recall: applyRecall,
  reportRoom: applyReportRoom,
  reportChildren: applyReportChildren,
  clearReports: applyClearReports,
  claimPlace: applyClaimPlace,
  closeParents: applyCloseParents,
  sendJobs: applySendJobs,
  sendFifoJobs: applySendJobs,
  extendJobs: applyExtendJobs,
  releaseJobs: applyReleaseJobs,
  complete: applyComplete,
  completeBatch: applyCompleteBatch,
  changeMessage: applyChangeMessage,
  cancelMatching: applyCancelMatching,
  removeMessages: applyRemoveMessages,
  claimKey: applyClaimKey,
  limitMemory: applyLimitMemory,
  holdGroups: applyHoldGroups,
  holdGroupsInOrder: applyHoldGroups,
  putSchedule: applyPutSchedule,
  changeSchedule: applyChangeSchedule,
  fireSchedule: applyFireSchedule,
  storeRuns: applyStoreRuns,
  settleRuns: applySettleRuns,
  adoptSchedules: applyAdoptSchedules,
  dropSchedules: applyDropSchedules,
  putSubscription: applyPutSubscription,
  removeSubscription: applyRemoveSubscription,
  archiveCounts: applyArchiveCounts,
  deleteTopic: applyDeleteTopic,
  forgetSubscriptions: applyForgetSubscriptions,
  publish: applyPublish,
  publishFifo: applyPublish,
  discardCopies: applyDiscardCopies,
  storeExcerpts: applyStoreExcerpts,
  storeTraces: applyStoreTraces,
};

/** Executes the validated command at which `call` is positioned. A keyed batch passes its parts to `execute`. */
export function dispatch(core: Core, call: Call, execute: Execute): void {
  const { kind, raisesLevel } = call.spec;
  raiseLevel(core, raisesLevel);
  APPLY[kind](core, call, execute);
}

/** Applies a command that defines a queue, and then passes an owner's retention on to its managed queue. */
function withInheritance(apply: Execute): Apply {
  return (core, call) => {
    apply(core, call);
    inheritRetention(core, call.queueId as QueueId);
  };
}

/** Applies an administrative command with `applyLocally`, unless the queue's messages are in another Raft group. */
function remoteOrLocal(applyLocally: Execute): Execute {
  return (core, call) => {
    if (!applyToRemoteQueue(core, call)) applyLocally(core, call);
  };
}
