/**
 * Hand-written codecs for packed bodies, deliveries and receipts. The packed form is columnar: each value is found by
 * offset, so neither side allocates an object for a message unless it is accessed.
 */
import type { PackedColumn } from "./metadata.ts";
import { malformed, type WireReader } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** Size in bytes of one delivery's entry in `ReceiptRun.parts` and `PackedMessages.receipt_parts`. */
export const RECEIPT_PART_BYTES = 8;
/** Size of a message id in bytes. */
export const MESSAGE_ID_BYTES = 16;

const NO_BYTES: Uint8Array = new Uint8Array(0);
const NO_NUMBERS: Uint32Array = new Uint32Array(0);

/** Concatenated message bodies. Decoded values share the frame's memory, so copy anything that outlives the frame. */
export interface PackedBodies extends PackedColumn {
  /** The trace headers and attributes, with one item per body. */
  readonly metadata?: PackedColumn | undefined;
}

/**
 * Receipt handles from one packed response. Each handle consists of the shared head, its own part and the shared tail.
 */
export interface HotReceiptRun {
  readonly head: Uint8Array;
  /** `RECEIPT_PART_BYTES` for each receipt. */
  readonly parts: Uint8Array;
  readonly tail: Uint8Array;
}

/** The deliveries of one receive in columnar form. Element i of each column belongs to message i. */
export interface HotPackedMessages {
  readonly bodies: PackedBodies;
  /** `MESSAGE_ID_BYTES` each. */
  readonly messageIds: Uint8Array;
  readonly receipts: HotReceiptRun;
  /** The fencing token of the first message. Each following message has the next higher token. */
  readonly fencingToken: number;
  readonly sender: string;
  /** Replaces `sender` if the senders differ: the principals, and each message's index into them. */
  readonly senders?:
    | { readonly names: readonly string[]; readonly indexes: Uint32Array }
    | undefined;
  /** A base wall-clock time. `sentAfterMs` holds each message's offset from it. */
  readonly sentAtMs: number;
  readonly sentAfterMs: Uint32Array;
  readonly firstReceivedAtMs: number;
  readonly firstReceivedAfterMs: Uint32Array;
  readonly receiveCounts: Uint32Array;
  readonly leaseRemainingMs: number;
}

/** Combines the bodies with their metadata, which may be empty. Throws MALFORMED_REQUEST if a length is wrong. */
export function checkPackedBodies(bodies: PackedColumn, metadata: PackedColumn): PackedBodies {
  checkLengths(bodies, "bodies", "body_lengths");
  checkLengths(metadata, "metadata", "metadata_lengths");
  if (metadata.lengths.length > 0 && metadata.lengths.length !== bodies.lengths.length)
    throw malformed("metadata_lengths must have one element for each body");
  return metadata.bytes.length === 0 ? bodies : { metadata, ...bodies };
}

function checkLengths({ bytes, lengths }: PackedColumn, name: string, lengthsName: string): void {
  let sum = 0;
  for (const length of lengths) sum += length;
  if (sum === bytes.length) return;
  throw malformed(`${lengthsName} add up to ${sum} bytes, but ${name} has ${bytes.length}`);
}

