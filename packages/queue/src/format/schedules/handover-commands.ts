/**
 * The commands that move the schedules of feature level 5 from their queues to group 0. They need feature level 6.
 *
 *     adoptSchedules  u16 source group · u8 count · schedules: u48 queue · schedule record
 *     dropSchedules   u8 count · schedules: u48 queue · text name
 */

import type { ByteReader, ByteWriter, GroupId } from "@kqueuey/base";
import { custom, list, nonZero, struct, text, u8, u48 } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import { type QueueId, queueId } from "../ids.ts";
import { SCHEDULE_BATCH_MAX } from "./run-commands.ts";
import type { StoredSchedule } from "./stored-schedule.ts";
import { readStoredSchedule, writeStoredSchedule } from "./stored-schedule.ts";

/** A schedule that is stored with its queue. */
export interface LocalSchedule {
  readonly queue: QueueId;
  readonly record: StoredSchedule;
}

interface ScheduleName {
  readonly queue: QueueId;
  readonly name: string;
}

const QUEUE = nonZero(u48, queueId);
const RECORD = custom(writeStoredSchedule, readStoredSchedule);
const SCHEDULES = list(
  u8,
  struct<LocalSchedule>({ queue: QUEUE, record: RECORD }),
  SCHEDULE_BATCH_MAX,
);
const NAMES = list(u8, struct<ScheduleName>({ queue: QUEUE, name: text }), SCHEDULE_BATCH_MAX);

/** Appends an `adoptSchedules`, which is idempotent. An empty list states that the group has no schedules left. */
export function encodeAdoptSchedules(
  writer: ByteWriter,
  group: GroupId,
  schedules: readonly LocalSchedule[],
): void {
  const start = begin(writer, COMMAND.adoptSchedules, NO_REQUEST_ID, 0);
  writer.u16(group);
  SCHEDULES.write(writer, schedules);
  end(writer, start);
}

/** Reads the fields of an `adoptSchedules`. */
export function readAdoptSchedules(reader: ByteReader): {
  readonly group: number;
  readonly schedules: readonly LocalSchedule[];
} {
  return { group: reader.u16(), schedules: SCHEDULES.read(reader) ?? [] };
}

/** Appends a `dropSchedules`, which is idempotent. */
export function encodeDropSchedules(writer: ByteWriter, schedules: readonly LocalSchedule[]): void {
  const start = begin(writer, COMMAND.dropSchedules, NO_REQUEST_ID, 0);
  const names = schedules.map(({ queue, record }) => ({ queue, name: record.key }));
  NAMES.write(writer, names);
  end(writer, start);
}

/** Reads the fields of a `dropSchedules`. */
export function readDropSchedules(reader: ByteReader): readonly ScheduleName[] {
  return NAMES.read(reader) ?? [];
}
