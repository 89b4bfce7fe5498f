/**
 * The wire format of the requests that a node forwards to the leader. See frame.ts for the enclosing frame. Commands
 * and receives are on the hot path, so their codecs are hand-written. All requests share one range of tags.
 */
import {
  ByteReader,
  ByteWriter,
  bool,
  type Codec,
  decodeWith,
  list,
  optional,
  raw,
  struct,
  text,
  u8,
  u16,
  u32,
  u48,
  u53,
  union,
} from "@kqueuey/base";
import type { HotWorkerReport } from "@kqueuey/contract";
import type {
  CommandRequest,
  EngineRequest,
  ReceiveRequest,
  RenewedLease,
  WorkerName,
} from "../api/engine-request.ts";
import { MESSAGE_ID, QUEUE_ID } from "./field-codecs.ts";
import { INSPECT_QUERY } from "./inspect.ts";

/** A count at the end of a request. It is left out if it is absent or 0. */
const TRAILING_COUNT: Codec<number | undefined> = {
  write: (writer, count = 0) => {
    if (count > 0) writer.u32(count);
  },
  read: (reader) => {
    if (reader.remaining === 0) return undefined;
    const count = reader.u32();
    if (count === 0) reader.fail();
    return count;
  },
};

const WORKER_NAME = struct<WorkerName>({ text, isName: bool });
const WORKER_REPORT = struct<HotWorkerReport>({
  host: text,
  uptimeMs: u48,
  concurrency: u32,
  aborted: u32,
});
const RENEWED_LEASE = struct<RenewedLease>({ sequence: u53, token: u53, runningMs: optional(u32) });
const WORKER_NAMES = list(u16, WORKER_NAME);
/** The size of a `TRAILING_COUNT`. A list with a worker is always longer, because no name is empty. */
const COUNT_BYTES = 4;

/** The workers before a `TRAILING_COUNT`. They are left out if there are none. */
const WATCH_WORKERS: Codec<readonly WorkerName[] | undefined> = {
  write: (writer, workers = []) => {
    if (workers.length > 0) WORKER_NAMES.write(writer, workers);
  },
  read: (reader) => {
    if (reader.remaining <= COUNT_BYTES) return undefined;
    const workers = WORKER_NAMES.read(reader) ?? [];
    if (workers.length === 0 || workers.some((each) => each.text === "")) reader.fail();
    return workers;
  },
};

const COMMAND = 1;
const RECEIVE = 2;
const FIRST_COMMAND = 17;
const FIRST_RECEIVE = 18;
const RETRIED_COMMAND = 30;
const RETRIED_RECEIVE = 31;
/** Precedes a command or a receive for a partitioned queue: u8 flags · u32 route · the request. */
const ROUTED = 23;
const HAS_ROUTE = 1;
const MAY_BE_RETRY = 2;
/** It is also set for a queue without partitions. */
const IS_TRANSFER = 4;
/** It is also set for a queue without partitions. */
const MUST_NOT_WAIT = 8;
/** The highest two flags are the role of a receive. */
const ROLE = { primary: 16, spare: 32, replay: 48 } as const;
const ROLES = [undefined, "primary", "spare", "replay"] as const;
const HASH_BYTES = 16;

const QUERY = union<Exclude<EngineRequest, { kind: "command" | "receive" }>>({
  describe: [3, { queueId: QUEUE_ID }],
  find: [4, { name: text }],
  list: [5, { prefix: text, after: text, limit: u16 }],
  moveTasks: [6, { queueId: QUEUE_ID }],
  inspect: [7, { query: INSPECT_QUERY }],
  isKnown: [16, { hash: raw(HASH_BYTES) }],
  locate: [19, { queueId: QUEUE_ID }],
  watch: [
    20,
    {
      queueId: QUEUE_ID,
      waitMs: u32,
      polls: u32,
      workers: WATCH_WORKERS,
      extraPolls: TRAILING_COUNT,
    },
  ],
  knowsReceive: [21, { command: raw() }],
  drainStage: [22, { queueId: QUEUE_ID }],
  schedules: [24, { queueId: QUEUE_ID, name: text, after: text, limit: u16 }],
  result: [25, { queueId: QUEUE_ID, id: MESSAGE_ID, waitMs: u32 }],
  results: [26, { queueId: QUEUE_ID, ids: list(u8, MESSAGE_ID), waitMs: u32 }],
  report: [
    27,
    {
      queueId: QUEUE_ID,
      worker: WORKER_NAME,
      report: optional(WORKER_REPORT),
      leases: list(u16, RENEWED_LEASE),
    },
  ],
  catchUp: [40, {}],
});

