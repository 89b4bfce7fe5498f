/**
 * The wire format of a grant (the messages that one receive leased) and of their bodies:
 *
 *     u48 queue · u8 flags (1 replayed, 2 origins, 4 failures, 8 limited, 16 prioritized, 32 results, 64 last attempts,
 *                 128 envelopes)
 *     u48 first token · u16 messages of the whole grant
 *     u16 count (+ 32,768 batch caps, + 16,384 requires claims, + 8,192 crashes, + 4,096 parents, + 2,048 places,
 *                + 1,024 end awaited)
 *     u32 lease ms · u48 now
 *     per message: u48 sequence · u48 token · u48 deadline · u32 receive count · u48 first received
 *                  [u48 origin queue · u48 origin sequence · u48 source queue] · [text: last error]
 *                  [u8 keeps its result] · [u8 has its last attempt] · [u16 batch cap] · [u8 has crashed twice]
 *                  [u48 subscription, or 0 without an envelope · u48 sequence of the publish]
 *                  [u8 holds a place] · [u8 is a parent · its counts, if it is one]
 *     then the body records in order, each starting with its length; some may be batch records
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { clusterTime, duration, optional } from "@kqueuey/base";
import type { ChildCounts, EnvelopeOrigin, GrantedOutcome } from "@kqueuey/queue";
import { bodyRecordLength, messagesInRecord, queueId } from "@kqueuey/queue";
import type { Granted } from "../api/engine-request.ts";
import { CHILD_COUNTS } from "./jobs.ts";

const REPLAYED = 1;
const ORIGINS = 2;
const FAILURES = 4;
const LIMITED = 8;
const PRIORITIZED = 16;
const RESULTS = 32;
const LAST_ATTEMPTS = 64;
const ENVELOPES = 128;
/** This flag is part of the count, because the byte of flags is full. Only feature level 8 has batch caps. */
const BATCH_CAPS = 0x8000;
/** This flag is also part of the count, from feature level 9. */
const REQUIRES_CLAIMS = 0x4000;
/** This flag is also part of the count. */
const CRASHED_TWICE = 0x2000;
/** These three flags are also part of the count, from feature level 10. */
const PARENTS = 0x1000;
const PLACES = 0x0800;
const END_AWAITED = 0x0400;
const COUNT_FLAGS = BATCH_CAPS | REQUIRES_CLAIMS | CRASHED_TWICE | PARENTS | PLACES | END_AWAITED;
const MESSAGES_MAX = 1_000;
const OPTIONAL_COUNTS = optional(CHILD_COUNTS);

/** Encodes a grant and its body records. */
export function encodeGranted(writer: ByteWriter, { grant, records }: Granted): void {
  const { failures, keepsResult, isLastAttempt, batchCaps, crashedTwice, envelopes } = grant;
  const { hasPlace, children } = grant;
  const origins = grant.originQueues !== undefined;
  writer.u48(grant.queueId);
  writer.u8(flagsOf(grant));
  writer.u48(grant.grantFirst);
  writer.u16(grant.grantCount);
  writer.u16(
    grant.count |
      (batchCaps === undefined ? 0 : BATCH_CAPS) |
      (crashedTwice === undefined ? 0 : CRASHED_TWICE) |
      (children === undefined ? 0 : PARENTS) |
      (hasPlace === undefined ? 0 : PLACES) |
      (grant.isEndAwaited ? END_AWAITED : 0) |
      (grant.requiresClaims ? REQUIRES_CLAIMS : 0),
  );
  writer.u32(grant.leaseMs);
  writer.u48(grant.nowMs);
  for (let i = 0; i < grant.count; i++) {
    writer.u48(at(grant.sequences, i));
    writer.u48(at(grant.tokens, i));
    writer.u48(at(grant.deadlines, i));
    writer.u32(at(grant.receiveCounts, i));
    writer.u48(at(grant.firstReceived, i));
    if (origins) {
      writer.u48(at(grant.originQueues, i));
      writer.u48(at(grant.originSequences, i));
      writer.u48(at(grant.sourceQueues, i));
    }
    if (failures !== undefined) writer.text(failures[i] ?? "");
    if (keepsResult !== undefined) writer.u8(keepsResult[i] ?? 0);
    if (isLastAttempt !== undefined) writer.u8(isLastAttempt[i] ?? 0);
    if (batchCaps !== undefined) writer.u16(batchCaps[i] ?? 0);
    if (crashedTwice !== undefined) writer.u8(crashedTwice[i] ?? 0);
    if (envelopes !== undefined) writeEnvelope(writer, envelopes[i]);
    if (hasPlace !== undefined) writer.u8(hasPlace[i] ?? 0);
    if (children !== undefined) OPTIONAL_COUNTS.write(writer, children[i]);
  }
  // Grow the buffer once, because the records may total several megabytes.
  writer.reserve(records.reduce((bytes, { length }) => bytes + length, 0));
  for (const record of records) writer.raw(record);
}

function flagsOf(grant: GrantedOutcome): number {
  return (
    (grant.replayed ? REPLAYED : 0) |
    (grant.originQueues === undefined ? 0 : ORIGINS) |
    (grant.failures === undefined ? 0 : FAILURES) |
    (grant.pacing === "limited" ? LIMITED : 0) |
    (grant.pacing === "prioritized" ? PRIORITIZED : 0) |
    (grant.keepsResult === undefined ? 0 : RESULTS) |
    (grant.isLastAttempt === undefined ? 0 : LAST_ATTEMPTS) |
    (grant.envelopes === undefined ? 0 : ENVELOPES)
  );
}

