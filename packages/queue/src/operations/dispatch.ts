/** Routes each command kind to the function that applies it. */

import type { CommandKind } from "../commands/command.ts";
import type { Core } from "../core.ts";
import { applyStoreExcerpts } from "../history/recording.ts";
import { applyChangeMessage } from "../jobs/change-message.ts";
import { applyComplete } from "../jobs/complete.ts";
import { applyLimitMemory } from "../jobs/job-memory.ts";
import { applyChangeSchedule, applyFireSchedule, applyPutSchedule } from "../jobs/schedules.ts";
import { applySendJobs } from "../jobs/send-jobs.ts";
import { applyExtendJobs, applyReleaseJobs, applyStoreTraces } from "../jobs/settle-jobs.ts";
import { applyReportRoom } from "../moves/destination-room.ts";
import { applyCancelMove, applyStartMove } from "../moves/move.ts";
import { applyAdvancePartition, applyPartitionQueue } from "../partitions/generations.ts";
import { applyHoldGroups } from "../partitions/group-holds.ts";
import { applyClaimKey } from "../partitions/key-claim.ts";
import { raiseLevel } from "../partitions/sealed.ts";
import { applyAdoptSchedules, applyDropSchedules } from "../schedules/handover.ts";
import { applySettleRuns } from "../schedules/runs.ts";
import { applyStoreRuns } from "../schedules/store-runs.ts";
import {
  applyArchiveCounts,
  applyDeleteTopic,
  applyForgetSubscriptions,
  applyPutSubscription,
  applyRemoveSubscription,
} from "../subscriptions/topic-admin.ts";
import { applyDiscardCopies } from "../topics/copy-lanes.ts";
import { applyPublish } from "../topics/publish.ts";
import { applyRecall, applySettleShipment, applyShip } from "../transfer/source.ts";
import { applyDeliver } from "../transfer/target.ts";
import type { Call } from "./call.ts";
import { applyEndHold, applyHold } from "./hold.ts";
import { applySetLayout } from "./layout.ts";
import {
  applyCatalogueStep,
  applyCreate,
  applyDelete,
  applyInit,
  applyOpenSession,
  applyPurge,
  applyRaiseLevel,
  applyReserve,
  applySet,
} from "./queues.ts";
import { applyReceive } from "./receive.ts";
import { applyRecoverGroup } from "./recover-group.ts";
import { applyConfirmSync, applyToRemoteQueue } from "./remote-admin.ts";
import { applySend } from "./send.ts";
import { applySendFifo } from "./send-fifo.ts";
import { applySettle } from "./settle.ts";
import { applySyncQueue } from "./sync-queue.ts";
import { applyTombstone } from "./tombstone.ts";

type Apply = (core: Core, call: Call) => void;

const APPLY: Readonly<Record<CommandKind, Apply>> = {
  send: applySend,
  sendBatch: applySend,
  sendGrouped: applySend,
  sendFifo: applySendFifo,
  receive: applyReceive,
  tombstone: applyTombstone,
  tombstoneRanges: applyTombstone,
  extend: (core, call) => applySettle(core, call, "extend"),
  release: (core, call) => applySettle(core, call, "release"),
  undelivered: (core, call) => applySettle(core, call, "undelivered"),
  fail: (core, call) => applySettle(core, call, "fail"),
  startMove: applyStartMove,
  cancelMove: applyCancelMove,
  reserveQueue: applyReserve,
  createQueue: remoteOrLocal(applyCreate),
  setQueue: remoteOrLocal(applySet),
  purgeQueue: remoteOrLocal(applyPurge),
  confirmQueue: remoteOrLocal(applyCatalogueStep),
  markDeleting: remoteOrLocal(applyCatalogueStep),
  deleteQueue: remoteOrLocal(applyDelete),
  forgetQueue: remoteOrLocal(applyCatalogueStep),
  syncQueue: applySyncQueue,
  confirmSync: applyConfirmSync,
  partitionQueue: applyPartitionQueue,
  advancePartition: applyAdvancePartition,
  openSession: applyOpenSession,
  initCluster: applyInit,
  raiseLevel: applyRaiseLevel,
  setLayout: applySetLayout,
  hold: (_core, call) => applyHold(call),
  endHold: applyEndHold,
  recoverGroup: applyRecoverGroup,
  ship: applyShip,
  deliver: applyDeliver,
  settleShipment: applySettleShipment,
  recall: applyRecall,
  reportRoom: applyReportRoom,
  sendJobs: applySendJobs,
  sendFifoJobs: applySendJobs,
  extendJobs: applyExtendJobs,
  releaseJobs: applyReleaseJobs,
  complete: applyComplete,
  changeMessage: applyChangeMessage,
  claimKey: applyClaimKey,
  limitMemory: applyLimitMemory,
  holdGroups: applyHoldGroups,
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

/** Executes the validated command at which `call` is positioned. */
export function dispatch(core: Core, call: Call): void {
  const { kind, raisesLevel } = call.spec;
  raiseLevel(core, raisesLevel);
  APPLY[kind](core, call);
}

/** Applies an administrative command with `applyLocally`, unless the queue's messages are in another Raft group. */
function remoteOrLocal(applyLocally: Apply): Apply {
  return (core, call) => {
    if (!applyToRemoteQueue(core, call)) applyLocally(core, call);
  };
}
