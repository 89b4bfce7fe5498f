/**
 * The records of a run, which is one tick or one manual start of a schedule. Group 0 keeps the run until it has logged
 * the result, and the partition that decided on it keeps that decision for as long as the run can be offered again.
 */

import type { ByteReader, ByteWriter, GroupId } from "@kqueuey/base";
import {
  blob,
  bool,
  copied,
  custom,
  groupId,
  mapped,
  nonZero,
  struct,
  text,
  u16,
  u48,
} from "@kqueuey/base";
import { type QueueId, queueId } from "../../format/ids.ts";
import {
  copyOptions,
  decodeOptions,
  encodeOptions,
  type MessageOptions,
} from "../../format/messages/message-options.ts";
import type { PreviousMessage } from "../../format/schedules/stored-schedule.ts";
import { PREVIOUS_MESSAGES } from "../../format/schedules/stored-schedule.ts";
import type { RecordChunk, TableRecord } from "../units/record-table.ts";

/** The estimated memory of a run apart from its message, and that of a decision. */
const RUN_BYTES = 256;
const DECISION_BYTES = 64;

/** The partition for which a run waits. A queue that has not been partitioned is its own only partition. */
export interface RunTarget {
  readonly partition: QueueId;
  readonly group: GroupId;
  /** True if the partition is not on the run's route, and is asked only whether it holds a previous message. */
  readonly isCheck: boolean;
}

/** What a run sends. It does not change when the schedule does. */
export interface RunContent {
  /** The first number of the run. */
  readonly id: number;
  readonly name: string;
  /** In wall-clock ms, or 0 for a manual run. */
  readonly tickMs: number;
  /** The wall-clock time from which the run counts as missed. */
  readonly missedAtMs: number;
  /** The request id of a manual run, including its tag. It is empty if there is none. */
  readonly requestId: Uint8Array;
  /** The messages that the run must not overlap. */
  readonly previous: readonly PreviousMessage[];
  readonly options: MessageOptions;
  /** The body record. It is empty if the tick was already skipped when it was fired. */
  readonly record: Uint8Array;
}

/** A run whose result group 0 has not logged yet. */
export interface Run extends RunContent, RunTarget {
  /** A run gets a new, higher number for each partition to which it is offered. */
  readonly number: number;
}

const RUN = struct<Run>({
  number: u48,
  partition: nonZero(u48, queueId),
  group: mapped(u16, groupId, (group: GroupId) => group),
  isCheck: bool,
  id: u48,
  name: text,
  tickMs: u48,
  missedAtMs: u48,
  requestId: copied(blob),
  previous: PREVIOUS_MESSAGES,
  options: custom(encodeOptions, (reader) => copyOptions(decodeOptions(reader))),
  record: copied(blob),
});

/** A run in group 0, whose `key` is its number. */
export class RunRecord implements TableRecord<number> {
  readonly key: number;
  readonly bytes: number;
  readonly run: Run;
  chunk: RecordChunk | undefined = undefined;

  constructor(run: Run) {
    this.key = run.number;
    this.bytes = RUN_BYTES + run.record.length;
    this.run = run;
  }

  encode(writer: ByteWriter): void {
    RUN.write(writer, this.run);
  }
}

/** Reads a `RunRecord`. Returns undefined if it is malformed. */
export function decodeRunRecord(reader: ByteReader): RunRecord | undefined {
  const run = RUN.read(reader);
  return reader.ok && run !== undefined ? new RunRecord(run) : undefined;
}

/** A partition's result for the run whose number is `key`. */
export class RunDecision implements TableRecord<number> {
  readonly key: number;
  readonly bytes: number = DECISION_BYTES;
  readonly result: number;
  chunk: RecordChunk | undefined = undefined;

  constructor(number: number, result: number) {
    this.key = number;
    this.result = result;
  }

  encode(writer: ByteWriter): void {
    writer.u48(this.key);
    writer.u48(this.result);
  }
}

/** Reads a `RunDecision`. Returns undefined if it is malformed. */
export function decodeRunDecision(reader: ByteReader): RunDecision | undefined {
  const decision = new RunDecision(reader.u48(), reader.u48());
  return decision.result === 0 ? undefined : decision;
}
