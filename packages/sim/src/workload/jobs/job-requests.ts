/** Builds the requests of job control, each as an operation for the history and as an encoded engine request. */

import type { ByteWriter } from "@kqueuey/base";
import { encodeUtf8 } from "@kqueuey/base";
import {
  type CompletionFields,
  DEAD_LETTER_NOW,
  encodeCancelMatching,
  encodeChangeMessage,
  encodeComplete,
  encodeCompleteBatch,
  encodeExtendJobs,
  encodeReleaseJobs,
  encodeSendJobs,
  encodeTombstoneEarlier,
  type FilterTerm,
  fencingToken,
  type JobAttributes,
  type JobMessage,
  type JobOptions,
  messageIdRange,
  PARTITIONED,
  type QueueId,
  queueId,
  type RequestId,
  sequence,
} from "@kqueuey/queue";
import { crc32 } from "../../digests.ts";
import type { MessageId, Scan } from "../../history/event.ts";
import {
  commandOf,
  destinationOf,
  type HeldReceipt,
  type KnownQueue,
  keyOf,
  type Request,
  recordOf,
  requestIdAt,
} from "../commands.ts";
import type { NamedRequestId } from "../request-ids.ts";
import { FIRST_GROUP, type JobSettings } from "./job-plan.ts";

/** A message with job options, and the queue to which it is sent. */
export interface NewJob extends JobOptions {
  readonly queue: KnownQueue;
  readonly body: string;
  readonly group: string | undefined;
  readonly delayMs: number | undefined;
  readonly retainsFromDue?: true | undefined;
}

/** The arguments of a release. Without `ms`, the message is dead-lettered. */
export interface Release {
  readonly ms: number | undefined;
  readonly usesRetryPolicy: boolean;
  readonly isPostponed: boolean;
  readonly isInterrupted?: boolean;
  readonly holdGroupMs: number;
  readonly failure: string;
}

/** What a worker stores together with an acknowledgement. */
interface Outputs {
  readonly result: string;
  readonly followUps: readonly NewJob[];
}

/** A message that a worker has processed, and its outputs. */
export interface FinishedJob extends Outputs {
  readonly receipt: HeldReceipt;
}

/** Converts a plan's settings into attributes. Feature level 5 has no history. */
export function attributesOf(
  { firstGroupLimit: limit, historyMs, ...settings }: JobSettings,
  isOldData: boolean,
): JobAttributes {
  const override = limit && { group: FIRST_GROUP, key: keyOf(FIRST_GROUP), limit };
  const history = !isOldData && historyMs !== undefined && { historyMs };
  return { ...settings, ...history, groupOverrides: override === undefined ? [] : [override] };
}

/** Encodes the options and the body record of a message. Its body serves as the deduplication id. */
export function messageOf({ queue, body, group, ...options }: NewJob): JobMessage {
  return {
    ...options,
    ...(group !== undefined && { groupId: group, groupKey: keyOf(group) }),
    ...(queue.fifo !== undefined && { deduplicationId: body, deduplicationKey: keyOf(body) }),
    ...recordOf({ body, sender: options.owner, bytes: 0 }),
  };
}

/** Builds a send of messages with job options. */
export function sendJobsRequest(
  queue: KnownQueue,
  jobs: readonly NewJob[],
  id: NamedRequestId,
): Request {
  const fields = { isFifo: queue.fifo !== undefined, messages: jobs.map(messageOf) };
  return {
    operation: {
      kind: "send",
      queue: queue.name,
      messages: jobs.map(({ body, owner }) => ({ body, sender: owner })),
    },
    request: commandOf((writer) =>
      encodeSendJobs(writer, { requestId: id.id, queueId: queue.id, ...fields }, crc32),
    ),
    requestKey: id.key,
    ...destinationOf(queue),
  };
}

/** The lookup of one message. The history records nothing about a companion, which only shares the request. */
interface ResultLookup {
  readonly messageId: MessageId;
  readonly companion?: MessageId | undefined;
  readonly waitMs: number;
}

/** Builds the lookup of a message's status. `secret` is that of the cluster, from which it derives message ids. */
export function resultRequest(
  queue: KnownQueue,
  { messageId, companion, waitMs }: ResultLookup,
  secret: Parameters<typeof messageIdRange>[0],
): Request {
  const bytesOf = (id: MessageId): Uint8Array => {
    const [partition = 0, number = 0] = String(id).split("/").map(Number);
    return messageIdRange(secret, queueId(partition), { first: sequence(number), count: 1 });
  };
  return {
    operation: { kind: "result", queue: queue.name, messageId, waitMs },
    request:
      companion === undefined
        ? { kind: "result", queueId: queue.id, id: bytesOf(messageId), waitMs }
        : { kind: "results", queueId: queue.id, ids: [messageId, companion].map(bytesOf), waitMs },
    group: queue.jobs?.isPartitionable === true ? PARTITIONED : queue.group,
  };
}

