/**
 * Encodes and reads the commands of a backup's hold. They have no request id and no queue.
 *
 *     hold     u48 attempt · u16 patience in ms
 *     endHold  u48 attempt · u48 index of the hold's entry
 */
import { ByteReader, ByteWriter, type LogIndex } from "@kqueuey/base";
import { COMMAND, COMMAND_HEADER_BYTES, REQUEST_NONE } from "../commands/command.ts";

/** The size of the empty request id and the queue id, which precede the fields. */
const PREFIX_BYTES = 7;
/** The size of the fields of a `hold`. */
export const HOLD_BYTES = 8;
/** The size of the fields of an `endHold`. */
export const END_HOLD_BYTES = 12;

/** The most recent hold that ended without anything being logged during it. */
export interface EndedHold {
  readonly attempt: number;
  /** The entry that ended the hold. The backup's snapshot is taken directly after it. */
  readonly index: number;
}

/** Encodes a `hold`, after which the leader proposes nothing until the hold ends or `patienceMs` have passed. */
export function holdCommand(attempt: number, patienceMs: number): Uint8Array {
  const writer = begin(COMMAND.hold, HOLD_BYTES, attempt);
  writer.u16(patienceMs);
  return writer.take();
}

/** Encodes the `endHold` for the hold at `holdIndex`. */
export function endHoldCommand(attempt: number, holdIndex: LogIndex): Uint8Array {
  const writer = begin(COMMAND.endHold, END_HOLD_BYTES, attempt);
  writer.u48(holdIndex);
  return writer.take();
}

/** Returns the fields of a validated `hold`. */
export function readHold(command: Uint8Array): { attempt: number; patienceMs: number } {
  const reader = new ByteReader(command, command.length - HOLD_BYTES);
  return { attempt: reader.u48(), patienceMs: reader.u16() };
}

/** Returns the attempt of a validated `endHold`. */
export function attemptOfEndHold(command: Uint8Array): number {
  return new ByteReader(command, command.length - END_HOLD_BYTES).u48();
}

function begin(kind: number, fieldBytes: number, attempt: number): ByteWriter {
  const writer = new ByteWriter(COMMAND_HEADER_BYTES + PREFIX_BYTES + fieldBytes);
  writer.u8(kind);
  writer.u32(PREFIX_BYTES + fieldBytes);
  writer.u8(REQUEST_NONE);
  writer.u48(0);
  writer.u48(attempt);
  return writer;
}
