/**
 * Turns a command for a partitioned queue into commands for its partitions. The routes and request ids that are
 * computed here find messages and retry records that earlier processes stored, so they must never change.
 */

import { ByteReader, ByteWriter, must } from "@kqueuey/base";
import { bodyRecordLength } from "../commands/body-record.ts";
import {
  COMMAND,
  COMMAND_HEADER_BYTES,
  REQUEST_HASH,
  type RequestId,
  requestIdBytes,
} from "../commands/command.ts";
import { readSendJobs } from "../commands/job-commands.ts";
import { KEY_BYTES } from "../dedup/key-index.ts";
import { withContent } from "../dedup/request-hash.ts";
import type { QueueId } from "../ids.ts";

const QUEUE_ID_BYTES = 6;

/** One message of a `sendFifo`. */
export interface FifoPart {
  /** The message's position in the command. */
  readonly position: number;
  /** The route of its message group. */
  readonly route: number;
  /** These and the bytes share memory with the command. */
  readonly groupKey: Uint8Array;
  readonly deduplicationKey: Uint8Array;
  /** The whole message, as the command encodes it. */
  readonly bytes: Uint8Array;
}

/** Returns the route of a 16-byte hash: a message group's key, or the request id of a deduplication key. */
export function routeOfKey(key: Uint8Array): number {
  return new ByteReader(key).u32();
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

/** Returns the messages of a valid `sendFifo` or `sendFifoJobs`. */
export function splitFifoSend(command: Uint8Array): readonly FifoPart[] {
  const fields = queueIdOffset(command) + QUEUE_ID_BYTES;
  let at = fields + 2;
  if (command[0] === COMMAND.sendFifoJobs) {
    return readSendJobs(new ByteReader(command, fields), true).map((message, position) => {
      const groupKey = must(message.options.groupKey, "the group key of a FIFO message");
      const deduplicationKey = must(message.options.deduplicationKey, "a deduplication key");
      const bytes = command.subarray(at, message.offset + message.length);
      at += bytes.length;
      return { position, route: routeOfKey(groupKey), groupKey, deduplicationKey, bytes };
    });
  }
  return Array.from({ length: new ByteReader(command, fields).u16() }, (_, position) => {
    const record = at + 2 * KEY_BYTES;
    const bytes = command.subarray(at, record + (bodyRecordLength(command, record) ?? 0));
    at += bytes.length;
    const groupKey = bytes.subarray(0, KEY_BYTES);
    const deduplicationKey = bytes.subarray(KEY_BYTES, 2 * KEY_BYTES);
    return { position, route: routeOfKey(groupKey), groupKey, deduplicationKey, bytes };
  });
}

/**
 * Returns a `sendFifo` for a partition with some messages of `command`. `content` must be 0 if they are all messages
 * whose route leads there, and otherwise a checksum of their positions, because a retry record fits only one selection.
 */
export function fifoSendForPartition(
  command: Uint8Array,
  parts: readonly FifoPart[],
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
