/**
 * Encodes and reads the commands of a backup's freeze. They have no request id and no queue.
 *
 *     freeze     u48 attempt · u16 patience in ms
 *     endFreeze  u48 attempt · u48 index of the freeze's entry
 */
import { ByteReader, ByteWriter, type LogIndex } from "@kqueuey/base";
import { COMMAND, COMMAND_HEADER_BYTES, REQUEST_NONE } from "../commands/command.ts";

/** The size of the empty request id and the queue id, which precede the fields. */
const PREFIX_BYTES = 7;
/** The size of the fields of a `freeze`. */
export const FREEZE_BYTES = 8;
/** The size of the fields of an `endFreeze`. */
export const END_FREEZE_BYTES = 12;

/** The most recent freeze that ended without anything being logged during it. */
export interface EndedFreeze {
  readonly attempt: number;
  /** The entry that ended the freeze. The backup's snapshot is taken directly after it. */
  readonly index: number;
}

/** Encodes a `freeze`, after which the leader proposes nothing until the freeze ends or `patienceMs` have passed. */
export function freezeCommand(attempt: number, patienceMs: number): Uint8Array {
  const writer = begin(COMMAND.freeze, FREEZE_BYTES, attempt);
  writer.u16(patienceMs);
  return writer.take();
}

/** Encodes the `endFreeze` for the freeze at `holdIndex`. */
export function endFreezeCommand(attempt: number, freezeIndex: LogIndex): Uint8Array {
  const writer = begin(COMMAND.endFreeze, END_FREEZE_BYTES, attempt);
  writer.u48(freezeIndex);
  return writer.take();
}

/** Returns the fields of a validated `freeze`. */
export function readFreeze(command: Uint8Array): { attempt: number; patienceMs: number } {
  const reader = new ByteReader(command, command.length - FREEZE_BYTES);
  return { attempt: reader.u48(), patienceMs: reader.u16() };
}

/** Returns the attempt of a validated `endFreeze`. */
export function attemptOfEndFreeze(command: Uint8Array): number {
  return new ByteReader(command, command.length - END_FREEZE_BYTES).u48();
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
