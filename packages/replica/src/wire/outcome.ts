/**
 * The wire format of the outcomes that the state machine returns for commands. The outcome of a successful receive has
 * its own format, in grant.ts.
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { bool, groupId, list, logIndex, u16 } from "@kqueuey/base";
import type {
  CatalogueState,
  GrantedOutcome,
  JobOutcome,
  KeyedOutcome,
  Outcome,
  RejectionReason,
  SentOutcome,
  StoredMessage,
} from "@kqueuey/queue";
import {
  CLAIM_RESULT,
  decodeOriginals,
  decodeReplacements,
  encodeOriginals,
  JOB_RESULTS,
  queueId,
  SCAN_PROGRESS,
  sequence,
  TASK_ID_BYTES,
} from "@kqueuey/queue";

type Plain = Exclude<Outcome, GrantedOutcome>;

const REJECTED = 1;
const SENT = 2;
const SETTLED = 3;
const DONE = 4;
const RESERVED = 5;
// Tag 6 is reserved.
const DELIVERED = 7;
const MOVE = 8;
const HELD = 16;
const JOB = 17;
/** A group reports the originals of duplicates, with this outcome or with `HAS_ORIGINALS`. */
const DELIVERED_DUPLICATES = 18;
const KEYED = 19;
const SCANNED = 20;
const CLAIMED = 21;
const CLOSED = 22;
const CLOSED_FLAGS = list(u16, bool);
/** A flag of a `sent` outcome: the sequence number of each message follows. */
const HAS_SEQUENCES = 2;
/**
 * A flag of a `sent` outcome: `newFrom` takes the place of the first sequence number. It implies `HAS_SEQUENCES`.
 */
const HAS_NEW_FROM = 4;
/** A flag of a `sent` outcome: the originals of duplicates follow, before the sequence numbers. */
const HAS_ORIGINALS = 8;
/** A flag of a `sent` outcome: the bitmap of slot replacements follows first. */
const HAS_REPLACEMENTS = 16;
/** A flag of a `sent` outcome: the occupants of unique slots follow the originals. */
const HAS_OCCUPANTS = 32;
const REASONS: readonly RejectionReason[] = [
  "queue-not-found",
  "session-expired",
  "request-id-reused",
  "limit-reached",
  "queue-deleted",
  "wrong-group",
  "wrong-state",
  "malformed",
  "task-running",
  "task-not-found",
  "in-flight-limit",
  "wrong-kind",
  "not-as-expected",
  "purged-recently",
  "moved",
  "queue-full",
  "superseded",
  "slot-conflict",
];
const STATES: readonly CatalogueState[] = ["reserved", "active", "deleting"];

/** Encodes the outcome of a command. */
export function encodeOutcome(writer: ByteWriter, outcome: Plain): void {
  switch (outcome.kind) {
    case "rejected":
      writer.u8(REJECTED);
      writer.u8(REASONS.indexOf(outcome.reason));
      return;
    case "sent":
      writer.u8(SENT);
      encodeSent(writer, outcome);
      return;
    case "keyed":
      writer.u8(KEYED);
      encodeKeyed(writer, outcome);
      return;
    case "settled":
      writer.u8(SETTLED);
      writer.u48(outcome.queueId);
      writer.blob(outcome.results);
      writer.u8(outcome.replayed ? 1 : 0);
      return;
    case "done":
      writer.u8(DONE);
      writer.u8(outcome.changed ? 1 : 0);
      writer.u8(outcome.replayed ? 1 : 0);
      return;
    case "reserved":
      writer.u8(RESERVED);
      writer.u48(outcome.queueId);
      writer.u16(outcome.group);
      writer.u32(outcome.placement);
      writer.u8(STATES.indexOf(outcome.state));
      writer.u8(outcome.created ? 1 : 0);
      writer.u8(outcome.replayed ? 1 : 0);
      return;
    case "frozen":
      writer.u8(HELD);
      writer.u48(outcome.index);
      return;
    case "delivered":
      writer.u8(outcome.originals === undefined ? DELIVERED : DELIVERED_DUPLICATES);
      writer.blob(outcome.results);
      if (outcome.originals !== undefined) encodeOriginals(writer, outcome.originals);
      return;
    case "job":
      writer.u8(JOB);
      encodeJob(writer, outcome);
      return;
    case "scanned":
      writer.u8(SCANNED);
      SCAN_PROGRESS.write(writer, outcome);
      writer.u8(outcome.replayed ? 1 : 0);
      return;
    case "claimed":
      writer.u8(CLAIMED);
      CLAIM_RESULT.write(writer, outcome.result);
      return;
    case "closed":
      writer.u8(CLOSED);
      CLOSED_FLAGS.write(writer, outcome.isClosed);
      return;
    case "move":
      writer.u8(MOVE);
      writer.raw(outcome.taskId);
      writer.u48(outcome.moved);
      writer.u8(outcome.replayed ? 1 : 0);
      return;
  }
}

