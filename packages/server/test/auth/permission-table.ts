/**
 * A sample input for every call of every API, with the broker operation in which it ends. The permission comes from the
 * operation table, whose rows `broker/operations.campaign.test.ts` compares with literal values.
 */
import type { JsonObject } from "@bufbuild/protobuf";
import type { MethodName } from "@kqueuey/contract";
import type { GuardedPath } from "../../src/auth/required-permissions.ts";
import type { Broker } from "../../src/broker/broker.ts";
import { OPERATIONS, type Permission } from "../../src/broker/operations.ts";

/** The permission that a call requires. */
export type ExpectedPermission =
  | Permission
  | "send or receive"
  | "send or inspect"
  | "manage or receive"
  | "manage and send"
  | "subscribe and send"
  | "manage or manage-topics"
  | "see the topic"
  | "nothing";
/** `needs` is given only if the guard requires more or less than the operation table states. */
export type Row = readonly [operation: keyof Broker, input: JsonObject, needs?: ExpectedPermission];

/** Returns the permission that the call of a row requires. */
export function permissionOf([operation, , exception]: Row): ExpectedPermission {
  const { on, needs } = OPERATIONS[operation];
  return exception ?? (on === "topic" && needs === "see" ? "see the topic" : needs);
}

const QUEUE = { QueueUrl: "q" };
const ARN = "arn:aws:sqs:us-east-1:000000000000:q";
const TASK = JSON.stringify({ taskId: "00000000-0000-4000-8000-000000000000", sourceArn: ARN });
const HANDLE = { ...QUEUE, ReceiptHandle: "x" };

export const SQS: Readonly<Record<string, Row>> = {
  AddPermission: [
    "replaceText",
    { ...QUEUE, Label: "l", AWSAccountIds: ["123456789012"], Actions: ["SendMessage"] },
  ],
  CancelMessageMoveTask: ["cancelMoveTask", { TaskHandle: Buffer.from(TASK).toString("base64") }],
  ChangeMessageVisibility: ["extend", { ...HANDLE, VisibilityTimeout: 1 }],
  ChangeMessageVisibilityBatch: [
    "extend",
    { ...QUEUE, Entries: [{ Id: "a", ReceiptHandle: "x", VisibilityTimeout: 1 }] },
  ],
  CreateQueue: ["createQueue", { QueueName: "q" }],
  DeleteMessage: ["tombstone", HANDLE],
  DeleteMessageBatch: ["tombstone", { ...QUEUE, Entries: [{ Id: "a", ReceiptHandle: "x" }] }],
  GetQueueAttributes: ["describeQueue", QUEUE],
  GetQueueUrl: ["describeQueue", { QueueName: "q" }],
  ListDeadLetterSourceQueues: ["describeQueue", QUEUE],
  ListMessageMoveTasks: ["listMoveTasks", { SourceArn: ARN }],
  ListQueueTags: ["describeQueue", QUEUE],
  ListQueues: ["listQueues", {}],
  PurgeQueue: ["purgeQueue", QUEUE],
  ReceiveMessage: ["receive", QUEUE],
  RemovePermission: ["replaceText", { ...QUEUE, Label: "l" }],
  SendMessage: ["send", { ...QUEUE, MessageBody: "x" }],
  SendMessageBatch: ["send", { ...QUEUE, Entries: [{ Id: "a", MessageBody: "x" }] }],
  SetQueueAttributes: ["setQueueAttributes", { ...QUEUE, Attributes: { VisibilityTimeout: "40" } }],
  StartMessageMoveTask: ["startMoveTask", { SourceArn: ARN }],
  TagQueue: ["setQueueAttributes", { ...QUEUE, Tags: { a: "b" } }],
  UntagQueue: ["setQueueAttributes", { ...QUEUE, TagKeys: ["a"] }],
  DeleteQueue: ["deleteQueue", QUEUE],
};

