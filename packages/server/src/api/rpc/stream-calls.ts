/**
 * Dispatches requests on the WebSocket stream: decodes the payload, makes the call and returns an encoder for the
 * response. Send, receive and tombstone use hand-written codecs (ADR 10), and extend and release share the tombstone
 * response. All other messages use the generated protobuf codecs.
 */
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { create, toBinary } from "@bufbuild/protobuf";
import type { Frame, MethodName, PartitionKey, WireWriter } from "@kqueuey/contract";
import {
  CancelMoveTaskRequestSchema,
  CancelMoveTaskResponseSchema,
  CreateQueueRequestSchema,
  CreateQueueResponseSchema,
  DeleteQueueRequestSchema,
  DeleteQueueResponseSchema,
  DescribeQueueRequestSchema,
  DescribeQueueResponseSchema,
  decodeMessage,
  decodeReceiveRequest,
  decodeSendRequest,
  decodeTombstoneRequest,
  ExplainMessageRequestSchema,
  ExplainMessageResponseSchema,
  ExtendRequestSchema,
  encodePacing,
  encodePackedMessages,
  encodePackedSendResponse,
  encodeReceiptResponse,
  encodeReceiveResponse,
  encodeSendResponse,
  GetQueueHistoryRequestSchema,
  GetQueueHistoryResponseSchema,
  groupOfReceipt,
  JobService,
  ListMoveTasksRequestSchema,
  ListMoveTasksResponseSchema,
  ListQueueStatsRequestSchema,
  ListQueueStatsResponseSchema,
  ListQueuesRequestSchema,
  ListQueuesResponseSchema,
  PauseQueueRequestSchema,
  PauseQueueResponseSchema,
  PeekMessagesRequestSchema,
  PeekMessagesResponseSchema,
  PurgeQueueRequestSchema,
  PurgeQueueResponseSchema,
  ReleaseRequestSchema,
  ResumeQueueRequestSchema,
  ResumeQueueResponseSchema,
  SetQueueAttributesRequestSchema,
  SetQueueAttributesResponseSchema,
  StartMoveTaskRequestSchema,
  StartMoveTaskResponseSchema,
  StatusRequestSchema,
  StatusResponseSchema,
} from "@kqueuey/contract";
import type { Broker, Delivery, PackedMessages } from "../../broker/broker.ts";
import { createAdministration } from "./administration.ts";
import type { Caller } from "./calls.ts";
import { extend, receive, release, send, sendPacked, tombstone } from "./calls.ts";
import { createInspection } from "./inspection.ts";
import { createJobControl, type JobControl } from "./job-control.ts";

/** The result of a stream call. */
export interface StreamResponse {
  /** Writes the response's payload. */
  readonly encode: (writer: WireWriter) => void;
  /** Set for a receive. The connection must report to it whether the response was written. */
  readonly delivery: Delivery | undefined;
  /** The queue that the call addressed. The leader hint names the leader of its group. */
  readonly queue?: string | undefined;
  /** Selects the partition whose leader the hint names, if the queue is partitioned. */
  readonly key?: PartitionKey | undefined;
}

/** Executes the request in `frame`. On failure it throws or rejects with a `KQueueyError`. */
export type StreamCall = (caller: Caller, frame: Frame) => Promise<StreamResponse>;

function respondWith(
  queue: string | undefined,
  key: PartitionKey | undefined,
  encode: (writer: WireWriter) => void,
): StreamResponse {
  return { encode, delivery: undefined, queue, key };
}

/** Creates one `StreamCall` per method. */
export function createStreamCalls(broker: Broker): Readonly<Record<MethodName, StreamCall>> {
  return {
    ...messageCalls(broker),
    ...administrativeCalls(broker),
    ...inspectionCalls(broker),
    ...jobCalls(broker),
  };
}

type MessageMethod = "send" | "receive" | "tombstone" | "extend" | "release";

