/**
 * Estimates the memory of each queue's job state, which is one part of what the memory meter counts.
 * Only the estimate for results is the same on all replicas, so no other one may influence replicated state.
 */

import { ByteReader } from "@kqueuey/base";
import { fieldsOffset } from "../../format/commands/command.ts";
import type { QueueId } from "../../format/ids.ts";
import { readPutSchedule } from "../../format/schedules/schedule-commands.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import type { ScheduleSet } from "../../state/schedules/schedule-registry.ts";
import { tableBytes } from "../../state/units/record-table.ts";

/** The memory of a token bucket, and of its group's entry among the parked ones. */
const BUCKET_BYTES = 340;

/** The job state that one Raft group has for a queue or a partition. */
export interface JobMemory {
  readonly queueId: QueueId;
  /** The id that all partitions of the queue have in common. */
  readonly publicId: QueueId;
  readonly bytes: number;
  /** The part of `bytes` that results use. */
  readonly resultBytes: number;
  /** The part of `bytes` that the copies for full queues use. Only a topic has it. */
  readonly fullLaneBytes?: number | undefined;
  /** Undefined for state that `limitMemory` cannot reach: that of the schedule registry or a deleted queue. */
  readonly isCapped: boolean | undefined;
}

/** Lists the queues that have job state or are capped. It takes constant time per queue. */
export function measureJobMemory(core: Core): readonly JobMemory[] {
  const found: JobMemory[] = [];
  for (const queues of [core.queues, core.remnants]) {
    for (const queue of queues.values()) {
      const resultBytes = tableBytes(queue.jobs?.results);
      const bytes = resultBytes + jobStateBytes(queue) + (queue.topic?.memory.all ?? 0);
      if (bytes === 0 && !queue.isCapped) continue;
      const isCapped = queue.deleted ? undefined : queue.isCapped;
      const { id: queueId, publicId } = queue;
      const fullLaneBytes = queue.topic?.memory.full;
      found.push({ queueId, publicId, bytes, resultBytes, fullLaneBytes, isCapped });
    }
  }
  for (const { queueId, schedules, runs } of core.schedules.queues.values()) {
    const bytes = tableBytes(schedules) + tableBytes(runs);
    found.push({ queueId, publicId: queueId, bytes, resultBytes: 0, isCapped: undefined });
  }
  return found;
}

/** Returns the memory of a queue's job state, without its results. */
export function jobStateBytes(queue: QueueState): number {
  const { jobs, attributes, groups } = queue;
  // A waiting group gets its bucket in a receive, which is too late to refuse it.
  const expected = attributes.jobs?.groupLimit?.rate === undefined ? 0 : (groups?.count ?? 0);
  const bucketBytes = Math.max(jobs?.buckets.size ?? 0, expected) * BUCKET_BYTES;
  const recordBytes = tableBytes(jobs?.schedules) + (jobs?.parents?.bytes ?? 0);
  return queue.jobRecordBytes + queue.failures.bytes + bucketBytes + recordBytes;
}

/** Whether a validated `putSchedule` would add a schedule to `set`, or make one larger. */
export function growsSchedules(set: ScheduleSet | undefined, command: Uint8Array): boolean {
  const put = readPutSchedule(new ByteReader(command, fieldsOffset(command)));
  const known = set?.schedules.get(put.name)?.definition;
  return known === undefined || (!put.onlyIfMissing && put.definition.length > known.length);
}
