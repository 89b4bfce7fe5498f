/**
 * The administrative calls for queues and the cluster. These calls are infrequent, so they use the generated protobuf
 * codec and not the hand-optimised codec of sends and receives.
 */
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import {
  type QueueAttributes as AttributesMessage,
  CancelMoveTaskRequestSchema,
  CancelMoveTaskResponseSchema,
  CreateQueueRequestSchema,
  CreateQueueResponseSchema,
  DeleteQueueRequestSchema,
  DeleteQueueResponseSchema,
  DescribeQueueRequestSchema,
  DescribeQueueResponseSchema,
  KQueueyError,
  ListMoveTasksRequestSchema,
  ListMoveTasksResponseSchema,
  ListQueuesRequestSchema,
  ListQueuesResponseSchema,
  METHOD,
  type MethodName,
  type MoveTask as MoveTaskMessage,
  type QueuePartition as PartitionMessage,
  PauseQueueRequestSchema,
  PauseQueueResponseSchema,
  PurgeQueueRequestSchema,
  PurgeQueueResponseSchema,
  ResumeQueueRequestSchema,
  ResumeQueueResponseSchema,
  SetQueueAttributesRequestSchema,
  SetQueueAttributesResponseSchema,
  StartMoveTaskRequestSchema,
  StartMoveTaskResponseSchema,
  StatusRequestSchema,
  StatusResponseSchema,
  withScopeAdvice,
} from "@kqueuey/contract";
import type {
  ClusterStatus,
  CreateQueueOptions,
  ListQueuesOptions,
  MoveTask,
  MoveTaskStatus,
  QueueAttributeChanges,
  QueueDescription,
  QueuePage,
  QueuePartition,
  StartMoveTaskOptions,
} from "../api/client-types.ts";
import type { CallOptions } from "../api/types.ts";
import { jobCountsOf } from "../jobs/job-details.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import { attributesMessage, attributesOf, newAttributesMessage } from "./attributes.ts";

/** Describes a call by its protobuf request and response types. */
export interface ProtobufCall<Q extends DescMessage, A extends DescMessage> {
  readonly method: MethodName;
  readonly queue: string;
  readonly mutates: boolean;
  /** See `Call.jobFeature`. */
  readonly jobFeature?: string | undefined;
  readonly request: readonly [Q, MessageShape<Q>];
  readonly response: A;
}

