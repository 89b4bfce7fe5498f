/**
 * Valid requests for the methods of the native API. They are written as JSON, and the schema derives the binary form.
 */
import { type DescMessage, fromJson, type JsonObject, toBinary } from "@bufbuild/protobuf";
import {
  CancelMessageRequestSchema,
  CancelMoveTaskRequestSchema,
  CompleteBatchRequestSchema,
  CompleteRequestSchema,
  CreateQueueRequestSchema,
  DeleteQueueRequestSchema,
  DescribeQueueRequestSchema,
  descriptorOf,
  ExtendRequestSchema,
  GetResultRequestSchema,
  ListMoveTasksRequestSchema,
  ListQueuesRequestSchema,
  ListSchedulesRequestSchema,
  METHOD,
  type Method,
  PurgeQueueRequestSchema,
  PutScheduleRequestSchema,
  ReceiveRequestSchema,
  ReleaseRequestSchema,
  RescheduleMessageRequestSchema,
  SendRequestSchema,
  SetQueueAttributesRequestSchema,
  StartMoveTaskRequestSchema,
  StatusRequestSchema,
  TombstoneRequestSchema,
} from "@kqueuey/contract";

/** One valid request in its JSON and protobuf encodings. */
export interface RpcSample {
  readonly method: Method;
  /** The service and method, for example `QueueService/Send`. */
  readonly path: string;
  readonly schema: DescMessage;
  readonly body: JsonObject;
  /** The protobuf encoding of `body`. */
  readonly binary: Uint8Array;
}

/** A place in a parent, as a child names it. */
export type ParentPlace = { readonly queue: string; readonly id: string; readonly index: number };

/** A selection of dead letters, as `DescribeDeadLetters` returns it. */
export type Selection = { readonly store: string; readonly token: string };

const UNKNOWN_ID = "dc16c0b4-c0a2-8a51-8ba4-4a1b4dc9a4b3";

/** Returns the sample requests. `receipts` must hold at least one receipt handle of a leased message in `queue`. */
export function rpcSamples(
  queue: string,
  receipts: readonly string[],
  parent: ParentPlace = { queue, id: UNKNOWN_ID, index: 0 },
  selection: Selection = { store: queue, token: "AQAAAAAAAAAAAA" },
): readonly RpcSample[] {
  return [
    ...messageSamples(queue, receipts),
    ...queueSamples(queue),
    ...jobSamples(queue, receipts),
    ...topicSamples(queue),
    ...fanInSamples(queue, receipts, parent),
    ...deadLetterSamples(queue, selection),
  ];
}

const requestId = "4f7c8e1a-7f7b-4c0e-9d53-111111111111";

function messageSamples(queue: string, receipts: readonly string[]): readonly RpcSample[] {
  const [receiptHandle = ""] = receipts;
  const messages = [
    { text: "a body", delayMs: 5, attributes: [{ name: "colour", type: "String", text: "green" }] },
    { data: "AAECAwQ=", traceHeader: "Root=1-5759e988-bd862e3fe1be46a994272793" },
  ];
  const lease = { maxMessages: 2, visibilityTimeoutMs: 1_000, waitMs: 0, maxBytes: 100_000 };
  const extensions = [{ receiptHandle, visibilityTimeoutMs: 20_000 }];
  return [
    sample("send", SendRequestSchema, { queue, messages, omitSuccesses: false, requestId }),
    sample("send", SendRequestSchema, { queue, messages: [{ text: "x" }] }),
    sample("receive", ReceiveRequestSchema, { queue, ...lease, bodiesAsData: true, requestId }),
    sample("tombstone", TombstoneRequestSchema, { queue, receiptHandles: [...receipts] }),
    sample("extend", ExtendRequestSchema, { queue, entries: extensions, requestId }),
    sample("release", ReleaseRequestSchema, { queue, entries: [{ receiptHandle, delayMs: 10 }] }),
  ];
}

function queueSamples(queue: string): readonly RpcSample[] {
  const attributes = {
    visibilityTimeoutMs: 30_000,
    delayMs: 0,
    retentionMs: 86_400_000,
    maximumMessageBytes: 262_144,
    receiveWaitMs: 0,
    deadLetter: { queue: "dead", maximumReceives: 5 },
  };
  const { deadLetter, ...plain } = attributes;
  const tags = { team: "a" };
  const changes = { attributes: { deadLetter, delayMs: 1 }, removeDeadLetter: false };
  return [
    sample("createQueue", CreateQueueRequestSchema, { queue: "dead", attributes: plain, tags }),
    sample("describeQueue", DescribeQueueRequestSchema, { queue }),
    sample("listQueues", ListQueuesRequestSchema, { prefix: "o", after: "", limit: 10 }),
    sample("setQueueAttributes", SetQueueAttributesRequestSchema, { queue, ...changes }),
    sample("deleteQueue", DeleteQueueRequestSchema, { queue: "unknown", requestId }),
    sample("purgeQueue", PurgeQueueRequestSchema, { queue, requestId }),
    sample("startMoveTask", StartMoveTaskRequestSchema, {
      queue,
      destination: "dead",
      messagesPerSecond: 5,
      requestId,
    }),
    sample("listMoveTasks", ListMoveTasksRequestSchema, { queue }),
    sample("cancelMoveTask", CancelMoveTaskRequestSchema, {
      queue,
      taskId: "dc16c0b4-c0a2-4a51-8ba4-4a1b4dc9a4b3",
      requestId,
    }),
    sample("clusterStatus", StatusRequestSchema, {}),
  ];
}

