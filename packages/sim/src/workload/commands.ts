/**
 * Builds the sends, receives and lease operations of simulated clients, each as an operation for the history and as an
 * encoded engine request.
 */
import { ByteWriter, encodeUtf8, type GroupId, wallTime } from "@kqueuey/base";
import type { BodyRecord, QueueId, RequestId } from "@kqueuey/queue";
import {
  DEAD_LETTER_NOW,
  encodeExtend,
  encodeFail,
  encodeReceive,
  encodeRelease,
  encodeSend,
  encodeSendFifo,
  encodeSendGrouped,
  encodeTombstone,
  encodeTombstoneRanges,
  encodeUndelivered,
  fencingToken,
  requestIdAtPartition,
  sequence,
} from "@kqueuey/queue";
import type { EngineRequest } from "@kqueuey/replica";
import { crc32, digest16 } from "../digests.ts";
import type { NewMessage, Operation, SettleAction } from "../history/event.ts";
import type { CallSpec } from "./client-driver.ts";
import type { JobQueuePlan } from "./jobs/job-plan.ts";
import type { FairPlan, FifoPlan } from "./plan.ts";
import type { NamedRequestId } from "./request-ids.ts";
import { PADDING } from "./response.ts";

/** The byte limit of a receive, which is larger than any batch. */
const RECEIVE_BYTES_MAX = 4_000_000;

/** A name in the queue catalogue. A name can be reused after its queue is deleted. */
export interface CataloguedName {
  readonly name: string;
  /** Which of the successive queues with this name is meant, starting at 1. */
  readonly generation: number;
}

/** A queue as its clients know it. */
export interface KnownQueue {
  readonly name: string;
  readonly id: QueueId;
  /** The Raft group that holds the queue's messages. Administrative commands go to group 0 instead. */
  readonly group: GroupId;
  /** The catalogue name of a temporary queue, which may differ from the label in `name`. */
  readonly catalogued?: CataloguedName;
  /** Set for a FIFO queue. */
  readonly fifo?: FifoPlan;
  /** Set for a standard queue with message groups. */
  readonly fair?: FairPlan;
  /** Set for a queue of the job workload. */
  readonly jobs?: JobQueuePlan;
  /** Set if the queue may have partitions. `group` is then only where it was when it was created. */
  readonly isRouted?: true;
  /** Set if `id` and `group` are those of one partition. It is the id of the partition's queue. */
  readonly parent?: QueueId;
}

/** Addresses one partition of a queue, for the calls that go to a partition directly. */
export function partitionOf(
  queue: KnownQueue,
  { queueId, group }: { readonly queueId: QueueId; readonly group: GroupId },
): KnownQueue {
  return { ...queue, id: queueId, group, parent: queue.id };
}

/** Returns the request id under which a queue or a partition stores a call. */
export function requestIdAt({ id, parent = id }: KnownQueue, named: NamedRequestId): RequestId {
  return requestIdAtPartition(named.id, parent, id);
}

/** Returns where a send, a receive or a description goes. */
export function destinationOf({
  id,
  group,
  isRouted,
}: KnownQueue): Pick<Request, "group" | "routedTo"> {
  return isRouted === true ? { group, routedTo: id } : { group };
}

/** A receipt that a worker holds or once held. */
export interface HeldReceipt {
  readonly queue: KnownQueue;
  readonly body: string;
  readonly sequence: number;
  readonly token: number;
  /** Set if the message holds a place in a parent. */
  readonly hasPlace?: true | undefined;
}

/** A receipt with the arguments of the call that acknowledges its message or changes its lease. */
export interface PresentedLease extends HeldReceipt {
  /** The duration of an extension, or the delay of a release or a retryable failure. */
  readonly ms?: number;
  /** The error text of a failure. */
  readonly failure?: string;
  /** Whether an extension also applies to an expired lease. All leases of a call have the same value. */
  readonly revives?: boolean;
  /** Whether an extension is a claim, or a release or a failure reports a crash. */
  readonly isFlagged?: boolean;
}

/** A call without the client that makes it. */
export type Request = Omit<CallSpec, "client">;

/** Builds the engine request for a command. */
export function commandOf(encode: (writer: ByteWriter) => void): EngineRequest {
  const writer = new ByteWriter(256);
  encode(writer);
  return { kind: "command", command: writer.take() };
}

/** Builds a send to a standard queue. */
export function sendRequest(
  queue: KnownQueue,
  messages: readonly (NewMessage & { readonly bytes: number })[],
  id: NamedRequestId,
): Request {
  const records = messages.map((message) => ({
    delayMs: message.delayMs,
    ...(message.group === undefined
      ? {}
      : { groupId: message.group, groupKey: keyOf(message.group) }),
    ...recordOf(message),
  }));
  const hasGroups = messages.some(({ group }) => group !== undefined);
  const encodeMessages = hasGroups ? encodeSendGrouped : encodeSend;
  const request = commandOf((writer) => {
    encodeMessages(writer, { requestId: id.id, queueId: queue.id, messages: records }, crc32);
  });
  const recorded = messages.map(({ bytes: _, ...message }) => message);
  const operation: Operation = { kind: "send", queue: queue.name, messages: recorded };
  return { operation, request, requestKey: id.key, ...destinationOf(queue) };
}

