/** The wire formats of job control: schedules, results, counts and job records. All of them need feature level 5. */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import {
  decodeScheduleDefinition,
  type JobCounts,
  type JobView,
  PRIORITIES,
  queueId,
  RESTRICTIONS,
  RESULT_STATUSES,
  type Restriction,
  type ResultView,
  type ScheduleView,
} from "@kqueuey/queue";

/** Encodes a page of schedules. */
export function encodeSchedules(writer: ByteWriter, schedules: readonly ScheduleView[]): void {
  writer.u16(schedules.length);
  for (const schedule of schedules) {
    writer.u48(schedule.queueId);
    writer.text(schedule.name);
    writer.blob(schedule.encodedDefinition);
    writer.u48(schedule.version);
    writer.u8(Number(schedule.isPaused));
    writer.u48(schedule.fromMs);
    writer.u48(schedule.nextTickMs);
    writer.u48(schedule.lastTickMs);
    writer.u48(schedule.lastSequence);
  }
}

/** Decodes a page of schedules. Returns undefined if the bytes are malformed. */
export function decodeSchedules(reader: ByteReader): ScheduleView[] | undefined {
  const schedules: ScheduleView[] = [];
  for (let left = reader.u16(); left > 0; left--) {
    const [id, name] = [reader.u48(), reader.text()];
    const encodedDefinition = new Uint8Array(reader.blob());
    const definition = decodeScheduleDefinition(encodedDefinition);
    if (id === 0 || definition === undefined) return undefined;
    schedules.push({
      queueId: queueId(id),
      name,
      encodedDefinition,
      definition,
      version: reader.u48(),
      isPaused: reader.u8() === 1,
      fromMs: reader.u48(),
      nextTickMs: reader.u48(),
      lastTickMs: reader.u48(),
      lastSequence: reader.u48(),
    });
  }
  return schedules;
}

/** Encodes the status or the result of a message. */
export function encodeResult(writer: ByteWriter, result: ResultView): void {
  writer.u8(RESULT_STATUSES.indexOf(result.status));
  writer.u48(result.sequence);
  writer.u8(Number(result.keepsResult));
  writer.blob(result.value);
  writer.text(result.progress);
  writer.text(result.failure);
}

/** Decodes the output of `encodeResult`. Returns undefined if the bytes are malformed. */
export function decodeResult(reader: ByteReader): ResultView | undefined {
  const status = RESULT_STATUSES[reader.u8()];
  return (
    status && {
      status,
      sequence: reader.u48(),
      keepsResult: reader.u8() === 1,
      value: new Uint8Array(reader.blob()),
      progress: reader.text(),
      failure: reader.text(),
    }
  );
}

/** Encodes the job counts of a queue. */
export function encodeJobCounts(writer: ByteWriter, counts: JobCounts): void {
  writer.u48(counts.availableHigh);
  writer.u48(counts.availableLow);
  writer.u48(counts.limitedGroups);
  writer.u48(counts.blockedGroups);
  writer.u48(counts.schedules);
  writer.u48(counts.slots);
  writer.u48(counts.results);
}

/** Decodes the job counts of a queue. */
export function decodeJobCounts(reader: ByteReader): JobCounts {
  return {
    availableHigh: reader.u48(),
    availableLow: reader.u48(),
    limitedGroups: reader.u48(),
    blockedGroups: reader.u48(),
    schedules: reader.u48(),
    slots: reader.u48(),
    results: reader.u48(),
  };
}

/** Encodes the job record of an inspected message. */
export function encodeJobView(writer: ByteWriter, job: JobView): void {
  writer.u8(PRIORITIES.indexOf(job.priority));
  writer.text(job.slot);
  writer.u48(job.expiresAt);
  writer.text(job.progress);
  writer.u8(Number(job.keepsResult));
  writer.u8(Number(job.waitsForSlot));
  writer.u8(job.attempts.length);
  for (const { number, failedAtMs, failure } of job.attempts) {
    writer.u32(number);
    writer.u48(failedAtMs);
    writer.text(failure);
  }
}

/** Decodes a job record. An unknown priority fails the reader. */
export function decodeJobView(reader: ByteReader): JobView {
  const priority = PRIORITIES[reader.u8()];
  if (priority === undefined) reader.fail();
  return {
    priority: priority ?? "normal",
    slot: reader.text(),
    expiresAt: reader.u48(),
    progress: reader.text(),
    keepsResult: reader.u8() === 1,
    waitsForSlot: reader.u8() === 1,
    attempts: Array.from({ length: reader.u8() }, () => ({
      number: reader.u32(),
      failedAtMs: reader.u48(),
      failure: reader.text(),
    })),
  };
}

/** Encodes why a ready message cannot be leased. */
export function encodeRestriction(writer: ByteWriter, { reason, untilMs }: Restriction): void {
  writer.u8(RESTRICTIONS.indexOf(reason));
  writer.u48(untilMs === undefined ? 0 : Math.ceil(untilMs) + 1);
}

/** Decodes a restriction. An unknown reason fails the reader. */
export function decodeRestriction(reader: ByteReader): Restriction {
  const [reason, until] = [RESTRICTIONS[reader.u8()], reader.u48()];
  if (reason === undefined) reader.fail();
  return { reason: reason ?? "queue-rate", untilMs: until === 0 ? undefined : until - 1 };
}
