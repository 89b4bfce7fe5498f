/**
 * Orders the messages of one slot name across queues and clusters, without clocks. A queue numbers its messages in the
 * order in which it stores them, and a message keeps that first number wherever it moves. Messages that were first
 * stored by different queues have no provable order.
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";

/** Where a message was first stored. Both numbers have 48 bits. */
export interface SendOrder {
  /** The id of a queue or partition of this cluster, or a random number for any other source. */
  readonly source: number;
  readonly sequence: number;
}

/** Appends an order. */
export function encodeSendOrder(writer: ByteWriter, { source, sequence }: SendOrder): void {
  writer.u48(source);
  writer.u48(sequence);
}

/** Reads an order. */
export function decodeSendOrder(reader: ByteReader): SendOrder {
  return { source: reader.u48(), sequence: reader.u48() };
}
