/**
 * Converts between the broker's values and the generated protobuf messages, in both directions. Hot-path calls (send,
 * receive and tombstone) use these conversions only on the Connect transport. On the WebSocket stream, hand-written
 * codecs decode them directly into plain objects.
 */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import type {
  MessageAttribute as AttributeMessage,
  QueueAttributes as AttributesMessage,
  CreateQueueRequest,
  DescribeQueueResponseSchema,
  Fairness as FairnessMessage,
  FifoAttributes as FifoMessage,
  HotAttribute,
  HotNewMessage,
  HotReceiveRequest,
  HotSendRequest,
  HotTombstoneRequest,
  HotWorkerReport,
  MessageAttributeSchema,
  MoveTaskSchema,
  NewMessage as NewMessageMessage,
  QueueAttributesSchema,
  ReceiptResultSchema,
  ReceivedMessageSchema,
  ReceiveRequest,
  SendRequest,
  SendResultSchema,
  SetQueueAttributesRequest,
  StatusResponseSchema,
  TombstoneRequest,
  WorkerReport,
} from "@kqueuey/contract";
import {
  BASIC_SCALARS,
  checkReceiptParts,
  errorToDetail,
  fromDelayFields,
  isPlainSuccess,
  jobOptionsOf,
  KQueueyError,
  mapScalars,
  packedOf,
  withRetentionOff,
} from "@kqueuey/contract";
import { hasOwnRetention, RETENTION_OFF_MS } from "@kqueuey/queue";
import type {
  ClusterStatus,
  MoveTask,
  QueueAttributeChanges,
  QueueAttributes,
  QueueDescription,
  ReceiptResult,
  ReceivedMessage,
  SendResult,
} from "../../broker/broker.ts";
import { unpackBodies } from "../../broker/broker.ts";
import { awsAttributeNames } from "./aws-attributes.ts";
import { toLeftMessages } from "./dead-letters.ts";
import { toChildCounts } from "./job-conversion.ts";

const EMPTY: Uint8Array = new Uint8Array(0);
const UINT32_MAX = 4_294_967_295;

/** Converts a SendRequest to the plain type. Throws MALFORMED_REQUEST. */
export function fromSendRequest(request: Omit<SendRequest, "$typeName">): HotSendRequest {
  const { queue, omitSuccesses, requestId } = request;
  const packed = packedOf(
    { bytes: request.bodies, lengths: Uint32Array.from(request.bodyLengths) },
    { bytes: request.metadata, lengths: Uint32Array.from(request.metadataLengths) },
  );
  if (packed !== undefined && request.messages.length > 0) {
    throw new KQueueyError(
      "MALFORMED_REQUEST",
      "a send request must have either messages or bodies, not both",
    );
  }
  const messages =
    packed === undefined ? request.messages.map(fromNewMessage) : unpackBodies(packed);
  return { queue, messages, packed: undefined, omitSuccesses, requestId };
}

/** Converts one message to send. */
export function fromNewMessage(message: NewMessageMessage): HotNewMessage {
  const job = message.job && jobOptionsOf(message.job);
  const delayMs = fromDelayFields(message);
  return {
    body: bytesOf(message.body),
    attributes: message.attributes.map(fromAttribute),
    ...(delayMs === undefined ? {} : { delayMs }),
    ...(message.traceHeader === undefined ? {} : { traceHeader: message.traceHeader }),
    ...(message.groupId === undefined ? {} : { groupId: message.groupId }),
    ...(message.deduplicationId === undefined ? {} : { deduplicationId: message.deduplicationId }),
    ...(job === undefined ? {} : { job }),
  };
}

type BytesOrText =
  | { readonly case: "text"; readonly value: string }
  | { readonly case: "data"; readonly value: Uint8Array }
  | { readonly case: undefined };

/** Returns the bytes of a `text` or `data` field. */
export function bytesOf(value: BytesOrText): Uint8Array {
  switch (value.case) {
    case "text":
      return encodeUtf8(value.value);
    case "data":
      return value.value;
    case undefined:
      return EMPTY;
  }
}

