/**
 * The wire format of Raft messages, version 1. A layout that changes gets a new tag, so that both can be read during an
 * upgrade.
 *
 *     u8 tag · u16 from · u16 to · varint term · body
 *
 *      1 pre-vote request    position · identity
 *      2 pre-vote response   u8 granted · identity
 *      3 vote request        position · u8 transfer · identity
 *      4 vote response       u8 granted · identity
 *      5 append              position · varint commit · varint count · count entries
 *      6 append accepted     varint match · identity
 *      7 append rejected     varint rejected · position · identity
 *      8 heartbeat           varint commit · varint round
 *      9 heartbeat response  varint round · identity
 *     10 timeout now         (empty)
 *     11 readmit             varint incarnation · varint boot
 *
 *     position   varint index · varint term
 *     identity   varint incarnation · varint boot · varint boot last index
 *     entry      u8 kind · varint term · varint length · data       (indexes follow from the append's)
 *
 * The decoder accepts any bytes, never throws, and returns undefined if they are malformed.
 */
import {
  ByteReader,
  ByteWriter,
  type Incarnation,
  incarnation,
  type LogIndex,
  logIndex,
  type NodeId,
  nodeId,
  type Term,
  term,
  unreachable,
} from "@kqueuey/base";
import {
  type AppendRequest,
  ENTRY_KIND_CODES,
  type Entry,
  entryKindOf,
  type Identity,
  type RaftMessage,
  type RaftMessageKind,
} from "@kqueuey/raft";

const TAGS: Readonly<Record<RaftMessageKind, number>> = {
  "pre-vote-request": 1,
  "pre-vote-response": 2,
  "vote-request": 3,
  "vote-response": 4,
  "append-request": 5,
  "append-accepted": 6,
  "append-rejected": 7,
  heartbeat: 8,
  "heartbeat-response": 9,
  "timeout-now": 10,
  readmit: 11,
};

const HEAD_BYTES = 80;
const ENTRY_HEAD_BYTES = 17;
/** Entry data of at least this size is sent without copying. An extra chunk costs about as much as copying this. */
const SHARED_DATA_BYTES = 4_096;
const INCARNATION_MAX = 0xffff_ffff;
/** Far above any real index. The limit keeps arithmetic on indexes from peers exact. */
const INDEX_MAX = 2 ** 52;
/** Encodes everything but batches of entries. The copies fit V8's heap, where allocation is cheap. */
const reusedWriter = new ByteWriter();

/** Encodes a message as consecutive chunks. The data of a large or single entry is shared rather than copied. */
export function encodeRaftMessage(message: RaftMessage): Uint8Array[] {
  if (message.kind !== "append-request") {
    reusedWriter.truncate(0);
    writeHead(reusedWriter, message);
    writeBody(reusedWriter, message);
    return [reusedWriter.take()];
  }
  const only = message.entries.length === 1 ? message.entries[0] : undefined;
  if (only !== undefined && only.data.length > 0) {
    // The heads are small enough for V8's heap, so the usual append needs no buffer of its own.
    reusedWriter.truncate(0);
    writeAppendHead(reusedWriter, message);
    writeEntryHead(reusedWriter, only);
    return [reusedWriter.take(), only.data];
  }
  const chunks: Uint8Array[] = [];
  // Size the buffer for all copied bytes, so that it is allocated only once.
  const writer = new ByteWriter(HEAD_BYTES + copiedBytes(message));
  writeAppend(writer, message, chunks);
  return chunks;
}

function writeHead(writer: ByteWriter, message: RaftMessage): void {
  writer.u8(TAGS[message.kind]);
  writer.u16(message.from);
  writer.u16(message.to);
  writer.varint(message.term);
}

/**
 * Decodes a message, or returns undefined if the bytes are malformed. The entries share memory with `bytes`, so that
 * buffer must not be reused while they are needed.
 */