function messageCalls(broker: Broker): Readonly<Record<MessageMethod, StreamCall>> {
  return {
    async send(caller, frame) {
      const request = decodeSendRequest(frame.bytes, frame.payloadStart);
      const { queue, packed, requestId, omitSuccesses } = request;
      const results =
        packed === undefined
          ? await send(broker, caller, request)
          : await sendPacked(broker, caller, { queue, packed, requestId });
      if ("count" in results) {
        if (omitSuccesses) return respondWith(queue, requestId, encodeEmpty);
        const { firstSequence } = results;
        const messageIds = results.messageIds();
        return respondWith(queue, requestId, (writer) =>
          encodePackedSendResponse(writer, { firstSequence, messageIds }),
        );
      }
      return respondWith(queue, requestId, (writer) =>
        encodeSendResponse(writer, results, omitSuccesses),
      );
    },
    async receive(caller, frame) {
      const request = decodeReceiveRequest(frame.bytes, frame.payloadStart);
      const { queue, requestId: key } = request;
      const delivery = await receive(broker, caller, request);
      const packed = request.packed ? delivery.packed() : undefined;
      const messages = packed === undefined ? delivery.messages : undefined;
      const encode = (writer: WireWriter): void => {
        if (packed !== undefined) encodePacked(writer, packed);
        if (messages !== undefined) encodeReceiveResponse(writer, messages);
        encodePacing(writer, delivery.pacing);
      };
      return { encode, delivery, queue, key };
    },
    async tombstone(caller, frame) {
      const request = decodeTombstoneRequest(frame.bytes, frame.payloadStart);
      const results = await tombstone(broker, caller, request);
      const key = groupOfReceipt(request.runs[0]?.head ?? request.receiptHandles[0] ?? "");
      return respondWith(request.queue, key, (writer) =>
        encodeReceiptResponse(writer, results, request.omitSuccesses),
      );
    },
    async extend(caller, frame) {
      const request = decodeMessage(ExtendRequestSchema, frame.bytes, frame.payloadStart);
      const results = await extend(broker, caller, request);
      const key = groupOfReceipt(request.entries[0]?.receiptHandle ?? "");
      return respondWith(request.queue, key, (writer) =>
        encodeReceiptResponse(writer, results, request.omitSuccesses),
      );
    },
    async release(caller, frame) {
      const request = decodeMessage(ReleaseRequestSchema, frame.bytes, frame.payloadStart);
      const results = await release(broker, caller, request);
      const key = groupOfReceipt(request.entries[0]?.receiptHandle ?? "");
      return respondWith(request.queue, key, (writer) =>
        encodeReceiptResponse(writer, results, request.omitSuccesses),
      );
    },
  };
}

function encodeEmpty(): void {}

function encodePacked(writer: WireWriter, packed: PackedMessages): void {
  const { records, bodyStarts } = packed;
  encodePackedMessages(writer, 2, {
    writeBodies: (into) => {
      for (let i = 0; i < records.length; i++)
        into.raw(records[i]?.subarray(bodyStarts[i]) ?? NONE);
    },
    ...packed,
  });
}

const NONE: Uint8Array = new Uint8Array(0);

function administrativeCalls(
  broker: Broker,
): Readonly<
  Record<Exclude<MethodName, MessageMethod | InspectionMethod | keyof JobControl>, StreamCall>