function writeEnvelope(writer: ByteWriter, envelope: EnvelopeOrigin | undefined): void {
  writer.u48(envelope?.subscription ?? 0);
  writer.u48(envelope?.sequence ?? 0);
}

function at(column: Float64Array | Uint32Array | undefined, i: number): number {
  return column?.[i] ?? 0;
}

/** Decodes a grant. Returns undefined if the bytes are malformed. */
export function decodeGranted(reader: ByteReader): Granted | undefined {
  const id = reader.u48();
  const flags = reader.u8();
  const grantFirst = reader.u48();
  const grantCount = reader.u16();
  const countAndFlag = reader.u16();
  const count = countAndFlag & ~COUNT_FLAGS;
  const leaseMs = reader.u32();
  const nowMs = reader.u48();
  if (!reader.ok || id === 0 || count > MESSAGES_MAX) return undefined;
  const origins = (flags & ORIGINS) !== 0;
  const children: (ChildCounts | undefined)[] | undefined =
    (countAndFlag & PARENTS) === 0 ? undefined : [];
  const column = (): Float64Array => new Float64Array(count);
  const grant: GrantedOutcome = {
    kind: "granted",
    queueId: queueId(id),
    replayed: (flags & REPLAYED) !== 0,
    grantFirst,
    grantCount,
    count,
    leaseMs: duration(leaseMs),
    nowMs: clusterTime(nowMs),
    sequences: column(),
    entries: new Float64Array(0),
    offsets: new Uint32Array(0),
    tokens: column(),
    deadlines: column(),
    receiveCounts: new Uint32Array(count),
    firstReceived: column(),
    requiresClaims: (countAndFlag & REQUIRES_CLAIMS) !== 0 || undefined,
    originQueues: origins ? column() : undefined,
    originSequences: origins ? column() : undefined,
    sourceQueues: origins ? column() : undefined,
    ...((flags & PRIORITIZED) !== 0 && { pacing: "prioritized" }),
    ...((flags & LIMITED) !== 0 && { pacing: "limited" }),
    ...((flags & ENVELOPES) !== 0 && { envelopes: [] }),
    ...((flags & RESULTS) !== 0 && { keepsResult: new Uint8Array(count) }),
    ...((flags & LAST_ATTEMPTS) !== 0 && { isLastAttempt: new Uint8Array(count) }),
    ...((countAndFlag & BATCH_CAPS) !== 0 && { batchCaps: new Uint16Array(count) }),
    ...((countAndFlag & CRASHED_TWICE) !== 0 && { crashedTwice: new Uint8Array(count) }),
    ...((countAndFlag & PLACES) !== 0 && { hasPlace: new Uint8Array(count) }),
    ...((countAndFlag & END_AWAITED) !== 0 && { isEndAwaited: true }),
    ...(children !== undefined && { children }),
  };
  const failures: string[] | undefined = (flags & FAILURES) === 0 ? undefined : [];
  for (let i = 0; i < count; i++) {
    readMessage(reader, grant, i);
    failures?.push(reader.text());
    if (grant.keepsResult !== undefined) grant.keepsResult[i] = reader.u8();
    if (grant.isLastAttempt !== undefined) grant.isLastAttempt[i] = reader.u8();
    if (grant.batchCaps !== undefined) grant.batchCaps[i] = reader.u16();
    if (grant.crashedTwice !== undefined) grant.crashedTwice[i] = reader.u8();
    grant.envelopes?.push(readEnvelope(reader, at(grant.originQueues, i)));
    if (grant.hasPlace !== undefined) grant.hasPlace[i] = reader.u8();
    children?.push(OPTIONAL_COUNTS.read(reader));
  }
  const records = readRecords(reader, count);
  if (records === undefined) return undefined;
  const whole = failures === undefined ? grant : { ...grant, failures };
  return { kind: "granted", grant: whole, records, checked: false };
}

function readMessage(reader: ByteReader, grant: GrantedOutcome, i: number): void {
  grant.sequences[i] = reader.u48();
  grant.tokens[i] = reader.u48();
  grant.deadlines[i] = reader.u48();
  grant.receiveCounts[i] = reader.u32();
  grant.firstReceived[i] = reader.u48();
  if (grant.originQueues === undefined) return;
  grant.originQueues[i] = reader.u48();
  if (grant.originSequences !== undefined) grant.originSequences[i] = reader.u48();
  if (grant.sourceQueues !== undefined) grant.sourceQueues[i] = reader.u48();
}

function readEnvelope(reader: ByteReader, topic: number): EnvelopeOrigin | undefined {
  const [subscription, sequence] = [reader.u48(), reader.u48()];
  if (subscription === 0 && sequence === 0) return undefined;
  if (subscription === 0 || sequence === 0 || topic === 0) reader.fail();
  return { topic, sequence, subscription };
}

function readRecords(reader: ByteReader, count: number): Uint8Array[] | undefined {
  const records: Uint8Array[] = [];
  let left = count;
  while (left > 0) {
    const length = bodyRecordLength(reader.bytes, reader.position);
    if (length === undefined) return undefined;
    const record = reader.raw(length);
    records.push(record);
    left -= messagesInRecord(record);
  }
  return left === 0 && reader.ok && reader.remaining === 0 ? records : undefined;
}