const queue = "q";
export const NATIVE: Readonly<Record<MethodName, Row>> = {
  send: ["send", { queue, messages: [{ text: "x" }] }],
  receive: ["receive", { queue, waitMs: 0 }],
  tombstone: ["tombstone", { queue, receiptHandles: ["x"] }],
  extend: ["extend", { queue, entries: [{ receiptHandle: "x", visibilityTimeoutMs: 1_000 }] }],
  release: ["release", { queue, entries: [{ receiptHandle: "x" }] }],
  createQueue: ["createQueue", { queue }],
  describeQueue: ["describeQueue", { queue }],
  listQueues: ["listQueues", {}],
  setQueueAttributes: ["setQueueAttributes", { queue, attributes: { delayMs: 0 } }],
  purgeQueue: ["purgeQueue", { queue }],
  startMoveTask: ["startMoveTask", { queue }],
  listMoveTasks: ["listMoveTasks", { queue }],
  cancelMoveTask: ["cancelMoveTask", { queue, taskId: "x" }],
  clusterStatus: ["clusterStatus", {}],
  pauseQueue: ["pauseQueue", { queue }],
  resumeQueue: ["pauseQueue", { queue }],
  pauseGroup: ["pauseGroup", { queue, groupId: "g" }],
  resumeGroup: ["pauseGroup", { queue, groupId: "g" }],
  setGroupLimits: ["setGroupLimits", { queue, groups: { g: { reset: true } } }],
  listMessageGroups: ["listMessageGroups", { queue }],
  listWorkers: ["listWorkers", { queue }],
  peekMessages: ["peekMessages", { queue }],
  explainMessage: ["explainMessage", { queue, messageId: "x" }],
  describeDeadLetters: ["describeDeadLetters", { queue }],
  deleteDeadLetters: ["deleteDeadLetters", { selection: { store: queue } }, "manage or receive"],
  getQueueHealth: ["getQueueHealth", {}],
  listClusterWorkers: ["listClusterWorkers", {}],
  findMessages: ["findMessages", { text: "x" }],
  listQueueStats: ["listQueueStats", {}],
  getQueueHistory: ["getQueueHistory", { queue }],
  cancelMessage: ["cancelMessage", { queue, messageId: "x" }, "send or receive"],
  rescheduleMessage: ["rescheduleMessage", { queue, messageId: "x", delayMs: 1_000 }],
  retryMessage: ["retryMessage", { queue, messageId: "x" }],
  exportMessages: ["exportMessages", { queue }],
  cancelMessages: ["cancelMessages", { queue, groupId: "g" }],
  listChildren: ["listChildren", { queue, messageId: "x" }],
  redriveChildren: ["redriveChildren", { queue, messageId: "x" }],
  countChildren: ["countChildren", { queue }],
  cancelFlow: ["cancelFlow", { queue, messageId: "x" }],
  removeMessages: ["removeMessages", { queue }],
  importMessages: ["importMessages", { queue }],
  lockExport: ["lockExport", { queue }],
  complete: ["complete", { queue, receiptHandle: "x" }],
  completeBatch: ["completeBatch", { queue, entries: [{ receiptHandle: "x" }] }],
  getResult: ["getResult", { queue, messageId: "x" }, "send or inspect"],
  putSchedule: [
    "putSchedule",
    { queue, name: "s", definition: { everyMs: 86_400_000, message: { text: "x" } } },
    "manage and send",
  ],
  listSchedules: ["listSchedules", { queue }],
  pauseSchedule: ["pauseSchedule", { queue, name: "s" }],
  resumeSchedule: ["pauseSchedule", { queue, name: "s" }, "manage and send"],
  runSchedule: ["runSchedule", { queue, name: "s" }, "manage and send"],
  deleteSchedule: ["deleteSchedule", { queue, name: "s" }],
  // The topic has the name of the queue, so that the rights to the queue must not apply to it.
  publish: ["publish", { topic: queue, messages: [{ text: "x" }] }],
  createTopic: ["createTopic", { topic: "q-new" }],
  describeTopic: ["describeTopic", { topic: queue }],
  listTopics: ["listTopics", {}],
  updateTopic: ["setTopicAttributes", { topic: queue, tags: { a: "b" } }],
  deleteTopic: ["deleteTopic", { topic: "q-new" }],
  subscribe: ["subscribe", { topic: queue, queue }, "subscribe and send"],
  unsubscribe: ["unsubscribe", { topic: queue, queue }, "manage or manage-topics"],
  listSubscriptions: ["listSubscriptions", {}],
  discardBacklog: ["discardBacklog", { topic: queue, queue }, "manage or manage-topics"],
  deleteQueue: ["deleteQueue", { queue }],
};

const EIGHT_BYTES = Buffer.alloc(8, "x").toString("base64");
/** The forms of native requests that the broker serves with other operations. */
export const NATIVE_VARIANTS: readonly (readonly [MethodName, Row])[] = [
  ["send", ["sendPacked", { queue, bodies: EIGHT_BYTES, bodyLengths: [8] }]],
  [
    "tombstone",
    [
      "tombstoneRuns",
      { queue, runs: [{ head: EIGHT_BYTES, parts: EIGHT_BYTES, tail: EIGHT_BYTES }] },
    ],
  ],
  ["listSubscriptions", ["listTopicSubscriptions", { topic: queue }]],
  ["listSubscriptions", ["describeSubscription", { topic: queue, queue }]],
];

/** The same for SQS. */
export const SQS_VARIANTS: readonly (readonly [string, Row])[] = [
  ["DeleteMessage", ["cancelMessage", { ...QUEUE, ReceiptHandle: "slot:s" }]],
];

