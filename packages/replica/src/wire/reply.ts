/**
 * The wire format of the leader's replies to the requests that other nodes forward to it. The replies on the hot path
 * have hand-written codecs. All replies share one range of tags.
 */
import type { ByteReader } from "@kqueuey/base";
import {
  ByteWriter,
  bool,
  custom,
  groupId,
  list,
  nodeId,
  oneOf,
  optional,
  struct,
  text,
  u8,
  u16,
  u48,
  union,
  zeroAs,
} from "@kqueuey/base";
import { isErrorCode } from "@kqueuey/contract";
import type { CatalogueEntry, CatalogueState } from "@kqueuey/queue";
import { decodePartitions, encodePartitions, PARTITIONED, queueId, sequence } from "@kqueuey/queue";
import {
  type EngineReply,
  FAILURE_REASONS,
  type Failure,
  type FoundResult,
  failure,
  type SentMessage,
} from "../api/engine-request.ts";
import { decodeGranted, encodeGranted } from "./grant.ts";
import { INSPECT_RESULT } from "./inspect.ts";
import { JOB_COUNTS, JOB_RESULT, SCHEDULE } from "./jobs.ts";
import { MOVE_TASKS } from "./move-tasks.ts";
import { decodeOutcome, encodeOutcome } from "./outcome.ts";
import { IN_TRANSIT, QUEUE_VIEW } from "./queue-view.ts";

/** The flags of a message in a `sentEach` reply. */
const IS_DUPLICATE = 1;
const HAS_ORIGINAL = 2;
const HAS_REPLACED = 4;

const OUTCOME = 1;
const GRANTED = 2;
// The tags 3 and 9 belonged to replies of earlier releases, and must not be reused.
/** A code and a message. A reason may follow. */
const FAILED = 6;
const SENT_EACH = 19;
/** A grant that follows the u16 group of its partition. */
const GRANTED_BY = 20;
const CATALOGUE_STATES: readonly CatalogueState[] = ["reserved", "active", "deleting"];

type RegularReply =
  | Exclude<
      EngineReply,
      { kind: "outcome" | "granted" | "described" | "sentEach" | "applied" } | Failure
    >
  | Omit<Extract<EngineReply, { kind: "applied" }>, "isCurrent">
  | Omit<Extract<EngineReply, { kind: "described" }>, "depths">;

const REGULAR_REPLY = union<RegularReply>({
  found: [4, { entry: optional(custom(encodeEntry, decodeEntry)) }],
  listed: [5, { names: list(u16, text) }],
  "not-leader": [7, { leader: zeroAs(0, u16, nodeId) }],
  tasks: [8, { tasks: optional(MOVE_TASKS) }],
  known: [16, { isKnown: bool }],
  watched: [17, { receivable: u48 }],
  drained: [18, { stage: oneOf(["sealed", "quiet", "finished", "accepting"]) }],
  schedules: [21, { hasMore: bool, schedules: optional(list(u16, SCHEDULE)) }],
  result: [22, { result: optional(JOB_RESULT) }],
  results: [
    24,
    { found: list(u8, struct<FoundResult>({ index: u8, result: optional(JOB_RESULT) })) },
  ],
  applied: [30, { index: u48 }],
  inspected: [31, { result: INSPECT_RESULT }],
  described: [
    23,
    {
      view: optional(QUEUE_VIEW),
      jobCounts: JOB_COUNTS,
      inTransit: optional(IN_TRANSIT),
    },
  ],
});

/** The reusable writer for the outcomes of commands, which are frequent and small. */
const outcomeWriter = new ByteWriter();

/** Encodes a reply. */
export function encodeReply(reply: EngineReply): Uint8Array {
  if (reply.kind === "outcome") {
    outcomeWriter.truncate(0);
    writeReply(outcomeWriter, reply);
    return outcomeWriter.take();
  }
  const writer = new ByteWriter(reply.kind === "granted" ? estimateBytes(reply) : undefined);
  writeReply(writer, reply);
  return reply.kind === "granted" ? writer.view() : writer.take();
}

/** Returns enough room for an ordinary grant and its bodies, so that the writer copies the bodies only once. */
function estimateBytes({ grant, records }: Extract<EngineReply, { kind: "granted" }>): number {
  const fieldBytes = 256 + 40 * grant.count;
  return records.reduce((sum, { length }) => sum + length, fieldBytes);
}

