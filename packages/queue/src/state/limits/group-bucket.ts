/** The record in which a queue keeps the token bucket and the hold of a message group. */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { KEY_BYTES } from "../../format/keys.ts";
import { RECORD_BYTES, TimedRecord } from "../timers/timed-record.ts";
import type { TableRecord } from "../units/record-table.ts";
import type { Bucket } from "./rate-bucket.ts";

/** The token bucket and the hold of a message group. It outlives the group's messages until it has no effect. */
export class GroupBucket extends TimedRecord implements TableRecord<string>, Bucket {
  readonly key: string;
  readonly bytes: number = RECORD_BYTES;
  fullAtUs = 0;
  takenAt = 0;
  /** The group gets no lease before this cluster time. */
  heldUntil = 0;

  /** `key` is the `keyText` of the group. */
  constructor(key: string) {
    super();
    this.key = key;
  }

  /** The cluster time from which the record has no effect. */
  get idleAt(): number {
    return Math.max(Math.ceil(this.fullAtUs / 1_000), this.heldUntil);
  }

  encode(writer: ByteWriter): void {
    for (let at = 0; at < this.key.length; at++) writer.u16(this.key.charCodeAt(at));
    writer.u53(this.fullAtUs);
    writer.u48(this.takenAt);
    writer.u48(this.heldUntil);
  }
}

/** Reads a `GroupBucket`. */
export function decodeGroupBucket(reader: ByteReader): GroupBucket {
  const codes = Array.from({ length: KEY_BYTES / 2 }, () => reader.u16());
  const bucket = new GroupBucket(String.fromCharCode(...codes));
  bucket.fullAtUs = reader.u53();
  bucket.takenAt = reader.u48();
  bucket.heldUntil = reader.u48();
  return bucket;
}