function encodeSent(writer: ByteWriter, outcome: SentOutcome): void {
  const { firstSequence, count, sequences, newFrom, originals, replacements, occupants } = outcome;
  const hasSequences = sequences !== undefined || newFrom !== undefined;
  writer.u48(outcome.queueId);
  writer.u48(newFrom ?? firstSequence);
  writer.u16(count);
  writer.u8(
    (outcome.replayed ? 1 : 0) |
      (hasSequences ? HAS_SEQUENCES : 0) |
      (newFrom === undefined ? 0 : HAS_NEW_FROM) |
      (originals === undefined ? 0 : HAS_ORIGINALS) |
      (occupants === undefined ? 0 : HAS_OCCUPANTS) |
      (replacements === undefined ? 0 : HAS_REPLACEMENTS),
  );
  if (replacements !== undefined) writer.raw(replacements);
  if (originals !== undefined) encodeOriginals(writer, originals);
  if (occupants !== undefined) encodeOriginals(writer, occupants);
  if (!hasSequences) return;
  for (let at = 0; at < count; at++) writer.u48(sequences?.[at] ?? firstSequence + at);
}

function encodeKeyed(
  writer: ByteWriter,
  { newFrom, replayed, rejection, parts }: KeyedOutcome,
): void {
  writer.u48(newFrom);
  writer.u8(replayed ? 1 : 0);
  writer.u8(rejection === undefined ? 0 : REASONS.indexOf(rejection) + 1);
  writer.u16(parts.length);
  for (const part of parts) encodeSent(writer, part);
}

function encodeJob(writer: ByteWriter, { result, replayed, messages }: JobOutcome): void {
  writer.u8(JOB_RESULTS.indexOf(result));
  writer.u8(replayed ? 1 : 0);
  writer.u8(messages.length);
  for (const message of messages) {
    writer.u48(message.queueId);
    writer.u48(message.sequence);
  }
}

/** Decodes an outcome. Returns undefined if the bytes are malformed. */
export function decodeOutcome(reader: ByteReader): Plain | undefined {
  switch (reader.u8()) {
    case REJECTED: {
      const reason = REASONS[reader.u8()];
      return reason === undefined ? undefined : { kind: "rejected", reason };
    }
    case SENT:
      return decodeSent(reader);
    case KEYED:
      return decodeKeyed(reader);
    case SETTLED: {
      const id = reader.u48();
      const results = reader.blob();
      if (!reader.ok || id === 0) return undefined;
      return { kind: "settled", queueId: queueId(id), results, replayed: reader.u8() === 1 };
    }
    case DONE:
      return { kind: "done", changed: reader.u8() === 1, replayed: reader.u8() === 1 };
    case RESERVED:
      return decodeReserved(reader);
    case HELD:
      return { kind: "frozen", index: logIndex(reader.u48()) };
    case DELIVERED:
      return { kind: "delivered", results: reader.blob() };
    case DELIVERED_DUPLICATES:
      return { kind: "delivered", results: reader.blob(), originals: decodeOriginals(reader) };
    case JOB:
      return decodeJob(reader);
    case SCANNED: {
      const progress = SCAN_PROGRESS.read(reader);
      return progress && { kind: "scanned", ...progress, replayed: reader.u8() === 1 };
    }
    case CLAIMED: {
      const result = CLAIM_RESULT.read(reader);
      return result && { kind: "claimed", result };
    }
    case CLOSED: {
      const isClosed = CLOSED_FLAGS.read(reader);
      return isClosed && { kind: "closed", isClosed };
    }
    case MOVE: {
      const taskId = reader.raw(TASK_ID_BYTES).slice();
      const moved = reader.u48();
      return { kind: "move", taskId, moved, replayed: reader.u8() === 1 };
    }
    default:
      return undefined;
  }
}