function jobSamples(queue: string, [receiptHandle = ""]: readonly string[]): readonly RpcSample[] {
  const limit = { inFlight: 500, rate: { count: 5_000, perMs: 1_000, burst: 5_000 } };
  const jobs = { retry: { initialMs: 10, factor: 1.5 }, groupOverrides: { groups: { a: limit } } };
  const job = { priority: "high", ttlMs: 5_000, slot: "s", maxDelayMs: 10, keepResultMs: 100 };
  const message = { text: "x", job };
  const messageId = UNKNOWN_ID;
  const definition = { cron: "*/5 3 * * 1-5", timeZone: "Europe/Berlin", message, missed: "skip" };
  const followUps = [{ queue, message: { text: "next" } }];
  return [
    sample("setQueueAttributes", SetQueueAttributesRequestSchema, { queue, attributes: { jobs } }),
    sample("send", SendRequestSchema, { queue, messages: [message] }),
    sample("cancelMessage", CancelMessageRequestSchema, { queue, slot: "s" }),
    sample("cancelMessages", descriptorOf("cancelMessages").input, {
      queue,
      groupId: "g",
      deadLetters: true,
    }),
    sample("listChildren", descriptorOf("listChildren").input, {
      queue,
      messageId,
      cursor: "1.1.0",
    }),
    sample("redriveChildren", descriptorOf("redriveChildren").input, {
      queue,
      messageId,
      requestId,
    }),
    sample("countChildren", descriptorOf("countChildren").input, { queue }),
    sample("cancelFlow", descriptorOf("cancelFlow").input, { queue, deduplicationId: "k" }),
    sample("pauseGroup", descriptorOf("pauseGroup").input, { queue, groupId: "g", requestId }),
    sample("resumeGroup", descriptorOf("resumeGroup").input, { queue, groupId: "g" }),
    sample("setGroupLimits", descriptorOf("setGroupLimits").input, {
      queue,
      groups: { g: { rate: { count: 9, unit: "cost" }, removeInFlight: true }, h: { reset: true } },
    }),
    sample("rescheduleMessage", RescheduleMessageRequestSchema, { queue, messageId, delayMs: 5 }),
    sample("complete", CompleteRequestSchema, {
      queue,
      receiptHandle,
      text: "ok",
      messages: followUps,
    }),
    sample("completeBatch", CompleteBatchRequestSchema, {
      queue,
      entries: [
        { receiptHandle, text: "ok", messages: followUps, requestId: "r" },
        { receiptHandle, omissionReason: "too large" },
        { receiptHandle },
      ],
    }),
    sample("getResult", GetResultRequestSchema, { queue, messageId }),
    sample("putSchedule", PutScheduleRequestSchema, { queue, name: "n", definition }),
    sample("listSchedules", ListSchedulesRequestSchema, { queue, limit: 5 }),
  ];
}

function topicSamples(queue: string): readonly RpcSample[] {
  const topic = "events";
  const filter = '{"total":[{"numeric":[">",5]}]}';
  const messages = [{ text: '{"total":7}', attributes: [{ name: "colour", text: "green" }] }];
  return [
    sample("createTopic", descriptorOf("createTopic").input, { topic, tags: { team: "a" } }),
    sample("subscribe", descriptorOf("subscribe").input, { topic, queue, filter, envelope: true }),
    sample("publish", descriptorOf("publish").input, { topic, messages, requestId }),
    sample("describeTopic", descriptorOf("describeTopic").input, { topic }),
    sample("listSubscriptions", descriptorOf("listSubscriptions").input, {
      queue,
      after: "a/b",
      limit: 5,
    }),
    sample("unsubscribe", descriptorOf("unsubscribe").input, { topic, queue }),
  ];
}

function fanInSamples(
  queue: string,
  receipts: readonly string[],
  parent: ParentPlace,
): readonly RpcSample[] {
  const jobs = [
    { children: 2, allowFailures: true },
    { parent },
    { parent: { ...parent, index: 1_999 } },
  ];
  const heir = { queue, message: { text: "heir", job: { inheritsParent: true } } };
  const waiting = { queue: parent.queue, messageId: parent.id };
  return [
    sample("send", SendRequestSchema, { queue, messages: jobs.map((job) => ({ text: "x", job })) }),
    sample("complete", CompleteRequestSchema, {
      queue,
      receiptHandle: receipts.at(-1) ?? "",
      messages: [heir, { queue, message: { text: "child", job: { parent } } }],
    }),
    sample("getResult", GetResultRequestSchema, waiting),
    sample("rescheduleMessage", RescheduleMessageRequestSchema, {
      ...waiting,
      delayMs: 5,
      acceptIncomplete: false,
    }),
  ];
}

function deadLetterSamples(queue: string, selection: Selection): readonly RpcSample[] {
  const { store } = selection;
  const letter = { selection, messageId: UNKNOWN_ID, sequence: "1", requestId };
  const describe = descriptorOf("describeDeadLetters").input;
  return [
    sample("describeDeadLetters", describe, { queue, isForPurge: true }),
    sample("describeDeadLetters", describe, { source: queue, store }),
    sample("describeDeadLetters", describe, { store, onlyDeletedSources: true }),
    sample("peekMessages", descriptorOf("peekMessages").input, { selection, after: "1", limit: 2 }),
    sample("cancelMessage", CancelMessageRequestSchema, letter),
    sample("retryMessage", descriptorOf("retryMessage").input, letter),
    sample("startMoveTask", StartMoveTaskRequestSchema, { selection, destination: queue }),
    sample("deleteDeadLetters", descriptorOf("deleteDeadLetters").input, {
      selection,
      after: "2",
      requestId,
    }),
  ];
}

function sample(name: keyof typeof METHOD, schema: DescMessage, body: JsonObject): RpcSample {
  const path = `${descriptorOf(name).parent.name}/${descriptorOf(name).name}`;
  const binary = toBinary(schema, fromJson(schema, body));
  return { method: METHOD[name], path, schema, body, binary };
}
