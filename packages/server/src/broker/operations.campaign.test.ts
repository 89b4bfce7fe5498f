/**
 * Pins the permission, policy actions, metric label and audit records of every broker operation. Operators' keys,
 * policies, dashboards and alerts depend on them, so the expectations are literal, and are compared with the behaviour
 * of a guarded and measured broker.
 */
import { KQueueyError } from "@kqueuey/contract";
import { beforeAll, expect, test } from "vitest";
import { accessDefaults } from "../../test/default-deps.ts";
import { ACTION_NAMES } from "../api/sqs/actions/registry.ts";
import { guardBroker } from "../auth/guarded-broker.ts";
import { NodeAccess } from "../auth/node-access.ts";
import { loadAuthenticator } from "../auth/sigv4/load-authenticator.ts";
import { loadConfig } from "../config/load.ts";
import type { BrokerArguments } from "../edge/protocol.ts";
import { nodeHost } from "../host/node-host.ts";
import { Conditions } from "../observe/conditions.ts";
import { createLogger } from "../observe/log.ts";
import { CallMetrics } from "../observe/metrics/call-metrics.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import type { Broker, CallContext } from "./broker.ts";
import { CallAborter } from "./call-signal.ts";

type Expected = readonly [
  permission: string,
  /** The first one is the action that a policy's denial names. */
  policyActions: string,
  metricLabel: string,
  /** Whether the audit log records every call, or only the refused ones. */
  audited: "always" | "refused",
  auditTarget: string,
];

const METADATA =
  "GetQueueAttributes GetQueueUrl ListDeadLetterSourceQueues ListMessageMoveTasks ListQueueTags";
const TOPIC_METADATA =
  "GetTopicAttributes GetSubscriptionAttributes ListSubscriptionsByTopic ListTagsForResource";
const TOPIC_SETTERS = "SetTopicAttributes TagResource UntagResource";
const SETTERS = "SetQueueAttributes TagQueue UntagQueue";

