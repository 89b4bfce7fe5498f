/** Test support: describes queue commands as plain values and encodes them. */

import { ByteWriter, encodeUtf8, groupId, wallTime } from "@kqueuey/base";
import { encodeSendBatch } from "../src/format/commands/stored-batch.ts";
import {
  DEFAULT_ATTRIBUTES,
  encodeBodyRecord,
  encodeCancelMove,
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeDeleteQueue,
  encodeExtend,
  encodeFail,
  encodeForgetQueue,
  encodeInitCluster,
  encodeMarkDeleting,
  encodePurgeQueue,
  encodeRaiseLevel,
  encodeReceive,
  encodeRelease,
  encodeReserveQueue,
  encodeSend,
  encodeSendFifo,
  encodeSendGrouped,
  encodeSetQueue,
  encodeStartMove,
  encodeTombstone,
  encodeTombstoneEarlier,
  encodeTombstoneRanges,
  encodeUndelivered,
  fencingToken,
  NO_REQUEST_ID,
  type QueueAttributeChanges,
  type QueueAttributes,
  queueId,
  type RedrivePlan,
  type RequestId,
  type SendMessage,
  sequence,
  TASK_ID_BYTES,
  type TextChanges,
  type Texts,
} from "../src/index.ts";
import { encodeTransfer, type TransferCommand } from "./transfer-commands.ts";

/** A request id, which is padded to form the hash. */
export type TestRequest = string | undefined;

/** A lease: sequence number, token and, for extend, release and fail, a duration in ms. */
export type TestLease = readonly [sequence: number, token: number, ms?: number];

export type TestCommand = { readonly id?: TestRequest } & (
  | {
      readonly op: "send";
      /** Encodes the messages as a stored batch. They must have no delays and no groups. */
      readonly isBatch?: boolean;
      readonly queue: number;
      /** The body size of each message in bytes, with an optional delay and message group. */
      readonly messages: readonly {
        readonly size: number;
        readonly delayMs?: number | undefined;
        readonly group?: string | undefined;
      }[];
    }
  | {
      readonly op: "sendFifo";
      readonly queue: number;
      readonly messages: readonly {
        readonly size: number;
        readonly group: string;
        readonly deduplicationId: string;
      }[];
    }
  | {
      readonly op: "receive";
      readonly queue: number;
      readonly attempt?: string | undefined;
      readonly limit: number;
      readonly inFlightMax?: number | undefined;
      readonly maxBytes?: number | undefined;
      readonly visibilityMs?: number | undefined;
      readonly claimsLastAttempts?: boolean | undefined;
    }
  | {
      readonly op: "tombstone" | "extend" | "release" | "undelivered" | "fail";
      readonly queue: number;
      readonly leases: readonly TestLease[];
      readonly revives?: boolean | undefined;
      readonly isFlagged?: boolean | undefined;
      /** Encodes a `tombstone` as `tombstoneRanges`. */
      readonly usesRanges?: boolean | undefined;
      /** Encodes a `tombstone` as `tombstoneEarlier`. */
      readonly acceptsEarlier?: boolean | undefined;
      /** The reason for `fail`. By default it is derived from each token by `failureOf`. */
      readonly failure?: string | undefined;
    }
  | {
      readonly op: "create";
      readonly queue: number;
      readonly attributes: QueueAttributeChanges;
      readonly name?: string | undefined;
      readonly extra?: Texts;
      readonly tags?: Texts;
    }
  | {
      readonly op: "set";
      readonly queue: number;
      readonly attributes: QueueAttributeChanges;
      readonly extra?: TextChanges;
      readonly tags?: TextChanges;
      readonly expected?: TextChanges;
    }
  | { readonly op: "purge"; readonly queue: number; readonly intervalMs?: number | undefined }
  | { readonly op: "delete" | "confirm" | "mark" | "forget"; readonly queue: number }
  | {
      readonly op: "startMove";
      readonly queue: number;
      /** The byte that is repeated to form the task id. */
      readonly task: number;
      readonly destination?: number | undefined;
      readonly source?: number;
      readonly plan?: RedrivePlan;
      readonly perSecond?: number | undefined;
    }
  | { readonly op: "cancelMove"; readonly queue: number; readonly task: number }
  | {
      readonly op: "reserve";
      readonly name: string;
      readonly group?: number;
      readonly attributes?: Partial<QueueAttributes>;
    }
  | { readonly op: "init"; readonly secret: number }
  | { readonly op: "raise"; readonly level: number }
  | TransferCommand
);

