/** The part of the command table for the commands that manage queues, partitions and Raft groups. */

import { decodeSyncQueue } from "../catalogue/sync-commands.ts";
import { END_FREEZE_BYTES, FREEZE_BYTES } from "../cluster/freeze-commands.ts";
import { readRecoverGroup } from "../cluster/recover-command.ts";
import { readChangeGroups } from "../limits/change-groups-command.ts";
import { readDrainStep, readPartitionQueue } from "../partitions/partition-commands.ts";
import {
  walkConfirmSync,
  walkCreateQueue,
  walkLayout,
  walkPurgeQueue,
  walkRaiseLevel,
  walkReserveQueue,
  walkSetQueue,
} from "./command-fields.ts";
import type { CommandRows } from "./command-row.ts";
import { fixed, one } from "./command-row.ts";
import {
  createVersion,
  partitionVersion,
  purgeVersion,
  raiseLevelVersion,
  reserveVersion,
  syncVersion,
  updateVersion,
} from "./form-versions.ts";

/** See command-table.ts for the rules that every row must follow. */
export const ADMIN_ROWS: CommandRows<
  | "reserveQueue"
  | "createQueue"
  | "setQueue"
  | "changeGroups"
  | "purgeQueue"
  | "confirmQueue"
  | "markDeleting"
  | "deleteQueue"
  | "forgetQueue"
  | "syncQueue"
  | "confirmSync"
  | "partitionQueue"
  | "advancePartition"
  | "initCluster"
  | "raiseLevel"
  | "setLayout"
  | "freeze"
  | "endFreeze"
  | "recoverGroup"
> = {
  reserveQueue: {
    version: reserveVersion,
    target: "group",
    walk: walkReserveQueue,
    bodies: "none",
    replay: "reserved",
  },
  createQueue: {
    version: createVersion,
    target: "catalogue",
    walk: walkCreateQueue,
    bodies: "none",
    replay: "done",
  },
  setQueue: {
    version: updateVersion,
    target: "catalogue",
    walk: walkSetQueue,
    bodies: "none",
    replay: "done",
  },
  changeGroups: {
    version: 12,
    target: "catalogue",
    walk: one(readChangeGroups),
    bodies: "none",
    replay: "done",
  },
  purgeQueue: {
    version: purgeVersion,
    target: "catalogue",
    walk: walkPurgeQueue,
    bodies: "none",
    replay: "done",
  },
  confirmQueue: { version: 1, target: "catalogue", walk: fixed(0), bodies: "none", replay: "done" },
  markDeleting: { version: 1, target: "catalogue", walk: fixed(0), bodies: "none", replay: "done" },
  deleteQueue: { version: 1, target: "catalogue", walk: fixed(0), bodies: "none", replay: "done" },
  forgetQueue: { version: 1, target: "catalogue", walk: fixed(0), bodies: "none", replay: "done" },
  syncQueue: {
    version: syncVersion,
    target: "queue",
    walk: one(decodeSyncQueue),
    bodies: "none",
    replay: "done",
  },
  confirmSync: {
    version: 4,
    target: "queue",
    walk: walkConfirmSync,
    bodies: "none",
    replay: "done",
  },
  partitionQueue: {
    version: partitionVersion,
    target: "catalogue",
    walk: one(readPartitionQueue),
    bodies: "none",
    replay: "done",
  },
  advancePartition: {
    version: 5,
    target: "queue",
    walk: one(readDrainStep),
    bodies: "none",
    replay: "done",
  },

  initCluster: { version: 1, target: "group", walk: fixed(32), bodies: "none", replay: "done" },
  raiseLevel: {
    version: raiseLevelVersion,
    target: "group",
    walk: walkRaiseLevel,
    bodies: "none",
    replay: "done",
  },
  setLayout: { version: 4, target: "group", walk: walkLayout, bodies: "none", replay: "done" },
  freeze: {
    version: 4,
    target: "group",
    walk: fixed(FREEZE_BYTES),
    bodies: "none",
    replay: "done",
  },
  endFreeze: {
    version: 4,
    target: "group",
    walk: fixed(END_FREEZE_BYTES),
    bodies: "none",
    replay: "done",
  },
  recoverGroup: {
    version: 4,
    target: "group",
    walk: one(readRecoverGroup),
    bodies: "none",
    replay: "done",
  },
};