function decodeKeyed(reader: ByteReader): KeyedOutcome | undefined {
  const [newFrom, replayed, reason] = [reader.u48(), reader.u8() === 1, reader.u8()];
  if (newFrom === 0 || reason > REASONS.length) return undefined;
  const parts: SentOutcome[] = [];
  for (let left = reader.u16(); left > 0; left--) {
    const part = decodeSent(reader);
    if (part === undefined) return undefined;
    parts.push(part);
  }
  const rejection = reason === 0 ? undefined : REASONS[reason - 1];
  return { kind: "keyed", newFrom: sequence(newFrom), replayed, parts, rejection };
}

function decodeJob(reader: ByteReader): JobOutcome | undefined {
  const result = JOB_RESULTS[reader.u8()];
  const replayed = reader.u8() === 1;
  const messages: StoredMessage[] = [];
  for (let left = reader.u8(); left > 0; left--) {
    const [id, number] = [reader.u48(), reader.u48()];
    if (id === 0 || number === 0) return undefined;
    messages.push({ queueId: queueId(id), sequence: sequence(number) });
  }
  return result && { kind: "job", result, messages, replayed };
}

function decodeSent(reader: ByteReader): SentOutcome | undefined {
  const [id, first, count] = [reader.u48(), reader.u48(), reader.u16()];
  if (!reader.ok || id === 0 || first === 0) return undefined;
  const flags = reader.u8();
  const replacements =
    (flags & HAS_REPLACEMENTS) === 0 ? undefined : decodeReplacements(reader, count);
  const originals = (flags & HAS_ORIGINALS) === 0 ? undefined : decodeOriginals(reader);
  const occupants = (flags & HAS_OCCUPANTS) === 0 ? undefined : decodeOriginals(reader);
  const sequences = (flags & HAS_SEQUENCES) === 0 ? undefined : readSequences(reader, count);
  if (!reader.ok) return undefined;
  const replayed = (flags & 1) === 1;
  const sent = {
    kind: "sent",
    queueId: queueId(id),
    firstSequence: sequence(first),
    count,
    replayed,
    ...(originals && { originals }),
    ...(occupants && { occupants }),
    ...(replacements && { replacements }),
  } as const;
  if (sequences === undefined) return sent;
  if ((flags & HAS_NEW_FROM) === 0) return { sequences, ...sent };
  const [own = 0] = sequences;
  if (own === 0) return undefined;
  return { ...sent, sequences, firstSequence: sequence(own), newFrom: sequence(first) };
}

function readSequences(reader: ByteReader, count: number): Float64Array {
  return Float64Array.from({ length: count }, () => reader.u48());
}

function decodeReserved(reader: ByteReader): Plain | undefined {
  const id = reader.u48();
  const group = groupId(reader.u16());
  const placement = reader.u32();
  const state = STATES[reader.u8()];
  const created = reader.u8() === 1;
  const replayed = reader.u8() === 1;
  if (!reader.ok || id === 0 || state === undefined) return undefined;
  return { kind: "reserved", queueId: queueId(id), group, placement, state, created, replayed };
}