/** A stand-in for the CRC-32 function that the API layer supplies. */
export function sum32(bytes: Uint8Array): number {
  let sum = 0x811c9dc5;
  for (const byte of bytes) sum = Math.imul(sum ^ byte, 0x01000193);
  return sum >>> 0;
}

/** Returns the size of the record for a body of `size` bytes, including its prefix. */
export function recordBytes(size: number): number {
  return 8 + 6 + 16 + 1 + 1 + 1 + size;
}

function bodyOf(size: number, delayMs?: number | undefined): SendMessage {
  return {
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "",
    traceHeader: undefined,
    attributes: [],
    body: new Uint8Array(size).fill(120),
    delayMs,
  };
}

function encodeBatch({ id, queue, messages }: Extract<TestCommand, { op: "send" }>): Uint8Array {
  const lengths = Uint32Array.from(messages, ({ size }) => size);
  const { body: bodies, sentAtMs, sender } = bodyOf(lengths.reduce((sum, size) => sum + size, 0));
  const address = { requestId: requestIdOf(id), queueId: queueId(queue) };
  encodeSendBatch(writer, { bodies, lengths, sentAtMs, sender, ...address }, sum32);
  return writer.take();
}

export function requestIdOf(id: TestRequest): RequestId {
  if (id === undefined) return NO_REQUEST_ID;
  const hash = new Uint8Array(16);
  hash.set(encodeUtf8(id).subarray(0, 16));
  return { kind: "hash", hash };
}

/** Returns a 16-byte key that is distributed like a hash and is unique for each text of up to 12 bytes. */
export function keyOf(text: string): Uint8Array {
  const key = new Uint8Array(16);
  const bytes = encodeUtf8(text);
  if (bytes.length > 12) throw new Error("a test id must not exceed 12 bytes");
  key.set(bytes, 4);
  let word = sum32(bytes);
  word = Math.imul(word ^ (word >>> 16), 0x85eb_ca6b);
  word = Math.imul(word ^ (word >>> 13), 0xc2b2_ae35);
  word ^= word >>> 16;
  // A DataView would make V8 allocate a separate buffer for each key.
  for (let at = 0; at < 4; at++) key[at] = word >>> (24 - 8 * at);
  return text === "" ? new Uint8Array(16) : key;
}

const writer = new ByteWriter(64 * 1024);

/** Encodes a test command. */
export function encodeCommand(command: TestCommand): Uint8Array {
  const requestId = requestIdOf(command.id);
  switch (command.op) {
    case "send": {
      if (command.isBatch === true) return encodeBatch(command);
      const messages = command.messages.map(({ size, delayMs, group }) => ({
        ...bodyOf(size, delayMs),
        groupKey: group === undefined ? undefined : keyOf(group),
      }));
      const isGrouped = messages.some(({ groupKey }) => groupKey !== undefined);
      const encode = isGrouped ? encodeSendGrouped : encodeSend;
      encode(writer, { requestId, queueId: queueId(command.queue), messages }, sum32);
      break;
    }
    case "sendFifo": {
      const messages = command.messages.map(({ size, group, deduplicationId }) => ({
        groupKey: keyOf(group),
        deduplicationKey: keyOf(deduplicationId),
        ...bodyOf(size),
      }));
      encodeSendFifo(writer, { requestId, queueId: queueId(command.queue), messages }, sum32);
      break;
    }
    case "receive":
      encodeReceive(writer, {
        requestId,
        queueId: queueId(command.queue),
        limit: command.limit,
        maxBytes: command.maxBytes ?? 4_194_304,
        visibilityTimeoutMs: command.visibilityMs,
        inFlightMax: command.inFlightMax,
        claimsLastAttempts: command.claimsLastAttempts,
        attemptKey: command.attempt === undefined ? undefined : keyOf(command.attempt),
      });
      break;
    case "tombstone":
    case "undelivered":
    case "extend":
    case "release":
    case "fail":
      encodeLeases(command, requestId);
      break;
    case "ship":
    case "deliver":
    case "settleShipment":
    case "recall":
      encodeTransfer(writer, command, { record: recordOf, key: keyOf });
      break;
    case "startMove":
    case "cancelMove":
      encodeMove(command, requestId);
      break;
    default:
      encodeAdministration(command, requestId);
  }
  return writer.take();
}

