/** What a queue in a Raft group knows about being a partition, and the encoding of that in commands and checkpoints. */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import type { QueueId } from "../ids.ts";

/** The facts about a partition that never change. */
export interface PartitionRole {
  /** The id of the queue that the partition belongs to. */
  readonly parent: QueueId;
  /** The first sequence number and fencing token. */
  readonly firstNumber: number;
  /** How far above the wall clock's value a restore places the counters. See numbering.ts. */
  readonly numberOffset: number;
}

/** Appends a role. */
export function encodeRole(writer: ByteWriter, role: PartitionRole): void {
  writer.u48(role.parent);
  writer.u48(role.firstNumber);
  writer.u48(role.numberOffset);
}

/** Reads a role. Malformed bytes fail the reader. */
export function decodeRole(reader: ByteReader): PartitionRole {
  const parent = reader.u48() as QueueId;
  const firstNumber = reader.u48();
  if (parent === 0 || firstNumber === 0) reader.fail();
  return { parent, firstNumber, numberOffset: reader.u48() };
}
