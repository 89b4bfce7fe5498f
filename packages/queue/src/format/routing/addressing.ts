/**
 * Turns a command for a partitioned queue into commands for its partitions. The routes and request ids that are
 * computed here find messages and retry records that earlier processes stored, so they must never change.
 */

import { ByteReader, ByteWriter } from "@kqueuey/base";
import {
  COMMAND,
  COMMAND_HEADER_BYTES,
  REQUEST_HASH,
  type RequestId,
  requestIdBytes,
} from "../commands/command.ts";
import { readChangeMessage } from "../commands/job-commands.ts";
import { withContent } from "../dedup/request-hash.ts";
import { commandSpec } from "../entries/command-spec.ts";
import type { QueueId } from "../ids.ts";
import type { MessageOptions } from "../messages/message-options.ts";
import { readSendMessages } from "./send-messages.ts";

const QUEUE_ID_BYTES = 6;

/** One message of a send. */
export interface SendPart {
  /** The message's position in the command. */
  readonly position: number;
  /** The keys in the options, and the bytes, share memory with the command. */
  readonly options: MessageOptions;
  /** The whole message, as the command encodes it. */
  readonly bytes: Uint8Array;
}

/** Returns the id of the queue that a well-formed command addresses. */
export function queueIdOf(command: Uint8Array): QueueId {
  return new ByteReader(command, queueIdOffset(command)).u48() as QueueId;
}

/**
 * Returns the form of a request id hash that a partition stores. Two partitions in one Raft group would otherwise take
 * each other's commands for retries. The partition that has the queue's own id keeps the hashes that it always had.
 */
export function hashAtPartition(hash: Uint8Array, parent: QueueId, partition: QueueId): Uint8Array {
  const mixed = new Uint8Array(hash);
  let rest = partition - parent;
  for (let at = 0; rest > 0; at++, rest = Math.floor(rest / 256)) {
    mixed[at] = (mixed[at] ?? 0) ^ (rest % 256);
  }
  return mixed;
}

/** Like `hashAtPartition`, for a whole request id. */
export function requestIdAtPartition(
  id: RequestId,
  parent: QueueId,
  partition: QueueId,
): RequestId {
  if (id.kind !== "hash" || partition === parent) return id;
  return { kind: "hash", hash: hashAtPartition(id.hash, parent, partition) };
}

/** Returns a copy of a well-formed command that addresses a partition instead of its queue. */
export function commandForPartition(command: Uint8Array, partition: QueueId): Uint8Array {
  const writer = headerFor(command, { partition, capacity: command.length });
  writer.raw(command.subarray(writer.length));
  return writer.view();
}

/** Returns a reader of the fields of a well-formed command. */
export function fieldsOf(command: Uint8Array): ByteReader {
  return new ByteReader(command, queueIdOffset(command) + QUEUE_ID_BYTES);
}

/** Returns the slot that a valid command cancels or reschedules, or undefined if it is any other command. */
export function changedSlotOf(command: Uint8Array): string | undefined {
  if (command[0] !== COMMAND.changeMessage) return undefined;
  const { message } = readChangeMessage(fieldsOf(command));
  return typeof message === "string" ? message : undefined;
}

/** Returns the messages of a valid send. */
export function splitSend(command: Uint8Array): readonly SendPart[] {
  const reader = fieldsOf(command);
  // The first message follows the count.
  let at = reader.position + 2;
  return readSendMessages(commandSpec(command).kind, command, reader).map((message, position) => {
    const bytes = command.subarray(at, message.offset + message.length);
    at += bytes.length;
    return { position, options: message.options, bytes };
  });
}

/**
 * Returns a send for a partition with some messages of `command`. `content` must be 0 if they are all messages
 * whose route leads there, and otherwise a checksum of their positions, because a retry record fits only one selection.
 */
export function sendForPartition(
  command: Uint8Array,
  parts: readonly SendPart[],
  { partition, content }: { readonly partition: QueueId; readonly content: number },
): Uint8Array {
  const capacity = parts.reduce((sum, { bytes }) => sum + bytes.length, 32);
  const writer = headerFor(command, { partition, capacity, content });
  writer.u16(parts.length);
  for (const { bytes } of parts) writer.raw(bytes);
  writer.setU32(1, writer.length - COMMAND_HEADER_BYTES);
  return writer.view();
}

/** Starts a copy of a command, up to and including its queue id. */
function headerFor(
  command: Uint8Array,
  to: { readonly partition: QueueId; readonly capacity: number; readonly content?: number },
): ByteWriter {
  const writer = new ByteWriter(to.capacity);
  const id = requestIdBytes(command);
  if (id?.[0] === REQUEST_HASH) {
    const hash = hashAtPartition(id.subarray(1), queueIdOf(command), to.partition);
    writer.raw(command.subarray(0, COMMAND_HEADER_BYTES + 1));
    writer.raw(to.content === undefined ? hash : withContent(hash, to.content));
  } else writer.raw(command.subarray(0, queueIdOffset(command)));
  writer.u48(to.partition);
  return writer;
}

function queueIdOffset(command: Uint8Array): number {
  return COMMAND_HEADER_BYTES + (requestIdBytes(command)?.length ?? 1);
}
