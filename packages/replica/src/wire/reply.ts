/** The wire format of the leader's replies to the requests that other nodes forward to it. */
import type { ByteReader } from "@kqueuey/base";
import { ByteWriter, groupId, nodeId } from "@kqueuey/base";
import { isErrorCode } from "@kqueuey/contract";
import type { CatalogueEntry, CatalogueState } from "@kqueuey/queue";
import { decodePartitions, encodePartitions, PARTITIONED, queueId, sequence } from "@kqueuey/queue";
import type { EngineReply, SentMessage } from "../api/engine-request.ts";
import { decodeGranted, encodeGranted } from "./grant.ts";
import { decodeInspectResult, encodeInspectResult } from "./inspect.ts";
import { decodeResult, decodeSchedules, encodeResult, encodeSchedules } from "./jobs.ts";
import { decodeTasks, encodeTasks } from "./move-tasks.ts";
import { decodeOutcome, encodeOutcome } from "./outcome.ts";
import { decodeView, encodeView } from "./queue-view.ts";

const OUTCOME = 1;
const GRANTED = 2;
const DESCRIBED = 3;
const FOUND = 4;
const LISTED = 5;
const FAILED = 6;
const NOT_LEADER = 7;
const TASKS = 8;
const INSPECTED = 9;
const KNOWN = 16;
/** The kinds from here on answer requests that need the feature `level-4`. */
const WATCHED = 17;
const DRAINED = 18;
const SENT_EACH = 19;
/** A grant that follows the u16 group of its partition. */
const GRANTED_BY = 20;
/** The kinds from here on answer requests that need the feature `level-5`. */
const SCHEDULES = 21;
const RESULT = 22;
const DRAIN_STAGES = ["sealed", "quiet", "finished"] as const;
const CATALOGUE_STATES: readonly CatalogueState[] = ["reserved", "active", "deleting"];

/** Encodes a reply. */
export function encodeReply(reply: EngineReply): Uint8Array {
  const writer = new ByteWriter();
  writeReply(writer, reply);
  return writer.take();
}

/** Appends the encoding of `encodeReply` to `writer`. */
export function writeReply(writer: ByteWriter, reply: EngineReply): void {
  switch (reply.kind) {
    case "outcome":
      writer.u8(OUTCOME);
      encodeOutcome(writer, reply.outcome);
      break;
    case "granted":
      writer.u8(reply.group === undefined ? GRANTED : GRANTED_BY);
      if (reply.group !== undefined) writer.u16(reply.group);
      encodeGranted(writer, reply);
      break;
    case "described":
      writer.u8(DESCRIBED);
      writer.u8(reply.view === undefined ? 0 : 1);
      if (reply.view !== undefined) encodeView(writer, reply.view, reply.jobCounts);
      break;
    case "tasks":
      writer.u8(TASKS);
      writer.u8(reply.tasks === undefined ? 0 : 1);
      if (reply.tasks !== undefined) encodeTasks(writer, reply.tasks);
      break;
    case "found":
      writer.u8(FOUND);
      writer.u8(reply.entry === undefined ? 0 : 1);
      if (reply.entry !== undefined) encodeEntry(writer, reply.entry);
      break;
    case "listed":
      writer.u8(LISTED);
      writer.u16(reply.names.length);
      for (const name of reply.names) writer.text(name);
      break;
    case "inspected":
      writer.u8(INSPECTED);
      encodeInspectResult(writer, reply.result);
      break;
    case "known":
      writer.u8(KNOWN);
      writer.u8(reply.isKnown ? 1 : 0);
      break;
    case "watched":
    case "drained":
    case "sentEach":
      encodePartitionReply(writer, reply);
      break;
    case "schedules":
    case "result":
      encodeJobReply(writer, reply);
      break;
    case "failed":
      writer.u8(FAILED);
      writer.text(reply.code);
      writer.text(reply.message);
      break;
    case "not-leader":
      writer.u8(NOT_LEADER);
      writer.u16(reply.leader);
      break;
  }
}

function encodePartitionReply(
  writer: ByteWriter,
  reply: Extract<EngineReply, { kind: "watched" | "drained" | "sentEach" }>,
): void {
  switch (reply.kind) {
    case "watched":
      writer.u8(WATCHED);
      writer.u48(reply.receivable);
      return;
    case "drained":
      writer.u8(DRAINED);
      writer.u8(DRAIN_STAGES.indexOf(reply.stage));
      return;
    case "sentEach":
      writer.u8(SENT_EACH);
      writer.u16(reply.messages.length);
      for (const message of reply.messages) {
        writer.u48(message.queueId);
        writer.u48(message.sequence);
        writer.u8(message.isDuplicate ? 1 : 0);
      }
      return;
  }
}

