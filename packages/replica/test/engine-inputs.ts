/** The requests, settings and ports that tests give to an engine or a replica. */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { ByteWriter, groupId, Prng, wallTime } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodeReceive,
  encodeSend,
  NO_REQUEST_ID,
  type QueueId,
  queueId,
} from "@kqueuey/queue";
import type { Disk, StoragePorts } from "@kqueuey/storage";
import type { EngineRequest } from "../src/api/engine-request.ts";
import type { NodeConfig } from "../src/api/node-config.ts";
import type { Calendar } from "../src/api/ports.ts";

export const GROUP = groupId(0);
export const CLUSTER: Uint8Array = new Uint8Array(16).fill(7);
/** The queue that most tests use. */
export const QUEUE: QueueId = queueId(1);
/** The settings of a cluster with data groups. */
export const WITH_GROUPS: Partial<NodeConfig> = { placement: { isDisabled: false } };

/** A calendar in which every expression matches every minute. */
export const EVERY_MINUTE: Calendar = {
  next: (_cron, _timeZone, afterMs) => (Math.floor(afterMs / 60_000) + 1) * 60_000,
};

/** Builds the storage ports for a disk. */
export function storagePortsOf(disk: Disk): StoragePorts & { random: Prng } {
  const digest = (bytes: Uint8Array): Uint8Array =>
    new Uint8Array(createHash("md5").update(bytes).digest());
  return { disk, crc32, digest, random: new Prng(1) };
}

function commandOf(encode: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  encode(writer);
  return writer.take();
}

export function createOf(id: QueueId, name: string): EngineRequest {
  const about = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
  const named = { requestId: NO_REQUEST_ID, queueId: id, name, placement: 1 };
  const command = commandOf((writer) => encodeCreateQueue(writer, { ...named, ...about }));
  return { kind: "command", command };
}

export function sendOf(id: QueueId, bytes = 3): EngineRequest {
  const message = {
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "",
    traceHeader: undefined,
    attributes: [],
    body: new Uint8Array(bytes),
    delayMs: undefined,
  };
  const send = { requestId: NO_REQUEST_ID, queueId: id, messages: [message] };
  return { kind: "command", command: commandOf((writer) => encodeSend(writer, send, crc32)) };
}

export function receiveOf(id: QueueId, waitMs = 0): EngineRequest {
  const receive = { requestId: NO_REQUEST_ID, queueId: id, limit: 10, maxBytes: 1_000_000 };
  const command = commandOf((writer) => encodeReceive(writer, receive));
  return { kind: "receive", command, waitMs };
}
