/**
 * Reads messages lazily from a packed receive response. A packed response is a compact encoding that stores each field
 * as one column for all messages, so a message is a row index.
 */
import {
  type HotAttribute,
  type HotPackedMessages,
  type HotReceiptRun,
  type HotReceivedMessage,
  MESSAGE_ID_BYTES,
  MetadataReader,
  RECEIPT_PART_BYTES,
  uuidText,
} from "@kqueuey/contract";
import { type TextMetadata, TextMetadataDecoder } from "./message-metadata.ts";

const NO_ATTRIBUTES: readonly HotAttribute[] = Object.freeze([]);

/** What the messages of one response share. */
interface PackedResponse extends HotPackedMessages {
  /** Undefined if the response has no metadata column. */
  readonly decoder?: TextMetadataDecoder;
}

/** One row of a packed response. */
export class PackedMessage implements HotReceivedMessage {
  readonly packed: PackedResponse;
  /** The message's index in the columns. */
  readonly index: number;
  readonly #bodyStart: number;
  readonly #metadataStart: number;
  #body: Uint8Array | undefined;
  #textMetadata: TextMetadata | undefined;
  #receiptHandle: string | undefined;

  constructor(packed: PackedResponse, index: number, bodyStart: number, metadataStart: number) {
    this.packed = packed;
    this.index = index;
    this.#bodyStart = bodyStart;
    this.#metadataStart = metadataStart;
  }

  get messageId(): string {
    return uuidText(this.packed.messageIds, this.index * MESSAGE_ID_BYTES);
  }

  /** A claim, each renewal and a release all need the handle, so it is encoded only once. */
  get receiptHandle(): string {
    if (this.#receiptHandle !== undefined) return this.#receiptHandle;
    const { head, parts, tail } = this.packed.receipts;
    const at = this.index * RECEIPT_PART_BYTES;
    const part = parts.subarray(at, at + RECEIPT_PART_BYTES);
    this.#receiptHandle = Buffer.concat([head, part, tail]).toString("base64url");
    return this.#receiptHandle;
  }

  get body(): Uint8Array {
    this.#body ??= this.packed.bodies.bytes.subarray(
      this.#bodyStart,
      this.#bodyStart + (this.packed.bodies.lengths[this.index] ?? 0),
    );
    return this.#body;
  }

  get attributes(): readonly HotAttribute[] {
    return this.#readMetadata()?.attributes() ?? NO_ATTRIBUTES;
  }

  get traceHeader(): string | undefined {
    const decoded = this.textMetadata;
    return decoded === undefined ? this.#readMetadata()?.traceHeader() : decoded.traceHeader;
  }

  /** The decoded metadata, if the fast path for short ASCII text applies. */
  get textMetadata(): TextMetadata | undefined {
    const { metadata } = this.packed.bodies;
    if (metadata === undefined) return undefined;
    const length = metadata.lengths[this.index] ?? 0;
    this.#textMetadata ??= this.packed.decoder?.decode(this.#metadataStart, length);
    return this.#textMetadata;
  }

  /** Returns a reader at this message's item of the metadata column, if the response has that column. */
  #readMetadata(): MetadataReader | undefined {
    const { metadata } = this.packed.bodies;
    if (metadata === undefined) return undefined;
    const reader = new MetadataReader(metadata.bytes, this.#metadataStart);
    reader.nextItem(metadata.lengths[this.index] ?? 0);
    return reader;
  }

  get sender(): string {
    const { sender, senders } = this.packed;
    return senders?.names[senders.indexes[this.index] ?? 0] ?? sender;
  }

  get sentAtMs(): number {
    return this.packed.sentAtMs + (this.packed.sentAfterMs[this.index] ?? 0);
  }

  get firstReceivedAtMs(): number {
    return this.packed.firstReceivedAtMs + (this.packed.firstReceivedAfterMs[this.index] ?? 0);
  }

  get receiveCount(): number {
    return this.packed.receiveCounts[this.index] ?? 0;
  }

  get fencingToken(): number {
    return this.packed.fencingToken + this.index;
  }

  get leaseRemainingMs(): number {
    return this.packed.leaseRemainingMs;
  }

  get deadLetterSource(): undefined {
    return undefined;
  }
}

/** Returns the messages of a packed response in order. */
export function unpackMessages(packed: HotPackedMessages): PackedMessage[] {
  const messages: PackedMessage[] = [];
  let start = 0;
  let metadataStart = 0;
  const { lengths, metadata } = packed.bodies;
  const response =
    metadata === undefined
      ? packed
      : { decoder: new TextMetadataDecoder(metadata.bytes), ...packed };
  for (let index = 0; index < lengths.length; index++) {
    messages.push(new PackedMessage(response, index, start, metadataStart));
    metadataStart += metadata?.lengths[index] ?? 0;
    start += lengths[index] ?? 0;
  }
  return messages;
}

/**
 * Encodes receipts compactly as runs. A run covers consecutive messages from the same packed response, and stores the
 * bytes that their receipts share only once. Returns undefined unless all messages came from packed responses.
 */
export function receiptRunsOf(
  messages: readonly (PackedMessage | string)[],
): readonly HotReceiptRun[] | undefined {
  if (!messages.every((message) => typeof message !== "string")) return undefined;
  const runs: HotReceiptRun[] = [];
  let from = 0;
  messages.forEach(({ packed }, at) => {
    if (at + 1 < messages.length && messages[at + 1]?.packed === packed) return;
    const { head, parts, tail } = packed.receipts;
    runs.push({ head, parts: partsOf(parts, messages.slice(from, at + 1)), tail });
    from = at + 1;
  });
  return runs;
}

/** Returns the elements of `parts` that belong to the messages. Those of consecutive messages are not copied. */
function partsOf(parts: Uint8Array, messages: readonly PackedMessage[]): Uint8Array {
  const first = messages[0]?.index ?? 0;
  if (messages.every(({ index }, i) => index === first + i))
    return parts.subarray(
      first * RECEIPT_PART_BYTES,
      (first + messages.length) * RECEIPT_PART_BYTES,
    );
  const chosen = new Uint8Array(messages.length * RECEIPT_PART_BYTES);
  let at = 0;
  for (const { index } of messages) {
    for (let i = 0; i < RECEIPT_PART_BYTES; i++)
      chosen[at++] = parts[index * RECEIPT_PART_BYTES + i] ?? 0;
  }
  return chosen;
}