function encodeJobReply(
  writer: ByteWriter,
  reply: Extract<EngineReply, { kind: "schedules" | "result" }>,
): void {
  if (reply.kind === "result") {
    writer.u8(RESULT);
    writer.u8(reply.result === undefined ? 0 : 1);
    if (reply.result !== undefined) encodeResult(writer, reply.result);
    return;
  }
  writer.u8(SCHEDULES);
  writer.u8(reply.hasMore ? 1 : 0);
  writer.u8(reply.schedules === undefined ? 0 : 1);
  if (reply.schedules !== undefined) encodeSchedules(writer, reply.schedules);
}

/** Decodes a reply, which shares memory with `reader`. Returns undefined if the bytes are malformed. */
export function decodeReply(reader: ByteReader): EngineReply | undefined {
  const kind = reader.u8();
  if (kind === GRANTED) return decodeGranted(reader);
  if (kind === GRANTED_BY) {
    const group = groupId(reader.u16());
    const granted = decodeGranted(reader);
    return granted && { group, ...granted };
  }
  const decodeLater = kind >= SCHEDULES ? decodeJobReply : decodePartitionReply;
  const reply = kind >= WATCHED ? decodeLater(kind, reader) : decodeSmall(kind, reader);
  return reader.ok && reader.remaining === 0 ? reply : undefined;
}

function decodeSmall(kind: number, reader: ByteReader): EngineReply | undefined {
  switch (kind) {
    case OUTCOME: {
      const outcome = decodeOutcome(reader);
      return outcome === undefined ? undefined : { kind: "outcome", outcome };
    }
    case DESCRIBED: {
      if (reader.u8() === 0) return { kind: "described", view: undefined };
      const description = decodeView(reader);
      return description && { kind: "described", ...description };
    }
    case TASKS: {
      if (reader.u8() === 0) return { kind: "tasks", tasks: undefined };
      const tasks = decodeTasks(reader);
      return tasks === undefined ? undefined : { kind: "tasks", tasks };
    }
    case FOUND: {
      if (reader.u8() === 0) return { kind: "found", entry: undefined };
      const entry = decodeEntry(reader);
      return entry === undefined ? undefined : { kind: "found", entry };
    }
    case LISTED: {
      const count = reader.u16();
      const names: string[] = [];
      for (let i = 0; i < count && reader.ok; i++) names.push(reader.text());
      return { kind: "listed", names };
    }
    case INSPECTED: {
      const result = decodeInspectResult(reader);
      return result === undefined ? undefined : { kind: "inspected", result };
    }
    case KNOWN:
      return { kind: "known", isKnown: reader.u8() === 1 };
    case FAILED: {
      const code = reader.text();
      const message = reader.text();
      return isErrorCode(code) ? { kind: "failed", code, message } : undefined;
    }
    case NOT_LEADER: {
      const leader = reader.u16();
      return { kind: "not-leader", leader: leader === 0 ? 0 : nodeId(leader) };
    }
    default:
      return undefined;
  }
}

function decodePartitionReply(kind: number, reader: ByteReader): EngineReply | undefined {
  if (kind === WATCHED) return { kind: "watched", receivable: reader.u48() };
  if (kind === DRAINED) {
    const stage = DRAIN_STAGES[reader.u8()];
    return stage && { kind: "drained", stage };
  }
  if (kind !== SENT_EACH) return undefined;
  const messages: SentMessage[] = [];
  for (let left = reader.u16(); left > 0; left--) {
    const [id, number, isDuplicate] = [reader.u48(), reader.u48(), reader.u8() === 1];
    if (id === 0 || number === 0) return undefined;
    messages.push({ queueId: queueId(id), sequence: sequence(number), isDuplicate });
  }
  return { kind: "sentEach", messages };
}

function decodeJobReply(kind: number, reader: ByteReader): EngineReply | undefined {
  if (kind === RESULT) {
    if (reader.u8() === 0) return { kind: "result", result: undefined };
    const result = decodeResult(reader);
    return result && { kind: "result", result };
  }
  if (kind !== SCHEDULES) return undefined;
  const hasMore = reader.u8() === 1;
  if (reader.u8() === 0) return { kind: "schedules", schedules: undefined, hasMore };
  const schedules = decodeSchedules(reader);
  return schedules && { kind: "schedules", schedules, hasMore };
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