function fromAttribute(attribute: AttributeMessage): HotAttribute {
  const fallback = attribute.value.case === "data" ? "Binary" : "String";
  const { name, type } = attribute;
  return { name, type: type === "" ? fallback : type, value: bytesOf(attribute.value) };
}

/** Converts a ReceiveRequest to the plain type. */
export function fromReceiveRequest(request: ReceiveRequest): HotReceiveRequest {
  const { queue, maxMessages, visibilityTimeoutMs, waitMs, maxBytes, claimsLastAttempts } = request;
  const { bodiesAsData, packed, attemptId, firstAttempt, requestId } = request;
  const times = { visibilityTimeoutMs, waitMs };
  const attempt = { attemptId, firstAttempt, requestId, worker: request.worker || undefined };
  return {
    queue,
    maxMessages,
    maxBytes,
    bodiesAsData,
    packed,
    claimsLastAttempts,
    pollRole: request.pollRole || undefined,
    report: request.report && fromWorkerReport(request.report),
    ...times,
    ...attempt,
  };
}

/** Converts a WorkerReport to the plain type. */
export function fromWorkerReport(report: WorkerReport): HotWorkerReport {
  const { host, uptimeMs, concurrency, aborted } = report;
  return { host, uptimeMs: Number(uptimeMs), concurrency, aborted };
}

/** Converts a TombstoneRequest to the plain type. Throws MALFORMED_REQUEST. */
export function fromTombstoneRequest(request: TombstoneRequest): HotTombstoneRequest {
  const { queue, receiptHandles, runs, omitSuccesses, requestId } = request;
  for (const { parts } of runs) checkReceiptParts(parts);
  if (runs.length > 0 && receiptHandles.length > 0) {
    const text = "a tombstone request must have either receipt_handles or runs, not both";
    throw new KQueueyError("MALFORMED_REQUEST", text);
  }
  return { queue, receiptHandles, runs, omitSuccesses, requestId };
}

/** Converts send results. `index` is the position of the message in the request. */
export function toSendResults(
  results: readonly SendResult[],
  omitSuccesses: boolean,
): MessageInitShape<typeof SendResultSchema>[] {
  const messages: MessageInitShape<typeof SendResultSchema>[] = [];
  for (const [index, result] of results.entries()) {
    if (!result.ok) messages.push({ index, error: errorToDetail(result.error) });
    else if (!(omitSuccesses && isPlainSuccess(result))) {
      const { messageId, sequence, duplicate, replaced, matched, unrepaired } = result;
      messages.push({
        index,
        messageId,
        sequence: BigInt(sequence),
        ...(duplicate && { duplicate }),
        ...(replaced && { replaced }),
        ...(matched !== undefined && { matched }),
        ...(unrepaired && { unrepaired: { indexes: [...unrepaired] } }),
      });
    }
  }
  return messages;
}

/** Converts the results of a tombstone, extend or release call. */
export function toReceiptResults(
  results: readonly ReceiptResult[],
  omitSuccesses: boolean,
): MessageInitShape<typeof ReceiptResultSchema>[] {
  const messages: MessageInitShape<typeof ReceiptResultSchema>[] = [];
  for (const [index, result] of results.entries()) {
    if (!result.ok) {
      messages.push({ index, outcome: "error", error: errorToDetail(result.error) });
    } else if (!result.effective) messages.push({ index, outcome: result.reason });
    else if (result.isCancelled) messages.push({ index, outcome: "effective", cancelled: true });
    else if (!omitSuccesses) messages.push({ index, outcome: "effective" });
  }
  return messages;
}

