/** Decodes body records for the auditor. Their checksums are verified on the client side, and not here. */
import { ByteReader, decodeUtf8 } from "@kqueuey/base";
import { PADDING } from "../workload/response.ts";
import { readOptions, type SendOptions } from "./jobs/job-commands.ts";
import type { LocatedBody } from "./located-body.ts";

/** A body record in an entry. */
export interface AuditedRecord extends LocatedBody {
  /** The options of a published message. `ageMs` is how long a follow-up message took to reach its topic. */
  readonly copyOptions: (SendOptions & { readonly ageMs: number }) | undefined;
}

/** The checksum, the send time and the digest. */
const BYTES_BEFORE_FLAGS = 4 + 6 + 16;
const HAS_TRACE = 1;
const HAS_GROUP = 2;
const HAS_DEDUPLICATION_ID = 4;
const HAS_TOPIC = 8;
const HAS_COPY_OPTIONS = 16;

/** Decodes the next record of an entry. The body is returned without its padding. */
export function readRecord(entry: ByteReader): AuditedRecord {
  const offset = entry.position;
  const reader = new ByteReader(entry.raw(4 + entry.u32()));
  reader.skip(BYTES_BEFORE_FLAGS);
  const flags = reader.u8();
  reader.text();
  if ((flags & HAS_TOPIC) !== 0) reader.skip(reader.u16());
  for (const flag of [HAS_TRACE, HAS_GROUP, HAS_DEDUPLICATION_ID]) {
    if ((flags & flag) !== 0) reader.text();
  }
  const copyOptions =
    (flags & HAS_COPY_OPTIONS) === 0 ? undefined : { ...readOptions(reader), ageMs: reader.u48() };
  const attributes = reader.varint();
  for (let i = 0; i < attributes && reader.ok; i++) {
    reader.text();
    reader.text();
    reader.blob();
  }
  const [body = ""] = (decodeUtf8(reader.raw(reader.remaining)) ?? "").split(PADDING, 1);
  return { body, bytes: entry.position - offset, offset, copyOptions };
}
