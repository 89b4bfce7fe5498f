/** Builds the requests of simulated clients, each as an operation for the history and as an encoded engine request. */
import { ByteWriter, encodeUtf8, type GroupId, wallTime } from "@kqueuey/base";
import type {
  BodyRecord,
  QueueAttributeChanges,
  QueueAttributes,
  QueueId,
  RequestId,
} from "@kqueuey/queue";
import {
  DEAD_LETTER_NOW,
  encodeCancelMove,
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeDeleteQueue,
  encodeExtend,
  encodeFail,
  encodeForgetQueue,
  encodeMarkDeleting,
  encodePartitionQueue,
  encodePurgeQueue,
  encodeReceive,
  encodeRelease,
  encodeReserveQueue,
  encodeSend,
  encodeSendFifo,
  encodeSendGrouped,
  encodeSetQueue,
  encodeStartMove,
  encodeTombstone,
  encodeTombstoneRanges,
  encodeUndelivered,
  fencingToken,
  requestIdAtPartition,
  sequence,
} from "@kqueuey/queue";
import type { EngineRequest } from "@kqueuey/replica";
import { GROUP } from "../cluster/cluster.ts";
import { crc32, digest16 } from "../digests.ts";
import type { NewMessage, Operation, SettleAction } from "../history/event.ts";
import type { CallSpec } from "./client-driver.ts";
import type { JobQueuePlan } from "./jobs/job-plan.ts";
import type { FairPlan, FifoPlan } from "./plan.ts";
import type { NamedRequestId } from "./request-ids.ts";
import { attributeValues, PADDING } from "./response.ts";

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
}

