/** Routes each command kind to the function that applies it. */
import type { Core } from "../core.ts";
import { applyCancelMove, applyStartMove } from "../moves/move.ts";
import type { Call } from "./call.ts";
import { applySetLayout } from "./layout.ts";
import {
  applyAccept,
  applyCatalogueStep,
  applyCreate,
  applyDelete,
  applyDropOutbox,
  applyInit,
  applyOpenSession,
  applyPurge,
  applyRaiseLevel,
  applyReserve,
  applySet,
} from "./queues.ts";
import { applyReceive } from "./receive.ts";
import { applySend } from "./send.ts";
import { applySendFifo } from "./send-fifo.ts";
import { applySettle } from "./settle.ts";

/** Executes the validated command at which `call` is positioned. */
export function dispatch(core: Core, call: Call): void {
  switch (call.kind) {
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
      applySettle(core, call, call.kind);
      return;
    case "createQueue":
      applyCreate(core, call);
      return;
    case "setQueue":
      applySet(core, call);
      return;
    case "deleteQueue":
      applyDelete(core, call);
      return;
    case "purgeQueue":
      applyPurge(core, call);
      return;
    case "reserveQueue":
      applyReserve(core, call);
      return;
    case "confirmQueue":
    case "markDeleting":
    case "forgetQueue":
      applyCatalogueStep(core, call);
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
    case "accept":
      applyAccept(core, call);
      return;
    case "dropOutbox":
      applyDropOutbox(core, call);
      return;
    case "startMove":
      applyStartMove(core, call);
      return;
    case "cancelMove":
      applyCancelMove(core, call);
      return;
  }
}