export function decodeRaftMessage(bytes: Uint8Array): RaftMessage | undefined {
  const reader = new ByteReader(bytes);
  const tag = reader.u8();
  const from = readNode(reader);
  const to = readNode(reader);
  const head: Head = { from, to, term: readTerm(reader) };
  const message = readBody(reader, tag, head);
  return reader.ok && reader.remaining === 0 ? message : undefined;
}

/** Returns the message's tag if it is from a newer version. */
export function newerRaftTag(bytes: Uint8Array): number | undefined {
  const tag = new ByteReader(bytes).u8();
  return tag > TAGS.readmit ? tag : undefined;
}

interface Head {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
}

function copiedBytes(message: AppendRequest): number {
  let bytes = 0;
  for (const { data } of message.entries) {
    bytes += ENTRY_HEAD_BYTES + (data.length < SHARED_DATA_BYTES ? data.length : 0);
  }
  return bytes;
}

function writeBody(writer: ByteWriter, message: Exclude<RaftMessage, AppendRequest>): void {
  switch (message.kind) {
    case "pre-vote-request":
      writePosition(writer, message.lastIndex, message.lastTerm);
      writeIdentity(writer, message.identity);
      return;
    case "vote-request":
      writePosition(writer, message.lastIndex, message.lastTerm);
      writer.u8(message.transfer ? 1 : 0);
      writeIdentity(writer, message.identity);
      return;
    case "pre-vote-response":
    case "vote-response":
      writer.u8(message.granted ? 1 : 0);
      writeIdentity(writer, message.identity);
      return;
    case "append-accepted":
      writer.varint(message.match);
      writeIdentity(writer, message.identity);
      return;
    case "append-rejected":
      writer.varint(message.rejected);
      writePosition(writer, message.hintIndex, message.hintTerm);
      writeIdentity(writer, message.identity);
      return;
    case "heartbeat":
      writer.varint(message.commit);
      writer.varint(message.round);
      return;
    case "heartbeat-response":
      writer.varint(message.round);
      writeIdentity(writer, message.identity);
      return;
    case "timeout-now":
      return;
    case "readmit":
      writer.varint(message.incarnation);
      writer.varint(message.boot);
      return;
  }
  unreachable(message);
}

function writePosition(writer: ByteWriter, index: LogIndex, at: Term): void {
  writer.varint(index);
  writer.varint(at);
}

function writeIdentity(writer: ByteWriter, identity: Identity): void {
  writer.varint(identity.incarnation);
  writer.varint(identity.boot);
  writer.varint(identity.bootLastIndex);
}

function writeAppendHead(writer: ByteWriter, message: AppendRequest): void {
  writeHead(writer, message);
  writePosition(writer, message.prevIndex, message.prevTerm);
  writer.varint(message.commit);
  writer.varint(message.entries.length);
}

function writeEntryHead(writer: ByteWriter, entry: Entry): void {
  writer.u8(ENTRY_KIND_CODES[entry.kind]);
  writer.varint(entry.term);
  writer.varint(entry.data.length);
}

function writeAppend(writer: ByteWriter, message: AppendRequest, chunks: Uint8Array[]): void {
  let cut = 0;
  writeAppendHead(writer, message);
  for (const entry of message.entries) {
    writeEntryHead(writer, entry);
    if (entry.data.length < SHARED_DATA_BYTES) {
      writer.raw(entry.data);
      continue;
    }
    chunks.push(writer.view(cut), entry.data);
    cut = writer.length;
  }
  if (writer.length > cut) chunks.push(writer.view(cut));
}

