/** The wire format of the parts of queue statistics that need feature level 5: the activity and the history. */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import {
  ACTIVE_LIMITS,
  type GroupActivity,
  type GroupHistory,
  type HistorySample,
  type PartitionedWorkers,
  type QueueActivity,
} from "../api/inspect-query.ts";

/** Encodes the activity of a group. */
export function writeActivity(writer: ByteWriter, activity: GroupActivity): void {
  writer.u48(activity.failed);
  writer.u32(activity.workers);
  writer.u32(activity.queues.length);
  for (const { id, failed, workers, limit } of activity.queues) {
    writer.u48(id);
    writer.u48(failed);
    writer.u32(workers);
    writer.u8(limit === undefined ? 0 : ACTIVE_LIMITS.indexOf(limit) + 1);
  }
  writer.u32(activity.partitions.length);
  for (const { parent, workers, waiting } of activity.partitions) {
    writer.u48(parent);
    writer.u32(workers);
    writer.u32(waiting);
  }
}

/** Decodes the activity of a group. Returns undefined if the bytes are malformed. */
export function readActivity(reader: ByteReader): GroupActivity | undefined {
  const totals = { failed: reader.u48(), workers: reader.u32() };
  const queues: QueueActivity[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const [id, failed, workers, limit] = [reader.u48(), reader.u48(), reader.u32(), reader.u8()];
    if (!reader.ok || id === 0 || limit > ACTIVE_LIMITS.length) return undefined;
    queues.push({ id: queueId(id), failed, workers, limit: ACTIVE_LIMITS[limit - 1] });
  }
  const partitions: PartitionedWorkers[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const [parent, workers, waiting] = [reader.u48(), reader.u32(), reader.u32()];
    if (!reader.ok || parent === 0) return undefined;
    partitions.push({ parent: queueId(parent), workers, waiting });
  }
  return reader.ok ? { queues, partitions, ...totals } : undefined;
}

/** Encodes a history. */
export function writeHistory(writer: ByteWriter, { ageMs, samples }: GroupHistory): void {
  writer.u48(ageMs);
  writer.u16(samples.length);
  for (const sample of samples) {
    writer.u32(sample.available);
    writer.u32(sample.inFlight);
    writer.u32(sample.delayed);
    writer.u48(sample.oldestMs);
    writer.u32(sample.sent);
    writer.u32(sample.received);
    writer.u32(sample.deleted);
    writer.u32(sample.failed);
  }
}

/** Decodes a history. Returns undefined if the bytes are malformed. */
export function readHistory(reader: ByteReader): GroupHistory | undefined {
  const ageMs = reader.u48();
  const samples: HistorySample[] = [];
  for (let left = reader.u16(); left > 0 && reader.ok; left--) {
    samples.push({
      available: reader.u32(),
      inFlight: reader.u32(),
      delayed: reader.u32(),
      oldestMs: reader.u48(),
      sent: reader.u32(),
      received: reader.u32(),
      deleted: reader.u32(),
      failed: reader.u32(),
    });
  }
  return reader.ok ? { ageMs, samples } : undefined;
}
