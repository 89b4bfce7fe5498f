/** The part of the command table for the commands that send, lease, change and record messages. */

import { readCancelMatching } from "../commands/cancel-matching.ts";
import {
  operationsOfCompletions,
  readChangeMessage,
  readCompleteBatch,
  readCompletion,
  readExtendJobs,
  readPredecessors,
  readReleaseJobs,
  readSendJobs,
} from "../commands/job-commands.ts";
import { readRemoveMessages } from "../commands/remove-messages.ts";
import { walkSendBatch } from "../commands/stored-batch.ts";
import { walkTombstoneRanges } from "../commands/tombstone-ranges.ts";
import { readStoreTraces, walkStoreExcerpts } from "../history/history-commands.ts";
import { TASK_ID_BYTES } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { firstLevelWith } from "../level-rules.ts";
import { readHoldGroups } from "../limits/hold-groups-command.ts";
import { readLimitMemory } from "../limits/limit-memory-command.ts";
import { SCAN_CHANGES_MAX } from "../limits.ts";
import {
  BATCH_BODIES,
  BATCHED_FOLLOW_UP_BODIES,
  FIFO_BODIES,
  FOLLOW_UP_BODIES,
  GROUPED_BODIES,
  JOB_BODIES,
  SEND_BODIES,
} from "./command-bodies.ts";
import {
  walkLeases,
  walkReceive,
  walkSend,
  walkSendFifo,
  walkStartMove,
} from "./command-fields.ts";
import type { CommandRows } from "./command-row.ts";
import { fixed, one } from "./command-row.ts";
import {
  changeMessageVersion,
  completeBatchVersion,
  completeVersion,
  extendJobsVersion,
  extendVersion,
  receiveVersion,
  releaseJobsVersion,
  sendJobsVersion,
  startMoveVersion,
  unlessFlagged,
} from "./form-versions.ts";

/** See command-table.ts for the rules that every row must follow. */
export const MESSAGE_ROWS: CommandRows<
  | "send"
  | "sendBatch"
  | "sendGrouped"
  | "sendFifo"
  | "receive"
  | "tombstone"
  | "tombstoneRanges"
  | "tombstoneEarlier"
  | "extend"
  | "release"
  | "undelivered"
  | "fail"
  | "startMove"
  | "cancelMove"
  | "sendJobs"
  | "sendFifoJobs"
  | "extendJobs"
  | "releaseJobs"
  | "complete"
  | "completeBatch"
  | "changeMessage"
  | "cancelMatching"
  | "removeMessages"
  | "claimKey"
  | "holdGroups"
  | "holdGroupsInOrder"
  | "limitMemory"
  | "storeExcerpts"
  | "storeTraces"
> = {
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
    version: unlessFlagged(receiveVersion),
    target: "queue",
    walk: walkReceive,
    bodies: "none",
    replay: "granted",
    isSafeToRepeat: true,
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
  },
  tombstoneEarlier: {
    version: 8,
    target: "queue",
    walk: (reader) => walkLeases("tombstone", reader),
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
  },
  extend: {
    version: unlessFlagged(extendVersion),
    target: "queue",
    walk: (reader) => walkLeases("extend", reader),
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
  },
  release: {
    version: unlessFlagged(1),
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
    version: unlessFlagged(3),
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
  },
  cancelMove: {
    version: 2,
    target: "queue",
    walk: fixed(TASK_ID_BYTES),
    bodies: "none",
    replay: "move",
  },

  sendJobs: {
    version: sendJobsVersion,
    target: "queue",
    walk: (reader) => readSendJobs(reader, false).length,
    bodies: JOB_BODIES,
    replay: "sent",
    recordedAs: "send",
    partitionBy: "route",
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
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  extendJobs: {
    version: unlessFlagged(extendJobsVersion),
    target: "queue",
    walk: (reader) => readExtendJobs(reader).length,
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  releaseJobs: {
    version: unlessFlagged(releaseJobsVersion),
    target: "queue",
    walk: (reader) => readReleaseJobs(reader).length,
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  complete: {
    version: completeVersion,
    target: "queue",
    walk: (reader) => {
      const { messages } = readCompletion(reader);
      readPredecessors(reader);
      return 1 + messages.length;
    },
    bodies: FOLLOW_UP_BODIES,
    replay: "job",
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  completeBatch: {
    version: completeBatchVersion,
    target: "queue",
    walk: (reader) => operationsOfCompletions(readCompleteBatch(reader)),
    bodies: BATCHED_FOLLOW_UP_BODIES,
    replay: "settled",
  },
  changeMessage: {
    version: changeMessageVersion,
    target: "queue",
    walk: one(readChangeMessage),
    bodies: "none",
    replay: "job",
    raisesLevel: firstLevelWith("hasJobRecords"),
  },
  cancelMatching: {
    version: 12,
    target: "queue",
    walk: (reader) => {
      readCancelMatching(reader);
      return SCAN_CHANGES_MAX;
    },
    bodies: "none",
    replay: "scanned",
  },
  removeMessages: {
    version: 8,
    target: "queue",
    walk: (reader) => readRemoveMessages(reader).length,
    bodies: "none",
    replay: "settled",
    isSafeToRepeat: true,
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
    walk: (reader) => readHoldGroups(reader, false).length,
    bodies: "none",
    replay: "done",
  },
  holdGroupsInOrder: {
    version: 12,
    target: "queue",
    walk: (reader) => readHoldGroups(reader, true).length,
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
};
