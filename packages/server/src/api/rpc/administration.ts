/**
 * The native API's queue and cluster administration methods. They are off the hot path, so they use the generated
 * protobuf messages. Both transports (Connect and the WebSocket stream) share them.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type {
  CancelMoveTaskRequest,
  CancelMoveTaskResponseSchema,
  CreateQueueRequest,
  CreateQueueResponseSchema,
  DeleteQueueRequest,
  DeleteQueueResponseSchema,
  DescribeQueueRequest,
  DescribeQueueResponseSchema,
  ListMoveTasksRequest,
  ListMoveTasksResponseSchema,
  ListQueuesRequest,
  ListQueuesResponseSchema,
  PauseQueueRequest,
  PauseQueueResponseSchema,
  PurgeQueueRequest,
  PurgeQueueResponseSchema,
  ResumeQueueRequest,
  ResumeQueueResponseSchema,
  SetQueueAttributesRequest,
  SetQueueAttributesResponseSchema,
  StartMoveTaskRequest,
  StartMoveTaskResponseSchema,
  StatusRequest,
  StatusResponseSchema,
} from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";
import type { Caller } from "./calls.ts";
import {
  contextFor,
  createQueue,
  describeQueue,
  listQueues,
  setQueueAttributes,
  startMoveTask,
} from "./calls.ts";
import {
  fromCreateQueueRequest,
  fromSetQueueAttributesRequest,
  toDescribeQueueResponse,
  toMoveTask,
  toStatusResponse,
} from "./proto-conversion.ts";

/** One function per RPC method, from the protobuf request to the initializer of the protobuf response. */
export interface Administration {
  createQueue(
    caller: Caller,
    request: CreateQueueRequest,
  ): Promise<MessageInitShape<typeof CreateQueueResponseSchema>>;
  describeQueue(
    caller: Caller,
    request: DescribeQueueRequest,
  ): Promise<MessageInitShape<typeof DescribeQueueResponseSchema>>;
  listQueues(
    caller: Caller,
    request: ListQueuesRequest,
  ): Promise<MessageInitShape<typeof ListQueuesResponseSchema>>;
  setQueueAttributes(
    caller: Caller,
    request: SetQueueAttributesRequest,
  ): Promise<MessageInitShape<typeof SetQueueAttributesResponseSchema>>;
  deleteQueue(
    caller: Caller,
    request: DeleteQueueRequest,
  ): Promise<MessageInitShape<typeof DeleteQueueResponseSchema>>;
  purgeQueue(
    caller: Caller,
    request: PurgeQueueRequest,
  ): Promise<MessageInitShape<typeof PurgeQueueResponseSchema>>;
  startMoveTask(
    caller: Caller,
    request: StartMoveTaskRequest,
  ): Promise<MessageInitShape<typeof StartMoveTaskResponseSchema>>;
  listMoveTasks(
    caller: Caller,
    request: ListMoveTasksRequest,
  ): Promise<MessageInitShape<typeof ListMoveTasksResponseSchema>>;
  cancelMoveTask(
    caller: Caller,
    request: CancelMoveTaskRequest,
  ): Promise<MessageInitShape<typeof CancelMoveTaskResponseSchema>>;
  pauseQueue(
    caller: Caller,
    request: PauseQueueRequest,
  ): Promise<MessageInitShape<typeof PauseQueueResponseSchema>>;
  resumeQueue(
    caller: Caller,
    request: ResumeQueueRequest,
  ): Promise<MessageInitShape<typeof ResumeQueueResponseSchema>>;
  clusterStatus(
    caller: Caller,
    request: StatusRequest,
  ): Promise<MessageInitShape<typeof StatusResponseSchema>>;
}

/** Implements the administration methods on `broker`. */
export function createAdministration(broker: Broker): Administration {
  return {
    async createQueue(caller, request) {
      return createQueue(broker, caller, fromCreateQueueRequest(request));
    },
    async describeQueue(caller, request) {
      return toDescribeQueueResponse(await describeQueue(broker, caller, request));
    },
    async listQueues(caller, request) {
      const { queues, nextAfter } = await listQueues(broker, caller, request);
      return { queues: [...queues], ...(nextAfter === undefined ? {} : { nextAfter }) };
    },
    async setQueueAttributes(caller, request) {
      await setQueueAttributes(broker, caller, fromSetQueueAttributesRequest(request));
      return {};
    },
    async deleteQueue(caller, request) {
      const { queue, requestId } = request;
      await broker.deleteQueue(contextFor(caller, queue, requestId), queue);
      return {};
    },
    async purgeQueue(caller, request) {
      const { queue, requestId } = request;
      await broker.purgeQueue(contextFor(caller, queue, requestId), queue);
      return {};
    },
    async startMoveTask(caller, request) {
      return startMoveTask(broker, caller, request);
    },
    async listMoveTasks(caller, { queue }) {
      const tasks = await broker.listMoveTasks(contextFor(caller, queue, ""), queue);
      return { tasks: tasks.map(toMoveTask) };
    },
    async cancelMoveTask(caller, { queue, taskId, requestId }) {
      const context = contextFor(caller, queue, requestId);
      const { moved } = await broker.cancelMoveTask(context, queue, taskId);
      return { moved: BigInt(moved) };
    },
    async pauseQueue(caller, { queue }) {
      return { changed: await broker.pauseQueue(contextFor(caller, queue, ""), queue, true) };
    },
    async resumeQueue(caller, { queue }) {
      return { changed: await broker.pauseQueue(contextFor(caller, queue, ""), queue, false) };
    },
    async clusterStatus(caller) {
      return toStatusResponse(await broker.clusterStatus(caller));
    },
  };
}
