/**
 * The table of rights: what each call needs, whichever door it comes by. SQS over JSON and Query, Connect, gRPC and
 * the stream all end in a call of the broker, so a new call of any of them does not build without a row here; nor does
 * a new path of a node.
 */
import type { Broker } from "../broker/broker.ts";
import type { Action } from "./rights.ts";

/** An action; `see`: any right on the queue; `key`: any key at all. */
export type Need = Action | "see" | "key";

export const CALL_NEEDS: Readonly<Record<keyof Broker, Need>> = {
  createQueue: "manage",
  describeQueue: "see",
  /** Names of queues that the key may not see are left out. */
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
  /** It shows bodies. */
  peekMessages: "receive",
  explainMessage: "see",
  /** Queues that the key may not see are left out, of sums, too. */
  listQueueFigures: "key",
  clusterStatus: "key",
};

/** What looks at a queue and not at its messages: a policy that denies one of them denies all. */
const LOOKS = [
  "GetQueueAttributes",
  "GetQueueUrl",
  "ListDeadLetterSourceQueues",
  "ListMessageMoveTasks",
  "ListQueueTags",
];

/** What the calls are called in queues' policies. */
export const CALL_ACTIONS: Readonly<Record<keyof Broker, readonly string[]>> = {
  createQueue: ["CreateQueue"],
  describeQueue: LOOKS,
  listQueues: [],
  setQueueAttributes: ["SetQueueAttributes", "TagQueue", "UntagQueue"],
  replaceText: ["AddPermission", "RemovePermission"],
  deleteQueue: ["DeleteQueue"],
  purgeQueue: ["PurgeQueue"],
  pauseQueue: ["SetQueueAttributes"],
  startMoveTask: ["StartMessageMoveTask"],
  listMoveTasks: LOOKS,
  cancelMoveTask: ["CancelMessageMoveTask"],
  send: ["SendMessage"],
  sendPacked: ["SendMessage"],
  receive: ["ReceiveMessage"],
  tombstone: ["DeleteMessage"],
  tombstoneRuns: ["DeleteMessage"],
  extend: ["ChangeMessageVisibility"],
  release: ["ChangeMessageVisibility"],
  peekMessages: ["ReceiveMessage"],
  explainMessage: LOOKS,
  listQueueFigures: [],
  clusterStatus: [],
};

/** What a policy can allow, as in AWS; the rest takes the right `manage`. */
export const GRANTABLE: readonly string[] = [
  "SendMessage",
  "ReceiveMessage",
  "DeleteMessage",
  "ChangeMessageVisibility",
  "PurgeQueue",
  "StartMessageMoveTask",
  "CancelMessageMoveTask",
  ...LOOKS,
];

/** What a node answers besides its APIs. */
export type GuardedPath =
  | "/healthz"
  | "/readyz"
  | "/clusterz"
  | "/metrics"
  | "/lostz"
  | "/backup"
  | "/members"
  | "/join"
  /** And all paths that begin so. */
  | "/access/";

/** `nothing`: whoever starts nodes, or sends requests to them, asks without a key. */
export const PATH_NEEDS: Readonly<Record<GuardedPath, Action | "key" | "nothing">> = {
  "/healthz": "nothing",
  "/readyz": "nothing",
  "/clusterz": "key",
  "/metrics": "watch",
  "/lostz": "admin",
  "/backup": "admin",
  "/members": "admin",
  /** Whoever joins shows a token, and has no key yet. */
  "/join": "nothing",
  "/access/": "admin",
};