/** A receipt with the arguments of the call that acknowledges its message or changes its lease. */
export interface PresentedLease extends HeldReceipt {
  /** The duration of an extension, or the delay of a release or a retryable failure. */
  readonly ms?: number;
  /** The error text of a failure. */
  readonly failure?: string;
  /** Whether an extension also applies to an expired lease. All leases of a call have the same value. */
  readonly revives?: boolean;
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
export function recordOf(message: { readonly body: string; readonly bytes: number }): BodyRecord {
  const body = encodeUtf8(message.body.padEnd(message.bytes, PADDING));
  return {
    sentAtMs: wallTime(1),
    bodyMd5: digest16(body),
    sender: "sim",
    traceHeader: undefined,
    attributes: [],
    body,
  };
}

/** A message for a FIFO queue. */
export interface GroupedMessage {
  readonly body: string;
  readonly bytes: number;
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
  const recorded = messages.map(({ body, group, deduplicationId }) => ({
    body,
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

/** Builds an update of queue attributes. */
export function setRequest(
  queue: KnownQueue,
  changes: QueueAttributeChanges,
  id: NamedRequestId,
): Request {
  const fields = { requestId: id.id, queueId: queue.id, extra: new Map(), tags: new Map() };
  const numbers: Record<string, number> = {};
  for (const [name, value] of Object.entries(changes)) {
    if (typeof value === "number") numbers[name] = value;
  }
  return {
    operation: { kind: "set", queue: queue.name, attributes: numbers },
    request: commandOf((writer) => encodeSetQueue(writer, { ...fields, attributes: changes })),
    requestKey: id.key,
  };
}

/** Builds a compare-and-set of a string attribute, which is rejected unless the current value is `from`. */
export function replaceTextRequest(
  queue: KnownQueue,
  change: { readonly name: string; readonly from: string | undefined; readonly to: string },
  id: NamedRequestId,
): Request {
  const command = {
    requestId: id.id,
    queueId: queue.id,
    attributes: {},
    extra: new Map([[change.name, change.to]]),
    tags: new Map(),
    expected: new Map([[change.name, change.from]]),
  };
  return {
    operation: { kind: "set", queue: queue.name, attributes: {} },
    request: commandOf((writer) => encodeSetQueue(writer, command)),
    requestKey: id.key,
  };
}

/** Builds the pausing or resuming of a queue in a data group. It is rejected if the queue is already in that state. */
export function pauseRequest(queue: KnownQueue, isPaused: boolean, id: NamedRequestId): Request {
  const unchanged = { attributes: {}, extra: new Map(), tags: new Map() };
  const command = { requestId: id.id, queueId: queue.id, isPaused, ...unchanged };
  return {
    operation: { kind: "set", queue: queue.name, attributes: {}, isPaused },
    request: commandOf((writer) => encodeSetQueue(writer, command)),
    requestKey: id.key,
  };
}

/** Builds a purge. It is rejected if another purge with an interval happened within `intervalMs`. */
export function purgeRequest(
  queue: KnownQueue,
  id: NamedRequestId,
  intervalMs: number | undefined,
): Request {
  const command = { requestId: id.id, queueId: queue.id, intervalMs };
  return {
    operation: { kind: "purge", queue: queue.name },
    request: commandOf((writer) => encodePurgeQueue(writer, command)),
    requestKey: id.key,
  };
}

/** Builds a change of the number of partitions. */
export function partitionRequest(
  queue: KnownQueue,
  change: {
    readonly count: number;
    readonly narrowsDeduplication: boolean;
    readonly isByGroup: boolean;
    readonly candidates: readonly GroupId[];
  },
  id: NamedRequestId,
): Request {
  const command = { requestId: id.id, queueId: queue.id, ...change };
  return {
    operation: { kind: "partition", queue: queue.name, count: change.count },
    request: commandOf((writer) => encodePartitionQueue(writer, command)),
    requestKey: id.key,
  };
}

/** Builds the start of a move task. */
export function startMoveRequest(
  queue: KnownQueue,
  options: {
    readonly taskId: Uint8Array;
    readonly destination: KnownQueue | undefined;
    readonly perSecond: number | undefined;
    /** The number of partitions that share the rate, if there are several. */
    readonly shares?: number | undefined;
  },
  id: NamedRequestId,
): Request {
  const { taskId, destination, perSecond, shares } = options;
  const fields = {
    requestId: requestIdAt(queue, id),
    queueId: queue.id,
    taskId,
    perSecond,
    shares,
  };
  return {
    operation: {
      kind: "start-move",
      queue: queue.name,
      ...(destination === undefined ? {} : { destination: destination.name }),
      ...(perSecond === undefined ? {} : { perSecond }),
    },
    request: commandOf((writer) => {
      encodeStartMove(writer, { ...fields, destination: destination?.id });
    }),
    group: queue.group,
    requestKey: id.key,
  };
}

/** Builds the cancellation of a move task. */
export function cancelMoveRequest(
  queue: KnownQueue,
  taskId: Uint8Array,
  id: NamedRequestId,
): Request {
  return {
    operation: { kind: "cancel-move", queue: queue.name },
    request: commandOf((writer) => {
      encodeCancelMove(writer, { requestId: requestIdAt(queue, id), queueId: queue.id, taskId });
    }),
    group: queue.group,
    requestKey: id.key,
  };
}

/** Builds a read of a queue's attributes and counters. */
export function describeRequest(queue: KnownQueue): Request {
  return {
    operation: { kind: "describe", queue: queue.name },
    request: { kind: "describe", queueId: queue.id },
    ...destinationOf(queue),
  };
}

/** Builds a lookup of a queue by name. */
export function findRequest(name: string): Request {
  return { operation: { kind: "find", queue: name }, request: { kind: "find", name } };
}

/** Builds a listing of queue names. */
export function listRequest(prefix: string): Request {
  return {
    operation: { kind: "list", prefix },
    request: { kind: "list", prefix, after: "", limit: 1_000 },
  };
}

/** The parameters of a new queue. */
export interface NewQueue {
  /** The name in the catalogue. */
  readonly name: string;
  /** The name under which the history records the queue. The default is `name`. */
  readonly label?: string;
  readonly attributes: QueueAttributes;
  /** The name of its dead-letter queue. */
  readonly deadLetterQueue?: string | undefined;
  /** The data groups among which group 0 chooses. If there are none, the queue stays in group 0. */
  readonly candidates?: readonly GroupId[];
  /** The number of partitions, if there are several. */
  readonly partitions?: number | undefined;
  /** The queue's string attributes. */
  readonly extra?: ReadonlyMap<string, string>;
}

/** Builds the first of three idempotent steps that create a queue: reserving its name. */
export function reserveStep(queue: NewQueue, id: NamedRequestId): Request {
  const fields = { extra: new Map(), tags: new Map(), ...queue };
  return {
    operation: createOperation(queue),
    request: commandOf((writer) =>
      encodeReserveQueue(writer, { requestId: id.id, group: GROUP, ...fields }),
    ),
    requestKey: id.key,
  };
}

/** Builds the second step: creating the queue. */
export function createStep(
  queue: NewQueue & { readonly id: QueueId; readonly placement: number },
  id: NamedRequestId,
): Request {
  const { name, attributes, placement, extra = new Map() } = queue;
  const fields = { name, attributes, placement, extra, tags: new Map() };
  return {
    operation: createOperation(queue),
    request: commandOf((writer) =>
      encodeCreateQueue(writer, { requestId: id.id, queueId: queue.id, ...fields }),
    ),
    requestKey: id.key,
  };
}

/** Builds the third step: activating the name. */
export function confirmStep(
  queue: NewQueue & { readonly id: QueueId },
  id: NamedRequestId,
): Request {
  return {
    operation: createOperation(queue),
    request: commandOf((writer) =>
      encodeConfirmQueue(writer, { requestId: id.id, queueId: queue.id }),
    ),
    requestKey: id.key,
  };
}

/** Builds the steps that delete a queue, in order. */
export function deleteSteps(queue: KnownQueue, ids: () => NamedRequestId): Request[] {
  return [encodeMarkDeleting, encodeDeleteQueue, encodeForgetQueue].map((encode) => {
    const id = ids();
    return {
      operation: { kind: "delete", queue: queue.name },
      request: commandOf((writer) => encode(writer, { requestId: id.id, queueId: queue.id })),
      requestKey: id.key,
    };
  });
}

function createOperation(queue: NewQueue): Operation {
  return {
    kind: "create",
    queue: queue.label ?? queue.name,
    attributes: attributeValues(queue.attributes),
    deadLetterQueue: queue.deadLetterQueue,
  };
}
