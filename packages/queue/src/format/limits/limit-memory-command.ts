/**
 * The command with which a leader limits the job state of a queue. Nodes differ in their memory and in the replicas
 * that they hold, so the state machine cannot decide this itself. The command has no request id and is never repeated.
 *
 *     limitMemory  u8 is capped · u32 bytes of results to evict
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { QueueId } from "../ids.ts";
import { decodeFlag } from "../queues/job-attributes.ts";

/** What a queue has to do to stay within its share of memory. */
export interface MemoryLimit {
  /** Whether the queue must stop adding job state to its existing messages. In a topic, full lanes overflow. */
  readonly isCapped: boolean;
  readonly evictBytes: number;
}

/** Appends a `limitMemory`. */
export function encodeLimitMemory(writer: ByteWriter, queueId: QueueId, limit: MemoryLimit): void {
  const start = begin(writer, COMMAND.limitMemory, NO_REQUEST_ID, queueId);
  writer.u8(Number(limit.isCapped));
  writer.u32(limit.evictBytes);
  end(writer, start);
}

/** Reads the fields of a `limitMemory`. Malformed fields fail the reader. */
export function readLimitMemory(reader: ByteReader): MemoryLimit {
  return { isCapped: decodeFlag(reader), evictBytes: reader.u32() };
}
