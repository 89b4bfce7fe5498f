/**
 * The commands that take the runs of schedules from group 0 to their queues. They need feature level 6.
 *
 *     storeRuns   u8 count · offers: u48 number · u8 count · u48 previous messages · u8 action
 *                 · [options · body record]
 *     settleRuns  u8 count · results: u48 number · u48 result
 */

import { type ByteReader, type ByteWriter, list, struct, u8, u48 } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import { usesFanIn } from "../fan-in/place.ts";
import { ID_END, type QueueId } from "../ids.ts";
import { walkBodyRecord } from "../messages/body-record.ts";
import {
  decodeChoice,
  decodeOptions,
  encodeOptions,
  type MessageOptions,
} from "../messages/message-options.ts";
import { PREVIOUS_MESSAGES_MAX } from "./stored-schedule.ts";

/** The maximum number of runs or schedules in one command. */
export const SCHEDULE_BATCH_MAX = 250;
/** The size at which such a command is complete. Its last item may exceed it. */
export const SCHEDULE_BATCH_BYTES_MAX: number = 128 * 1024;
/** The result of a run that sends no message. Like `MOVED_SEQUENCE`, no message ever has this sequence number. */
export const SKIPPED_SEQUENCE: number = ID_END - 2;
/** The result of a manual run whose unique message has found its slot occupied. It needs feature level 8. */
export const OCCUPIED_SEQUENCE: number = ID_END - 3;

/** The order must not change, because the index is persisted. */
const ACTIONS = ["tick", "manual", "check", "skip"] as const;

interface OfferHeader {
  readonly number: number;
  /** The run is skipped if the partition still holds a message with one of these sequence numbers. */
  readonly previous: readonly number[];
  /** "check" only looks for those messages. "skip" ends the run, unless an earlier offer has decided it. */
  readonly action: (typeof ACTIONS)[number];
}

/** A run as it is offered to a partition. The message is encoded only for the actions "tick" and "manual". */
export interface RunOffer extends OfferHeader {
  readonly options: MessageOptions;
  readonly record: Uint8Array;
}

/** A decoded offer, with the location of its body record. */
export interface LocatedOffer extends OfferHeader {
  readonly message:
    | { readonly options: MessageOptions; readonly offset: number; readonly length: number }
    | undefined;
}

/** What a partition has decided for a run. */
export interface RunResult {
  readonly number: number;
  /** The sequence number of the message, `SKIPPED_SEQUENCE`, `OCCUPIED_SEQUENCE` or `MOVED_SEQUENCE`. */
  readonly result: number;
}

const PREVIOUS = list(u8, u48, PREVIOUS_MESSAGES_MAX);
const RESULTS = list(u8, struct<RunResult>({ number: u48, result: u48 }), SCHEDULE_BATCH_MAX);

/** Appends a `storeRuns`. The offers must be the oldest runs that wait for the partition, in order. */
export function encodeStoreRuns(
  writer: ByteWriter,
  partition: QueueId,
  offers: readonly RunOffer[],
): void {
  const start = begin(writer, COMMAND.storeRuns, NO_REQUEST_ID, partition);
  writer.u8(offers.length);
  for (const { number, previous, action, options, record } of offers) {
    writer.u48(number);
    PREVIOUS.write(writer, previous);
    writer.u8(ACTIONS.indexOf(action));
    if (!hasMessage(action)) continue;
    encodeOptions(writer, options);
    writer.raw(record);
  }
  end(writer, start);
}

/** Reads the fields of a `storeRuns`. */
export function readStoreRuns(reader: ByteReader): readonly LocatedOffer[] {
  const count = reader.u8();
  if (count === 0 || count > SCHEDULE_BATCH_MAX) reader.fail();
  const offers: LocatedOffer[] = [];
  while (offers.length < count && reader.ok) {
    const [number, previous = []] = [reader.u48(), PREVIOUS.read(reader)];
    const action = decodeChoice(reader, ACTIONS);
    if (number <= (offers.at(-1)?.number ?? 0)) reader.fail();
    const message = hasMessage(action) ? readMessage(reader) : undefined;
    offers.push({ number, previous, action, message });
  }
  return offers;
}

function hasMessage(action: RunOffer["action"]): boolean {
  return action === "tick" || action === "manual";
}

function readMessage(reader: ByteReader): LocatedOffer["message"] {
  const options = decodeOptions(reader);
  if (usesFanIn(options)) reader.fail();
  const offset = reader.position;
  walkBodyRecord(reader);
  return { options, offset, length: reader.position - offset };
}

/** Appends a `settleRuns`, which is idempotent. `queueId` names the queue, and not a partition. */
export function encodeSettleRuns(
  writer: ByteWriter,
  queueId: QueueId,
  results: readonly RunResult[],
): void {
  const start = begin(writer, COMMAND.settleRuns, NO_REQUEST_ID, queueId);
  RESULTS.write(writer, results);
  end(writer, start);
}

/** Reads the fields of a `settleRuns`. */
export function readSettleRuns(reader: ByteReader): readonly RunResult[] {
  const results = RESULTS.read(reader) ?? [];
  if (results.length === 0 || results.some(({ result }) => result === 0)) reader.fail();
  return results;
}
