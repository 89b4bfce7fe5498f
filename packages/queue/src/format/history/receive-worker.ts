/**
 * The worker in a `receive` command, which needs feature level 6. It is a text that precedes the attempt key. The leader
 * removes it unless the queue keeps history, so it takes no room in the log of any other queue.
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import {
  COMMAND_HEADER_BYTES,
  fieldsOffset,
  RECEIVE_NAMED,
  RECEIVE_WORKER,
  receiveFlags,
  workerOffset,
} from "../commands/command.ts";

/** Whether the worker of a validated receive has given itself a name. */
export function hasNamedWorker(command: Uint8Array): boolean {
  return (receiveFlags(command) & RECEIVE_NAMED) !== 0;
}

/** Returns the name of a validated receive's worker, or else its access key and address, or "" if it has neither. */
export function workerOfReceive(command: Uint8Array): string {
  if ((receiveFlags(command) & RECEIVE_WORKER) === 0) return "";
  return new ByteReader(command, workerOffset(command)).text();
}

/** Returns a validated receive in the form that has no worker. */
export function withoutWorker(command: Uint8Array): Uint8Array {
  if ((receiveFlags(command) & RECEIVE_WORKER) === 0) return command;
  const start = workerOffset(command);
  const end = start + 1 + (command[start] ?? 0);
  const writer = new ByteWriter(command.length - (end - start));
  writer.raw(command.subarray(0, start));
  writer.raw(command.subarray(end));
  writer.setU32(1, writer.length - COMMAND_HEADER_BYTES);
  writer.setU16(fieldsOffset(command), receiveFlags(command) & ~(RECEIVE_WORKER | RECEIVE_NAMED));
  return writer.take();
}