/** A command up to this size is copied out of `reusedWriter`, which is cheaper than allocating a writer for it. */
const COPIED_BYTES_MAX = 1_024;
const reusedWriter = new ByteWriter();

/** Encodes a request, without its precondition, which the frame carries. */
export function encodeRequest(request: EngineRequest): Uint8Array {
  if (request.kind === "command" && request.command.length > COPIED_BYTES_MAX) {
    // A command may contain many bodies, so the writer starts with enough room and its buffer is not copied.
    const writer = new ByteWriter(256 + request.command.length);
    writeRequest(writer, request);
    return writer.view();
  }
  reusedWriter.truncate(0);
  writeRequest(reusedWriter, request);
  return reusedWriter.take();
}

/** Appends the encoding of `encodeRequest` to `writer`. */
export function writeRequest(writer: ByteWriter, request: EngineRequest): void {
  if (request.kind === "command") {
    encodeRouting(writer, request);
    if (request.isRetry === true) writer.u8(RETRIED_COMMAND);
    else writer.u8(request.isFirstTry === true ? FIRST_COMMAND : COMMAND);
    writer.raw(request.command);
  } else if (request.kind === "receive") {
    encodeRouting(writer, request);
    if (request.isRetry === true) writer.u8(RETRIED_RECEIVE);
    else writer.u8(request.isFirstTry === true ? FIRST_RECEIVE : RECEIVE);
    writer.u32(request.waitMs);
    writer.raw(request.command);
  } else QUERY.write(writer, request);
}

function encodeRouting(
  writer: ByteWriter,
  { route, mayBeRetry, isTransfer, mustNotWait, role }: CommandRequest | ReceiveRequest,
): void {
  const flags =
    (route === undefined ? 0 : HAS_ROUTE) |
    (mayBeRetry === true ? MAY_BE_RETRY : 0) |
    (isTransfer === true ? IS_TRANSFER : 0) |
    (mustNotWait === true ? MUST_NOT_WAIT : 0) |
    (role === undefined ? 0 : ROLE[role]);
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
  if (bytes[0] !== ROUTED) return readCommand(reader, precondition) ?? decodeWith(QUERY, bytes);
  reader.skip(1);
  const [flags, route] = [reader.u8(), reader.u32()];
  if (flags === 0 || flags > (HAS_ROUTE | MAY_BE_RETRY | IS_TRANSFER | MUST_NOT_WAIT | ROLE.replay))
    return undefined;
  const request = readCommand(reader, precondition);
  if (request === undefined) return undefined;
  const mayBeRetry = (flags & MAY_BE_RETRY) === 0 ? undefined : true;
  const isTransfer = (flags & IS_TRANSFER) === 0 ? undefined : true;
  return {
    route: (flags & HAS_ROUTE) === 0 ? undefined : route,
    mayBeRetry,
    isTransfer,
    mustNotWait: (flags & MUST_NOT_WAIT) === 0 ? undefined : true,
    role: ROLES[Math.floor(flags / ROLE.primary)],
    ...request,
  };
}

/** Reads a command or a receive. Returns undefined for any other request. */
function readCommand(
  reader: ByteReader,
  precondition: number | undefined,
): CommandRequest | ReceiveRequest | undefined {
  const kind = reader.u8();
  switch (kind) {
    case COMMAND:
    case RETRIED_COMMAND:
    case FIRST_COMMAND: {
      const command = reader.raw(reader.remaining);
      const isFirstTry = kind === FIRST_COMMAND ? true : undefined;
      const isRetry = kind === RETRIED_COMMAND ? true : undefined;
      return reader.ok
        ? { kind: "command", command, precondition, isFirstTry, isRetry }
        : undefined;
    }
    case RECEIVE:
    case RETRIED_RECEIVE:
    case FIRST_RECEIVE: {
      const waitMs = reader.u32();
      const command = reader.raw(reader.remaining);
      const isFirstTry = kind === FIRST_RECEIVE ? true : undefined;
      const isRetry = kind === RETRIED_RECEIVE ? true : undefined;
      return reader.ok
        ? { kind: "receive", command, waitMs, precondition, isFirstTry, isRetry }
        : undefined;
    }
    default:
      return undefined;
  }
}
