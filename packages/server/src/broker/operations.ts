/**
 * The table of the broker's operations. SQS (JSON and Query), Connect, gRPC and the WebSocket stream all end in one of
 * them. Access control, the call metrics and the broker of an edge derive their methods from this table. It is
 * exhaustive and has no optional column, so a new method of `Broker` does not compile until it has a permission here.
 */
import type { Action } from "../config/rights-syntax.ts";
import type { Broker } from "./broker.ts";

/** A required permission: an action, `see` (any right on the queue or topic) or `key` (any valid key). */
export type Permission = Action | "see" | "key";

/** The properties of one operation. The audit log refers to an operation by its key in the table. */
export interface Operation {
  /** What the argument after the context names. Rights and policies of a queue never apply to a topic of that name. */
  readonly on: "queue" | "topic" | "cluster";
  /**
   * The permission that the caller needs. Every refusal is audited, and so is every call that needs `manage`,
   * `manage-topics` or `subscribe`.
   */
  readonly needs: Permission;
  /** The SQS or SNS actions by which policies refer to the operation. The error for a denial names the first one. */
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
  "publish",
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

/** The SNS actions that read a topic's metadata. A policy that denies any of these actions denies all of them. */
export const TOPIC_METADATA_ACTIONS: readonly string[] = [
  "GetTopicAttributes",
  "GetSubscriptionAttributes",
  "ListSubscriptionsByTopic",
  "ListTagsForResource",
];

/** Every operation of the broker. The metrics list their labels in the order of the rows. */
export const OPERATIONS: Readonly<Record<keyof Broker, Operation>> = {
  send: { on: "queue", needs: "send", actions: ["SendMessage"], metric: "send" },
  sendPacked: { on: "queue", needs: "send", actions: ["SendMessage"], metric: "send" },
  receive: { on: "queue", needs: "receive", actions: ["ReceiveMessage"], metric: "receive" },
  tombstone: { on: "queue", needs: "receive", actions: ["DeleteMessage"], metric: "tombstone" },
  tombstoneRuns: { on: "queue", needs: "receive", actions: ["DeleteMessage"], metric: "tombstone" },
  extend: { on: "queue", needs: "receive", actions: ["ChangeMessageVisibility"], metric: "extend" },
  release: {
    on: "queue",
    needs: "receive",
    actions: ["ChangeMessageVisibility"],
    metric: "release",
  },
  publish: { on: "topic", needs: "publish", actions: ["Publish"], metric: "publish" },

  createQueue: { on: "queue", needs: "manage", actions: ["CreateQueue"], metric: "create_queue" },
  describeQueue: { on: "queue", needs: "see", actions: METADATA_ACTIONS, metric: "describe_queue" },
  /** The result omits the queues that the key may not see. */
  listQueues: { on: "cluster", needs: "key", actions: [], metric: "list_queues" },
  setQueueAttributes: {
    on: "queue",
    needs: "manage",
    actions: ["SetQueueAttributes", "TagQueue", "UntagQueue"],
    metric: "set_queue",
  },
  replaceText: {
    on: "queue",
    needs: "manage",
    actions: ["AddPermission", "RemovePermission"],
    metric: "set_queue",
  },
  deleteQueue: { on: "queue", needs: "manage", actions: ["DeleteQueue"], metric: "delete_queue" },
  purgeQueue: { on: "queue", needs: "manage", actions: ["PurgeQueue"], metric: "purge_queue" },
  pauseQueue: {
    on: "queue",
    needs: "manage",
    actions: ["SetQueueAttributes"],
    metric: "pause_queue",
  },
  pauseGroup: {
    on: "queue",
    needs: "manage",
    actions: ["SetQueueAttributes"],
    metric: "set_queue",
  },
  setGroupLimits: {
    on: "queue",
    needs: "manage",
    actions: ["SetQueueAttributes"],
    metric: "set_queue",
  },

  startMoveTask: {
    on: "queue",
    needs: "manage",
    actions: ["StartMessageMoveTask"],
    metric: "move",
  },
  listMoveTasks: { on: "queue", needs: "see", actions: METADATA_ACTIONS, metric: "move" },
  cancelMoveTask: {
    on: "queue",
    needs: "manage",
    actions: ["CancelMessageMoveTask"],
    metric: "move",
  },

  /** It also needs its permission on the store, and names only the sources that the key may see. */
  describeDeadLetters: { on: "queue", needs: "see", actions: METADATA_ACTIONS, metric: "look" },
  /** The queue is the store. A key that may cancel its messages may also call this. */
  deleteDeadLetters: {
    on: "queue",
    needs: "manage",
    actions: ["PurgeQueue"],
    metric: "purge_queue",
  },

  /** Peeking reveals message bodies. */
  peekMessages: { on: "queue", needs: "inspect", actions: ["ReceiveMessage"], metric: "look" },
  /** Group ids are part of the messages, and often name customers. */
  listMessageGroups: { on: "queue", needs: "inspect", actions: ["ReceiveMessage"], metric: "look" },
  /** The name of a worker can contain its access key and its address. */
  listWorkers: { on: "queue", needs: "inspect", actions: ["ReceiveMessage"], metric: "look" },
  /** The result covers only the queues whose workers the key may list. */
  listClusterWorkers: { on: "cluster", needs: "key", actions: [], metric: "look" },
  explainMessage: { on: "queue", needs: "see", actions: METADATA_ACTIONS, metric: "look" },
  /** It searches only the queues at which the key may peek. */
  findMessages: { on: "cluster", needs: "key", actions: [], metric: "look" },
  /** The result, including its totals, omits the queues that the key may not see. */
  listQueueStats: { on: "cluster", needs: "key", actions: [], metric: "look" },
  /** The result omits the queues that the key may not see, and uses only the workers that it may list. */
  getQueueHealth: { on: "cluster", needs: "key", actions: [], metric: "look" },
  /** The history of the totals needs only a key, and is empty if any queue is hidden from that key. */
  getQueueHistory: { on: "queue", needs: "see", actions: METADATA_ACTIONS, metric: "look" },
  clusterStatus: { on: "cluster", needs: "key", actions: [], metric: undefined },

  /** For a dead letter, these two also need their permission on the queue that holds it. */
  cancelMessage: {
    on: "queue",
    needs: "receive",
    actions: ["DeleteMessage"],
    metric: "change_message",
  },
  retryMessage: {
    on: "queue",
    needs: "manage",
    actions: ["StartMessageMoveTask"],
    metric: "change_message",
  },
  /** For dead letters, it also needs its permission on the queues that hold them. Every call is audited. */
  cancelMessages: {
    on: "queue",
    needs: "receive",
    actions: ["DeleteMessage"],
    metric: "change_message",
  },
  /** It also needs its permission on every queue that stores a descendant. Every call is audited. */
  cancelFlow: {
    on: "queue",
    needs: "receive",
    actions: ["DeleteMessage"],
    metric: "change_message",
  },
  /** The result omits the children in queues at which the key may not peek. */
  listChildren: { on: "queue", needs: "inspect", actions: ["ReceiveMessage"], metric: "look" },
  /** Each dead letter also needs the permissions of `retryMessage`, and stays without them. */
  redriveChildren: {
    on: "queue",
    needs: "manage",
    actions: ["StartMessageMoveTask"],
    metric: "change_message",
  },
  /** The result names only the parents in queues at which the key may peek. */
  countChildren: { on: "queue", needs: "see", actions: METADATA_ACTIONS, metric: "look" },
  rescheduleMessage: {
    on: "queue",
    needs: "receive",
    actions: ["ChangeMessageVisibility"],
    metric: "change_message",
  },
  exportMessages: { on: "queue", needs: "receive", actions: ["ReceiveMessage"], metric: "look" },
  removeMessages: {
    on: "queue",
    needs: "receive",
    actions: ["DeleteMessage"],
    metric: "change_message",
  },
  importMessages: { on: "queue", needs: "send", actions: ["SendMessage"], metric: "send" },
  lockExport: { on: "queue", needs: "receive", actions: ["DeleteMessage"], metric: "move" },
  /** Each follow-up message also needs `send` on its queue. */
  complete: { on: "queue", needs: "receive", actions: ["DeleteMessage"], metric: "tombstone" },
  completeBatch: { on: "queue", needs: "receive", actions: ["DeleteMessage"], metric: "tombstone" },
  getResult: { on: "queue", needs: "inspect", actions: ["ReceiveMessage"], metric: "get_result" },

  /** Putting, resuming and running a schedule also need `send`. */
  putSchedule: {
    on: "queue",
    needs: "manage",
    actions: ["SetQueueAttributes"],
    metric: "schedule",
  },
  /** The result omits the schedules' messages unless the key may peek. */
  listSchedules: { on: "queue", needs: "see", actions: METADATA_ACTIONS, metric: "schedule" },
  deleteSchedule: {
    on: "queue",
    needs: "manage",
    actions: ["SetQueueAttributes"],
    metric: "schedule",
  },
  pauseSchedule: {
    on: "queue",
    needs: "manage",
    actions: ["SetQueueAttributes"],
    metric: "schedule",
  },
  runSchedule: {
    on: "queue",
    needs: "manage",
    actions: ["SetQueueAttributes"],
    metric: "schedule",
  },

  /** Any right on the topic allows a call that changes nothing. */
  createTopic: {
    on: "topic",
    needs: "manage-topics",
    actions: ["CreateTopic"],
    metric: "manage_topic",
  },
  setTopicAttributes: {
    on: "topic",
    needs: "manage-topics",
    actions: ["SetTopicAttributes", "TagResource", "UntagResource"],
    metric: "manage_topic",
  },
  replaceTopicText: {
    on: "topic",
    needs: "manage-topics",
    actions: ["AddPermission", "RemovePermission"],
    metric: "manage_topic",
  },
  deleteTopic: {
    on: "topic",
    needs: "manage-topics",
    actions: ["DeleteTopic"],
    metric: "manage_topic",
  },
  describeTopic: { on: "topic", needs: "see", actions: TOPIC_METADATA_ACTIONS, metric: "look" },
  describeSubscription: {
    on: "topic",
    needs: "see",
    actions: TOPIC_METADATA_ACTIONS,
    metric: "look",
  },
  listTopicSubscriptions: {
    on: "topic",
    needs: "see",
    actions: TOPIC_METADATA_ACTIONS,
    metric: "look",
  },
  /** The results of these two omit the topics that the key may not see. */
  listTopics: { on: "cluster", needs: "key", actions: [], metric: "look" },
  listSubscriptions: { on: "cluster", needs: "key", actions: [], metric: "look" },
  subscribe: { on: "topic", needs: "subscribe", actions: ["Subscribe"], metric: "manage_topic" },
  /** A change can select any of the topic's messages, so it needs the same permission as a new subscription. */
  changeSubscription: {
    on: "topic",
    needs: "subscribe",
    actions: ["SetSubscriptionAttributes", "Subscribe"],
    metric: "manage_topic",
  },
  /** The subscription's creator and the manager of its queue may also call these two. */
  unsubscribe: {
    on: "topic",
    needs: "manage-topics",
    actions: ["Unsubscribe"],
    metric: "manage_topic",
  },
  discardBacklog: {
    on: "topic",
    needs: "manage-topics",
    actions: ["Unsubscribe"],
    metric: "manage_topic",
  },
};
