/** Encodes the commands of the schedule registry for tests. They all concern queue 1. */
import { ByteWriter, groupId } from "@kqueuey/base";
import { queueId } from "../src/format/ids.ts";
import {
  encodeAdoptSchedules,
  encodeDropSchedules,
  type LocalSchedule,
} from "../src/format/schedules/handover-commands.ts";
import {
  encodeSettleRuns,
  encodeStoreRuns,
  type RunOffer,
  type RunResult,
} from "../src/format/schedules/run-commands.ts";

function written(encode: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  encode(writer);
  return writer.take();
}

export function storeRuns(offers: readonly RunOffer[]): Uint8Array {
  return written((writer) => encodeStoreRuns(writer, queueId(1), offers));
}

export function settleRuns(...results: readonly RunResult[]): Uint8Array {
  return written((writer) => encodeSettleRuns(writer, queueId(1), results));
}

export function adoptSchedules(schedules: readonly LocalSchedule[]): Uint8Array {
  return written((writer) => encodeAdoptSchedules(writer, groupId(0), schedules));
}

export function dropSchedules(schedules: readonly LocalSchedule[]): Uint8Array {
  return written((writer) => encodeDropSchedules(writer, schedules));
}