/** Builds a command for the Raft group of a queue or a partition. `action` names it in the history. */
export function jobRequest(
  action: string,
  queue: KnownQueue,
  id: NamedRequestId,
  encode: (writer: ByteWriter, target: { requestId: RequestId; queueId: QueueId }) => void,
): Request {
  const target = { requestId: requestIdAt(queue, id), queueId: queue.id };
  return {
    operation: { kind: "job", action, queue: queue.name },
    request: commandOf((writer) => encode(writer, target)),
    group: queue.group,
    requestKey: id.key,
  };
}

/** Builds one step of a cancellation. `step` describes the filter in the history. */
export function cancelMatchingRequest(
  partition: KnownQueue,
  step: Omit<Scan, "partition">,
  filter: readonly FilterTerm[],
  id: NamedRequestId,
): Request {
  const { from, end, includesRunning } = step;
  const action = includesRunning ? "cancel-running" : "cancel";
  const request = jobRequest(action, partition, id, (writer, target) =>
    encodeCancelMatching(writer, { ...target, action, from, end, filter }),
  );
  const scan = { partition: partition.id, ...step };
  return { ...request, operation: { kind: "job", action, queue: partition.name, scan } };
}

/** Builds an extension with a progress report. */
export function progressRequest(
  receipt: HeldReceipt,
  extension: { readonly ms: number; readonly progress: string },
  id: NamedRequestId,
): Request {
  return jobRequest("extend", receipt.queue, id, (writer, target) =>
    encodeExtendJobs(writer, { ...target, leases: [{ ...receipt, ...extension }] }),
  );
}

/** Builds an acknowledgement that also takes effect if the message has been delivered again. */
export function slowDeleteRequest(receipt: HeldReceipt, id: NamedRequestId): Request {
  const leases = [{ sequence: sequence(receipt.sequence), token: fencingToken(receipt.token) }];
  return jobRequest("slow delete", receipt.queue, id, (writer, target) =>
    encodeTombstoneEarlier(writer, { ...target, leases }),
  );
}

/** Builds a release. */
export function releaseJobRequest(
  receipt: HeldReceipt,
  release: Release,
  id: NamedRequestId,
): Request {
  const lease = { ...receipt, ...release, ms: release.ms ?? DEAD_LETTER_NOW };
  return jobRequest("release", receipt.queue, id, (writer, target) =>
    encodeReleaseJobs(writer, { ...target, leases: [lease] }),
  );
}

/** Builds an acknowledgement with a result and follow-up messages. */
export function completeRequest(
  receipt: HeldReceipt,
  outputs: Outputs,
  id: NamedRequestId,
): Request {
  return jobRequest("complete", receipt.queue, id, (writer, target) =>
    encodeComplete(writer, { ...target, ...fieldsOf(receipt, outputs) }, crc32),
  );
}

/** Builds one command that completes several messages of a queue or partition. */
export function completeBatchRequest(
  queue: KnownQueue,
  jobs: readonly FinishedJob[],
  id: NamedRequestId,
): Request {
  return jobRequest("complete batch", queue, id, (writer, target) =>
    encodeCompleteBatch(
      writer,
      { ...target, completions: jobs.map((job) => fieldsOf(job.receipt, job)) },
      crc32,
    ),
  );
}

function fieldsOf(receipt: HeldReceipt, { result, followUps }: Outputs): CompletionFields {
  return {
    lease: { sequence: sequence(receipt.sequence), token: fencingToken(receipt.token) },
    result: encodeUtf8(result),
    messages: followUps.map((job) => ({
      target: job.queue.id,
      isFifo: job.queue.fifo !== undefined,
      ...messageOf(job),
    })),
  };
}

/** Builds the cancellation, rescheduling or retry of the message with a sequence number or a slot. */
export function changeRequest(
  queue: KnownQueue,
  change: {
    readonly action: "cancel" | "reschedule" | "retry";
    readonly message: number | string;
    readonly delayMs: number;
    readonly acceptsIncomplete?: true | undefined;
  },
  id: NamedRequestId,
  isOldData: boolean,
): Request {
  // A change by slot keeps the form of feature level 5, so that the simulation covers both forms.
  const retainsFromDue =
    (change.action === "reschedule" && typeof change.message === "number") || undefined;
  // A cancellation has no use for its random delay, which therefore selects its form.
  const includesRunning = (change.action === "cancel" && change.delayMs > 0) || undefined;
  const flags = !isOldData && { retainsFromDue, includesRunning };
  return jobRequest(change.action, queue, id, (writer, target) =>
    encodeChangeMessage(writer, { ...flags, ...target, ...change }),
  );
}
