/** The record in which a queue keeps the result of a message that has ended. */

import { type ByteReader, type ByteWriter, encodeUtf8 } from "@kqueuey/base";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import {
  type ChildCounts,
  decodeChildCounts,
  encodeChildCounts,
} from "../../format/fan-in/child-counts.ts";
import { sequence as asSequence, queueId } from "../../format/ids.ts";
import { RESULT_BYTES_MAX } from "../../format/limits.ts";
import { decodeShortText } from "../../format/messages/job-record.ts";
import { decodeOwner, decodeSlotName } from "../../format/messages/message-options.ts";
import { RECORD_BYTES, TimedRecord } from "../timers/timed-record.ts";
import type { TableRecord } from "../units/record-table.ts";

/** How a message can end. The order must not change, because the index is persisted. */
export const ENDINGS = ["done", "dead", "cancelled", "expired"] as const;
/** One of `ENDINGS`. */
export type Ending = (typeof ENDINGS)[number];

/** What is kept of a message that has ended. */
export interface Result {
  readonly status: Ending;
  readonly value: Uint8Array;
  readonly progress: string;
  /** The last failure reason or, for the status "done", the reason why the value was omitted. */
  readonly failure: string;
  readonly owner?: string | undefined;
  /** For a parent, its counts when it was released, or when it ended if it was still waiting. */
  readonly children?: ChildCounts | undefined;
}

/** Added to the index of the status if the owner follows. */
const HAS_OWNER = 128;
/** Added to the index of the status if the record ends with a slot, from feature level 8. */
const HAS_SLOT = 64;
/** Added to the index of the status if the counts of a parent follow the owner, from feature level 10. */
const HAS_CHILDREN = 32;
/** The estimated memory of the counts of a parent, and of each of its failed indexes. */
const CHILDREN_BYTES = { counts: 100, index: 8 } as const;
/** The estimated memory of an entry in the index of results by slot, without the name. */
const SLOT_BYTES = 120;

/** A message's sequence number, or its id in hex if it was sent to another partition of the queue. */
export type ResultKey = number | string;

/** Takes the place of the sequence number in a record whose key is an id, which then follows with its origin. */
const KEY_IS_ID = 0;

/** The result of a message. It is kept until `dueAt`. */
export class ResultRecord extends TimedRecord implements TableRecord<ResultKey> {
  readonly key: ResultKey;
  readonly bytes: number;
  readonly result: Result;
  /** If the key is an id, the two numbers from which that id is derived. */
  readonly origin: StoredMessage | undefined;
  /** The slot of the message, for as long as no other message has been in that slot since it ended. */
  readonly slot: string | undefined;

  constructor(key: ResultKey, result: Result, origin: StoredMessage | undefined, slot?: string) {
    super();
    this.slot = slot;
    this.origin = origin;
    this.key = key;
    this.result = result;
    const text = result.progress + result.failure + (result.owner ?? "");
    const texts = text === "" ? 0 : encodeUtf8(text).length;
    const slotBytes = slot === undefined ? 0 : SLOT_BYTES + slot.length;
    const indexes = result.children?.failedIndexes;
    const countBytes = indexes ? CHILDREN_BYTES.counts + indexes.length * CHILDREN_BYTES.index : 0;
    this.bytes = RECORD_BYTES + result.value.length + texts + slotBytes + countBytes;
  }

  encode(writer: ByteWriter): void {
    writer.u48(typeof this.key === "number" ? this.key : KEY_IS_ID);
    if (typeof this.key === "string") writer.text(this.key);
    if (this.origin !== undefined) {
      writer.u48(this.origin.queueId);
      writer.u48(this.origin.sequence);
    }
    const { status, owner, children } = this.result;
    const flags = (owner === undefined ? 0 : HAS_OWNER) + (this.slot === undefined ? 0 : HAS_SLOT);
    writer.u8(ENDINGS.indexOf(status) + flags + (children === undefined ? 0 : HAS_CHILDREN));
    if (owner !== undefined) writer.text(owner);
    if (children !== undefined) encodeChildCounts(writer, children);
    writer.blob(this.result.value);
    writer.text(this.result.progress);
    writer.text(this.result.failure);
    writer.u48(this.dueAt);
    if (this.slot !== undefined) writer.text(this.slot);
  }
}

/** Reads a `ResultRecord`. */
export function decodeResultRecord(reader: ByteReader): ResultRecord {
  const sequence = reader.u48();
  const key = sequence === KEY_IS_ID ? reader.text() : sequence;
  const origin = sequence === KEY_IS_ID ? decodeOrigin(reader) : undefined;
  const first = reader.u8();
  const status = ENDINGS[first % HAS_CHILDREN];
  if (status === undefined) reader.fail();
  const result = {
    status: status ?? "done",
    owner: first < HAS_OWNER ? undefined : decodeOwner(reader),
    ...((first & HAS_CHILDREN) !== 0 && { children: decodeChildCounts(reader) }),
    value: new Uint8Array(reader.blob()),
    progress: decodeShortText(reader),
    failure: decodeShortText(reader),
  };
  const dueAt = reader.u48();
  const slot = (first & HAS_SLOT) === 0 ? undefined : decodeSlotName(reader);
  const record = new ResultRecord(key, result, origin, slot);
  record.dueAt = dueAt;
  if (record.result.value.length > RESULT_BYTES_MAX) reader.fail();
  return record;
}

function decodeOrigin(reader: ByteReader): StoredMessage | undefined {
  const [id, number] = [reader.u48(), reader.u48()];
  if (id > 0 && number > 0) return { queueId: queueId(id), sequence: asSequence(number) };
  reader.fail();
  return undefined;
}