function encodeMove(
  command: Extract<TestCommand, { readonly task: number }>,
  requestId: RequestId,
): void {
  const taskId = new Uint8Array(TASK_ID_BYTES).fill(command.task);
  const common = { requestId, queueId: queueId(command.queue), taskId };
  if (command.op === "cancelMove") {
    encodeCancelMove(writer, common);
    return;
  }
  const { destination, perSecond, plan } = command;
  const to = destination === undefined ? undefined : queueId(destination);
  const source = command.source === undefined ? undefined : queueId(command.source);
  encodeStartMove(writer, { ...common, source, destination: to, perSecond, plan });
}

/** Returns the default failure reason for a lease with this token. */
export function failureOf(token: number): string {
  return ["", "a time-out", "ü".repeat(128)][token % 3] ?? "";
}

function encodeLeases(
  command: Extract<TestCommand, { readonly leases: unknown }>,
  requestId: RequestId,
): void {
  const leases = command.leases.map(([number, token, ms = 0]) => ({
    sequence: sequence(number),
    token: fencingToken(token),
    ms,
    isFlagged: command.isFlagged,
  }));
  if (command.op === "fail") {
    const { failure } = command;
    const failed = leases.map((lease) => ({
      ...lease,
      failure: failure ?? failureOf(lease.token),
    }));
    encodeFail(writer, { requestId, queueId: queueId(command.queue), leases: failed });
    return;
  }
  const { revives } = command;
  const whole = { requestId, queueId: queueId(command.queue), leases, revives };
  if (command.op === "tombstone" && command.usesRanges === true)
    encodeTombstoneRanges(writer, whole);
  else if (command.op === "tombstone" && command.acceptsEarlier === true)
    encodeTombstoneEarlier(writer, whole);
  else if (command.op === "tombstone") encodeTombstone(writer, whole);
  else if (command.op === "undelivered") encodeUndelivered(writer, whole);
  else if (command.op === "extend") encodeExtend(writer, whole);
  else encodeRelease(writer, whole);
}

/** Returns the record for a body of `size` bytes. */
export function recordOf(size: number): Uint8Array {
  const record = new ByteWriter();
  encodeBodyRecord(record, bodyOf(size), sum32);
  return record.take();
}

type Administration = Extract<
  TestCommand,
  {
    readonly op:
      | "create"
      | "set"
      | "delete"
      | "purge"
      | "confirm"
      | "mark"
      | "forget"
      | "reserve"
      | "init"
      | "raise";
  }
>;

function encodeAdministration(command: Administration, requestId: RequestId): void {
  const none = new Map<string, string>();
  switch (command.op) {
    case "create":
      encodeCreateQueue(writer, {
        requestId,
        queueId: queueId(command.queue),
        name: command.name ?? `q${command.queue}`,
        placement: 1,
        attributes: { ...DEFAULT_ATTRIBUTES, ...command.attributes },
        extra: command.extra ?? none,
        tags: command.tags ?? none,
      });
      return;
    case "set":
      encodeSetQueue(writer, {
        requestId,
        queueId: queueId(command.queue),
        attributes: command.attributes,
        extra: command.extra ?? none,
        tags: command.tags ?? none,
        expected: command.expected,
      });
      return;
    case "reserve":
      encodeReserveQueue(writer, {
        requestId,
        name: command.name,
        group: groupId(command.group ?? 0),
        attributes: { ...DEFAULT_ATTRIBUTES, ...command.attributes },
        extra: none,
        tags: none,
      });
      return;
    case "raise":
      encodeRaiseLevel(writer, { requestId, level: command.level });
      return;
    case "init":
      encodeInitCluster(writer, {
        requestId,
        secret: new Uint8Array(32).fill(command.secret),
      });
      return;
    case "delete":
      encodeDeleteQueue(writer, { requestId, queueId: queueId(command.queue) });
      return;
    case "purge":
      encodePurgeQueue(writer, {
        requestId,
        queueId: queueId(command.queue),
        intervalMs: command.intervalMs,
      });
      return;
    case "confirm":
      encodeConfirmQueue(writer, { requestId, queueId: queueId(command.queue) });
      return;
    case "mark":
      encodeMarkDeleting(writer, { requestId, queueId: queueId(command.queue) });
      return;
    case "forget":
      encodeForgetQueue(writer, { requestId, queueId: queueId(command.queue) });
      return;
  }
}
