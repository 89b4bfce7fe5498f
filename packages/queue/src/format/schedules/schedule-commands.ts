/**
 * The commands that manage and fire schedules. They need feature level 5.
 *
 *     putSchedule     text name · u8 only if missing · definition
 *     changeSchedule  text name · u8 action
 *     fireSchedule    text name · u8 mode · u48 version · u48 tick · u48 next tick · [body record, if it sends]
 *
 *     definition      text cron · u32 interval · text time zone · u8 missed · u8 overlap · options · body record
 */
import { ByteReader, type ByteWriter, type Crc32, encodeUtf8, must, wallTime } from "@kqueuey/base";
import {
  COMMAND,
  COMMAND_HEADER_BYTES,
  type QueueCommand,
  requestIdBytes,
} from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { JobMessage } from "../commands/job-commands.ts";
import { usesFanIn } from "../fan-in/place.ts";
import { SCHEDULE_BYTES_MAX, SCHEDULE_NAME_LENGTH_MAX } from "../limits.ts";
import { encodeBodyRecord, readBodyRecord, walkBodyRecord } from "../messages/body-record.ts";
import { decodeChoice, decodeOptions, encodeOptions } from "../messages/message-options.ts";
import { decodeFlag } from "../queues/job-attributes.ts";

// The order of these lists must not change, because the indexes are persisted.
const MISSED = ["once", "skip"] as const;
const OVERLAP = ["allow", "skip"] as const;
const ACTIONS = ["delete", "pause", "resume"] as const;
const MODES = ["advance", "send", "manual", "rewind"] as const;
/** A tick adds two attributes, and a body record has at most 64. */
const ATTRIBUTES_MAX = 62;

/** A tick that is at least this late counts as missed. */
export const MISSED_AFTER_MS = 60_000;
/** The next tick of a schedule that will never run again. */
export const NEVER: number = 2 ** 48 - 1;

/** What a schedule sends, and when. The state machine stores the timing, but only the leader evaluates it. */
export interface ScheduleDefinition {
  /** Empty if the schedule has an interval. */
  readonly cron: string;
  /** 0 if the schedule has a cron expression. */
  readonly everyMs: number;
  readonly timeZone: string;
  readonly missed: (typeof MISSED)[number];
  readonly overlap: (typeof OVERLAP)[number];
  /** Its send time is ignored. A message for a FIFO queue needs a group key. */
  readonly message: JobMessage;
}

/** Creates or replaces a schedule. The encoded definition has at most 80 KiB. */
export interface PutScheduleCommand extends QueueCommand {
  readonly name: string;
  readonly onlyIfMissing: boolean;
  readonly definition: ScheduleDefinition;
}

/** Deletes, pauses or resumes a schedule. */
export interface ScheduleChange {
  readonly name: string;
  readonly action: (typeof ACTIONS)[number];
}

/** One step of a schedule. */
export interface Tick {
  readonly name: string;
  /**
   * "advance" only stores the next tick: it plans a new schedule, or passes over missed ticks. "send" also sends the
   * message. Both take effect only if the version and the tick are the stored ones. "manual" only sends the message.
   * "rewind" is like "advance", but stores an earlier tick after the clock was set back. It needs feature level 6.
   */
  readonly mode: (typeof MODES)[number];
  readonly version: number;
  /** In wall-clock ms, like `nextMs`. It is 0 for a schedule that has not been planned. */
  readonly tickMs: number;
  /** Later than `tickMs` or `NEVER`, except for "rewind". Ignored for "manual". */
  readonly nextMs: number;
}

/** A step, and the location of its body record. */
export interface LocatedTick extends Tick {
  readonly offset: number;
  readonly length: number;
}

/** The arguments of `encodeFireSchedule`. */
export interface FireScheduleCommand extends QueueCommand, Tick {
  /** The message of the schedule's definition. */
  readonly message: JobMessage;
  /** The send time, in wall-clock ms. */
  readonly nowMs: number;
}

/** Appends a `putSchedule`. */
export function encodePutSchedule(
  writer: ByteWriter,
  command: PutScheduleCommand,
  crc32: Crc32,
): void {
  const start = begin(writer, COMMAND.putSchedule, command.requestId, command.queueId);
  writer.text(command.name);
  writer.u8(Number(command.onlyIfMissing));
  encodeScheduleDefinition(writer, command.definition, crc32);
  end(writer, start);
}

function encodeScheduleDefinition(
  writer: ByteWriter,
  definition: ScheduleDefinition,
  crc32: Crc32,
): void {
  writer.text(definition.cron);
  writer.u32(definition.everyMs);
  writer.text(definition.timeZone);
  writer.u8(MISSED.indexOf(definition.missed));
  writer.u8(OVERLAP.indexOf(definition.overlap));
  encodeOptions(writer, definition.message);
  encodeBodyRecord(writer, { ...definition.message, sentAtMs: wallTime(0) }, crc32);
}

