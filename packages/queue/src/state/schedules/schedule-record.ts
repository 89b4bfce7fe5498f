/** The record of one schedule, whose timer is due at its next tick. */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import type { ScheduleProgress } from "../../format/schedules/stored-schedule.ts";
import { readStoredSchedule, writeStoredSchedule } from "../../format/schedules/stored-schedule.ts";
import { RECORD_BYTES, TimedRecord } from "../timers/timed-record.ts";
import type { TableRecord } from "../units/record-table.ts";

/** A schedule, whose `key` is its name. */
export class ScheduleRecord extends TimedRecord implements TableRecord<string> {
  readonly key: string;
  readonly bytes: number;
  /** The encoded `ScheduleDefinition`. */
  readonly definition: Uint8Array;
  progress: ScheduleProgress;

  constructor(name: string, definition: Uint8Array, progress: ScheduleProgress) {
    super();
    this.key = name;
    this.definition = new Uint8Array(definition);
    this.bytes = RECORD_BYTES + definition.length;
    this.progress = progress;
  }

  encode(writer: ByteWriter): void {
    writeStoredSchedule(writer, this);
  }
}

/** Reads a `ScheduleRecord`. */
export function decodeScheduleRecord(reader: ByteReader): ScheduleRecord {
  const { key, definition, progress } = readStoredSchedule(reader);
  return new ScheduleRecord(key, definition, progress);
}
