/** The expected permission and a sample input for every call and path of a node, for access control tests. */
import type { JsonObject } from "@bufbuild/protobuf";
import type { MethodName } from "@kqueuey/contract";
import type { GuardedPath } from "../../src/auth/required-permissions.ts";

/**
 * The permission that a call requires according to the documentation. It is deliberately not derived from the code
 * under test.
 */
export type ExpectedPermission =
  | "send"
  | "receive"
  | "manage"
  | "send or receive"
  | "manage and send"
  | "watch"
  | "admin"
  | "publish"
  | "subscribe and send"
  | "manage-topics"
  | "any topic right"
  | "manage or manage-topics"
  | "any right"
  | "any key"
  | "nothing";
export type Row = readonly [needs: ExpectedPermission, input?: JsonObject];

const QUEUE = { QueueUrl: "q" };
const ARN = "arn:aws:sqs:us-east-1:000000000000:q";
const TASK = JSON.stringify({ taskId: "00000000-0000-4000-8000-000000000000", sourceArn: ARN });
const HANDLE = { ...QUEUE, ReceiptHandle: "x" };

export const SQS: Readonly<Record<string, Row>> = {
  AddPermission: [
    "manage",
    { ...QUEUE, Label: "l", AWSAccountIds: ["123456789012"], Actions: ["SendMessage"] },
  ],
  CancelMessageMoveTask: ["manage", { TaskHandle: Buffer.from(TASK).toString("base64") }],
  ChangeMessageVisibility: ["receive", { ...HANDLE, VisibilityTimeout: 1 }],
  ChangeMessageVisibilityBatch: [
    "receive",
    { ...QUEUE, Entries: [{ Id: "a", ReceiptHandle: "x", VisibilityTimeout: 1 }] },
  ],
  CreateQueue: ["manage", { QueueName: "q" }],
  DeleteMessage: ["receive", HANDLE],
  DeleteMessageBatch: ["receive", { ...QUEUE, Entries: [{ Id: "a", ReceiptHandle: "x" }] }],
  GetQueueAttributes: ["any right", QUEUE],
  GetQueueUrl: ["any right", { QueueName: "q" }],
  ListDeadLetterSourceQueues: ["any right", QUEUE],
  ListMessageMoveTasks: ["any right", { SourceArn: ARN }],
  ListQueueTags: ["any right", QUEUE],
  ListQueues: ["any key", {}],
  PurgeQueue: ["manage", QUEUE],
  ReceiveMessage: ["receive", QUEUE],
  RemovePermission: ["manage", { ...QUEUE, Label: "l" }],
  SendMessage: ["send", { ...QUEUE, MessageBody: "x" }],
  SendMessageBatch: ["send", { ...QUEUE, Entries: [{ Id: "a", MessageBody: "x" }] }],
  SetQueueAttributes: ["manage", { ...QUEUE, Attributes: { VisibilityTimeout: "40" } }],
  StartMessageMoveTask: ["manage", { SourceArn: ARN }],
  TagQueue: ["manage", { ...QUEUE, Tags: { a: "b" } }],
  UntagQueue: ["manage", { ...QUEUE, TagKeys: ["a"] }],
  // Last, because the other actions need the queue.
  DeleteQueue: ["manage", QUEUE],
};

