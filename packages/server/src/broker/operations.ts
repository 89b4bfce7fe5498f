/**
 * The table of the broker's operations. SQS (JSON and Query), Connect, gRPC and the WebSocket stream all end in one of
 * them. Access control, the call metrics and the broker of an edge derive their methods from this table. It is
 * exhaustive and has no optional column, so a new method of `Broker` does not compile until it has a permission here.
 */
import type { Action } from "../config/rights-syntax.ts";
import type { Broker } from "./broker.ts";

/** A required permission: an action, `see` (any right on the queue) or `key` (any valid key). */
export type Permission = Action | "see" | "key";

/** The properties of one operation. The audit log refers to an operation by its key in the table. */
export interface Operation {
  /** The permission that the caller needs. Every refusal is audited, and so is every call that needs `manage`. */
  readonly needs: Permission;
  /** The SQS actions by which queue policies refer to the operation. The error for a denial names the first one. */
  readonly actions: readonly string[];
  /** The `operation` label in the call metrics and the call log, or undefined if calls are not measured. */
  readonly metric: string | undefined;
}

/** The operations on the hot path. Each layer wraps them by hand, and an edge runs them in its own process. */
export const MESSAGE_OPERATIONS = [
  "send",
  "sendPacked",
  "receive",
  "tombstone",
  "tombstoneRuns",
  "extend",
  "release",
] as const;

/** The name of an operation on the hot path. */
export type MessageOperation = (typeof MESSAGE_OPERATIONS)[number];
/** The name of any other operation. An edge passes it to the node, so its arguments and result must be plain data. */
export type ControlOperation = Exclude<keyof Broker, MessageOperation>;

/**
 * The SQS actions that read a queue's metadata but not its messages. A policy that denies any of these actions denies
 * all of them.
 */
export const METADATA_ACTIONS: readonly string[] = [
  "GetQueueAttributes",
  "GetQueueUrl",
  "ListDeadLetterSourceQueues",
  "ListMessageMoveTasks",
  "ListQueueTags",
];

/** Every operation of the broker. The metrics list their labels in the order of the rows. */
export const OPERATIONS: Readonly<Record<keyof Broker, Operation>> = {
  send: { needs: "send", actions: ["SendMessage"], metric: "send" },
  sendPacked: { needs: "send", actions: ["SendMessage"], metric: "send" },
  receive: { needs: "receive", actions: ["ReceiveMessage"], metric: "receive" },
  tombstone: { needs: "receive", actions: ["DeleteMessage"], metric: "tombstone" },
  tombstoneRuns: { needs: "receive", actions: ["DeleteMessage"], metric: "tombstone" },
  extend: { needs: "receive", actions: ["ChangeMessageVisibility"], metric: "extend" },
  release: { needs: "receive", actions: ["ChangeMessageVisibility"], metric: "release" },

  createQueue: { needs: "manage", actions: ["CreateQueue"], metric: "create_queue" },
  describeQueue: { needs: "see", actions: METADATA_ACTIONS, metric: "describe_queue" },
  /** The result omits the queues that the key may not see. */
  listQueues: { needs: "key", actions: [], metric: "list_queues" },
  setQueueAttributes: {
    needs: "manage",
    actions: ["SetQueueAttributes", "TagQueue", "UntagQueue"],
    metric: "set_queue",
  },
  replaceText: {
    needs: "manage",
    actions: ["AddPermission", "RemovePermission"],
    metric: "set_queue",
  },
  deleteQueue: { needs: "manage", actions: ["DeleteQueue"], metric: "delete_queue" },
  purgeQueue: { needs: "manage", actions: ["PurgeQueue"], metric: "purge_queue" },
  pauseQueue: { needs: "manage", actions: ["SetQueueAttributes"], metric: "pause_queue" },

  startMoveTask: { needs: "manage", actions: ["StartMessageMoveTask"], metric: "move" },
  listMoveTasks: { needs: "see", actions: METADATA_ACTIONS, metric: "move" },
  cancelMoveTask: { needs: "manage", actions: ["CancelMessageMoveTask"], metric: "move" },

  /** Peeking reveals message bodies. */
  peekMessages: { needs: "receive", actions: ["ReceiveMessage"], metric: "look" },
  /** Group ids are part of the messages, and often name customers. */
  listMessageGroups: { needs: "receive", actions: ["ReceiveMessage"], metric: "look" },
  explainMessage: { needs: "see", actions: METADATA_ACTIONS, metric: "look" },
  /** The result, including its totals, omits the queues that the key may not see. */
  listQueueStats: { needs: "key", actions: [], metric: "look" },
  /** The history of the totals needs only a key, and is empty if any queue is hidden from that key. */
  getQueueHistory: { needs: "see", actions: METADATA_ACTIONS, metric: "look" },
  clusterStatus: { needs: "key", actions: [], metric: undefined },

  /** For a dead letter, these two also need their permission on the queue that holds it. */
  cancelMessage: { needs: "receive", actions: ["DeleteMessage"], metric: "change_message" },
  retryMessage: { needs: "manage", actions: ["StartMessageMoveTask"], metric: "change_message" },
  rescheduleMessage: {
    needs: "receive",
    actions: ["ChangeMessageVisibility"],
    metric: "change_message",
  },
  /** Each follow-up message also needs `send` on its queue. */
  complete: { needs: "receive", actions: ["DeleteMessage"], metric: "tombstone" },
  getResult: { needs: "receive", actions: ["ReceiveMessage"], metric: "get_result" },

  /** Putting, resuming and running a schedule also need `send`. */
  putSchedule: { needs: "manage", actions: ["SetQueueAttributes"], metric: "schedule" },
  /** The result omits the schedules' messages unless the key may peek. */
  listSchedules: { needs: "see", actions: METADATA_ACTIONS, metric: "schedule" },
  deleteSchedule: { needs: "manage", actions: ["SetQueueAttributes"], metric: "schedule" },
  pauseSchedule: { needs: "manage", actions: ["SetQueueAttributes"], metric: "schedule" },
  runSchedule: { needs: "manage", actions: ["SetQueueAttributes"], metric: "schedule" },
};