/** Writes `PackedMessages` as field `field`. `writeBodies` must append exactly `bodyBytes` bytes of bodies. */
export function encodePackedMessages(
  writer: WireWriter,
  field: number,
  packed: Omit<HotPackedMessages, "bodies"> & {
    readonly bodyLengths: Uint32Array;
    readonly bodyBytes: number;
    readonly metadata?:
      | { readonly slices: readonly Uint8Array[]; readonly lengths: Uint32Array }
      | undefined;
    writeBodies(writer: WireWriter): void;
  },
): void {
  const { metadata, senders } = packed;
  const metadataBytes = metadata?.slices.reduce((sum, { length }) => sum + length, 0) ?? 0;
  const expectedBytes = packed.bodyBytes + metadataBytes + packed.bodyLengths.length * 32 + 64;
  writer.reserve(expectedBytes);
  const mark = writer.begin(field, expectedBytes);
  writer.lengthField(1, packed.bodyBytes);
  packed.writeBodies(writer);
  writer.uint32sField(2, packed.bodyLengths);
  writer.bytesField(3, packed.messageIds);
  writer.bytesField(4, packed.receipts.head);
  writer.bytesField(5, packed.receipts.parts);
  writer.bytesField(6, packed.receipts.tail);
  writer.uintFieldUnlessZero(7, packed.fencingToken);
  writer.textFieldUnlessEmpty(8, packed.sender);
  writer.uintFieldUnlessZero(9, packed.sentAtMs);
  writer.uint32sField(10, packed.sentAfterMs);
  writer.uintFieldUnlessZero(11, packed.firstReceivedAtMs);
  writer.uint32sField(12, packed.firstReceivedAfterMs);
  writer.uint32sField(13, packed.receiveCounts);
  writer.uintFieldUnlessZero(14, packed.leaseRemainingMs);
  if (metadata !== undefined) {
    writer.lengthField(15, metadataBytes);
    for (const slice of metadata.slices) writer.raw(slice);
    writer.uint32sField(16, metadata.lengths);
  }
  if (senders !== undefined) {
    for (const name of senders.names) writer.textField(17, name);
    writer.uint32sField(18, senders.indexes);
  }
  writer.end(mark);
}

/** Reads `PackedMessages` after its tag. Throws MALFORMED_REQUEST, including when the columns differ in length. */
export function decodePackedMessages(reader: WireReader): HotPackedMessages {
  const outer = reader.enter();
  const packed = newDraft();
  while (reader.next()) readField(reader, packed);
  reader.leave(outer);
  checkColumns(packed);
  return {
    bodies: checkPackedBodies({ bytes: packed.bytes, lengths: packed.lengths }, packed.metadata),
    messageIds: packed.messageIds,
    receipts: { head: packed.head, parts: packed.parts, tail: packed.tail },
    fencingToken: packed.fencingToken,
    sender: packed.sender,
    senders: packed.senders.names.length === 0 ? undefined : packed.senders,
    sentAtMs: packed.sentAtMs,
    sentAfterMs: packed.sentAfterMs,
    firstReceivedAtMs: packed.firstReceivedAtMs,
    firstReceivedAfterMs: packed.firstReceivedAfterMs,
    receiveCounts: packed.receiveCounts,
    leaseRemainingMs: packed.leaseRemainingMs,
  };
}

function readField(reader: WireReader, packed: Draft): void {
  switch (reader.field) {
    case 1:
      packed.bytes = reader.data();
      break;
    case 2:
      packed.lengths = reader.uint32s(packed.lengths);
      break;
    case 3:
      packed.messageIds = reader.data();
      break;
    case 4:
      packed.head = reader.data();
      break;
    case 5:
      packed.parts = reader.data();
      break;
    case 6:
      packed.tail = reader.data();
      break;
    case 7:
      packed.fencingToken = reader.uint53();
      break;
    case 8:
      packed.sender = reader.text();
      break;
    case 9:
      packed.sentAtMs = reader.uint53();
      break;
    case 10:
      packed.sentAfterMs = reader.uint32s(packed.sentAfterMs);
      break;
    case 11:
      packed.firstReceivedAtMs = reader.uint53();
      break;
    case 12:
      packed.firstReceivedAfterMs = reader.uint32s(packed.firstReceivedAfterMs);
      break;
    case 13:
      packed.receiveCounts = reader.uint32s(packed.receiveCounts);
      break;
    case 14:
      packed.leaseRemainingMs = reader.uint32();
      break;
    case 15:
      packed.metadata.bytes = reader.data();
      break;
    case 16:
      packed.metadata.lengths = reader.uint32s(packed.metadata.lengths);
      break;
    case 17:
      packed.senders.names.push(reader.text());
      break;
    case 18:
      packed.senders.indexes = reader.uint32s(packed.senders.indexes);
      break;
    default:
      reader.skip();
  }
}