/** Converts a received message. A valid UTF-8 body is returned as text unless `bodiesAsData` is set. */
export function toReceivedMessage(
  message: ReceivedMessage,
  bodiesAsData: boolean,
): MessageInitShape<typeof ReceivedMessageSchema> {
  const text = bodiesAsData ? undefined : decodeUtf8(message.body);
  const { messageId, receiptHandle, sender, receiveCount, traceHeader, deadLetterSource } = message;
  const { groupId, sequenceNumber, deduplicationId, lastFailure, keepsResult } = message;
  return {
    messageId,
    receiptHandle,
    body:
      text === undefined ? { case: "data", value: message.body } : { case: "text", value: text },
    attributes: message.attributes.map(toAttribute),
    sender,
    sentAtMs: BigInt(message.sentAtMs),
    firstReceivedAtMs: BigInt(message.firstReceivedAtMs),
    receiveCount,
    fencingToken: BigInt(message.fencingToken),
    leaseRemainingMs: Math.floor(message.leaseRemainingMs),
    traceHeader,
    deadLetterSource,
    groupId,
    sequenceNumber,
    deduplicationId,
    lastFailure,
    keepsResult,
    isResultOptional: message.isResultOptional,
    batchCap: message.batchCap,
    children: message.children && toChildCounts(message.children),
    hasParent: message.hasParent,
  };
}

/** Converts a message attribute. The value is returned as bytes if its type is Binary or it is not valid UTF-8. */
export function toAttribute(
  attribute: HotAttribute,
): MessageInitShape<typeof MessageAttributeSchema> {
  const { name, type, value } = attribute;
  const binary = type === "Binary" || type.startsWith("Binary.");
  const text = binary ? undefined : decodeUtf8(value);
  return {
    name,
    type,
    value: text === undefined ? { case: "data", value } : { case: "text", value: text },
  };
}

/** A caller may send a description back. If it has changed only the period, the flag must not silently undo that. */
function checkRetentionFields({ retentionOff, retentionMs = 0 }: AttributesMessage): void {
  if (!retentionOff || retentionMs === 0 || retentionMs === UINT32_MAX) return;
  const text = `retention_ms is ${retentionMs}, but retention_off is set: omit one of them`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "retention_ms" } });
}

/** Converts the attributes of a CreateQueue or SetQueueAttributes request. The request id covers their order. */
function fromAttributes(attributes: AttributesMessage | undefined): QueueAttributeChanges {
  if (attributes === undefined) return {};
  checkRetentionFields(attributes);
  const { deadLetter, fifo, fairness, partitions, jobs, ...scalars } = withRetentionOff(attributes);
  return {
    ...mapScalars(BASIC_SCALARS, ({ name }) => scalars[name]),
    ...(deadLetter === undefined
      ? {}
      : {
          deadLetter: { queue: deadLetter.queue, maximumReceives: deadLetter.maximumReceives },
        }),
    fifo: fifo && fromFifo(fifo),
    fairness: fairness && fromFairness(fairness),
    jobs,
    partitions,
  };
}

function fromFairness(fairness: FairnessMessage): NonNullable<QueueAttributes["fairness"]> {
  const { inFlightMin, inFlightPercent } = fairness;
  return { inFlightMin, inFlightPercent };
}

function fromFifo(fifo: FifoMessage): NonNullable<QueueAttributes["fifo"]> {
  const { deduplicationScope, contentBasedDeduplication } = fifo;
  switch (deduplicationScope) {
    case "":
    case "queue":
      return { deduplicationScope: "queue", contentBasedDeduplication };
    case "messageGroup":
      return { deduplicationScope, contentBasedDeduplication };
    default:
      throw new KQueueyError(
        "INVALID_ATTRIBUTE",
        "fifo.deduplication_scope must be queue or messageGroup",
      );
  }
}

/** Converts a CreateQueueRequest. */
export function fromCreateQueueRequest(request: CreateQueueRequest): {
  readonly queue: string;
  readonly attributes: QueueAttributeChanges;
  readonly tags: Readonly<Record<string, string>>;
  readonly requestId: string;
} {
  const { queue, tags, requestId } = request;
  return { queue, attributes: fromAttributes(request.attributes), tags, requestId };
}

/** Converts a SetQueueAttributesRequest. Throws INVALID_ARGUMENT if it both sets and removes the dead-letter policy. */
export function fromSetQueueAttributesRequest(request: SetQueueAttributesRequest): {
  readonly queue: string;
  readonly attributes: QueueAttributeChanges;
  readonly requestId: string;
} {
  const { queue, requestId } = request;
  const attributes = fromAttributes(request.attributes);
  if (!request.removeDeadLetter) return { queue, attributes, requestId };
  if (attributes.deadLetter !== undefined) {
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      "attributes.dead_letter and remove_dead_letter are mutually exclusive; set only one",
    );
  }
  return { queue, attributes: { ...attributes, deadLetter: undefined }, requestId };
}

