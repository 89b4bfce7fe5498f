/**
 * The stream protocol: one WebSocket that carries pipelined calls in binary frames, for high-throughput clients.
 *
 * A frame is an 8-byte header and a payload. Numbers in the header are little-endian:
 *
 *   bytes 0-3  request id: chosen by the client, unique among its calls in flight on this connection
 *   byte  4    kind (`FRAME_KIND`)
 *   byte  5    method (`METHOD`) of a request, response or error; otherwise 0
 *   byte  6    flags
 *   byte  7    the queue's number of partitions, on a response with a leader hint; otherwise 0
 *   then       the payload: a protobuf message
 *
 * The client sends a hello and the server replies with a welcome; both state protocol versions. After that, the client
 * sends requests and cancels, and the server sends responses and errors, in any order. A cancel means that the caller
 * has stopped waiting. The server aborts the call but still replies: with the response if it already has one, otherwise
 * with the error CANCELLED. Messages from a receive that raced with its cancel are therefore not lost, because the
 * client releases them.
 *
 * A server that holds calls and has sent nothing for `HEARTBEAT_INTERVAL_MS` sends a
 * heartbeat, which saves the client a ping. In place of a request id, a heartbeat states the number of milliseconds
 * over which the server's idle clients should spread their reconnections if they lose it. Workers spread their
 * renewals over the same time, so the server also sends a heartbeat whenever that time has more than doubled.
 */
import { KQueueyError } from "./errors.ts";
import type { WireWriter } from "./wire/writer.ts";

/** Path of the WebSocket on a node's client port. */
export const STREAM_PATH = "/kqueuey.v1.Stream";

/** Length of the header, and the payload's offset in a frame. */
export const FRAME_HEADER_BYTES = 8;

/** The largest frame that either side accepts: a full batch with its attributes and encoding overhead. */
export const FRAME_BYTES_MAX = 8_388_608;

/** Maximum number of in-flight calls per connection, unless the welcome states a lower limit. */
export const REQUESTS_IN_FLIGHT_MAX = 1_024;

/** How long the server waits for a hello, and the client for a welcome, in ms. */
export const HANDSHAKE_TIMEOUT_MS = 5_000;

/** The time between two heartbeats on a connection that carries nothing else, in ms. */
export const HEARTBEAT_INTERVAL_MS = 2_550;

/** A client does not delay its reconnection while it polls for shorter leases, in ms. */
export const SPREAD_LEASE_MS_MIN = 10_000;

/**
 * The frame kinds. Their payloads are, in order: StreamHello, StreamWelcome, the method's request, the method's
 * response, ErrorDetail, none, StreamGoAway, and none.
 */
export const FRAME_KIND: {
  readonly hello: 1;
  readonly welcome: 2;
  readonly request: 3;
  readonly response: 4;
  readonly error: 5;
  readonly cancel: 6;
  readonly goAway: 7;
  readonly heartbeat: 8;
} = { hello: 1, welcome: 2, request: 3, response: 4, error: 5, cancel: 6, goAway: 7, heartbeat: 8 };

/** The wire value of a frame kind. */
export type FrameKind = (typeof FRAME_KIND)[keyof typeof FRAME_KIND];

/** The method numbers. The first three methods and `publish` have hand-written codecs (ADR 10). */
export const METHOD = {
  send: 1,
  receive: 2,
  tombstone: 3,
  extend: 4,
  release: 5,
  publish: 6,
  createQueue: 16,
  describeQueue: 17,
  listQueues: 18,
  setQueueAttributes: 19,
  deleteQueue: 20,
  purgeQueue: 21,
  startMoveTask: 22,
  listMoveTasks: 23,
  cancelMoveTask: 24,
  pauseQueue: 25,
  resumeQueue: 26,
  clusterStatus: 32,
  peekMessages: 40,
  explainMessage: 41,
  listQueueStats: 42,
  getQueueHistory: 43,
  listMessageGroups: 44,
  findMessages: 45,
  listClusterWorkers: 46,
  listWorkers: 47,
  cancelMessage: 48,
  rescheduleMessage: 49,
  retryMessage: 50,
  complete: 51,
  getResult: 52,
  putSchedule: 53,
  listSchedules: 54,
  deleteSchedule: 55,
  pauseSchedule: 56,
  resumeSchedule: 57,
  runSchedule: 58,
  exportMessages: 59,
  removeMessages: 60,
  importMessages: 61,
  lockExport: 62,
  createTopic: 64,
  describeTopic: 65,
  listTopics: 66,
  updateTopic: 67,
  deleteTopic: 68,
  subscribe: 69,
  unsubscribe: 70,
  listSubscriptions: 71,
  discardBacklog: 72,
  completeBatch: 73,
  getQueueHealth: 74,
  describeDeadLetters: 75,
  deleteDeadLetters: 76,
  pauseGroup: 77,
  resumeGroup: 78,
  setGroupLimits: 79,
  cancelMessages: 80,
  listChildren: 81,
  redriveChildren: 82,
  countChildren: 83,
  cancelFlow: 84,
} as const;

