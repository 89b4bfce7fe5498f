/**
 * The permission that each broker call and each HTTP path requires. SQS (JSON and Query), Connect, gRPC and the
 * WebSocket stream all end in a broker call. The tables are exhaustive, so a new broker call or HTTP path does not
 * compile until it has a row here.
 */
import type { Broker } from "../broker/broker.ts";
import type { Action } from "../config/rights-syntax.ts";

/** A required permission: an action, `see` (any right on the queue) or `key` (any valid key). */
export type Permission = Action | "see" | "key";

/** The permission that each broker method requires. */
export const CALL_PERMISSIONS: Readonly<Record<keyof Broker, Permission>> = {
  createQueue: "manage",
  describeQueue: "see",
  /** The result omits the queues that the key may not see. */
  listQueues: "key",
  setQueueAttributes: "manage",
  replaceText: "manage",
  deleteQueue: "manage",
  purgeQueue: "manage",
  pauseQueue: "manage",
  startMoveTask: "manage",
  listMoveTasks: "see",
  cancelMoveTask: "manage",
  send: "send",
  sendPacked: "send",
  receive: "receive",
  tombstone: "receive",
  tombstoneRuns: "receive",
  extend: "receive",
  release: "receive",
  /** Peeking reveals message bodies. */
  peekMessages: "receive",
  explainMessage: "see",
  /** The result, including its totals, omits the queues that the key may not see. */
  listQueueStats: "key",
  /** The history of the totals needs only a key, and is empty if any queue is hidden from that key. */
  getQueueHistory: "see",
  clusterStatus: "key",
  /** For a dead letter, these two also need their permission on the queue that holds it. */
  cancelMessage: "receive",
  retryMessage: "manage",
  rescheduleMessage: "receive",
  /** Each follow-up message also needs `send` on its queue. */
  complete: "receive",
  getResult: "receive",
  /** Putting, resuming and running a schedule also need `send`. */
  putSchedule: "manage",
  /** The result omits the schedules' messages unless the key may peek. */
  listSchedules: "see",
  deleteSchedule: "manage",
  pauseSchedule: "manage",
  runSchedule: "manage",
};

/**
 * The SQS actions that read a queue's metadata but not its messages. A policy that denies any of these actions denies
 * all of them.
 */
const METADATA_ACTIONS = [
  "GetQueueAttributes",
  "GetQueueUrl",
  "ListDeadLetterSourceQueues",
  "ListMessageMoveTasks",
  "ListQueueTags",
];

/** The SQS action names by which queue policies refer to each broker method. */
export const CALL_ACTIONS: Readonly<Record<keyof Broker, readonly string[]>> = {
  createQueue: ["CreateQueue"],
  describeQueue: METADATA_ACTIONS,
  listQueues: [],
  setQueueAttributes: ["SetQueueAttributes", "TagQueue", "UntagQueue"],
  replaceText: ["AddPermission", "RemovePermission"],
  deleteQueue: ["DeleteQueue"],
  purgeQueue: ["PurgeQueue"],
  pauseQueue: ["SetQueueAttributes"],
  startMoveTask: ["StartMessageMoveTask"],
  listMoveTasks: METADATA_ACTIONS,
  cancelMoveTask: ["CancelMessageMoveTask"],
  send: ["SendMessage"],
  sendPacked: ["SendMessage"],
  receive: ["ReceiveMessage"],
  tombstone: ["DeleteMessage"],
  tombstoneRuns: ["DeleteMessage"],
  extend: ["ChangeMessageVisibility"],
  release: ["ChangeMessageVisibility"],
  peekMessages: ["ReceiveMessage"],
  explainMessage: METADATA_ACTIONS,
  listQueueStats: [],
  getQueueHistory: METADATA_ACTIONS,
  clusterStatus: [],
  cancelMessage: ["DeleteMessage"],
  retryMessage: ["StartMessageMoveTask"],
  rescheduleMessage: ["ChangeMessageVisibility"],
  complete: ["DeleteMessage"],
  getResult: ["ReceiveMessage"],
  putSchedule: ["SetQueueAttributes"],
  listSchedules: METADATA_ACTIONS,
  deleteSchedule: ["SetQueueAttributes"],
  pauseSchedule: ["SetQueueAttributes"],
  runSchedule: ["SetQueueAttributes"],
};

/** The actions that a queue policy can allow, as in AWS. All others require the right `manage`. */
export const GRANTABLE: readonly string[] = [
  "SendMessage",
  "ReceiveMessage",
  "DeleteMessage",
  "ChangeMessageVisibility",
  "PurgeQueue",
  "StartMessageMoveTask",
  "CancelMessageMoveTask",
  ...METADATA_ACTIONS,
];

/** The HTTP paths that a node serves besides its APIs. */
export type GuardedPath =
  | "/healthz"
  | "/readyz"
  | "/clusterz"
  | "/metrics"
  | "/lostz"
  | "/backup"
  | "/members"
  | "/join"
  /** Stands for all paths with this prefix. */
  | "/access/";

/**
 * The permission that each path requires. `nothing` is for orchestrators and load balancers, which probe without a key.
 */
export const PATH_PERMISSIONS: Readonly<Record<GuardedPath, Action | "key" | "nothing">> = {
  "/healthz": "nothing",
  "/readyz": "nothing",
  "/clusterz": "key",
  "/metrics": "watch",
  "/lostz": "admin",
  "/backup": "admin",
  "/members": "admin",
  /** A joining node presents a join token and has no access key yet. */
  "/join": "nothing",
  "/access/": "admin",
};