function toAttributes(attributes: QueueAttributes): MessageInitShape<typeof QueueAttributesSchema> {
  return {
    ...attributes,
    // The SQS API can set durations that do not fit into these 32-bit fields.
    ...mapScalars(BASIC_SCALARS, ({ name }) => Math.min(attributes[name], UINT32_MAX)),
    retentionOff: attributes.retentionMs === RETENTION_OFF_MS,
  };
}

/** Converts a queue description. */
export function toDescribeQueueResponse(
  description: QueueDescription,
): MessageInitShape<typeof DescribeQueueResponseSchema> {
  const { name, tags, available, inFlight, delayed, noisyGroups, availableQuiet } = description;
  const { pausedAtMs, jobs, inTransit, topics } = description;
  return {
    queue: name,
    attributes: toAttributes(description.attributes),
    tags: { ...tags },
    awsAttributes: awsAttributeNames(description.extra),
    pausedGroups: description.pausedGroups ?? 0,
    hasOwnRetention: hasOwnRetention(new Map(Object.entries(description.extra))),
    available,
    inFlight,
    delayed,
    noisyGroups,
    availableQuiet,
    raftGroup: description.raftGroup ?? 0,
    partitions: [...(description.partitions ?? [])],
    createdAtMs: BigInt(description.createdAtMs),
    modifiedAtMs: BigInt(description.modifiedAtMs),
    pausedAtMs: optionalBigInt(pausedAtMs),
    jobs,
    topics: topics && {
      subscriptions: topics.subscriptions,
      waiting: { count: topics.waiting.count, oldestAgeMs: BigInt(topics.waiting.oldestAgeMs) },
    },
    inTransit: inTransit && { count: inTransit.count, oldestAgeMs: BigInt(inTransit.oldestAgeMs) },
  };
}

/** Converts a move task. */
export function toMoveTask(task: MoveTask): MessageInitShape<typeof MoveTaskSchema> {
  const { taskId, status, failure = "", destination, messagesPerSecond } = task;
  return {
    taskId,
    status,
    failure,
    destination,
    messagesPerSecond,
    moved: BigInt(task.moved),
    skipped: BigInt(task.skipped ?? 0),
    left: toLeftMessages(task.left),
    scope: task.scope,
    toMove: BigInt(task.toMove),
    startedAtMs: BigInt(task.startedAtMs),
  };
}

/** Converts this node's view of the cluster. */
export function toStatusResponse(
  status: ClusterStatus,
): MessageInitShape<typeof StatusResponseSchema> {
  const { clusterId, leader, term, nodes, pausedQueues, level, lastBackup } = status;
  return {
    clusterId,
    level,
    identity: status.identity,
    inspectsOnly: status.inspectsOnly,
    keyScope: status.keyScope,
    lastBackup: lastBackup && { ...lastBackup, madeAtMs: BigInt(lastBackup.madeAtMs) },
    pausedQueues: [...pausedQueues],
    failuresTolerated: status.failuresTolerated,
    groups: status.groups.map((group) => ({
      ...group,
      replicas: [...group.replicas],
      ready: [...group.ready],
      joining: [...group.joining],
      leaving: [...group.leaving],
    })),
    term: BigInt(term),
    leader,
    nodes: nodes.map(({ diskFreeBytes, diskBytes, certificateEndsAtMs, ...node }) => ({
      ...node,
      appliedIndex: BigInt(node.appliedIndex),
      conditions: [...node.conditions],
      version: node.version ?? "",
      diskFreeBytes: optionalBigInt(diskFreeBytes),
      diskBytes: optionalBigInt(diskBytes),
      certificateEndsAtMs: optionalBigInt(certificateEndsAtMs),
    })),
  };
}

function optionalBigInt(value: number | undefined): bigint | undefined {
  return value === undefined ? undefined : BigInt(value);
}
