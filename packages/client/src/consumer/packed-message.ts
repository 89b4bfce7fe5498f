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

const NO_ATTRIBUTES: readonly HotAttribute[] = Object.freeze([]);

/** One row of a packed response. */
export class PackedMessage implements HotReceivedMessage {
  readonly packed: HotPackedMessages;
  /** The message's index in the columns. */
  readonly index: number;
  readonly #bodyStart: number;
  readonly #metadataStart: number;
  #body: Uint8Array | undefined;

  constructor(packed: HotPackedMessages, index: number, bodyStart: number, metadataStart: number) {
    this.packed = packed;
    this.index = index;
    this.#bodyStart = bodyStart;
    this.#metadataStart = metadataStart;
  }

  get messageId(): string {
    return uuidText(this.packed.messageIds, this.index * MESSAGE_ID_BYTES);
  }

  get receiptHandle(): string {
    const { head, parts, tail } = this.packed.receipts;
    const at = this.index * RECEIPT_PART_BYTES;
    const part = parts.subarray(at, at + RECEIPT_PART_BYTES);
    return Buffer.concat([head, part, tail]).toString("base64url");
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
    return this.#readMetadata()?.traceHeader();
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
  for (let index = 0; index < lengths.length; index++) {
    messages.push(new PackedMessage(packed, index, start, metadataStart));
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
  const runs: HotReceiptRun[] = [];
  for (let from = 0; from < messages.length; ) {
    const first = messages[from];
    if (first === undefined || typeof first === "string") return undefined;
    const { packed } = first;
    const indexes: number[] = [];
    for (; from < messages.length; from++) {
      const next = messages[from];
      if (next === undefined || typeof next === "string") return undefined;
      if (next.packed !== packed) break;
      indexes.push(next.index);
    }
    runs.push({ ...packed.receipts, parts: partsAt(packed.receipts.parts, indexes) });
  }
  return runs;
}

function partsAt(parts: Uint8Array, indexes: readonly number[]): Uint8Array {
  if (indexes.length * RECEIPT_PART_BYTES === parts.length && isAscending(indexes)) return parts;
  const chosen = new Uint8Array(indexes.length * RECEIPT_PART_BYTES);
  indexes.forEach((index, i) => {
    const at = index * RECEIPT_PART_BYTES;
    chosen.set(parts.subarray(at, at + RECEIPT_PART_BYTES), i * RECEIPT_PART_BYTES);
  });
  return chosen;
}

function isAscending(indexes: readonly number[]): boolean {
  for (let i = 0; i < indexes.length; i++) if (indexes[i] !== i) return false;
  return true;
}
