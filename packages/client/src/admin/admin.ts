/**
 * The administrative calls for queues and the cluster. These calls are infrequent, so they use the generated protobuf
 * codec and not the hand-optimised codec of sends and receives.
 */

import {
  KQueueyError,
  type MoveTask as MoveTaskMessage,
  type QueuePartition as PartitionMessage,
  type RpcRequestInit,
  type RpcResponse,
  withScopeAdvice,
} from "@kqueuey/contract";
import type { QueueAttributeChanges } from "../api/attribute-types.ts";
import type { DeadLetterSelection } from "../api/dead-letter-types.ts";
import type { MoveTask, MoveTaskStatus, RedriveOptions } from "../api/move-task-types.ts";
import type {
  CreateQueueOptions,
  ListQueuesOptions,
  QueueDescription,
  QueuePage,
  QueuePartition,
} from "../api/queue-types.ts";
import type { ClusterStatus } from "../api/status-types.ts";
import type { CallOptions } from "../api/types.ts";
import { type CallOverrides, type ProtobufMethod, protobufCall } from "../rpc/protobuf-call.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import { attributesMessage, attributesOf, newAttributesMessage } from "./attributes.ts";
import { overridesFor } from "./dead-letter-targets.ts";
import { jobCountsOf } from "./job-details.ts";

const SCOPE_ADVICE =
  'set the attribute fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication } in the same call';

/** Implements the client's calls that manage queues, move tasks and the cluster. */
export class Admin {
  readonly #rpc: RpcClient;
  readonly #ids: RequestIds;

  constructor(rpc: RpcClient, ids: RequestIds) {
    this.#rpc = rpc;
    this.#ids = ids;
  }

  async createQueue(queue: string, options: CreateQueueOptions): Promise<{ created: boolean }> {
    const request: RpcRequestInit<"createQueue"> = {
      queue,
      attributes: newAttributesMessage(queue, options.attributes ?? {}),
      tags: { ...options.tags },
      requestId: this.#ids.next(),
    };
    const result = this.exchange("createQueue", request, options, overridesOf(request.attributes));
    const { created } = await result.catch((error: unknown) => {
      throw KQueueyError.is(error) && error.code === "QUEUE_EXISTS"
        ? queueExistsError(queue, error)
        : withScopeAdvice(error, queue, SCOPE_ADVICE);
    });
    return { created };
  }

  describeQueue(queue: string, options: CallOptions): Promise<QueueDescription> {
    return this.#describe({ queue, omitCounts: false }, options);
  }

  /** Returns a queue's attributes. Unlike `describeQueue`, it works while a partition of the queue is unavailable. */
  describeAttributes(
    queue: string,
    options: CallOptions,
    overrides?: CallOverrides,
  ): Promise<Pick<QueueDescription, "attributes" | "tags">> {
    return this.#describe({ queue, omitCounts: true }, options, overrides);
  }