/** Appends the encoding of `encodeReply` to `writer`. */
export function writeReply(writer: ByteWriter, reply: EngineReply): void {
  if (reply.kind === "outcome") {
    writer.u8(OUTCOME);
    encodeOutcome(writer, reply.outcome);
  } else if (reply.kind === "granted") {
    writer.u8(reply.group === undefined ? GRANTED : GRANTED_BY);
    if (reply.group !== undefined) writer.u16(reply.group);
    encodeGranted(writer, reply);
  } else if (reply.kind === "sentEach") {
    writer.u8(SENT_EACH);
    encodeSentEach(writer, reply.messages);
  } else if (reply.kind === "failed") {
    writer.u8(FAILED);
    writer.text(reply.code);
    writer.text(reply.message);
    if (reply.reason !== undefined) writer.text(reply.reason);
  } else REGULAR_REPLY.write(writer, reply);
}

/** Decodes a reply, which shares memory with `reader`. Returns undefined if the bytes are malformed. */
export function decodeReply(reader: ByteReader): EngineReply | undefined {
  const reply = readReply(reader);
  return reader.ok && reader.remaining === 0 ? reply : undefined;
}

function readReply(reader: ByteReader): EngineReply | undefined {
  switch (reader.peek()) {
    case OUTCOME: {
      reader.skip(1);
      const outcome = decodeOutcome(reader);
      return outcome === undefined ? undefined : { kind: "outcome", outcome };
    }
    case GRANTED:
      reader.skip(1);
      return decodeGranted(reader);
    case GRANTED_BY: {
      reader.skip(1);
      const group = groupId(reader.u16());
      const granted = decodeGranted(reader);
      return granted && { group, ...granted };
    }
    case SENT_EACH:
      reader.skip(1);
      return decodeSentEach(reader);
    case FAILED:
      reader.skip(1);
      return decodeFailure(reader);
    default:
      return REGULAR_REPLY.read(reader);
  }
}

/** Ignores an unknown reason, so that a later release can add one without a new feature name. */
function decodeFailure(reader: ByteReader): Failure | undefined {
  const [code, message] = [reader.text(), reader.text()];
  const stated = reader.remaining > 0 ? reader.text() : undefined;
  if (!isErrorCode(code) || stated === "") return undefined;
  const reason = FAILURE_REASONS.find((each) => each === stated);
  return failure(code, message, reason);
}

function encodeSentEach(writer: ByteWriter, messages: readonly SentMessage[]): void {
  writer.u16(messages.length);
  for (const message of messages) {
    writer.u48(message.queueId);
    writer.u48(message.sequence);
    const { isDuplicate, original } = message;
    writer.u8(
      (isDuplicate ? IS_DUPLICATE : 0) |
        (original === undefined ? 0 : HAS_ORIGINAL) |
        (message.hasReplaced ? HAS_REPLACED : 0),
    );
    if (original === undefined) continue;
    writer.u48(original.queueId);
    writer.u48(original.sequence);
  }
}

function decodeSentEach(reader: ByteReader): EngineReply | undefined {
  const messages: SentMessage[] = [];
  for (let left = reader.u16(); left > 0; left--) {
    const [id, number, flags] = [reader.u48(), reader.u48(), reader.u8()];
    if (id === 0 || number === 0) return undefined;
    const isDuplicate = (flags & IS_DUPLICATE) !== 0;
    const message = { queueId: queueId(id), sequence: sequence(number), isDuplicate };
    if ((flags & HAS_ORIGINAL) === 0) {
      messages.push((flags & HAS_REPLACED) === 0 ? message : { hasReplaced: true, ...message });
      continue;
    }
    const [origin, first] = [reader.u48(), reader.u48()];
    if (origin === 0 || first === 0) return undefined;
    messages.push({
      original: { queueId: queueId(origin), sequence: sequence(first) },
      ...message,
    });
  }
  return { kind: "sentEach", messages };
}

/** Omits the creation parameters, because only the leader resumes an unfinished creation. */
function encodeEntry(writer: ByteWriter, entry: CatalogueEntry): void {
  writer.text(entry.name);
  writer.u48(entry.queueId);
  writer.u16(entry.group);
  writer.u32(entry.placement);
  writer.u8(CATALOGUE_STATES.indexOf(entry.state));
  if (entry.group === PARTITIONED) encodePartitions(writer, entry.partitions ?? []);
}

function decodeEntry(reader: ByteReader): CatalogueEntry | undefined {
  const name = reader.text();
  const id = reader.u48();
  const group = groupId(reader.u16());
  const placement = reader.u32();
  const state = CATALOGUE_STATES[reader.u8()];
  if (!reader.ok || id === 0 || state === undefined) return undefined;
  const entry = { name, queueId: queueId(id), group, placement, state, creation: undefined };
  return group === PARTITIONED ? { partitions: decodePartitions(reader), ...entry } : entry;
}
