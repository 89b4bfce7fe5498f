/**
 * The `tombstoneRanges` command of feature level 6, which has the effect and the results of a `tombstone` with the same
 * receipts. A range is a series of receipts whose sequence numbers and fencing tokens both increase by one.
 *
 *     u16 number of receipts · (u48 first sequence number · u48 first fencing token · u16 length) for each range
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { ID_END } from "../ids.ts";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";
import { RECEIPT_PART_BYTES, sequenceOfPart, tokenOffsetOfPart } from "../messages/receipt.ts";
import { COMMAND, type LeaseRun, type LeasesCommand, type QueueCommand } from "./command.ts";
import { begin, end } from "./command-encoders.ts";

/** Appends a `tombstoneRanges` of 1 to 1,000 leases. */
export function encodeTombstoneRanges(writer: ByteWriter, command: LeasesCommand): void {
  const encoder = new RangeEncoder(writer, command);
  for (const { sequence, token } of command.leases) encoder.add(sequence, token);
  encoder.finish();
}

/** Appends a `tombstoneRanges` of packed receipts, with the bytes that `encodeTombstoneRanges` would produce. */
export function encodePackedTombstoneRanges(
  writer: ByteWriter,
  command: QueueCommand & { readonly runs: readonly LeaseRun[] },
): void {
  const encoder = new RangeEncoder(writer, command);
  for (const { grantFirst, parts } of command.runs) {
    for (let at = 0; at < parts.length; at += RECEIPT_PART_BYTES)
      encoder.add(sequenceOfPart(parts, at), grantFirst + tokenOffsetOfPart(parts, at));
  }
  encoder.finish();
}

/** Walks a `tombstoneRanges`. Each receipt counts as an operation, because each may have to be applied separately. */
export function walkTombstoneRanges(reader: ByteReader): number {
  const count = reader.u16();
  if (count < 1 || count > COMMAND_OPERATIONS_MAX) reader.fail();
  for (let left = count; left > 0 && reader.ok;) {
    const highest = Math.max(reader.u48(), reader.u48());
    const length = reader.u16();
    if (length === 0 || length > left || highest + length > ID_END) reader.fail();
    left -= length;
  }
  return count;
}

/** Writes one command. It keeps the receipts in their order, because that is the order of the results. */
class RangeEncoder {
  readonly #writer: ByteWriter;
  readonly #start: number;
  readonly #countAt: number;
  #count = 0;
  /** The first receipt and the length of the range that has not been written yet. */
  #sequence = 0;
  #token = 0;
  #length = 0;

  constructor(writer: ByteWriter, { requestId, queueId }: QueueCommand) {
    this.#writer = writer;
    this.#start = begin(writer, COMMAND.tombstoneRanges, requestId, queueId);
    this.#countAt = writer.length;
    writer.u16(0);
  }

  add(sequence: number, token: number): void {
    if (sequence !== this.#sequence + this.#length || token !== this.#token + this.#length) {
      this.#flush();
      this.#sequence = sequence;
      this.#token = token;
    }
    this.#length += 1;
  }

  finish(): void {
    this.#flush();
    this.#writer.setU16(this.#countAt, this.#count);
    end(this.#writer, this.#start);
  }

  #flush(): void {
    if (this.#length === 0) return;
    this.#writer.u48(this.#sequence);
    this.#writer.u48(this.#token);
    this.#writer.u16(this.#length);
    this.#count += this.#length;
    this.#length = 0;
  }
}
