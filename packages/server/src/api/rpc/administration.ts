/**
 * The native API's queue and cluster administration methods. They are off the hot path, so they use the generated
 * protobuf messages. Both transports (Connect and the WebSocket stream) share them.
 */
import type { QueueService } from "@kqueuey/contract";
import { contextFor } from "./caller.ts";
import type { Handlers } from "./handler-types.ts";
import {
  fromCreateQueueRequest,
  fromSetQueueAttributesRequest,
  toDescribeQueueResponse,
  toMoveTask,
  toStatusResponse,
} from "./proto-conversion.ts";
import {
  createQueue,
  describeQueue,
  listQueues,
  setQueueAttributes,
  startMoveTask,
} from "./queue-management.ts";

/** The handlers of QueueService and ClusterService. */
export const ADMINISTRATION_HANDLERS: Handlers<keyof typeof QueueService.method | "clusterStatus"> =
  {
    async createQueue(broker, caller, request) {
      return createQueue(broker, caller, fromCreateQueueRequest(request));
    },
    async describeQueue(broker, caller, request) {
      return toDescribeQueueResponse(await describeQueue(broker, caller, request));
    },
    async listQueues(broker, caller, request) {
      const { queues, nextAfter } = await listQueues(broker, caller, request);
      return { queues: [...queues], nextAfter };
    },
    async setQueueAttributes(broker, caller, request) {
      await setQueueAttributes(broker, caller, fromSetQueueAttributesRequest(request));
      return {};
    },
    async deleteQueue(broker, caller, request) {
      const { queue, requestId } = request;
      await broker.deleteQueue(contextFor(caller, queue, requestId), queue, { unlessInUse: true });
      return {};
    },
    async purgeQueue(broker, caller, request) {
      const { queue, requestId } = request;
      await broker.purgeQueue(contextFor(caller, queue, requestId), queue);
      return {};
    },
    async startMoveTask(broker, caller, request) {
      return startMoveTask(broker, caller, request);
    },
    async listMoveTasks(broker, caller, { queue, source }) {
      const tasks = await broker.listMoveTasks(contextFor(caller, queue, ""), queue, source);
      return { tasks: tasks.map(toMoveTask) };
    },
    async cancelMoveTask(broker, caller, { queue, taskId, source, requestId }) {
      const context = contextFor(caller, queue, requestId);
      const { moved } = await broker.cancelMoveTask(context, queue, taskId, source);
      return { moved: BigInt(moved) };
    },
    async pauseQueue(broker, caller, { queue, requestId }) {
      const context = contextFor(caller, queue, requestId);
      return { changed: await broker.pauseQueue(context, queue, true) };
    },
    async resumeQueue(broker, caller, { queue, requestId }) {
      const context = contextFor(caller, queue, requestId);
      return { changed: await broker.pauseQueue(context, queue, false) };
    },
    async clusterStatus(broker, caller) {
      return toStatusResponse(await broker.clusterStatus(caller));
    },
  };