> {
  const administration = createAdministration(broker);
  return {
    createQueue: schemaCall(
      CreateQueueRequestSchema,
      CreateQueueResponseSchema,
      administration.createQueue,
    ),
    describeQueue: schemaCall(
      DescribeQueueRequestSchema,
      DescribeQueueResponseSchema,
      administration.describeQueue,
    ),
    listQueues: schemaCall(
      ListQueuesRequestSchema,
      ListQueuesResponseSchema,
      administration.listQueues,
    ),
    setQueueAttributes: schemaCall(
      SetQueueAttributesRequestSchema,
      SetQueueAttributesResponseSchema,
      administration.setQueueAttributes,
    ),
    deleteQueue: schemaCall(
      DeleteQueueRequestSchema,
      DeleteQueueResponseSchema,
      administration.deleteQueue,
    ),
    purgeQueue: schemaCall(
      PurgeQueueRequestSchema,
      PurgeQueueResponseSchema,
      administration.purgeQueue,
    ),
    startMoveTask: schemaCall(
      StartMoveTaskRequestSchema,
      StartMoveTaskResponseSchema,
      administration.startMoveTask,
    ),
    listMoveTasks: schemaCall(
      ListMoveTasksRequestSchema,
      ListMoveTasksResponseSchema,
      administration.listMoveTasks,
    ),
    cancelMoveTask: schemaCall(
      CancelMoveTaskRequestSchema,
      CancelMoveTaskResponseSchema,
      administration.cancelMoveTask,
    ),
    pauseQueue: schemaCall(
      PauseQueueRequestSchema,
      PauseQueueResponseSchema,
      administration.pauseQueue,
    ),
    resumeQueue: schemaCall(
      ResumeQueueRequestSchema,
      ResumeQueueResponseSchema,
      administration.resumeQueue,
    ),
    clusterStatus: schemaCall(
      StatusRequestSchema,
      StatusResponseSchema,
      administration.clusterStatus,
    ),
  };
}

type InspectionMethod = "peekMessages" | "explainMessage" | "listQueueFigures" | "getQueueHistory";

function inspectionCalls(broker: Broker): Readonly<Record<InspectionMethod, StreamCall>> {
  const inspection = createInspection(broker);
  return {
    peekMessages: schemaCall(
      PeekMessagesRequestSchema,
      PeekMessagesResponseSchema,
      inspection.peekMessages,
    ),
    explainMessage: schemaCall(
      ExplainMessageRequestSchema,
      ExplainMessageResponseSchema,
      inspection.explainMessage,
    ),
    listQueueFigures: schemaCall(
      ListQueueStatsRequestSchema,
      ListQueueStatsResponseSchema,
      inspection.listQueueStats,
    ),
    getQueueHistory: schemaCall(
      GetQueueHistoryRequestSchema,
      GetQueueHistoryResponseSchema,
      inspection.getQueueHistory,
    ),
  };
}

function jobCalls(broker: Broker): Readonly<Record<keyof JobControl, StreamCall>> {
  const jobs = createJobControl(broker);
  const { method } = JobService;
  return {
    cancelMessage: methodCall(method.cancelMessage, jobs.cancelMessage),
    rescheduleMessage: methodCall(method.rescheduleMessage, jobs.rescheduleMessage),
    retryMessage: methodCall(method.retryMessage, jobs.retryMessage),
    complete: methodCall(method.complete, jobs.complete),
    getResult: methodCall(method.getResult, jobs.getResult),
    putSchedule: methodCall(method.putSchedule, jobs.putSchedule),
    listSchedules: methodCall(method.listSchedules, jobs.listSchedules),
    deleteSchedule: methodCall(method.deleteSchedule, jobs.deleteSchedule),
    pauseSchedule: methodCall(method.pauseSchedule, jobs.pauseSchedule),
    resumeSchedule: methodCall(method.resumeSchedule, jobs.resumeSchedule),
    runSchedule: methodCall(method.runSchedule, jobs.runSchedule),
  };
}

function methodCall<I extends DescMessage, O extends DescMessage>(
  { input, output }: { readonly input: I; readonly output: O },
  call: (caller: Caller, request: MessageShape<I>) => Promise<MessageInitShape<O>>,
): StreamCall {
  return schemaCall(input, output, call);
}

function schemaCall<I extends DescMessage, O extends DescMessage>(
  input: I,
  output: O,
  call: (caller: Caller, request: MessageShape<I>) => Promise<MessageInitShape<O>>,
): StreamCall {
  return async (caller, frame) => {
    const request = decodeMessage(input, frame.bytes, frame.payloadStart);
    const bytes = toBinary(output, create(output, await call(caller, request)));
    return respondWith(queueOf(request), undefined, (writer) => writer.raw(bytes));
  };
}

/** Returns the queue that a request names. The queue administration calls it `name`, and all other calls `queue`. */
function queueOf(request: object): string | undefined {
  if ("queue" in request && typeof request.queue === "string") return request.queue;
  return "name" in request && typeof request.name === "string" ? request.name : undefined;
}
