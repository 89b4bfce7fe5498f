/** The wire format of the requests that a node forwards to the leader. See frame.ts for the enclosing frame. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { MESSAGE_ID_BYTES, queueId } from "@kqueuey/queue";
import type { CommandRequest, EngineRequest, ReceiveRequest } from "../api/engine-request.ts";
import { decodeInspectQuery, encodeInspectQuery } from "./inspect.ts";

const COMMAND = 1;
const RECEIVE = 2;
const DESCRIBE = 3;
const FIND = 4;
const LIST = 5;
const MOVE_TASKS = 6;
const INSPECT = 7;
/** The kinds from here on need the feature `level-3`. */
const IS_KNOWN = 16;
const FIRST_COMMAND = 17;
const FIRST_RECEIVE = 18;
/** The kinds from here on need the feature `level-4`. */
const LOCATE = 19;
const WATCH = 20;
const KNOWS_RECEIVE = 21;
const DRAIN_STAGE = 22;
/** Precedes a command or a receive for a partitioned queue: u8 flags · u32 route · the request. */
const ROUTED = 23;
/** The kinds from here on need the feature `level-5`. */
const SCHEDULES = 24;
const RESULT = 25;
const HAS_ROUTE = 1;
const MAY_BE_RETRY = 2;
const ABOUT_QUEUE = {
  describe: DESCRIBE,
  moveTasks: MOVE_TASKS,
  locate: LOCATE,
  drainStage: DRAIN_STAGE,
} as const;
const HASH_BYTES = 16;

/** Encodes a request, without its precondition, which the frame carries. */
export function encodeRequest(request: EngineRequest): Uint8Array {
  const writer = new ByteWriter();
  writeRequest(writer, request);
  return writer.take();
}

/** Appends the encoding of `encodeRequest` to `writer`. */
export function writeRequest(writer: ByteWriter, request: EngineRequest): void {
  if (request.kind === "command" || request.kind === "receive") encodeRouting(writer, request);
  switch (request.kind) {
    case "command":
      writer.u8(request.isFirstTry === true ? FIRST_COMMAND : COMMAND);
      writer.raw(request.command);
      break;
    case "receive":
      writer.u8(request.isFirstTry === true ? FIRST_RECEIVE : RECEIVE);
      writer.u32(request.waitMs);
      writer.raw(request.command);
      break;
    case "describe":
    case "moveTasks":
    case "locate":
    case "drainStage":
      writer.u8(ABOUT_QUEUE[request.kind]);
      writer.u48(request.queueId);
      break;
    case "watch":
      writer.u8(WATCH);
      writer.u48(request.queueId);
      writer.u32(request.waitMs);
      writer.u32(request.polls);
      break;
    case "knowsReceive":
      writer.u8(KNOWS_RECEIVE);
      writer.raw(request.command);
      break;
    case "find":
      writer.u8(FIND);
      writer.text(request.name);
      break;
    case "isKnown":
      writer.u8(IS_KNOWN);
      writer.raw(request.hash);
      break;
    case "list":
      writer.u8(LIST);
      writer.text(request.prefix);
      writer.text(request.after);
      writer.u16(request.limit);
      break;
    case "schedules":
      writer.u8(SCHEDULES);
      writer.u48(request.queueId);
      writer.text(request.name);
      writer.text(request.after);
      writer.u16(request.limit);
      break;
    case "result":
      writer.u8(RESULT);
      writer.u48(request.queueId);
      writer.raw(request.id);
      writer.u32(request.waitMs);
      break;
    case "inspect":
      writer.u8(INSPECT);
      encodeInspectQuery(writer, request.query);
      break;
  }
}

function encodeRouting(
  writer: ByteWriter,
  { route, mayBeRetry }: CommandRequest | ReceiveRequest,
): void {
  const flags = (route === undefined ? 0 : HAS_ROUTE) | (mayBeRetry === true ? MAY_BE_RETRY : 0);
  if (flags === 0) return;
  writer.u8(ROUTED);
  writer.u8(flags);
  writer.u32(route ?? 0);
}

/**
 * Decodes a request, which shares memory with `bytes`, or returns undefined if they are malformed. Commands are not
 * validated. `precondition` comes from the enclosing frame.
 */