const EXPECTED: Readonly<Record<keyof Broker, Expected>> = {
  send: ["send", "SendMessage", "send", "refused", "q"],
  sendPacked: ["send", "SendMessage", "send", "refused", "q"],
  receive: ["receive", "ReceiveMessage", "receive", "refused", "q"],
  tombstone: ["receive", "DeleteMessage", "tombstone", "refused", "q"],
  tombstoneRuns: ["receive", "DeleteMessage", "tombstone", "refused", "q"],
  extend: ["receive", "ChangeMessageVisibility", "extend", "refused", "q"],
  release: ["receive", "ChangeMessageVisibility", "release", "refused", "q"],
  createQueue: ["manage", "CreateQueue", "create_queue", "always", "q"],
  describeQueue: ["see", METADATA, "describe_queue", "refused", "q"],
  listQueues: ["key", "", "list_queues", "refused", ""],
  setQueueAttributes: ["manage", SETTERS, "set_queue", "always", "q"],
  replaceText: ["manage", "AddPermission RemovePermission", "set_queue", "always", "q"],
  deleteQueue: ["manage", "DeleteQueue", "delete_queue", "always", "q"],
  purgeQueue: ["manage", "PurgeQueue", "purge_queue", "always", "q"],
  pauseQueue: ["manage", "SetQueueAttributes", "pause_queue", "always", "q"],
  pauseGroup: ["manage", "SetQueueAttributes", "set_queue", "always", "q"],
  setGroupLimits: ["manage", "SetQueueAttributes", "set_queue", "always", "q"],
  startMoveTask: ["manage", "StartMessageMoveTask", "move", "always", "q"],
  listMoveTasks: ["see", METADATA, "move", "refused", "q"],
  cancelMoveTask: ["manage", "CancelMessageMoveTask", "move", "always", "q"],
  peekMessages: ["inspect", "ReceiveMessage", "look", "always", "q"],
  listMessageGroups: ["inspect", "ReceiveMessage", "look", "refused", "q"],
  listWorkers: ["inspect", "ReceiveMessage", "look", "refused", "q"],
  explainMessage: ["see", METADATA, "look", "always", "q"],
  describeDeadLetters: ["see", METADATA, "look", "refused", "q"],
  deleteDeadLetters: ["manage", "PurgeQueue", "purge_queue", "always", "q"],
  getQueueHealth: ["key", "", "look", "refused", ""],
  listClusterWorkers: ["key", "", "look", "refused", ""],
  findMessages: ["key", "", "look", "always", ""],
  listQueueStats: ["key", "", "look", "refused", ""],
  getQueueHistory: ["see", METADATA, "look", "refused", "q"],
  clusterStatus: ["key", "", "", "refused", ""],
  cancelMessage: ["receive", "DeleteMessage", "change_message", "refused", "q"],
  cancelMessages: ["receive", "DeleteMessage", "change_message", "always", "q"],
  cancelFlow: ["receive", "DeleteMessage", "change_message", "always", "q"],
  listChildren: ["inspect", "ReceiveMessage", "look", "always", "q"],
  redriveChildren: ["manage", "StartMessageMoveTask", "change_message", "always", "q"],
  countChildren: ["see", METADATA, "look", "refused", "q"],
  rescheduleMessage: ["receive", "ChangeMessageVisibility", "change_message", "refused", "q"],
  retryMessage: ["manage", "StartMessageMoveTask", "change_message", "always", "q"],
  exportMessages: ["receive", "ReceiveMessage", "look", "always", "q"],
  removeMessages: ["receive", "DeleteMessage", "change_message", "always", "q"],
  importMessages: ["send", "SendMessage", "send", "refused", "q"],
  lockExport: ["receive", "DeleteMessage", "move", "refused", "q"],
  complete: ["receive", "DeleteMessage", "tombstone", "refused", "q"],
  completeBatch: ["receive", "DeleteMessage", "tombstone", "refused", "q"],
  getResult: ["inspect", "ReceiveMessage", "get_result", "refused", "q"],
  putSchedule: ["manage", "SetQueueAttributes", "schedule", "always", "q/s"],
  listSchedules: ["see", METADATA, "schedule", "refused", "q"],
  deleteSchedule: ["manage", "SetQueueAttributes", "schedule", "always", "q/s"],
  pauseSchedule: ["manage", "SetQueueAttributes", "schedule", "always", "q/s"],
  runSchedule: ["manage", "SetQueueAttributes", "schedule", "always", "q/s"],
  publish: ["publish", "Publish", "publish", "refused", "t"],
  createTopic: ["manage-topics", "CreateTopic", "manage_topic", "always", "t"],
  setTopicAttributes: ["manage-topics", TOPIC_SETTERS, "manage_topic", "always", "t"],
  replaceTopicText: [
    "manage-topics",
    "AddPermission RemovePermission",
    "manage_topic",
    "always",
    "t",
  ],
  deleteTopic: ["manage-topics", "DeleteTopic", "manage_topic", "always", "t"],
  describeTopic: ["see", TOPIC_METADATA, "look", "refused", "t"],
  describeSubscription: ["see", TOPIC_METADATA, "look", "refused", "t"],
  listTopicSubscriptions: ["see", TOPIC_METADATA, "look", "refused", "t"],
  listTopics: ["key", "", "look", "refused", ""],
  listSubscriptions: ["key", "", "look", "refused", ""],
  subscribe: ["subscribe", "Subscribe", "manage_topic", "always", "t/q"],
  changeSubscription: [
    "subscribe",
    "SetSubscriptionAttributes Subscribe",
    "manage_topic",
    "always",
    "t/q",
  ],
  unsubscribe: ["manage-topics", "Unsubscribe", "manage_topic", "always", "t/q"],
  discardBacklog: ["manage-topics", "Unsubscribe", "manage_topic", "always", "t/q"],
};

const message = { body: Buffer.from("x"), attributes: [] };
const messageId = "00000000-0000-4000-8000-000000000000";
const DEFAULTS = { attributes: {}, extra: {}, tags: {} };

