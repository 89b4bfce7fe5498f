/** Routes each command kind to the function that applies it. */
import { type CommandKind, isJobCommand, type JobCommandKind } from "../commands/command.ts";
import type { Core } from "../core.ts";
import { applyJobCommand } from "../jobs/apply-job-command.ts";
import { applyCancelMove, applyStartMove } from "../moves/move.ts";
import { applyAdvancePartition, applyPartitionQueue } from "../partitions/generations.ts";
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

const BETWEEN_GROUPS = {
  syncQueue: applySyncQueue,
  confirmSync: applyConfirmSync,
  partitionQueue: applyPartitionQueue,
  advancePartition: applyAdvancePartition,
  ship: applyShip,
  deliver: applyDeliver,
  settleShipment: applySettleShipment,
  recall: applyRecall,
} as const;

/** Executes the validated command at which `call` is positioned. */
export function dispatch(core: Core, call: Call): void {
  const { kind } = call;
  if (isJobCommand(kind)) applyJobCommand(core, call, kind);
  else applyOtherCommand(core, call, kind);
}

function applyOtherCommand(
  core: Core,
  call: Call,
  kind: Exclude<CommandKind, JobCommandKind>,
): void {
  switch (kind) {
    case "send":
    case "sendGrouped":
      applySend(core, call);
      return;
    case "sendFifo":
      applySendFifo(core, call);
      return;
    case "receive":
      applyReceive(core, call);
      return;
    case "tombstone":
    case "extend":
    case "release":
    case "undelivered":
    case "fail":
      applySettle(core, call, kind);
      return;
    case "reserveQueue":
      applyReserve(core, call);
      return;
    case "createQueue":
    case "setQueue":
    case "deleteQueue":
    case "purgeQueue":
    case "confirmQueue":
    case "markDeleting":
    case "forgetQueue":
      if (!applyToRemoteQueue(core, call)) applyToLocalQueue(core, call);
      return;
    case "hold":
      applyHold(call);
      return;
    case "endHold":
      applyEndHold(core, call);
      return;
    case "recoverGroup":
      applyRecoverGroup(core, call);
      return;
    case "openSession":
      applyOpenSession(core, call);
      return;
    case "initCluster":
      applyInit(core, call);
      return;
    case "raiseLevel":
      applyRaiseLevel(core, call);
      return;
    case "setLayout":
      applySetLayout(core, call);
      return;
    case "syncQueue":
    case "confirmSync":
    case "partitionQueue":
    case "advancePartition":
    case "ship":
    case "deliver":
    case "settleShipment":
    case "recall":
      BETWEEN_GROUPS[kind](core, call);
      return;
    case "startMove":
      applyStartMove(core, call);
      return;
    case "cancelMove":
      applyCancelMove(core, call);
      return;
  }
}

function applyToLocalQueue(core: Core, call: Call): void {
  if (call.kind === "createQueue") applyCreate(core, call);
  else if (call.kind === "setQueue") applySet(core, call);
  else if (call.kind === "deleteQueue") applyDelete(core, call);
  else if (call.kind === "purgeQueue") applyPurge(core, call);
  else applyCatalogueStep(core, call);
}
