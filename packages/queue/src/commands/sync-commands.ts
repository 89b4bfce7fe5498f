/**
 * The two commands that copy a remote queue from group 0 to its data group. Their versions make them idempotent, so
 * they have no request id.
 *
 *     syncQueue    u48 version · u48 created below · u8 exists · [u32 placement · name · definition]
 *     confirmSync  u48 version
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import {
  decodeDefinition,
  encodeDefinition,
  type QueueDefinition,
} from "../catalogue/remote-queue.ts";
import type { QueueId } from "../ids.ts";
import { COMMAND, NO_REQUEST_ID } from "./command.ts";
import { begin, end } from "./command-encoders.ts";

/** For group 0: records that the queue's data group has applied `version`. */
export interface ConfirmSyncCommand {
  readonly queueId: QueueId;
  readonly version: number;
}

/** For a data group: creates, updates, purges or deletes a queue, unless the group has this version or a later one. */
export interface SyncQueueCommand extends ConfirmSyncCommand {
  /** No queue with a lower id remains to be created in this group. */
  readonly createdBelow: number;
  /** Undefined deletes the queue. */
  readonly queue:
    | { readonly name: string; readonly placement: number; readonly definition: QueueDefinition }
    | undefined;
}

/** Appends a `syncQueue`. */
export function encodeSyncQueue(writer: ByteWriter, command: SyncQueueCommand): void {
  const start = begin(writer, COMMAND.syncQueue, NO_REQUEST_ID, command.queueId);
  const { queue } = command;
  writer.u48(command.version);
  writer.u48(command.createdBelow);
  writer.u8(queue === undefined ? 0 : 1);
  if (queue !== undefined) {
    writer.u32(queue.placement);
    writer.text(queue.name);
    encodeDefinition(writer, queue.definition);
  }
  end(writer, start);
}

/** Reads the fields of a `syncQueue`. Malformed fields fail the reader. */
export function decodeSyncQueue(reader: ByteReader): Omit<SyncQueueCommand, "queueId"> {
  const version = reader.u48();
  const createdBelow = reader.u48();
  const exists = reader.u8();
  if (version === 0 || exists > 1) reader.fail();
  if (exists === 0) return { version, createdBelow, queue: undefined };
  const placement = reader.u32();
  const name = reader.text();
  if (name === "") reader.fail();
  const definition = decodeDefinition(reader);
  return { version, createdBelow, queue: { name, placement, definition } };
}

/** Appends a `confirmSync`. */
export function encodeConfirmSync(writer: ByteWriter, command: ConfirmSyncCommand): void {
  const start = begin(writer, COMMAND.confirmSync, NO_REQUEST_ID, command.queueId);
  writer.u48(command.version);
  end(writer, start);
}