const ARGUMENTS: { readonly [Name in keyof Broker]: BrokerArguments<Name> } = {
  send: ["q", [message]],
  sendPacked: ["q", { bytes: message.body, lengths: Uint32Array.of(1) }],
  receive: ["q", { maxMessages: 1, waitMs: 0 }],
  tombstone: ["q", ["x"]],
  tombstoneRuns: ["q", []],
  extend: ["q", [{ receiptHandle: "x", visibilityTimeoutMs: 1_000 }]],
  release: ["q", [{ receiptHandle: "x", delayMs: 0 }]],
  createQueue: ["q", DEFAULTS],
  describeQueue: ["q"],
  listQueues: [{ prefix: "", after: "", limit: 1 }],
  setQueueAttributes: ["q", DEFAULTS],
  replaceText: ["q", { name: "Policy", from: "", to: "" }],
  deleteQueue: ["q"],
  purgeQueue: ["q"],
  pauseGroup: ["q", { groupId: "g", isPaused: true }],
  setGroupLimits: ["q", { groups: { g: { inFlight: 1 } } }],
  pauseQueue: ["q", false],
  startMoveTask: ["q", {}],
  listMoveTasks: ["q"],
  cancelMoveTask: ["q", "x"],
  peekMessages: ["q", { state: "all", after: 0, limit: 1, bodyBytes: 1 }],
  listMessageGroups: ["q", ""],
  listWorkers: ["q"],
  explainMessage: ["q", messageId],
  listQueueStats: [
    { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 1 },
  ],
  getQueueHistory: ["q"],
  describeDeadLetters: ["q", { as: "name", isForPurge: false }],
  deleteDeadLetters: ["q", { selection: { store: "q", token: "" }, after: 0 }],
  getQueueHealth: [{ queue: "", search: "" }],
  listClusterWorkers: [{ after: "" }],
  findMessages: [{ text: "x", queues: [] }],
  clusterStatus: [],
  cancelMessage: ["q", { messageId }],
  cancelMessages: [
    "q",
    { groupId: "g", includesRunning: false, includesDeadLetters: false, cursor: "" },
  ],
  cancelFlow: ["q", { messageId }],
  listChildren: ["q", { messageId, cursor: "", isDeadOnly: false, limit: 1 }],
  redriveChildren: ["q", { messageId, cursor: "" }],
  countChildren: ["q", {}],
  rescheduleMessage: ["q", { target: { messageId }, delayMs: 0 }],
  retryMessage: ["q", messageId],
  exportMessages: ["q", { after: "", limit: 1 }],
  removeMessages: ["q", []],
  importMessages: ["q", []],
  lockExport: ["q", { expected: "", token: "" }],
  complete: ["q", { receiptHandle: "x", messages: [] }],
  completeBatch: ["q", [{ receiptHandle: "x", messages: [] }]],
  getResult: ["q", { messageIds: [messageId], waitMs: 0 }],
  putSchedule: ["q", { name: "s", definition: { timing: { everyMs: 60_000 }, message } }],
  listSchedules: ["q", {}],
  deleteSchedule: ["q", "s"],
  pauseSchedule: ["q", { name: "s", isPaused: true }],
  runSchedule: ["q", "s"],
  publish: ["t", [message]],
  createTopic: ["t", {}],
  setTopicAttributes: ["t", {}],
  replaceTopicText: ["t", { name: "Policy", from: "", to: "" }],
  deleteTopic: ["t"],
  describeTopic: ["t", { withStats: false }],
  describeSubscription: ["t", { queue: "q" }],
  listTopicSubscriptions: ["t", { limit: 1 }],
  listTopics: [{ prefix: "", after: "", limit: 1, withStats: false }],
  listSubscriptions: [{ limit: 1 }],
  subscribe: ["t", { queue: "q", ifDifferent: "update" }],
  changeSubscription: ["t", { queue: "q" }],
  unsubscribe: ["t", { queue: "q" }],
  discardBacklog: ["t", { queue: "q" }],
};

/** In a policy, the name of a batch action is only an alias of the single action. */
const POLICY_ACTIONS = [
  ...new Set([
    ...ACTION_NAMES,
    ...Object.values(EXPECTED).flatMap(([, actions]) => actions.match(/\w+/g) ?? []),
  ]),
]
  .filter((action) => !action.endsWith("Batch"))
  .sort();
const NAMES = Object.keys(EXPECTED).filter((name): name is keyof Broker => name in EXPECTED);

const { broker: unguarded, engine, settings } = new MemoryCluster().node;
const logger = createLogger({ level: "silent", format: "json", fields: {} });
const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
const { access, keys } = new NodeAccess(
  { ...config, auth: "all" },
  {
    ...accessDefaults(),
    host: nodeHost,
    loadAuthenticator,
    engine,
    settings,
    logger,
    conditions: new Conditions(logger, () => 0),
  },
);
const metrics = new CallMetrics(() => 0);
const broker = metrics.measure(guardBroker(unguarded, access));

function contextOf(principal: string): CallContext {
  return { principal, signal: new CallAborter() };
}

/** The calls on a topic name the topic `t`, and the calls on a queue name the queue `q`. */
function resourceOf(name: keyof Broker): "queue" | "topic" {
  return ARGUMENTS[name][0] === "t" ? "topic" : "queue";
}