/** Reads the fields of a `putSchedule`. The encoded definition shares memory with the reader. */
export function readPutSchedule(reader: ByteReader): {
  readonly name: string;
  readonly onlyIfMissing: boolean;
  readonly definition: Uint8Array;
} {
  const name = decodeScheduleName(reader);
  const onlyIfMissing = decodeFlag(reader);
  const definition = reader.raw(reader.remaining);
  if (decodeScheduleDefinition(definition) === undefined) reader.fail();
  return { name, onlyIfMissing, definition };
}

/** Decodes a definition, which shares memory with `bytes`. Returns undefined if it is malformed. */
export function decodeScheduleDefinition(bytes: Uint8Array): ScheduleDefinition | undefined {
  const reader = new ByteReader(bytes);
  const [cron, everyMs, timeZone] = [reader.text(), reader.u32(), reader.text()];
  const missed = decodeChoice(reader, MISSED);
  const overlap = decodeChoice(reader, OVERLAP);
  const options = decodeOptions(reader);
  if (usesFanIn(options)) reader.fail();
  const offset = reader.position;
  walkBodyRecord(reader);
  if (!reader.ok || reader.remaining > 0 || bytes.length > SCHEDULE_BYTES_MAX) return undefined;
  const record = readBodyRecord(bytes.subarray(offset));
  if (record === undefined || record.attributes.length > ATTRIBUTES_MAX) return undefined;
  if ((cron === "") === (everyMs === 0)) return undefined;
  return { cron, everyMs, timeZone, missed, overlap, message: Object.assign(options, record) };
}

/** Decodes a definition that has been validated. */
export function definitionOf(bytes: Uint8Array): ScheduleDefinition {
  return must(decodeScheduleDefinition(bytes), "a valid schedule definition");
}

/** Appends a `changeSchedule`. */
export function encodeChangeSchedule(
  writer: ByteWriter,
  command: ScheduleChange & QueueCommand,
): void {
  const start = begin(writer, COMMAND.changeSchedule, command.requestId, command.queueId);
  writer.text(command.name);
  writer.u8(ACTIONS.indexOf(command.action));
  end(writer, start);
}

/** Reads the fields of a `changeSchedule`. */
export function readChangeSchedule(reader: ByteReader): ScheduleChange {
  return { name: decodeScheduleName(reader), action: decodeChoice(reader, ACTIONS) };
}

/** Appends a `fireSchedule`. Its message gets the attributes `kqueuey.schedule` and `kqueuey.tick`. */
export function encodeFireSchedule(
  writer: ByteWriter,
  command: FireScheduleCommand,
  crc32: Crc32,
): void {
  const start = begin(writer, COMMAND.fireSchedule, command.requestId, command.queueId);
  const { name, mode, tickMs, message } = command;
  writer.text(name);
  writer.u8(MODES.indexOf(mode));
  writer.u48(command.version);
  writer.u48(tickMs);
  writer.u48(command.nextMs);
  if (hasMessage(mode)) {
    const attributes = [
      ...message.attributes,
      { name: "kqueuey.schedule", type: "String", value: encodeUtf8(name) },
      { name: "kqueuey.tick", type: "Number", value: encodeUtf8(String(tickMs)) },
    ];
    encodeBodyRecord(writer, { ...message, attributes, sentAtMs: wallTime(command.nowMs) }, crc32);
  }
  end(writer, start);
}

/** Reads the fields of a `fireSchedule`, and locates its body record. The length is 0 if there is none. */
export function readFireSchedule(reader: ByteReader): LocatedTick {
  const name = decodeScheduleName(reader);
  const mode = decodeChoice(reader, MODES);
  const [version, tickMs, nextMs] = [reader.u48(), reader.u48(), reader.u48()];
  if (mode !== "manual" && nextMs <= (mode === "rewind" ? 0 : tickMs)) reader.fail();
  const offset = reader.position;
  if (hasMessage(mode)) walkBodyRecord(reader);
  return { name, mode, version, tickMs, nextMs, offset, length: reader.position - offset };
}

function hasMessage(mode: Tick["mode"]): boolean {
  return mode === "send" || mode === "manual";
}

/** A `fireSchedule` needs entry version 7 if it rewinds. `fields` is the offset of its fields. */
export function fireScheduleVersion(command: Uint8Array, fields: number): number {
  return readFireSchedule(new ByteReader(command, fields)).mode === "rewind" ? 7 : 6;
}

/** Reads the name of a schedule. */
export function decodeScheduleName(reader: ByteReader): string {
  const name = reader.text();
  if (name === "" || name.length > SCHEDULE_NAME_LENGTH_MAX) reader.fail();
  return name;
}

/** Returns the name of the schedule that a valid `putSchedule`, `changeSchedule` or `fireSchedule` addresses. */
export function scheduleNameOf(command: Uint8Array): string {
  const reader = new ByteReader(
    command,
    COMMAND_HEADER_BYTES + (requestIdBytes(command)?.length ?? 1),
  );
  // The queue id precedes the name.
  reader.u48();
  return reader.text();
}