  async #describe(
    request: { readonly queue: string; readonly omitCounts: boolean },
    options: CallOptions,
    overrides?: CallOverrides,
  ): Promise<QueueDescription> {
    const result = await this.exchange("describeQueue", request, options, overrides);
    const { inTransit, topics } = result;
    return {
      name: result.queue,
      attributes: attributesOf(result.attributes),
      tags: { ...result.tags },
      ...(result.awsAttributes.length > 0 && { awsAttributes: result.awsAttributes }),
      ...(result.hasOwnRetention && { hasOwnRetention: true }),
      available: result.available,
      inFlight: result.inFlight,
      delayed: result.delayed,
      createdAtMs: Number(result.createdAtMs),
      noisyGroups: result.noisyGroups,
      availableQuiet: result.availableQuiet,
      modifiedAtMs: Number(result.modifiedAtMs),
      pausedAtMs: result.pausedAtMs === undefined ? undefined : Number(result.pausedAtMs),
      ...(result.pausedGroups > 0 && { pausedGroups: result.pausedGroups }),
      ...(result.raftGroup === 0 ? {} : { raftGroup: result.raftGroup }),
      ...(result.partitions.length === 0 ? {} : { partitions: result.partitions.map(partitionOf) }),
      ...(result.jobs === undefined ? {} : { jobs: jobCountsOf(result.jobs) }),
      ...(topics && {
        topics: {
          subscriptions: topics.subscriptions,
          waiting: {
            count: topics.waiting?.count ?? 0,
            oldestAgeMs: Number(topics.waiting?.oldestAgeMs ?? 0),
          },
        },
      }),
      ...(inTransit && {
        inTransit: { count: inTransit.count, oldestAgeMs: Number(inTransit.oldestAgeMs) },
      }),
    };
  }

  async listQueues(options: ListQueuesOptions): Promise<QueuePage> {
    const { prefix = "", after = "", limit = 0, manageable = false, retentionMs } = options;
    const { queues, nextAfter } = await this.exchange(
      "listQueues",
      { prefix, after, limit, manageable, retentionMs },
      options,
    );
    return { queues, nextAfter };
  }

  async setQueueAttributes(
    queue: string,
    changes: QueueAttributeChanges,
    options: CallOptions,
  ): Promise<void> {
    const request: RpcRequestInit<"setQueueAttributes"> = {
      queue,
      attributes: attributesMessage(changes),
      removeDeadLetter: changes.deadLetter === null,
      requestId: this.#ids.next(),
    };
    const overrides = overridesOf(request.attributes);
    await this.exchange("setQueueAttributes", request, options, overrides).catch(
      (error: unknown) => {
        throw withScopeAdvice(error, queue, SCOPE_ADVICE);
      },
    );
  }

  async deleteQueue(queue: string, options: CallOptions): Promise<void> {
    await this.exchange("deleteQueue", { queue, requestId: this.#ids.next() }, options);
  }

  async purgeQueue(queue: string, options: CallOptions): Promise<void> {
    await this.exchange("purgeQueue", { queue, requestId: this.#ids.next() }, options);
  }

  /** Pauses or resumes a queue. Resolves to false if it was already in that state. */
  async pauseQueue(queue: string, isPaused: boolean, options: CallOptions): Promise<boolean> {
    const request = { queue, requestId: this.#ids.next() };
    const result = await this.exchange(isPaused ? "pauseQueue" : "resumeQueue", request, options);
    return result.changed;
  }

  /** Starts a task on the selected dead letters, or on all messages of a queue that came from `source`. */
  async startMoveTask(
    from: string | DeadLetterSelection,
    options: RedriveOptions = {},
    source?: string,
  ): Promise<{ taskId: string }> {
    const { destination, messagesPerSecond } = options;
    const messages = typeof from === "string" ? { queue: from, source } : { selection: from };
    const { taskId } = await this.exchange(
      "startMoveTask",
      { destination, messagesPerSecond, requestId: this.#ids.next(), ...messages },
      options,
      typeof from === "string" ? {} : overridesFor(from),
    );
    return { taskId };
  }

  async listMoveTasks(
    queue: string,
    options: CallOptions = {},
    source?: string,
  ): Promise<readonly MoveTask[]> {
    const { tasks } = await this.exchange("listMoveTasks", { queue, source }, options);
    return tasks.map(moveTaskOf);
  }

  async cancelMoveTask(
    queue: string,
    taskId: string,
    options: CallOptions = {},
    source?: string,
  ): Promise<{ moved: number }> {
    const { moved } = await this.exchange(
      "cancelMoveTask",
      { queue, taskId, source, requestId: this.#ids.next() },
      options,
    );
    return { moved: Number(moved) };
  }

  async clusterStatus(options: CallOptions): Promise<ClusterStatus> {
    const result = await this.exchange("clusterStatus", {}, options);
    const { failuresTolerated } = result;
    const groups = result.groups.map(({ $typeName, $unknown, id, leader, ...group }) => ({
      id,
      leader,
      ...group,
    }));
    return {
      clusterId: result.clusterId,
      ...(result.identity === undefined ? {} : { identity: result.identity }),
      leader: result.leader,
      term: Number(result.term),
      pausedQueues: result.pausedQueues,
      ...(result.inspectsOnly && { inspectsOnly: true }),
      ...(result.keyScope?.seesQueues === false && { seesNoQueues: true }),
      ...(failuresTolerated === undefined ? {} : { failuresTolerated, groups }),
      nodes: result.nodes.map((node) => ({
        id: node.id,
        role: node.role,
        clientUrl: node.clientUrl,
        peerAddress: node.peerAddress,
        ...(node.zone !== "" && { zone: node.zone }),
        ...(node.version !== "" && { version: node.version }),
        appliedIndex: Number(node.appliedIndex),
        healthy: node.healthy,
        ...(node.drained && { drained: true }),
        conditions: node.conditions,
        ...(node.certificateEndsAtMs !== undefined && {
          certificateEndsAtMs: Number(node.certificateEndsAtMs),
        }),
      })),
    };
  }

  /** Returns the id for one request that changes something. */
  nextRequestId(): string {
    return this.#ids.next();
  }

  /** Executes one call with the generated protobuf codec. */
  exchange<M extends ProtobufMethod>(
    method: M,
    request: RpcRequestInit<M>,
    options: CallOptions,
    overrides?: CallOverrides,
  ): Promise<RpcResponse<M>> {
    return this.#rpc.call(protobufCall(method, request, overrides), options);
  }
}

/** An older node would ignore the unit of a rate in costs, and allow as many deliveries as the budget has tokens. */
function overridesOf(attributes: RpcRequestInit<"createQueue">["attributes"]): CallOverrides {
  const { limit, groupLimit, groupOverrides } = attributes?.jobs ?? {};
  const limits = [limit, groupLimit, ...Object.values(groupOverrides?.groups ?? {})];
  return limits.some((each) => each?.rate?.unit === "cost") ? { newFeature: "costs" } : {};
}

/** Adds advice for users of this client to the server's QUEUE_EXISTS error. */
function queueExistsError(queue: string, cause: KQueueyError): KQueueyError {
  const { details } = cause;
  const what = details["attribute"] ?? "configuration";
  const text = `queue ${queue} already exists with a different ${what}: ensureQueue updates an existing queue`;
  return new KQueueyError("QUEUE_EXISTS", text, { details, cause });
}

function partitionOf(message: PartitionMessage): QueuePartition {
  const { generation, index, raftGroup, isDraining, available, inFlight, delayed } = message;
  return { generation, index, raftGroup, isDraining, available, inFlight, delayed };
}

const MOVE_TASK_STATUSES: readonly MoveTaskStatus[] = [
  "running",
  "completed",
  "cancelled",
  "failed",
];

function moveTaskOf(message: MoveTaskMessage): MoveTask {
  const { taskId, failure, destination, messagesPerSecond, skipped } = message;
  // A node of release 2.0.0 reports only the messages that it has skipped because of their slots.
  const left =
    message.left.length === 0 && skipped > 0n ? [{ reason: "slot", count: skipped }] : message.left;
  return {
    taskId,
    // An unknown status from a newer server must not be reported as "running".
    status: MOVE_TASK_STATUSES.find((status) => status === message.status) ?? "failed",
    failure: failure === "" ? undefined : failure,
    destination,
    messagesPerSecond,
    moved: Number(message.moved),
    ...(skipped > 0n && { skipped: Number(skipped) }),
    ...(left.length > 0 && {
      left: left.map(({ reason, count }) => ({ reason, count: Number(count) })),
    }),
    toMove: Number(message.toMove),
    startedAtMs: Number(message.startedAtMs),
  };
}