beforeAll(async () => {
  const queueRights = ["send", "receive", "manage"];
  const topicRights = ["publish", "subscribe", "manage-topics"];
  await keys.create("holder", [...queueRights, ...topicRights], "test");
  // The outsider has every right on the queue that is named like the topic, and the other way round.
  const crossed = [
    ...queueRights.map((each) => `${each}:t`),
    ...topicRights.map((each) => `${each}:q`),
  ];
  await keys.create("outsider", ["watch:t", ...crossed], "test");
  for (const action of POLICY_ACTIONS) {
    const Statement = { Effect: "Deny", Principal: "*", Action: `sqs:${action}` };
    const extra = { Policy: JSON.stringify({ Statement }) };
    await unguarded.createQueue(contextOf("test"), `denies-${action}`, { ...DEFAULTS, extra });
    const Policy = extra.Policy.replace("sqs:", "sns:");
    await unguarded.createTopic(contextOf("test"), `denies-${action}`, { extra: { Policy } });
  }
});

/** Calls the operation, and returns its error, its metric labels and its audit records. */
async function callAs(principal: string, name: keyof Broker) {
  await unguarded.createQueue(contextOf("test"), "q", DEFAULTS);
  await unguarded.createTopic(contextOf("test"), "t", {});
  const records: string[][] = [];
  access.audit.sink = ({ who, what, on = "", answer }) => records.push([who, what, on, answer]);
  const args = [contextOf(principal), ...ARGUMENTS[name]];
  const result: Promise<unknown> = Reflect.apply(broker[name], broker, args);
  const error = await result.then(() => undefined, KQueueyError.from);
  return { error, records, labels: metrics.take().map(({ operation }) => operation) };
}

test.each(NAMES)("%s refuses and audits a caller without its permission", async (name) => {
  const [permission, , , audited, target] = EXPECTED[name];
  expect(await callAs("unknown", name)).toMatchObject({
    error: { code: "UNAUTHENTICATED" },
    records: [["unknown", name, target, "UNAUTHENTICATED"]],
  });
  const refused = {
    error: {
      code: "ACCESS_DENIED",
      details: { right: permission, [resourceOf(name)]: ARGUMENTS[name][0] },
    },
    records: [["outsider", name, target, "ACCESS_DENIED"]],
  };
  const records = audited === "always" ? [["outsider", name, target, "done"]] : [];
  const allowed = { error: undefined, records };
  expect(await callAs("outsider", name)).toMatchObject(permission === "key" ? allowed : refused);
});

test.each(NAMES)("an authorized call of %s has its metric label and audit record", async (name) => {
  const [, , label, audited, target] = EXPECTED[name];
  const { error, records, labels } = await callAs("holder", name);
  const answer = error?.code ?? "done";
  expect(answer).not.toMatch(/ACCESS_DENIED|UNAUTHENTICATED|INTERNAL/);
  expect(labels).toEqual(label === "" ? [] : [label]);
  expect(records).toEqual(audited === "always" ? [["holder", name, target, answer]] : []);
});

test.each(NAMES)("a policy denies %s by exactly its AWS actions", (name) => {
  const actions = EXPECTED[name][1].match(/\w+/g) ?? [];
  const denials = POLICY_ACTIONS.flatMap(
    (action) => access.authorize(contextOf("holder"), name, `denies-${action}`)?.message ?? [],
  );
  const text = `The access key holder is denied ${actions[0]} by the policy of ${resourceOf(name)}`;
  expect(denials).toEqual(actions.toSorted().map((action) => `${text} denies-${action}.`));
});

test("a follow-up needs the right publish for a topic, and the right send for a queue of that name", async () => {
  await keys.create("sender", ["receive", "send"], "test");
  await keys.create("publisher", ["receive", "publish"], "test");
  await unguarded.createQueue(contextOf("test"), "q", DEFAULTS);
  for (const principal of ["sender", "publisher"]) {
    for (const isTopic of [false, true]) {
      const completion = { receiptHandle: "x", messages: [{ queue: "t", isTopic, message }] };
      const code = isTopic === (principal === "publisher") ? "RECEIPT_INVALID" : "ACCESS_DENIED";
      await expect(broker.complete(contextOf(principal), "q", completion)).rejects.toMatchObject({
        code,
      });
    }
  }
});