type Draft = ReturnType<typeof newDraft>;

function newDraft() {
  const names: string[] = [];
  return {
    metadata: { bytes: NO_BYTES, lengths: NO_NUMBERS },
    senders: { names, indexes: NO_NUMBERS },
    bytes: NO_BYTES,
    lengths: NO_NUMBERS,
    messageIds: NO_BYTES,
    head: NO_BYTES,
    parts: NO_BYTES,
    tail: NO_BYTES,
    fencingToken: 0,
    sender: "",
    sentAtMs: 0,
    sentAfterMs: NO_NUMBERS,
    firstReceivedAtMs: 0,
    firstReceivedAfterMs: NO_NUMBERS,
    receiveCounts: NO_NUMBERS,
    leaseRemainingMs: 0,
  };
}

function checkColumns(packed: Draft): void {
  const count = packed.lengths.length;
  const { names, indexes } = packed.senders;
  if (indexes.some((index) => index >= names.length))
    throw malformed("a sender index is out of range");
  const equal =
    indexes.length === (names.length === 0 ? 0 : count) &&
    packed.messageIds.length === count * MESSAGE_ID_BYTES &&
    packed.parts.length === count * RECEIPT_PART_BYTES &&
    packed.sentAfterMs.length === count &&
    packed.firstReceivedAfterMs.length === count &&
    packed.receiveCounts.length === count;
  if (!equal) throw malformed("the columns of packed messages differ in length");
}

/** Writes `ReceiptRun` as field `field`. */
export function encodeReceiptRun(writer: WireWriter, field: number, run: HotReceiptRun): void {
  const mark = writer.begin(field, run.head.length + run.parts.length + run.tail.length + 8);
  writer.bytesField(1, run.head);
  writer.bytesField(2, run.parts);
  writer.bytesField(3, run.tail);
  writer.end(mark);
}

/** Reads a `ReceiptRun` after its tag. Throws MALFORMED_REQUEST. */
export function decodeReceiptRun(reader: WireReader): HotReceiptRun {
  const outer = reader.enter();
  let head = NO_BYTES;
  let parts = NO_BYTES;
  let tail = NO_BYTES;
  while (reader.next()) {
    if (reader.field === 1) head = reader.data();
    else if (reader.field === 2) parts = reader.data();
    else if (reader.field === 3) tail = reader.data();
    else reader.skip();
  }
  reader.leave(outer);
  checkReceiptParts(parts);
  return { head, parts, tail };
}

/** Throws MALFORMED_REQUEST unless the length of `parts` is a multiple of `RECEIPT_PART_BYTES`. */
export function checkReceiptParts(parts: Uint8Array): void {
  if (parts.length % RECEIPT_PART_BYTES === 0) return;
  throw malformed(`parts has ${parts.length} bytes; each receipt has ${RECEIPT_PART_BYTES}`);
}

/** Formats the 16 bytes at offset `at` as a UUID string. */
export function uuidText(bytes: Uint8Array, at: number): string {
  for (let i = 0; i < MESSAGE_ID_BYTES; i++) {
    const byte = bytes[at + i] ?? 0;
    const position = UUID_POSITIONS[i] ?? 0;
    uuidCodes[position] = HEX_DIGITS.charCodeAt(byte >>> 4);
    uuidCodes[position + 1] = HEX_DIGITS.charCodeAt(byte & 0xf);
  }
  // One call creates a flat string. Concatenation would create an object for each of 20 parts.
  return String.fromCharCode(...uuidCodes);
}

const HEX_DIGITS = "0123456789abcdef";
/** The position of each byte's digits in a UUID string. Hyphens fill the gaps. */
const UUID_POSITIONS = Uint8Array.of(0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34);
const uuidCodes: number[] = Array.from("-".repeat(36), (hyphen) => hyphen.charCodeAt(0));