/** The feature level from which every node knows partitions. */
const PARTITIONS_LEVEL = 4;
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
    const request = create(CreateQueueRequestSchema, {
      queue,
      attributes: newAttributesMessage(queue, options.attributes ?? {}),
      tags: { ...options.tags },
      requestId: this.#ids.next(),
    });
    const result = this.exchange(
      {
        method: "createQueue",
        queue,
        mutates: true,
        jobFeature: jobFeatureOf(request.attributes),
        request: [CreateQueueRequestSchema, request],
        response: CreateQueueResponseSchema,
      },
      options,
    );
    const { created } = await result.catch((error: unknown) => {
      throw KQueueyError.is(error) && error.code === "QUEUE_EXISTS"
        ? queueExistsError(queue, error)
        : withScopeAdvice(error, queue, SCOPE_ADVICE);
    });
    await this.#confirmPartitions(queue, options.attributes?.partitions, options);
    return { created };
  }

  describeQueue(queue: string, options: CallOptions): Promise<QueueDescription> {
    return this.#describe({ queue, omitCounts: false }, options);
  }

  /** Returns a queue's attributes. Unlike `describeQueue`, it works while a partition of the queue is unavailable. */
  describeAttributes(
    queue: string,
    options: CallOptions,
  ): Promise<Pick<QueueDescription, "attributes">> {
    return this.#describe({ queue, omitCounts: true }, options);
  }

  async #describe(
    request: { readonly queue: string; readonly omitCounts: boolean },
    options: CallOptions,
  ): Promise<QueueDescription> {
    const { queue } = request;
    const result = await this.exchange(
      {
        method: "describeQueue",
        queue,
        mutates: false,
        request: [DescribeQueueRequestSchema, create(DescribeQueueRequestSchema, request)],
        response: DescribeQueueResponseSchema,
      },
      options,
    );
    return {
      name: result.queue,
      attributes: attributesOf(result.attributes),
      tags: { ...result.tags },
      available: result.available,
      inFlight: result.inFlight,
      delayed: result.delayed,
      createdAtMs: Number(result.createdAtMs),
      noisyGroups: result.noisyGroups,
      availableQuiet: result.availableQuiet,
      modifiedAtMs: Number(result.modifiedAtMs),
      pausedAtMs: result.pausedAtMs === undefined ? undefined : Number(result.pausedAtMs),
      ...(result.raftGroup === 0 ? {} : { raftGroup: result.raftGroup }),
      ...(result.partitions.length === 0 ? {} : { partitions: result.partitions.map(partitionOf) }),
      ...(result.jobs === undefined ? {} : { jobs: jobCountsOf(result.jobs) }),
    };
  }

  async listQueues(options: ListQueuesOptions): Promise<QueuePage> {
    const { prefix = "", after = "", limit = 0 } = options;
    const request = create(ListQueuesRequestSchema, { prefix, after, limit });
    const { queues, nextAfter } = await this.exchange(
      {
        method: "listQueues",
        queue: "",
        mutates: false,
        request: [ListQueuesRequestSchema, request],
        response: ListQueuesResponseSchema,
      },
      options,
    );
    return { queues, nextAfter };
  }

  async setQueueAttributes(
    queue: string,
    changes: QueueAttributeChanges,
    options: CallOptions,
  ): Promise<void> {
    const request = create(SetQueueAttributesRequestSchema, {
      queue,
      attributes: attributesMessage(changes),
      removeDeadLetter: changes.deadLetter === null,
      requestId: this.#ids.next(),
    });
    await this.exchange(
      {
        method: "setQueueAttributes",
        queue,
        mutates: true,
        jobFeature: jobFeatureOf(request.attributes),
        request: [SetQueueAttributesRequestSchema, request],
        response: SetQueueAttributesResponseSchema,
      },
      options,
    ).catch((error: unknown) => {
      throw withScopeAdvice(error, queue, SCOPE_ADVICE);
    });
    await this.#confirmPartitions(queue, changes.partitions, options);
  }

  /** Throws UNSUPPORTED if the call went to a server of an earlier release, which ignores the attribute. */
  async #confirmPartitions(
    queue: string,
    count: number | undefined,
    options: CallOptions,
  ): Promise<void> {
    if ((count ?? 1) === 1 || this.#rpc.featureLevel >= PARTITIONS_LEVEL) return;
    if ((await this.describeQueue(queue, options)).partitions !== undefined) return;
    const text = `queue ${queue} has all given attributes except partitions, which the server does not support: upgrade all nodes, then run kqueuey cluster upgrade`;
    throw new KQueueyError("UNSUPPORTED", text, { details: { attribute: "partitions" } });
  }

  async deleteQueue(queue: string, options: CallOptions): Promise<void> {
    const request = create(DeleteQueueRequestSchema, { queue, requestId: this.#ids.next() });
    await this.exchange(
      {
        method: "deleteQueue",
        queue,
        mutates: true,
        request: [DeleteQueueRequestSchema, request],
        response: DeleteQueueResponseSchema,
      },
      options,
    );
  }

  async purgeQueue(queue: string, options: CallOptions): Promise<void> {
    const request = create(PurgeQueueRequestSchema, { queue, requestId: this.#ids.next() });
    await this.exchange(
      {
        method: "purgeQueue",
        queue,
        mutates: true,
        request: [PurgeQueueRequestSchema, request],
        response: PurgeQueueResponseSchema,
      },
      options,
    );
  }

  /** Pauses or resumes a queue. Resolves to false if it was already in that state. */
  async pauseQueue(queue: string, isPaused: boolean, options: CallOptions): Promise<boolean> {
    const pausing = {
      method: "pauseQueue",
      queue,
      mutates: true,
      request: [PauseQueueRequestSchema, create(PauseQueueRequestSchema, { queue })],
      response: PauseQueueResponseSchema,
    } as const;
    const resuming = {
      method: "resumeQueue",
      queue,
      mutates: true,
      request: [ResumeQueueRequestSchema, create(ResumeQueueRequestSchema, { queue })],
      response: ResumeQueueResponseSchema,
    } as const;
    const result = isPaused
      ? await this.exchange(pausing, options)
      : await this.exchange(resuming, options);
    return result.changed;
  }

  async startMoveTask(queue: string, options: StartMoveTaskOptions): Promise<{ taskId: string }> {
    const { destination, messagesPerSecond } = options;
    const request = create(StartMoveTaskRequestSchema, {
      queue,
      ...(destination === undefined ? {} : { destination }),
      ...(messagesPerSecond === undefined ? {} : { messagesPerSecond }),
      requestId: this.#ids.next(),
    });
    const { taskId } = await this.exchange(
      {
        method: "startMoveTask",
        queue,
        mutates: true,
        request: [StartMoveTaskRequestSchema, request],
        response: StartMoveTaskResponseSchema,
      },
      options,
    );
    return { taskId };
  }

  async listMoveTasks(queue: string, options: CallOptions): Promise<readonly MoveTask[]> {
    const { tasks } = await this.exchange(
      {
        method: "listMoveTasks",
        queue,
        mutates: false,
        request: [ListMoveTasksRequestSchema, create(ListMoveTasksRequestSchema, { queue })],
        response: ListMoveTasksResponseSchema,
      },
      options,
    );
    return tasks.map(moveTaskOf);
  }

  async cancelMoveTask(
    queue: string,
    taskId: string,
    options: CallOptions,
  ): Promise<{ moved: number }> {
    const requestId = this.#ids.next();
    const request = create(CancelMoveTaskRequestSchema, { queue, taskId, requestId });
    const { moved } = await this.exchange(
      {
        method: "cancelMoveTask",
        queue,
        mutates: true,
        request: [CancelMoveTaskRequestSchema, request],
        response: CancelMoveTaskResponseSchema,
      },
      options,
    );
    return { moved: Number(moved) };
  }

  async clusterStatus(options: CallOptions): Promise<ClusterStatus> {
    const result = await this.exchange(
      {
        method: "clusterStatus",
        queue: "",
        mutates: false,
        request: [StatusRequestSchema, create(StatusRequestSchema)],
        response: StatusResponseSchema,
      },
      options,
    );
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
      ...(failuresTolerated === undefined ? {} : { failuresTolerated, groups }),
      nodes: result.nodes.map((node) => ({
        id: node.id,
        role: node.role,
        clientUrl: node.clientUrl,
        peerAddress: node.peerAddress,
        appliedIndex: Number(node.appliedIndex),
        healthy: node.healthy,
        conditions: node.conditions,
      })),
    };
  }

  /** Executes one call with the generated protobuf codec. */
  exchange<Q extends DescMessage, A extends DescMessage>(
    exchange: ProtobufCall<Q, A>,
    options: CallOptions,
  ): Promise<MessageShape<A>> {
    const { method, queue, mutates, jobFeature, request, response } = exchange;
    const payload = toBinary(...request);
    return this.#rpc.call(
      {
        method: METHOD[method],
        queue,
        mutates,
        isLongPoll: false,
        jobFeature,
        write: (writer) => writer.raw(payload),
        read: (bytes, start) => fromBinary(response, bytes.subarray(start)),
      },
      options,
    );
  }
}

function jobFeatureOf(attributes: AttributesMessage | undefined): string | undefined {
  return attributes?.jobs === undefined ? undefined : "the job control attributes of a queue";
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
  const { taskId, failure, destination, messagesPerSecond } = message;
  return {
    taskId,
    // An unknown status from a newer server must not be reported as "running".
    status: MOVE_TASK_STATUSES.find((status) => status === message.status) ?? "failed",
    failure: failure === "" ? undefined : failure,
    destination,
    messagesPerSecond,
    moved: Number(message.moved),
    toMove: Number(message.toMove),
    startedAtMs: Number(message.startedAtMs),
  };
}
