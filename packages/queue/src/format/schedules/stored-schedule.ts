/** The encoding of a schedule and its progress, which checkpoints and the handover to group 0 share. */

import { type ByteReader, type ByteWriter, type Codec, list, struct, u8, u48 } from "@kqueuey/base";
import { decodeScheduleDefinition, decodeScheduleName } from "./schedule-commands.ts";

/** The maximum number of messages that a tick is checked against for an overlap. */
export const PREVIOUS_MESSAGES_MAX = 8;

/** A message that an earlier run has stored. */
export interface PreviousMessage {
  readonly partition: number;
  readonly sequence: number;
}

/** The stored form of a list of such messages. */
export const PREVIOUS_MESSAGES: Codec<readonly PreviousMessage[]> = list(
  u8,
  struct<PreviousMessage>({ partition: u48, sequence: u48 }),
  PREVIOUS_MESSAGES_MAX,
);

/** How far a schedule has run. Times are in wall-clock ms. */
export interface ScheduleProgress {
  /** Changes with the definition and with a pause, so that a tick that the leader proposed before is rejected. */
  readonly version: number;
  readonly isPaused: boolean;
  /** When the timing was set or the schedule was resumed. The first tick is the first one after this time. */
  readonly fromMs: number;
  /** 0 until the leader has planned the first tick. */
  readonly nextTickMs: number;
  /** The last tick that sent a message, or 0. */
  readonly lastTickMs: number;
  /** The sequence number of the last message, or 0. */
  readonly lastSequence: number;
  /** The queue or partition that stored the last message. Only the registry in group 0 records it. */
  readonly lastPartition?: number;
  /** The messages before the last one that a tick must not overlap either, because a manual run has followed them. */
  readonly earlier?: readonly PreviousMessage[];
  /** When the last message was sent if a manual run sent it, and otherwise 0. */
  readonly manualRunMs?: number;
}

/** The flags of a stored schedule. */
const IS_PAUSED = 1;
const HAS_PARTITION = 2;
const HAS_MANUAL_RUN = 4;

/** A schedule, whose `key` is its name and whose `definition` is an encoded `ScheduleDefinition`. */
export interface StoredSchedule {
  readonly key: string;
  readonly definition: Uint8Array;
  readonly progress: ScheduleProgress;
}

/** Appends a schedule. */
export function writeStoredSchedule(writer: ByteWriter, schedule: StoredSchedule): void {
  const { progress } = schedule;
  writer.text(schedule.key);
  writer.blob(schedule.definition);
  writer.u48(progress.version);
  const { isPaused, lastPartition, earlier = [], manualRunMs = 0 } = progress;
  const hasManualRun = manualRunMs > 0 || earlier.length > 0;
  writer.u8(
    (isPaused ? IS_PAUSED : 0) |
      (lastPartition === undefined ? 0 : HAS_PARTITION) |
      (hasManualRun ? HAS_MANUAL_RUN : 0),
  );
  writer.u48(progress.fromMs);
  writer.u48(progress.nextTickMs);
  writer.u48(progress.lastTickMs);
  writer.u48(progress.lastSequence);
  if (lastPartition !== undefined) writer.u48(lastPartition);
  if (!hasManualRun) return;
  writer.u48(manualRunMs);
  PREVIOUS_MESSAGES.write(writer, earlier);
}

/** Reads a schedule, whose definition shares memory with the reader. */
export function readStoredSchedule(reader: ByteReader): StoredSchedule {
  const [name, definition] = [decodeScheduleName(reader), reader.blob()];
  const [version, flags] = [reader.u48(), reader.u8()];
  if (flags > (IS_PAUSED | HAS_PARTITION | HAS_MANUAL_RUN)) reader.fail();
  const progress = {
    version,
    isPaused: (flags & IS_PAUSED) !== 0,
    fromMs: reader.u48(),
    nextTickMs: reader.u48(),
    lastTickMs: reader.u48(),
    lastSequence: reader.u48(),
    ...((flags & HAS_PARTITION) !== 0 && { lastPartition: reader.u48() }),
    ...((flags & HAS_MANUAL_RUN) !== 0 && {
      manualRunMs: reader.u48(),
      earlier: PREVIOUS_MESSAGES.read(reader) ?? [],
    }),
  };
  if (decodeScheduleDefinition(definition) === undefined) reader.fail();
  return { key: name, definition, progress };
}