/** Builds the body record of a message, padded to at least `bytes`. */
export function recordOf(
  message: Pick<NewMessage, "body" | "sender"> & { readonly bytes: number },
): BodyRecord {
  const body = encodeUtf8(message.body.padEnd(message.bytes, PADDING));
  return {
    sentAtMs: wallTime(1),
    bodyMd5: digest16(body),
    sender: message.sender ?? "sim",
    traceHeader: undefined,
    attributes: [],
    body,
  };
}

/** A message for a FIFO queue. */
export interface GroupedMessage {
  readonly body: string;
  readonly bytes: number;
  readonly sender?: string | undefined;
  readonly group: string;
  /** The id as the sender provides it, without its scope. */
  readonly deduplicationId: string;
}

/** Builds a send to a FIFO queue. */
export function sendFifoRequest(
  queue: KnownQueue,
  messages: readonly GroupedMessage[],
  id: NamedRequestId,
): Request {
  const records = messages.map((message) => ({
    groupId: message.group,
    deduplicationId: message.deduplicationId,
    groupKey: keyOf(message.group),
    deduplicationKey: keyOf(message.deduplicationId),
    ...recordOf(message),
  }));
  const request = commandOf((writer) => {
    encodeSendFifo(writer, { requestId: id.id, queueId: queue.id, messages: records }, crc32);
  });
  const inGroup = queue.fifo?.deduplicationScope === "messageGroup";
  const recorded = messages.map(({ body, sender, group, deduplicationId }) => ({
    body,
    sender,
    group,
    deduplicationId: inGroup ? `${group} ${deduplicationId}` : deduplicationId,
  }));
  const operation: Operation = { kind: "send", queue: queue.name, messages: recorded };
  return { operation, request, requestKey: id.key, ...destinationOf(queue) };
}

/** Hashes a name into a 16-byte key. */
export function keyOf(name: string): Uint8Array {
  return digest16(encodeUtf8(name));
}

/** The parameters of a receive. */
export interface ReceiveOptions {
  readonly limit: number;
  readonly waitMs: number;
  readonly leaseMs?: number;
  /** The receive attempt id (FIFO queues only). */
  readonly attempt?: string;
  /** For standard queues, the maximum number of in-flight messages, including those of this receive. */
  readonly inFlightMax?: number;
  readonly worker?: string;
  readonly claimsLastAttempts?: boolean;
}

/** Builds a receive. */
export function receiveRequest(
  queue: KnownQueue,
  options: ReceiveOptions,
  id: NamedRequestId,
): Request {
  const writer = new ByteWriter(64);
  encodeReceive(writer, {
    requestId: id.id,
    queueId: queue.id,
    limit: options.limit,
    maxBytes: RECEIVE_BYTES_MAX,
    visibilityTimeoutMs: options.leaseMs,
    inFlightMax: options.inFlightMax,
    claimsLastAttempts: options.claimsLastAttempts,
    attemptKey: options.attempt === undefined ? undefined : keyOf(options.attempt),
    worker: options.worker === undefined ? undefined : { text: options.worker, isName: true },
  });
  return {
    operation: { kind: "receive", queue: queue.name, ...options },
    request: { kind: "receive", command: writer.take(), waitMs: options.waitMs },
    requestKey: id.key,
    ...destinationOf(queue),
  };
}

/**
 * Builds a call that acknowledges, extends, releases, undoes or fails leases of one queue. A failure without `ms`
 * dead-letters the message.
 */
export function settleRequest(
  kind: SettleAction | "tombstoneRanges",
  queue: KnownQueue,
  leases: readonly PresentedLease[],
  id: NamedRequestId,
): Request {
  const references = leases.map((lease) => ({
    sequence: sequence(lease.sequence),
    token: fencingToken(lease.token),
    ms: lease.ms ?? 0,
    isFlagged: lease.isFlagged,
  }));
  const command = { requestId: requestIdAt(queue, id), queueId: queue.id, leases: references };
  const request = commandOf((writer) => {
    switch (kind) {
      case "tombstoneRanges":
        encodeTombstoneRanges(writer, command);
        return;
      case "tombstone":
        encodeTombstone(writer, command);
        return;
      case "extend":
        encodeExtend(writer, {
          ...command,
          revives: leases.some(({ revives }) => revives === true),
        });
        return;
      case "release":
        encodeRelease(writer, command);
        return;
      case "undelivered":
        encodeUndelivered(writer, command);
        return;
      case "fail":
        encodeFail(writer, {
          ...command,
          leases: leases.map((lease) => ({
            sequence: sequence(lease.sequence),
            token: fencingToken(lease.token),
            ms: lease.ms ?? DEAD_LETTER_NOW,
            failure: lease.failure ?? "",
            isFlagged: lease.isFlagged,
          })),
        });
        return;
    }
  });
  const receipts = leases.map(({ body, token, ms }) =>
    ms === undefined ? { body, token } : { body, token, ms },
  );
  const action = kind === "tombstoneRanges" ? "tombstone" : kind;
  const operation: Operation = { kind: "settle", action, queue: queue.name, receipts };
  return { operation, request, group: queue.group, requestKey: id.key };
}