function readBody(reader: ByteReader, tag: number, head: Head): RaftMessage | undefined {
  switch (tag) {
    case TAGS["pre-vote-request"]:
      return {
        kind: "pre-vote-request",
        ...head,
        lastIndex: readIndex(reader),
        lastTerm: readTerm(reader),
        identity: readIdentity(reader),
      };
    case TAGS["vote-request"]:
      return {
        kind: "vote-request",
        ...head,
        lastIndex: readIndex(reader),
        lastTerm: readTerm(reader),
        transfer: readFlag(reader),
        identity: readIdentity(reader),
      };
    case TAGS["pre-vote-response"]:
      return { kind: "pre-vote-response", ...head, ...readVote(reader) };
    case TAGS["vote-response"]:
      return { kind: "vote-response", ...head, ...readVote(reader) };
    case TAGS["append-request"]:
      return readAppend(reader, head);
    default:
      return readOtherBody(reader, tag, head);
  }
}

/**
 * Decodes the remaining kinds. The most frequent kind, `append-accepted`, copies the header field by field because
 * object spreads are slow in Node 20.
 */
function readOtherBody(reader: ByteReader, tag: number, head: Head): RaftMessage | undefined {
  switch (tag) {
    case TAGS["append-accepted"]:
      return {
        kind: "append-accepted",
        from: head.from,
        to: head.to,
        term: head.term,
        match: readIndex(reader),
        identity: readIdentity(reader),
      };
    case TAGS["append-rejected"]:
      return {
        kind: "append-rejected",
        ...head,
        rejected: readIndex(reader),
        hintIndex: readIndex(reader),
        hintTerm: readTerm(reader),
        identity: readIdentity(reader),
      };
    case TAGS.heartbeat:
      return { kind: "heartbeat", ...head, commit: readIndex(reader), round: reader.varint() };
    case TAGS["heartbeat-response"]:
      return {
        kind: "heartbeat-response",
        ...head,
        round: reader.varint(),
        identity: readIdentity(reader),
      };
    case TAGS["timeout-now"]:
      return { kind: "timeout-now", ...head };
    case TAGS.readmit:
      return {
        kind: "readmit",
        ...head,
        incarnation: readIncarnation(reader),
        boot: reader.varint(),
      };
    default:
      return undefined;
  }
}

function readAppend(reader: ByteReader, head: Head): AppendRequest | undefined {
  const prevIndex = readIndex(reader);
  const prevTerm = readTerm(reader);
  const commit = readIndex(reader);
  const count = reader.varint();
  const entries: Entry[] = [];
  for (let i = 1; i <= count; i++) {
    const kind = entryKindOf(reader.u8());
    const entryTerm = readTerm(reader);
    const data = reader.blob();
    // A corrupt count is harmless, because the loop ends at the first failed read.
    if (kind === undefined || !reader.ok) return undefined;
    entries.push({ term: entryTerm, index: logIndex(prevIndex + i), kind, data });
  }
  const { from, to } = head;
  return {
    kind: "append-request",
    from,
    to,
    term: head.term,
    prevIndex,
    prevTerm,
    entries,
    commit,
  };
}

function readVote(reader: ByteReader): { granted: boolean; identity: Identity } {
  return { granted: readFlag(reader), identity: readIdentity(reader) };
}

function readIdentity(reader: ByteReader): Identity {
  return {
    incarnation: readIncarnation(reader),
    boot: reader.varint(),
    bootLastIndex: readIndex(reader),
  };
}

function readNode(reader: ByteReader): NodeId {
  const value = reader.u16();
  if (value === 0) reader.fail();
  return nodeId(Math.max(value, 1));
}

function readTerm(reader: ByteReader): Term {
  return term(reader.varint());
}

function readIndex(reader: ByteReader): LogIndex {
  const value = reader.varint();
  if (value > INDEX_MAX) reader.fail();
  return logIndex(value);
}

function readIncarnation(reader: ByteReader): Incarnation {
  const value = reader.varint();
  if (value > INCARNATION_MAX) reader.fail();
  return incarnation(Math.min(value, INCARNATION_MAX));
}

function readFlag(reader: ByteReader): boolean {
  const value = reader.u8();
  if (value > 1) reader.fail();
  return value === 1;
}
