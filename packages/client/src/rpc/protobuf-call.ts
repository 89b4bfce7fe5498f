/** Builds the calls that use the generated protobuf codec, from the contract's method table. */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  descriptorOf,
  METHOD,
  type RpcRequestInit,
  type RpcResponse,
  type RpcSchema,
  type SchemaMethod,
} from "@kqueuey/contract";
import type { Call } from "./call.ts";

/** The methods whose request is the same in every attempt. `getResult` instead encodes the wait that remains. */
export type ProtobufMethod = Exclude<SchemaMethod, "getResult">;

/** What a caller may specify besides the request. By default, a call is routed by the queue that its request names. */
export type CallOverrides = Partial<Pick<Call<unknown>, "queue" | "newFeature" | "hasPermit">>;

/** `mutates` cannot be inferred from the request: pausing and resuming a queue mutate, but have no request id. */
const METHODS: Readonly<Record<ProtobufMethod, Pick<Call<unknown>, "mutates">>> = {
  createQueue: { mutates: true },
  describeQueue: { mutates: false },
  listQueues: { mutates: false },
  setQueueAttributes: { mutates: true },
  deleteQueue: { mutates: true },
  purgeQueue: { mutates: true },
  pauseQueue: { mutates: true },
  resumeQueue: { mutates: true },
  pauseGroup: { mutates: true },
  resumeGroup: { mutates: true },
  setGroupLimits: { mutates: true },
  startMoveTask: { mutates: true },
  listMoveTasks: { mutates: false },
  cancelMoveTask: { mutates: true },
  clusterStatus: { mutates: false },
  peekMessages: { mutates: false },
  explainMessage: { mutates: false },
  describeDeadLetters: { mutates: false },
  listQueueStats: { mutates: false },
  getQueueHealth: { mutates: false },
  getQueueHistory: { mutates: false },
  listMessageGroups: { mutates: false },
  findMessages: { mutates: false },
  listClusterWorkers: { mutates: false },
  listWorkers: { mutates: false },
  cancelMessage: { mutates: true },
  cancelMessages: { mutates: true },
  cancelFlow: { mutates: true },
  listChildren: { mutates: false },
  redriveChildren: { mutates: true },
  countChildren: { mutates: false },
  rescheduleMessage: { mutates: true },
  retryMessage: { mutates: true },
  deleteDeadLetters: { mutates: true },
  exportMessages: { mutates: false },
  removeMessages: { mutates: true },
  importMessages: { mutates: true },
  lockExport: { mutates: true },
  complete: { mutates: true },
  completeBatch: { mutates: true },
  putSchedule: { mutates: true },
  listSchedules: { mutates: false },
  deleteSchedule: { mutates: true },
  pauseSchedule: { mutates: true },
  resumeSchedule: { mutates: true },
  runSchedule: { mutates: true },
  createTopic: { mutates: true },
  describeTopic: { mutates: false },
  listTopics: { mutates: false },
  updateTopic: { mutates: true },
  deleteTopic: { mutates: true },
  subscribe: { mutates: true },
  unsubscribe: { mutates: true },
  listSubscriptions: { mutates: false },
  discardBacklog: { mutates: true },
};

/** Encodes the request, and returns the call that sends it and decodes the response. */
export function protobufCall<M extends ProtobufMethod>(
  method: M,
  request: RpcRequestInit<M>,
  { queue = queueOf(request), newFeature, hasPermit = false }: CallOverrides = {},
): Call<RpcResponse<M>> {
  const descriptor = descriptorOf(method);
  const input: RpcSchema<M, "input"> = descriptor.input;
  const output: RpcSchema<M, "output"> = descriptor.output;
  const payload = toBinary(input, create(input, request));
  return {
    method: METHOD[method],
    queue,
    mutates: METHODS[method].mutates,
    isLongPoll: false,
    newFeature,
    hasPermit,
    write: (writer) => writer.raw(payload),
    read: (bytes, start) => fromBinary(output, bytes.subarray(start)),
  };
}

function queueOf(request: object): string {
  return "queue" in request && typeof request.queue === "string" ? request.queue : "";
}
