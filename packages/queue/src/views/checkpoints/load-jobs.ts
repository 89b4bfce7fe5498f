/** Rebuilds the job control state of a queue from a checkpoint. */

import { ByteReader } from "@kqueuey/base";
import { wakeAtNextToken } from "../../apply/limits/delivery-limits.ts";
import { restoreParkedGroups } from "../../apply/limits/parking.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { UNREPORTED_CONTENT } from "../../state/fan-in/unreported-blocks.ts";
import { isParentContent, WaitingParents } from "../../state/fan-in/waiting-parents.ts";
import { HISTORY_CONTENT } from "../../state/history/history-chunk.ts";
import { jobsOf, type QueueState } from "../../state/queue.ts";

/** Adds a chunk of a record table to its owner. Returns false if it is malformed. */
export function loadRecordUnit(
  core: Core,
  queues: ReadonlyMap<number, QueueState>,
  number: number,
  bytes: Uint8Array,
): boolean {
  const reader = new ByteReader(bytes, 1);
  const content = reader.u8();
  const id = reader.u48() as QueueId;
  if (content === UNREPORTED_CONTENT) return id === 0 && core.unreported.load(number, reader);
  if (core.schedules.owns(content))
    return (
      core.catalogue.byId(id) !== undefined && core.schedules.load(id, number, content, reader)
    );
  const queue = queues.get(id);
  if (content === HISTORY_CONTENT) return queue?.history?.load(number, reader) === true;
  if (queue === undefined) return false;
  const jobs = jobsOf(core, queue);
  if (!isParentContent(content)) return jobs.load(number, content, reader);
  jobs.parents ??= new WaitingParents(core, id);
  return jobs.parents.load(number, content, reader);
}

/** Sets the timers of a queue whose messages and groups have been linked. */
export function restoreJobTimers(core: Core, queue: QueueState): void {
  restoreParkedGroups(core, queue);
  const { jobs } = queue;
  if (jobs === undefined) return;
  jobs.startTimers();
  wakeAtNextToken(core, queue);
}