export function decodeRequest(bytes: Uint8Array, precondition?: number): EngineRequest | undefined {
  const reader = new ByteReader(bytes);
  if (bytes[0] !== ROUTED) return readRequest(reader, precondition);
  reader.skip(1);
  const [flags, route] = [reader.u8(), reader.u32()];
  if (flags === 0 || flags > (HAS_ROUTE | MAY_BE_RETRY)) return undefined;
  const request = readRequest(reader, precondition);
  if (request?.kind !== "command" && request?.kind !== "receive") return undefined;
  const mayBeRetry = (flags & MAY_BE_RETRY) === 0 ? undefined : true;
  return { route: (flags & HAS_ROUTE) === 0 ? undefined : route, mayBeRetry, ...request };
}

function readRequest(
  reader: ByteReader,
  precondition: number | undefined,
): EngineRequest | undefined {
  const kind = reader.u8();
  switch (kind) {
    case COMMAND:
    case FIRST_COMMAND: {
      const command = reader.raw(reader.remaining);
      const isFirstTry = kind === FIRST_COMMAND ? true : undefined;
      return reader.ok ? { kind: "command", command, precondition, isFirstTry } : undefined;
    }
    case RECEIVE:
    case FIRST_RECEIVE: {
      const waitMs = reader.u32();
      const command = reader.raw(reader.remaining);
      const isFirstTry = kind === FIRST_RECEIVE ? true : undefined;
      return reader.ok ? { kind: "receive", command, waitMs, precondition, isFirstTry } : undefined;
    }
    case IS_KNOWN: {
      const hash = reader.raw(HASH_BYTES);
      return reader.ok && reader.remaining === 0 ? { kind: "isKnown", hash } : undefined;
    }
    case DESCRIBE:
      return readAboutQueue(reader, "describe");
    case MOVE_TASKS:
      return readAboutQueue(reader, "moveTasks");
    case LOCATE:
      return readAboutQueue(reader, "locate");
    case DRAIN_STAGE:
      return readAboutQueue(reader, "drainStage");
    case WATCH: {
      const [id, waitMs, polls] = [reader.u48(), reader.u32(), reader.u32()];
      if (!reader.ok || id === 0 || reader.remaining > 0) return undefined;
      return { kind: "watch", queueId: queueId(id), waitMs, polls };
    }
    case KNOWS_RECEIVE:
      return { kind: "knowsReceive", command: reader.raw(reader.remaining) };
    case FIND: {
      const name = reader.text();
      return reader.ok && reader.remaining === 0 ? { kind: "find", name } : undefined;
    }
    case LIST: {
      const prefix = reader.text();
      const after = reader.text();
      const limit = reader.u16();
      if (!reader.ok || reader.remaining > 0) return undefined;
      return { kind: "list", prefix, after, limit };
    }
    case INSPECT: {
      const query = decodeInspectQuery(reader);
      return query === undefined ? undefined : { kind: "inspect", query };
    }
    default:
      return readJobRequest(reader, kind);
  }
}

function readJobRequest(reader: ByteReader, kind: number): EngineRequest | undefined {
  const id = reader.u48();
  if (id === 0 || (kind !== SCHEDULES && kind !== RESULT)) return undefined;
  const about = { queueId: queueId(id) };
  const request: EngineRequest =
    kind === SCHEDULES
      ? {
          kind: "schedules",
          name: reader.text(),
          after: reader.text(),
          limit: reader.u16(),
          ...about,
        }
      : // The id is copied, so that a long poll does not retain the frame's buffer.
        {
          kind: "result",
          id: new Uint8Array(reader.raw(MESSAGE_ID_BYTES)),
          waitMs: reader.u32(),
          ...about,
        };
  return reader.ok && reader.remaining === 0 ? request : undefined;
}

function readAboutQueue(
  reader: ByteReader,
  kind: keyof typeof ABOUT_QUEUE,
): EngineRequest | undefined {
  const id = reader.u48();
  return reader.ok && id > 0 && reader.remaining === 0 ? { kind, queueId: queueId(id) } : undefined;
}
