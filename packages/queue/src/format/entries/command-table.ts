/**
 * The command table, which has one row for each kind of log command. Validation, entry versions, corruption checks,
 * retries, admission and partition routing all read it. command-row.ts describes the columns.
 *
 * The rows determine how existing logs are replayed, so the values for a released command form must never change. The
 * functions that apply the commands are listed in dispatch.ts, so that codecs do not import the state
 * machine.
 */

import type { ByteReader } from "@kqueuey/base";
import { decodeSyncQueue } from "../catalogue/sync-commands.ts";
import { END_FREEZE_BYTES, FREEZE_BYTES } from "../cluster/freeze-commands.ts";
import { readRecoverGroup } from "../cluster/recover-command.ts";
import type { CommandKind } from "../commands/command.ts";
import {
  readChangeMessage,
  readComplete,
  readExtendJobs,
  readReleaseJobs,
  readSendJobs,
} from "../commands/job-commands.ts";
import { walkSendBatch } from "../commands/stored-batch.ts";
import { walkTombstoneRanges } from "../commands/tombstone-ranges.ts";
import { readStoreTraces, walkStoreExcerpts } from "../history/history-commands.ts";
import { TASK_ID_BYTES } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { firstLevelWith } from "../level-rules.ts";
import { readHoldGroups } from "../limits/hold-groups-command.ts";
import { readLimitMemory } from "../limits/limit-memory-command.ts";
import { ENTRY_OPERATIONS_MAX, GROUPS_LEVEL, JOBS_LEVEL, PARTITIONS_LEVEL } from "../limits.ts";
import { readDrainStep, readPartitionQueue } from "../partitions/partition-commands.ts";
import { readAdoptSchedules, readDropSchedules } from "../schedules/handover-commands.ts";
import { readSettleRuns, readStoreRuns } from "../schedules/run-commands.ts";
import {
  fireScheduleVersion,
  readChangeSchedule,
  readFireSchedule,
  readPutSchedule,
} from "../schedules/schedule-commands.ts";
import { COUNTER_ROWS } from "../topics/count-archive.ts";
import { readDiscardCopies, walkPublish } from "../topics/publish-commands.ts";
import { SUBSCRIPTION_LIMITS } from "../topics/subscription.ts";
import { readForgetSubscriptions, readPutSubscription } from "../topics/subscription-commands.ts";
import {
  countShipped,
  readRecall,
  readResults,
  readRoomReport,
  readShip,
  walkDeliver,
} from "../transfers/transfer-commands.ts";
import {
  BATCH_BODIES,
  DELIVERED_BODIES,
  FIFO_BODIES,
  FOLLOW_UP_BODIES,
  GROUPED_BODIES,
  JOB_BODIES,
  PUBLISHED_BODIES,
  RUN_BODIES,
  SEND_BODIES,
  TICK_BODIES,
} from "./command-bodies.ts";
import {
  walkConfirmSync,
  walkCreateQueue,
  walkLayout,
  walkLeases,
  walkPurgeQueue,
  walkRaiseLevel,
  walkReceive,
  walkReserveQueue,
  walkSend,
  walkSendFifo,
  walkSetQueue,
  walkStartMove,
} from "./command-fields.ts";
import type { CommandRow, EarlyAdmission } from "./command-row.ts";
import {
  changeMessageVersion,
  completeVersion,
  createVersion,
  deliverVersion,
  extendJobsVersion,
  extendVersion,
  partitionVersion,
  purgeVersion,
  raiseLevelVersion,
  recallVersion,
  receiveVersion,
  releaseJobsVersion,
  reserveVersion,
  sendJobsVersion,
  settleShipmentVersion,
  shipVersion,
  startMoveVersion,
  syncVersion,
  updateVersion,
} from "./form-versions.ts";

