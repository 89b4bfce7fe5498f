/** Builds the requests with which simulated clients create, change, inspect and delete queues. */

import type { GroupId } from "@kqueuey/base";
import type { QueueAttributeChanges, QueueAttributes, QueueId } from "@kqueuey/queue";
import {
  encodeCancelMove,
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeDeleteQueue,
  encodeForgetQueue,
  encodeMarkDeleting,
  encodePartitionQueue,
  encodePurgeQueue,
  encodeReserveQueue,
  encodeSetQueue,
  encodeStartMove,
  type RedrivePlan,
} from "@kqueuey/queue";
import { GROUP } from "../cluster/cluster.ts";
import type { Operation } from "../history/event.ts";
import {
  commandOf,
  destinationOf,
  type KnownQueue,
  type Request,
  requestIdAt,
} from "./commands.ts";
import type { NamedRequestId } from "./request-ids.ts";
import { attributeValues } from "./response.ts";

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
    readonly plan?: RedrivePlan | undefined;
  },
  id: NamedRequestId,
): Request {
  const { taskId, destination, perSecond, shares, plan } = options;
  const fields = {
    requestId: requestIdAt(queue, id),
    queueId: queue.id,
    taskId,
    perSecond,
    shares,
    plan,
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

/** Builds the steps that delete a queue, in order. `managedQueue` is the label of its managed dead-letter queue. */
export function deleteSteps(
  queue: KnownQueue,
  ids: () => NamedRequestId,
  managedQueue?: string,
): Request[] {
  return [encodeMarkDeleting, encodeDeleteQueue, encodeForgetQueue].map((encode) => {
    const id = ids();
    return {
      operation: { kind: "delete", queue: queue.name, managedQueue },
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
