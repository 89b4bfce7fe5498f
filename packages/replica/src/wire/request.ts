/** The wire format of the requests that a node forwards to the leader. See frame.ts for the enclosing frame. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import type { EngineRequest } from "../api/engine-request.ts";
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
const HASH_BYTES = 16;

/** Encodes a request, without its precondition, which the frame carries. */
export function encodeRequest(request: EngineRequest): Uint8Array {
  const writer = new ByteWriter();
  writeRequest(writer, request);
  return writer.take();
}

/** Appends the encoding of `encodeRequest` to `writer`. */
export function writeRequest(writer: ByteWriter, request: EngineRequest): void {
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
      writer.u8(DESCRIBE);
      writer.u48(request.queueId);
      break;
    case "moveTasks":
      writer.u8(MOVE_TASKS);
      writer.u48(request.queueId);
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
    case "inspect":
      writer.u8(INSPECT);
      encodeInspectQuery(writer, request.query);
      break;
  }
}

/**
 * Decodes a request, which shares memory with `bytes`, or returns undefined if they are malformed. Commands are not
 * validated. `precondition` comes from the enclosing frame.
 */
export function decodeRequest(bytes: Uint8Array, precondition?: number): EngineRequest | undefined {
  const reader = new ByteReader(bytes);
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
    case MOVE_TASKS: {
      const id = reader.u48();
      if (!reader.ok || id === 0 || reader.remaining > 0) return undefined;
      return { kind: kind === DESCRIBE ? "describe" : "moveTasks", queueId: queueId(id) };
    }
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
      return undefined;
  }
}