/** A data group admits job control before it has followed group 0 to level 5, because the caller checks group 0. */
const JOBS_IN_DATA_GROUPS: EarlyAdmission = { version: 6, fromLevel: GROUPS_LEVEL, groups: "data" };
/** The same for a command whose form with entry version 7 has the same effect at every feature level. */
const BOTH_FORMS_IN_DATA_GROUPS = [JOBS_IN_DATA_GROUPS, { ...JOBS_IN_DATA_GROUPS, version: 7 }];
/** The early admissions of a job command that has gained a form at feature level 6. */
const BOTH_JOB_FORMS: readonly EarlyAdmission[] = [
  JOBS_IN_DATA_GROUPS,
  { version: 7, fromLevel: JOBS_LEVEL, groups: "data" },
];
/** A data group that has admitted a job command early raises its own level when it applies the command. */
const RAISES_TO_JOBS = {
  admittedEarly: [JOBS_IN_DATA_GROUPS],
  raisesLevel: firstLevelWith("hasJobRecords"),
};

/** The row of each kind of command. */
export const COMMANDS: Readonly<Record<CommandKind, CommandRow>> = {
  // Messages
  send: {
    version: 1,
    target: "queue",
    walk: (reader) => walkSend(reader, 0),
    bodies: SEND_BODIES,
    replay: "sent",
    partitionBy: "route",
  },
  sendBatch: {
    version: 7,
    target: "queue",
    walk: walkSendBatch,
    bodies: BATCH_BODIES,
    replay: "sent",
    recordedAs: "send",
    partitionBy: "route",
    admittedEarly: [{ ...JOBS_IN_DATA_GROUPS, version: 7 }],
    raisesLevel: firstLevelWith("hasStoredBatches"),
  },
  sendGrouped: {
    version: 2,
    target: "queue",
    walk: (reader) => walkSend(reader, KEY_BYTES),
    bodies: GROUPED_BODIES,
    replay: "sent",
    recordedAs: "send",
    partitionBy: "route",
  },
  sendFifo: {
    version: 2,
    target: "queue",
    walk: walkSendFifo,
    bodies: FIFO_BODIES,
    replay: "sent",
    isSafeToRepeat: true,
    partitionBy: "messageGroup",
  },
  receive: {
    version: receiveVersion,
    target: "queue",
    walk: walkReceive,
    bodies: "none",
    replay: "granted",
    isSafeToRepeat: true,
    // No queue below level 6 keeps history, so the leader removes the worker before it proposes the command.
    admittedEarly: [{ version: 7, fromLevel: GROUPS_LEVEL, groups: "data" }],
  },
  tombstone: {
    version: 1,
    target: "queue",
    walk: (reader) => walkLeases("tombstone", reader),
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
  },
  tombstoneRanges: {
    version: 7,
    target: "queue",
    walk: walkTombstoneRanges,
    bodies: "none",
    replay: "settled",
    recordedAs: "tombstone",
    admittedEarly: [{ version: 7, fromLevel: GROUPS_LEVEL, groups: "data" }],
  },
  extend: {
    version: extendVersion,
    target: "queue",
    walk: (reader) => walkLeases("extend", reader),
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
  },
  release: {
    version: 1,
    target: "queue",
    walk: (reader) => walkLeases("release", reader),
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
  },
  undelivered: {
    version: 1,
    target: "queue",
    walk: (reader) => walkLeases("undelivered", reader),
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
  },
  fail: {
    version: 3,
    target: "queue",
    walk: (reader) => walkLeases("fail", reader),
    bodies: "none",
    replay: "settled",
  },
  startMove: {
    version: startMoveVersion,
    target: "queue",
    walk: walkStartMove,
    bodies: "none",
    replay: "move",
    admittedEarly: [{ version: 7, fromLevel: GROUPS_LEVEL, groups: "data" }],
  },
  cancelMove: {
    version: 2,
    target: "queue",
    walk: fixed(TASK_ID_BYTES),
    bodies: "none",
    replay: "move",
  },

  // Queues and partitions
  reserveQueue: {
    version: reserveVersion,
    target: "group",
    walk: walkReserveQueue,
    bodies: "none",
    replay: "reserved",
    admittedEarly: [{ version: 6, fromLevel: PARTITIONS_LEVEL, groups: "data" }],
  },
  createQueue: {
    version: createVersion,
    target: "catalogue",
    walk: walkCreateQueue,
    bodies: "none",
    replay: "done",
    admittedEarly: [JOBS_IN_DATA_GROUPS],
  },
  setQueue: {
    version: updateVersion,
    target: "catalogue",
    walk: walkSetQueue,
    bodies: "none",
    replay: "done",
    admittedEarly: [JOBS_IN_DATA_GROUPS],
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
    // Group 0 already has the level of what it copies, and the receiving group raises its own level to match.
    admittedEarly: [{ version: 5, fromLevel: GROUPS_LEVEL, groups: "all" }, JOBS_IN_DATA_GROUPS],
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

  // The cluster and its Raft groups
  openSession: { version: 1, target: "group", walk: fixed(0), bodies: "none", replay: "session" },
  initCluster: { version: 1, target: "group", walk: fixed(32), bodies: "none", replay: "done" },
  raiseLevel: {
    version: raiseLevelVersion,
    target: "group",
    walk: walkRaiseLevel,
    bodies: "none",
    replay: "done",
  },
  setLayout: { version: 4, target: "group", walk: walkLayout, bodies: "none", replay: "done" },
  hold: { version: 4, target: "group", walk: fixed(FREEZE_BYTES), bodies: "none", replay: "done" },
  endHold: {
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

  // Transfers between Raft groups
  ship: {
    version: shipVersion,
    target: "group",
    walk: (reader) => countShipped(readShip(reader)),
    bodies: "none",
    replay: "done",
  },
  deliver: {
    version: deliverVersion,
    target: "group",
    walk: walkDeliver,
    bodies: DELIVERED_BODIES,
    replay: "none",
    admittedEarly: BOTH_FORMS_IN_DATA_GROUPS,
  },
  settleShipment: {
    version: settleShipmentVersion,
    target: "group",
    walk: (reader) => readResults(reader).results.length,
    bodies: "none",
    replay: "done",
    admittedEarly: [JOBS_IN_DATA_GROUPS],
  },
  recall: {
    version: recallVersion,
    target: "group",
    walk: (reader) => readRecall(reader).items.length,
    bodies: "none",
    replay: "done",
  },
  reportRoom: {
    version: 7,
    target: "group",
    walk: one(readRoomReport),
    bodies: "none",
    replay: "done",
  },

  // Job control
  sendJobs: {
    version: sendJobsVersion,
    target: "queue",
    walk: (reader) => readSendJobs(reader, false).length,
    bodies: JOB_BODIES,
    replay: "sent",
    recordedAs: "send",
    partitionBy: "route",
    admittedEarly: BOTH_FORMS_IN_DATA_GROUPS,
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  sendFifoJobs: {
    version: sendJobsVersion,
    target: "queue",
    walk: (reader) => readSendJobs(reader, true).length,
    bodies: JOB_BODIES,
    replay: "sent",
    recordedAs: "sendFifo",
    partitionBy: "messageGroup",
    admittedEarly: BOTH_FORMS_IN_DATA_GROUPS,
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  extendJobs: {
    version: extendJobsVersion,
    target: "queue",
    walk: (reader) => readExtendJobs(reader).length,
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
    ...RAISES_TO_JOBS,
    admittedEarly: BOTH_JOB_FORMS,
  },
  releaseJobs: {
    version: releaseJobsVersion,
    target: "queue",
    walk: (reader) => readReleaseJobs(reader).length,
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
    ...RAISES_TO_JOBS,
    admittedEarly: BOTH_JOB_FORMS,
  },
  complete: {
    version: completeVersion,
    target: "queue",
    walk: (reader) => 1 + readComplete(reader).messages.length,
    bodies: FOLLOW_UP_BODIES,
    replay: "job",
    admittedEarly: BOTH_FORMS_IN_DATA_GROUPS,
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  changeMessage: {
    version: changeMessageVersion,
    target: "queue",
    walk: one(readChangeMessage),
    bodies: "none",
    replay: "job",
    admittedEarly: BOTH_JOB_FORMS,
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  claimKey: {
    version: 7,
    target: "queue",
    walk: one((reader) => reader.u32()),
    bodies: "none",
    replay: "sent",
    recordedAs: "send",
  },
  holdGroups: {
    version: 7,
    target: "queue",
    walk: (reader) => readHoldGroups(reader).length,
    bodies: "none",
    replay: "done",
  },
  limitMemory: {
    version: 7,
    target: "queue",
    walk: one(readLimitMemory),
    bodies: "none",
    replay: "done",
  },
  putSchedule: {
    version: 6,
    target: "queue",
    walk: one(readPutSchedule),
    // The schedule's message is copied into the state, so nothing refers to it in the log.
    bodies: "none",
    replay: "job",
    ...RAISES_TO_JOBS,
  },
  changeSchedule: {
    version: 6,
    target: "queue",
    walk: one(readChangeSchedule),
    bodies: "none",
    replay: "job",
    ...RAISES_TO_JOBS,
  },
  fireSchedule: {
    version: fireScheduleVersion,
    target: "queue",
    walk: one(readFireSchedule),
    bodies: TICK_BODIES,
    replay: "job",
    ...RAISES_TO_JOBS,
  },

  // The history of finished messages
  storeExcerpts: {
    version: 7,
    target: "queue",
    walk: walkStoreExcerpts,
    bodies: "none",
    replay: "done",
  },
  storeTraces: {
    version: 7,
    target: "queue",
    walk: (reader) => readStoreTraces(reader).length,
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
  },

  // Subscriptions
  putSubscription: {
    version: 7,
    target: "catalogue",
    walk: one(readPutSubscription),
    bodies: "none",
    replay: "done",
  },
  removeSubscription: {
    version: 7,
    target: "catalogue",
    walk: fixed(6),
    bodies: "none",
    replay: "done",
  },
  // A deletion changes every subscription of its topic, so only a few fit into one entry.
  deleteTopic: {
    version: 7,
    target: "catalogue",
    walk: () => SUBSCRIPTION_LIMITS.perTopic,
    bodies: "none",
    replay: "done",
  },
  archiveCounts: {
    version: 7,
    target: "queue",
    walk: (reader) => Math.max(1, COUNTER_ROWS.read(reader)?.length ?? 0),
    bodies: "none",
    replay: "done",
  },
  forgetSubscriptions: {
    version: 7,
    target: "catalogue",
    walk: (reader) => Math.max(1, readForgetSubscriptions(reader).length),
    bodies: "none",
    replay: "done",
  },

  // Topics in their data groups
  publish: {
    version: 7,
    target: "queue",
    walk: (reader) => walkPublish(reader, false),
    bodies: PUBLISHED_BODIES,
    replay: "sent",
    partitionBy: "route",
  },
  publishFifo: {
    version: 7,
    target: "queue",
    walk: (reader) => walkPublish(reader, true),
    bodies: PUBLISHED_BODIES,
    replay: "sent",
    partitionBy: "messageGroup",
  },
  discardCopies: {
    version: 7,
    target: "queue",
    // No copy precedes the outbox number 0, so that form only records its request id.
    walk: (reader) => (readDiscardCopies(reader).before === 0 ? 1 : ENTRY_OPERATIONS_MAX),
    bodies: "none",
    replay: "done",
  },

  // The schedule registry
  storeRuns: {
    version: 7,
    target: "queue",
    walk: (reader) => readStoreRuns(reader).length,
    bodies: RUN_BODIES,
    replay: "none",
    // Group 0 has runs only at level 6, and the receiving group raises its own level to match.
    admittedEarly: [{ version: 7, fromLevel: GROUPS_LEVEL, groups: "data" }],
    raisesLevel: firstLevelWith("hasScheduleRegistry"),
  },
  settleRuns: {
    version: 7,
    target: "queue",
    walk: (reader) => readSettleRuns(reader).length,
    bodies: "none",
    replay: "done",
  },
  adoptSchedules: {
    version: 7,
    target: "group",
    walk: (reader) => Math.max(1, readAdoptSchedules(reader).schedules.length),
    bodies: "none",
    replay: "done",
  },
  dropSchedules: {
    version: 7,
    target: "group",
    walk: (reader) => Math.max(1, readDropSchedules(reader).length),
    bodies: "none",
    replay: "done",
  },
};

/** Returns the walker of a command that counts as one operation, and whose decoder validates its fields. */
function one(read: (reader: ByteReader) => unknown): CommandRow["walk"] {
  return (reader) => {
    read(reader);
    return 1;
  };
}

/** Returns the walker of a command that counts as one operation, and whose fields are any bytes of a fixed size. */
function fixed(bytes: number): CommandRow["walk"] {
  return one((reader) => reader.skip(bytes));
}
