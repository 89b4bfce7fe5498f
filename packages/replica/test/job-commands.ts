/** Builds the commands and requests of job control for tests, with texts as bodies. */
import { crc32 } from "node:zlib";
import { decodeUtf8, encodeUtf8, must, wallTime } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeComplete,
  encodeConfirmQueue,
  encodePutSchedule,
  encodeReserveQueue,
  encodeSendJobs,
  encodeSetQueue,
  fencingToken,
  type GrantedOutcome,
  type JobAttributes,
  type JobMessage,
  messageId,
  messageIdBytes,
  NO_REQUEST_ID,
  type QueueId,
  type QueueMachine,
  readBodyRecord,
  type ScheduleDefinition,
  sequence,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest, ResultRequest } from "../src/api/engine-request.ts";
import { encoded } from "../src/testing/manual-log.ts";
import { createOf, GROUP, QUEUE } from "./engine-inputs.ts";

type FollowUps = Parameters<typeof encodeComplete>[1]["messages"];

const requestId = NO_REQUEST_ID;

export function jobOf(text: string, options: Partial<JobMessage> = {}): JobMessage {
  const record = { sentAtMs: wallTime(1), bodyMd5: new Uint8Array(16), sender: "" };
  return { ...record, traceHeader: undefined, attributes: [], body: encodeUtf8(text), ...options };
}

/** Builds a FIFO message. The numbers, which are below 256, stand for its message group and deduplication id. */
export function fifoJobOf(text: string, group: number, deduplication: number): JobMessage {
  const keyOf = (byte: number): Uint8Array => new Uint8Array(16).fill(byte);
  const keys = { groupKey: keyOf(group), deduplicationKey: keyOf(deduplication) };
  return jobOf(text, { keepResultMs: 60_000, ...keys });
}

/** Encodes a send, which is a FIFO send if its messages have deduplication keys. */
export function sendJobsOf(queueId: QueueId, ...messages: readonly JobMessage[]): Uint8Array {
  const isFifo = messages.some(({ deduplicationKey }) => deduplicationKey !== undefined);
  const command = { requestId, queueId, isFifo, messages };
  return encoded((writer) => encodeSendJobs(writer, command, crc32), undefined);
}

/** Encodes the acknowledgement of the first message of a grant. */
export function completeOf(
  { queueId, sequences, tokens }: GrantedOutcome,
  result = "",
  messages: FollowUps = [],
): Uint8Array {
  const lease = { sequence: sequence(sequences[0] ?? 0), token: fencingToken(tokens[0] ?? 0) };
  const command = { requestId, queueId, lease, result: encodeUtf8(result), messages };
  return encoded((writer) => encodeComplete(writer, command, crc32), undefined);
}

/** Encodes the creation of a schedule, which has a cron expression unless `changes` has an interval. */
export function putScheduleOf(
  queueId: QueueId,
  name: string,
  changes: Partial<ScheduleDefinition> = {},
): Uint8Array {
  const timing = { cron: changes.everyMs === undefined ? "* * * * *" : "", everyMs: 0 };
  const rules = { timeZone: "UTC", missed: "once", overlap: "allow" } as const;
  const definition = { ...timing, ...rules, message: jobOf(name), ...changes };
  const command = { requestId, queueId, name, onlyIfMissing: false, definition };
  return encoded((writer) => encodePutSchedule(writer, command, crc32), undefined);
}

export function setJobsOf(queueId: QueueId, jobs: JobAttributes): Uint8Array {
  const texts = { extra: new Map(), tags: new Map() };
  return encoded(encodeSetQueue, { requestId, queueId, attributes: { jobs }, ...texts });
}

/** Builds the lookup of the message that was stored with a sequence number in a queue or a partition. */
export function resultOf(
  { secret }: Pick<QueueMachine, "secret">,
  message: { readonly queueId: QueueId; readonly sequence: number },
  waitMs = 0,
): ResultRequest {
  const { queueId } = message;
  const text = messageId(must(secret, "a secret"), queueId, sequence(message.sequence));
  return { kind: "result", queueId, id: must(messageIdBytes(text), "an id"), waitMs };
}

/** Returns the grant of a reply, or throws if it has none. */
export function grantOf(reply: EngineReply | undefined): GrantedOutcome {
  if (reply?.kind !== "granted") throw new Error(`expected a grant: ${JSON.stringify(reply)}`);
  return reply.grant;
}

/** Returns the body of each received message, or the value of one of its attributes. */
export function textsOf(reply: EngineReply | undefined, attribute?: string): string[] {
  return (reply?.kind === "granted" ? reply.records : []).map((bytes) => {
    const { body, attributes } = must(readBodyRecord(bytes), "a body record");
    const text = attribute ? attributes.find(({ name }) => name === attribute)?.value : body;
    return must(text && decodeUtf8(text), "a text");
  });
}

/** Creates the first queue of the catalogue, and its schedule `report`. */
export function scheduledQueue(everyMs: number): readonly (EngineRequest | Uint8Array)[] {
  const name = "reports";
  const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
  return [
    encoded(encodeReserveQueue, { requestId, name, group: GROUP, ...settings }),
    createOf(QUEUE, name),
    encoded(encodeConfirmQueue, { requestId, queueId: QUEUE }),
    putScheduleOf(QUEUE, "report", { everyMs }),
  ];
}