const queue = "q";
export const NATIVE: Readonly<Record<MethodName, Row>> = {
  send: ["send", { queue, messages: [{ text: "x" }] }],
  receive: ["receive", { queue, waitMs: 0 }],
  tombstone: ["receive", { queue, receiptHandles: ["x"] }],
  extend: ["receive", { queue, entries: [{ receiptHandle: "x", visibilityTimeoutMs: 1_000 }] }],
  release: ["receive", { queue, entries: [{ receiptHandle: "x" }] }],
  createQueue: ["manage", { queue }],
  describeQueue: ["any right", { queue }],
  listQueues: ["any key", {}],
  setQueueAttributes: ["manage", { queue, attributes: { delayMs: 0 } }],
  purgeQueue: ["manage", { queue }],
  startMoveTask: ["manage", { queue }],
  listMoveTasks: ["any right", { queue }],
  cancelMoveTask: ["manage", { queue, taskId: "x" }],
  clusterStatus: ["any key", {}],
  pauseQueue: ["manage", { queue }],
  resumeQueue: ["manage", { queue }],
  listMessageGroups: ["receive", { queue }],
  peekMessages: ["receive", { queue }],
  explainMessage: ["any right", { queue, messageId: "x" }],
  listQueueFigures: ["any key", {}],
  getQueueHistory: ["any right", { queue }],
  cancelMessage: ["send or receive", { queue, messageId: "x" }],
  rescheduleMessage: ["receive", { queue, messageId: "x", delayMs: 1_000 }],
  retryMessage: ["manage", { queue, messageId: "x" }],
  complete: ["receive", { queue, receiptHandle: "x" }],
  getResult: ["send or receive", { queue, messageId: "x" }],
  putSchedule: [
    "manage and send",
    { queue, name: "s", definition: { everyMs: 86_400_000, message: { text: "x" } } },
  ],
  listSchedules: ["any right", { queue }],
  pauseSchedule: ["manage", { queue, name: "s" }],
  resumeSchedule: ["manage and send", { queue, name: "s" }],
  runSchedule: ["manage and send", { queue, name: "s" }],
  deleteSchedule: ["manage", { queue, name: "s" }],
  // The topic has the name of the queue, so that the rights to the queue must not apply to it.
  publish: ["publish", { topic: queue, messages: [{ text: "x" }] }],
  createTopic: ["manage-topics", { topic: "q-new" }],
  describeTopic: ["any topic right", { topic: queue }],
  listTopics: ["any key", {}],
  updateTopic: ["manage-topics", { topic: queue, tags: { a: "b" } }],
  deleteTopic: ["manage-topics", { topic: "q-new" }],
  subscribe: ["subscribe and send", { topic: queue, queue }],
  unsubscribe: ["manage or manage-topics", { topic: queue, queue }],
  listSubscriptions: ["any key", {}],
  discardBacklog: ["manage or manage-topics", { topic: queue, queue }],
  deleteQueue: ["manage", { queue }],
};

const EIGHT_BYTES = Buffer.alloc(8, "x").toString("base64");
/** The packed forms of requests, which the broker serves with operations of their own. */
export const PACKED: readonly (readonly [MethodName, JsonObject])[] = [
  ["send", { queue, bodies: EIGHT_BYTES, bodyLengths: [8] }],
  ["tombstone", { queue, runs: [{ head: EIGHT_BYTES, parts: EIGHT_BYTES, tail: EIGHT_BYTES }] }],
];

export const PATHS: Readonly<Record<GuardedPath, Row>> = {
  "/healthz": ["nothing"],
  "/readyz": ["nothing"],
  "/clusterz": ["any key"],
  "/metrics": ["watch"],
  "/lostz": ["admin"],
  "/backup": ["admin"],
  "/members": ["admin"],
  "/join": ["nothing"],
  "/access/": ["admin"],
};

export const ACTIONS = ["send", "receive", "manage", "watch", "admin"] as const;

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
  may_manage_and_send: ["manage:q", "send:q"],
  another: ["send:other-*", "receive:other-*", "manage:other-*", "watch:other-*", "watch:source"],
  publisher: ["publish:q*"],
  topic_manager: ["manage-topics:q*", "subscribe:q*"],
  subscriber: ["manage-topics:q*", "subscribe:q*", "send:q"],
  owner: ["all"],
};

/** For each permission on topics, a key that has it, followed by keys that lack it. */
export const TOPIC_KEYS: Partial<Readonly<Record<ExpectedPermission, readonly string[]>>> = {
  publish: ["publisher", "subscriber", "all_but_admin"],
  "subscribe and send": ["subscriber", "topic_manager", "all_but_admin"],
  "manage-topics": ["topic_manager", "publisher", "all_but_admin"],
  "any topic right": ["publisher", "all_but_admin"],
  "manage or manage-topics": ["topic_manager", "all_but_manage"],
};