/** The name of a stream method. */
export type MethodName = keyof typeof METHOD;
/** The wire value of a stream method. */
export type Method = (typeof METHOD)[MethodName];

/**
 * Response flag: the payload is preceded by a leader hint, which is a u16 length and the client URL of the leader of
 * the queue's group. The responding node sets it when it had to forward the call. For a partitioned queue, the hint
 * names the leader of the partition that the call's `PartitionKey` selects.
 */
export const FLAG_LEADER_HINT = 1;

/** A decoded frame header and the position of the payload in `bytes`. */
export interface Frame {
  readonly requestId: number;
  readonly kind: FrameKind;
  /** 0 for kinds that have no method. It is not validated here: an unknown method gets an UNSUPPORTED error. */
  readonly method: number;
  /** Present on a response with a leader hint. */
  readonly leaderUrl: string | undefined;
  /** The queue's number of partitions if the leader hint concerns one partition, and otherwise 0. */
  readonly partitions: number;
  readonly bytes: Uint8Array;
  /** The payload is `bytes` from here to the end. */
  readonly payloadStart: number;
}

/** The header fields of a frame to be written. */
export interface FrameHeader {
  readonly requestId: number;
  readonly kind: FrameKind;
  readonly method?: Method;
  /** Responses only. */
  readonly leaderUrl?: string;
  /** Set if `leaderUrl` is the leader of one partition: the queue's number of partitions. */
  readonly partitions?: number;
}

const KINDS: ReadonlySet<number> = new Set(Object.values(FRAME_KIND));
const METHOD_NAMES: ReadonlyMap<number, MethodName> = new Map(
  (Object.keys(METHOD) as MethodName[]).map((name) => [METHOD[name], name]),
);

/** Returns the name of a method number, or undefined if this version does not know it. */
export function methodName(method: number): MethodName | undefined {
  return METHOD_NAMES.get(method);
}

/** Writes a frame header. The caller then writes the payload and gets the frame from `writer.take()`. */
export function beginFrame(writer: WireWriter, header: FrameHeader): void {
  const hint = header.leaderUrl;
  writer.u32(header.requestId);
  writer.u8(header.kind);
  writer.u8(header.method ?? 0);
  writer.u8(hint === undefined ? 0 : FLAG_LEADER_HINT);
  writer.u8(header.partitions ?? 0);
  if (hint !== undefined) writer.text16(hint);
}

/**
 * Decodes a frame header. Throws MALFORMED_REQUEST for an invalid frame, after which the receiver closes the
 * connection. Unknown flags are ignored.
 */
export function decodeFrame(bytes: Uint8Array): Frame {
  if (bytes.length < FRAME_HEADER_BYTES) {
    throw malformedFrame(`it has ${bytes.length} bytes, fewer than its header`);
  }
  const kind = at(bytes, 4);
  if (!isFrameKind(kind))
    throw malformedFrame(`its kind is ${kind}, which this version does not know`);
  const requestId =
    (at(bytes, 0) | (at(bytes, 1) << 8) | (at(bytes, 2) << 16) | (at(bytes, 3) << 24)) >>> 0;
  const method = at(bytes, 5);
  const flags = at(bytes, 6);
  if (kind !== FRAME_KIND.response || (flags & FLAG_LEADER_HINT) === 0) {
    const payloadStart = FRAME_HEADER_BYTES;
    return { requestId, kind, method, leaderUrl: undefined, partitions: 0, bytes, payloadStart };
  }
  const length = at(bytes, FRAME_HEADER_BYTES) | (at(bytes, FRAME_HEADER_BYTES + 1) << 8);
  const urlStart = FRAME_HEADER_BYTES + 2;
  const payloadStart = urlStart + length;
  if (payloadStart > bytes.length)
    throw malformedFrame("its leader hint extends past the end of the frame");
  let leaderUrl = "";
  for (let i = urlStart; i < payloadStart; i++) leaderUrl += String.fromCharCode(at(bytes, i));
  return { requestId, kind, method, leaderUrl, partitions: at(bytes, 7), bytes, payloadStart };
}

function at(bytes: Uint8Array, index: number): number {
  return bytes[index] ?? 0;
}

function isFrameKind(kind: number): kind is FrameKind {
  return KINDS.has(kind);
}

function malformedFrame(reason: string): KQueueyError {
  return new KQueueyError("MALFORMED_REQUEST", `malformed frame: ${reason}`);
}