const TopicArn = "arn:aws:sns:us-east-1:000000000000:q";
const SubscriptionArn = `${TopicArn}:00000000-0000-4000-8000-000000000000`;
const ENTRY = "PublishBatchRequestEntries.member.1";

/** `ConfirmSubscription` has no row, because it fails for every caller without calling the broker. */
export const SNS: Readonly<Record<string, Row>> = {
  AddPermission: [
    "replaceTopicText",
    {
      TopicArn,
      Label: "l",
      "AWSAccountId.member.1": "123456789012",
      "ActionName.member.1": "Publish",
    },
  ],
  CreateTopic: ["createTopic", { Name: "q-new" }],
  DeleteTopic: ["deleteTopic", { TopicArn: `${TopicArn}-new` }],
  GetSubscriptionAttributes: ["describeSubscription", { SubscriptionArn }],
  GetTopicAttributes: ["describeTopic", { TopicArn }],
  ListSubscriptions: ["listSubscriptions", {}],
  ListSubscriptionsByTopic: ["listTopicSubscriptions", { TopicArn }],
  ListTagsForResource: ["describeTopic", { ResourceArn: TopicArn }],
  ListTopics: ["listTopics", {}],
  Publish: ["publish", { TopicArn, Message: "x" }],
  PublishBatch: ["publish", { TopicArn, [`${ENTRY}.Id`]: "a", [`${ENTRY}.Message`]: "x" }],
  RemovePermission: ["replaceTopicText", { TopicArn, Label: "l" }],
  SetSubscriptionAttributes: [
    "changeSubscription",
    { SubscriptionArn, AttributeName: "FilterPolicy", AttributeValue: "{}" },
  ],
  SetTopicAttributes: [
    "setTopicAttributes",
    { TopicArn, AttributeName: "DisplayName", AttributeValue: "x" },
  ],
  Subscribe: ["subscribe", { TopicArn, Protocol: "sqs", Endpoint: `${ARN}-absent` }],
  TagResource: [
    "setTopicAttributes",
    { ResourceArn: TopicArn, "Tags.member.1.Key": "a", "Tags.member.1.Value": "b" },
  ],
  Unsubscribe: ["unsubscribe", { SubscriptionArn }, "manage or manage-topics"],
  UntagResource: ["setTopicAttributes", { ResourceArn: TopicArn, "TagKeys.member.1": "a" }],
};

export const PATHS: Readonly<Record<GuardedPath, ExpectedPermission>> = {
  "/healthz": "nothing",
  "/readyz": "nothing",
  "/clusterz": "key",
  "/findings": "key",
  "/metrics": "watch",
  "/lostz": "admin",
  "/backup": "admin",
  "/members": "admin",
  "/join": "nothing",
  "/access/": "admin",
};

export const ACTIONS = ["send", "receive", "inspect", "manage", "watch", "admin"] as const;

/** The right to `action` on the queue `q`, or on the whole cluster for `admin` and `watch`. */
function right(action: string): string {
  return action === "admin" || action === "watch" ? action : `${action}:q`;
}

/**
 * The test access keys. For each action there is a key with only that right and a key with all other rights. Every key
 * can see the queue `source`, whose dead-letter queue is `q`.
 */
export const RIGHTS: Readonly<Record<string, readonly string[]>> = {
  ...Object.fromEntries(
    ACTIONS.map((action) => [`may_${action}`, [right(action), "watch:source"]]),
  ),
  ...Object.fromEntries(
    ACTIONS.map((action) => [
      `all_but_${action}`,
      ["watch:source", ...ACTIONS.filter((other) => other !== action).map(right)],
    ]),
  ),
  // The right `receive` includes `inspect`.
  all_but_inspect: ["send:q", "manage:q", "watch", "admin"],
  may_manage_and_send: ["manage:q", "send:q"],
  another: ["send:other-*", "receive:other-*", "manage:other-*", "watch:other-*", "watch:source"],
  publisher: ["publish:q*"],
  topic_manager: ["manage-topics:q*", "subscribe:q*"],
  subscriber: ["manage-topics:q*", "subscribe:q*", "send:q"],
  may_subscribe: ["subscribe:q"],
  all_but_subscribe: ["send", "receive", "manage", "publish", "manage-topics"],
  owner: ["all"],
};

/** For each permission on topics, a key that has it, followed by keys that lack it. */
export const TOPIC_KEYS: Partial<Readonly<Record<ExpectedPermission, readonly string[]>>> = {
  publish: ["publisher", "subscriber", "all_but_admin"],
  subscribe: ["may_subscribe", "all_but_subscribe"],
  "subscribe and send": ["subscriber", "topic_manager", "all_but_admin"],
  "manage-topics": ["topic_manager", "publisher", "all_but_admin"],
  "see the topic": ["publisher", "all_but_admin"],
  "manage or manage-topics": ["topic_manager", "all_but_manage"],
};
