/**
 * Tests that rights, policies and limits cover the effects of a call: the messages that it delivers later or moves, and
 * the names, counts and failure texts that it reveals.
 */
import type { JsonObject, JsonValue } from "@bufbuild/protobuf";
import { authorizationOf } from "@kqueuey/contract";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { KeyLimits } from "../../src/auth/limits/rate-limiter.ts";
import { CallAborter } from "../../src/broker/call-signal.ts";
import { connect, pathOf, sqsJson, stream, type TestKey } from "./api-calls.ts";
import { type GuardedNode, startGuardedNode } from "./guarded-node.ts";

const OWNER = { principal: "test", signal: new CallAborter() };
const ARN = "arn:aws:sqs:us-east-1:000000000000";

let node: GuardedNode;
beforeEach(async () => {
  node = await startGuardedNode();
});
afterEach(async () => {
  vi.restoreAllMocks();
  await node[Symbol.asyncDispose]();
});

async function makeKey(id: string, allow: readonly string[], limits?: KeyLimits): Promise<TestKey> {
  return { id, secret: (await node.keys.create(id, allow, "test", limits)).secret };
}

async function call(key: TestKey, method: string, body: JsonObject): Promise<JsonObject> {
  const response = await fetch(node.url + pathOf(method), {
    method: "POST",
    headers: { "content-type": "application/json", authorization: authorizationOf(key) },
    body: JSON.stringify(body),
  });
  return Object(await response.json());
}

async function createQueue(name: string, deadLetterQueue?: string): Promise<void> {
  const attributes =
    deadLetterQueue === undefined
      ? {}
      : { deadLetter: { queue: deadLetterQueue, maximumReceives: 1 } };
  await node.cluster.broker.createQueue(OWNER, name, { attributes, extra: {}, tags: {} });
}

function setExtra(queue: string, extra: Record<string, string>): Promise<void> {
  return node.cluster.broker.setQueueAttributes(OWNER, queue, { attributes: {}, extra });
}

function setPolicy(queue: string, ...statements: readonly JsonObject[]): Promise<void> {
  return setExtra(queue, { Policy: JSON.stringify({ Statement: statements }) });
}

function statement(Effect: "Allow" | "Deny", action: string, more: JsonObject = {}): JsonObject {
  return { Effect, Principal: "*", Action: `sqs:${action}`, ...more };
}

async function send(queue: string, count = 1): Promise<string> {
  const messages = Array.from({ length: count }, () => ({
    body: Buffer.from("x"),
    attributes: [],
  }));
  const [result] = await node.cluster.broker.send(OWNER, queue, messages);
  return result?.ok === true ? result.messageId : "";
}

const POLLS = {
  SQS: sqsJson("ReceiveMessage", { QueueUrl: "q", WaitTimeSeconds: 20 }),
  Connect: connect("receive", { queue: "q", waitMs: 20_000 }),
  "the stream": stream("receive", { queue: "q", waitMs: 20_000 }),
};
const ENDINGS: Readonly<Record<string, () => Promise<unknown>>> = {
  "its key is revoked": () => node.keys.revoke("worker"),
  "its secret is rotated": () => node.keys.rotate("worker", 0),
  "its key loses the right": () => node.keys.setRights("worker", ["send:q"]),
  "a Deny is set": () => setPolicy("q", statement("Deny", "ReceiveMessage")),
};

test.each(
  Object.entries(POLLS).flatMap(([api, poll]) =>
    Object.entries(ENDINGS).map(([ending, end]) => ({ api, poll, ending, end })),
  ),
)("a long poll through $api gets no message after $ending", async ({ poll, end }) => {
  await createQueue("q");
  const receive = vi.spyOn(node.broker, "receive");
  const outcome = poll(node.url, await makeKey("worker", ["receive:q"]));
  await expect.poll(() => receive.mock.calls.length, { timeout: 10_000 }).toBe(1);
  await end();
  await send("q");
  expect(await outcome).toMatch(/denied|unauthenticated/);
  const delivery = await node.cluster.broker.receive(OWNER, "q", {
    maxMessages: 1,
    waitMs: 10_000,
  });
  expect(delivery.messages).toMatchObject([{ receiveCount: 1 }]);
  delivery.written();
});

test.each(Object.entries(ENDINGS))("a long poll gets no result after %s", async (_ending, end) => {
  const { broker } = node.cluster;
  await createQueue("q");
  const message = { body: Buffer.from("x"), attributes: [], job: { keepResultMs: 60_000 } };
  const [sent] = await broker.send(OWNER, "q", [message]);
  const messageId = sent?.ok === true ? sent.messageId : "";
  const getResult = vi.spyOn(node.broker, "getResult");
  const poll = connect("getResult", { queue: "q", messageId, waitMs: 20_000 });
  const outcome = poll(node.url, await makeKey("worker", ["receive:q"]));
  await expect.poll(() => getResult.mock.calls.length, { timeout: 10_000 }).toBe(1);
  await end();
  await broker.cancelMessage(OWNER, "q", { messageId });
  expect(await outcome).toMatch(/denied|unauthenticated/);
});

test("a policy can let a producer cancel messages without reading them, and can deny a schedule's sends", async () => {
  const key = await makeKey("producer", ["send:q", "manage:q"]);
  await createQueue("q");
  const cancel = sqsJson("DeleteMessage", { QueueUrl: "q", ReceiptHandle: "slot:s" });
  const definition = { everyMs: 60_000, message: { text: "x" } };
  const put = connect("putSchedule", { queue: "q", name: "s", definition });
  const result = connect("getResult", { queue: "q", messageId: await send("q") });
  const outcomes = () => Promise.all([cancel, put, result].map((each) => each(node.url, key)));
  expect(await outcomes()).toEqual(["denied", "allowed", "denied"]);
  await setPolicy("q", statement("Allow", "DeleteMessage"), statement("Deny", "SendMessage"));
  expect(await outcomes()).toEqual(["allowed", "denied", "denied"]);
});

test("the history of the totals is empty for a key from which a queue is hidden", async () => {
  const [tenant, watcher] = [
    await makeKey("tenant", ["watch:q"]),
    await makeKey("watcher", ["watch"]),
  ];
  await createQueue("q");
  const rates = {
    sentPerSecond: 0,
    receivedPerSecond: 0,
    deletedPerSecond: 0,
    failedPerSecond: 0.5,
  };
  const sample = { atMs: 5, available: 2, inFlight: 0, delayed: 0, oldestMs: 7.4, ...rates };
  vi.spyOn(node.broker, "getQueueHistory").mockResolvedValue([sample]);
  const history = { samples: [{ atMs: "5", available: 2, oldestMs: "7", failedPerSecond: 0.5 }] };
  expect(await call(tenant, "GetQueueHistory", { queue: "q" })).toMatchObject(history);
  expect(await call(tenant, "GetQueueHistory", {})).toEqual({ samples: [] });
  expect(await call(watcher, "GetQueueHistory", {})).toMatchObject(history);
  await setPolicy("q", statement("Deny", "GetQueueAttributes"));
  expect(await call(watcher, "GetQueueHistory", {})).toEqual({ samples: [] });
});

test("a move to a chosen queue needs the permissions to receive and delete, and no Deny of them", async () => {
  const [guest, manager] = [
    await makeKey("guest", ["manage:own"]),
    await makeKey("manager", ["manage"]),
  ];
  for (const name of ["pay", "own"]) await createQueue(name);
  const move = connect("startMoveTask", { queue: "pay", destination: "own" });
  await setPolicy("pay", statement("Allow", "StartMessageMoveTask"));
  expect(await move(node.url, guest)).toBe("denied");
  for (const action of ["ReceiveMessage", "DeleteMessage"]) {
    await setPolicy("pay", statement("Allow", "*"), statement("Deny", action));
    expect([await move(node.url, guest), await move(node.url, manager)]).toEqual([
      "denied",
      "denied",
    ]);
  }
  await setPolicy("pay", statement("Allow", "*"));
  expect(await call(guest, "StartMoveTask", { queue: "pay", destination: "own" })).toHaveProperty(
    "taskId",
  );
});

test("a Deny of SendMessage also stops a manager from dead-lettering, moving or redriving into the queue", async () => {
  const key = await makeKey("manager", ["manage"]);
  await createQueue("dead");
  await createQueue("closed", "dead");
  await setPolicy("closed", statement("Deny", "SendMessage"));
  const attributes = { deadLetter: { queue: "closed", maximumReceives: 1 } };
  for (const denied of [
    connect("createQueue", { queue: "new", attributes }),
    connect("setQueueAttributes", { queue: "dead", attributes }),
    connect("startMoveTask", { queue: "dead", destination: "closed" }),
    connect("startMoveTask", { queue: "dead" }),
  ]) {
    expect(await denied(node.url, key)).toBe("denied");
  }
});

test("one tenant's policies do not fail another tenant's lists or redrive", async () => {
  const key = await makeKey("two", ["manage:two-*"]);
  for (const name of ["one-a", "one-b", "two-dead"]) await createQueue(name);
  await createQueue("two-q", "two-dead");
  const Condition = { StringEquals: { "aws:SourceAccount": { toString: 1 } } };
  await setPolicy("one-a", statement("Allow", "SendMessage", { Condition }));
  await setPolicy("one-b", statement("Allow", "SendMessage"), statement("Deny", "*"));
  expect(await call(key, "ListQueues", {})).toEqual({ queues: ["two-dead", "two-q"] });
  const redrive = sqsJson("StartMessageMoveTask", { SourceArn: `${ARN}:two-dead` });
  expect(await redrive(node.url, key)).toBe("allowed");
  expect(await node.cluster.broker.listMoveTasks(OWNER, "two-dead")).toHaveLength(1);
});

test.each<JsonObject>([
  { StringEquals: { "aws:SourceAccount": { toString: 1 } } },
  { Bool: { "aws:SecureTransport": "no" } },
  { IpAddress: { "aws:SourceIp": "home" } },
])("a policy with the malformed condition %j is not stored", async (Condition) => {
  await createQueue("q");
  const Policy = JSON.stringify({ Statement: statement("Deny", "SendMessage", { Condition }) });
  const set = sqsJson("SetQueueAttributes", { QueueUrl: "q", Attributes: { Policy } });
  await set(node.url, await makeKey("owner", ["all"]));
  expect((await node.cluster.broker.describeQueue(OWNER, "q")).extra).toEqual({});
});

test("lists and totals omit a queue whose policy denies describing it, under the caller's own conditions", async () => {
  const key = await makeKey("watcher", ["watch"]);
  for (const name of ["hidden", "shown"]) await createQueue(name);
  await send("hidden");
  await setPolicy("hidden", statement("Deny", "GetQueueAttributes"));
  const Condition = { Bool: { "aws:SecureTransport": "true" } };
  await setPolicy("shown", statement("Deny", "*", { Condition }));
  expect(await call(key, "ListQueues", {})).toEqual({ queues: ["shown"] });
  const page = await call(key, "ListQueueStats", {});
  expect(page).toMatchObject({ queues: [{ queue: "shown" }], queueCount: 1 });
  expect(Number(Object(page["total"]).available ?? 0)).toBe(0);
});

test("a tenant's health check covers only its own queues", async () => {
  const key = await makeKey("tenant", ["inspect:own-*"]);
  for (const name of ["other", "own-a"]) {
    await createQueue(name);
    await send(name);
  }
  const health = await call(key, "GetQueueHealth", {});
  expect(health).toMatchObject({ queueCount: 1, withoutWorkers: { count: 1 } });
  expect(JSON.stringify(health)).not.toContain("other");
  for (const queue of ["other", "missing"])
    expect(await call(key, "GetQueueHealth", { queue })).toMatchObject({
      code: "permission_denied",
    });
});

test("a tenant's statistics are searched, sorted and paged from one request for its own queues", async () => {
  const key = await makeKey("tenant", ["watch:own-*"]);
  for (const [name, count] of Object.entries({ other: 9, "own-a": 1, "own-b": 3, "own-c": 1 })) {
    await createQueue(name);
    await send(name, count);
  }
  const names = async (query: JsonObject): Promise<unknown> => {
    const { queues } = await call(key, "ListQueueStats", query);
    return Array.isArray(queues) ? queues.map((row) => Object(row).queue) : [];
  };
  const atLeader = vi.spyOn(node.broker, "listQueueStats");
  expect(await names({ sort: "available", descending: true })).toEqual(["own-b", "own-a", "own-c"]);
  expect(atLeader.mock.calls.map(([, { queues }]) => queues)).toEqual([
    ["own-a", "own-b", "own-c"],
  ]);
  expect(await names({ descending: true, offset: 1, limit: 1 })).toEqual(["own-b"]);
  expect(await names({ search: "N-C" })).toEqual(["own-c"]);
  expect(await names({ queues: ["other", "own-a"] })).toEqual(["own-a"]);
});

test("a statistics query may name at most 65,535 queues", async () => {
  const query = { search: "", sort: "name", descending: false, offset: 0, limit: 1 };
  const list = (count: number): Promise<unknown> =>
    node.cluster.broker.listQueueStats(OWNER, { queues: Array(count).fill("q"), ...query });
  await expect(list(65_535)).resolves.toMatchObject({ found: 0 });
  await expect(list(65_536)).rejects.toThrow("queues has 65536 names; the maximum is 65535");
});

test("an explanation has the failure text only for a key that may receive from the dead-letter queue", async () => {
  const { broker } = node.cluster;
  await createQueue("dead");
  await createQueue("q", "dead");
  const messageId = await send("q");
  const delivery = await broker.receive(OWNER, "q", { maxMessages: 1 });
  const failed = { delayMs: 0, failure: "private", isFinal: true };
  const entries = delivery.messages.map(({ receiptHandle }) => ({ receiptHandle, ...failed }));
  delivery.written();
  await broker.release(OWNER, "q", entries);
  const explain = async (id: string, allow: readonly string[]): Promise<JsonValue | undefined> =>
    (await call(await makeKey(id, allow), "ExplainMessage", { queue: "q", messageId }))["text"];
  expect(await explain("worker", ["receive:q"])).toBe("dead-lettered to dead after 1 attempt");
  expect(await explain("oncall", ["watch:q", "receive:dead"])).toContain("last error: private");
  const job = async (id: string, allow: readonly string[]): Promise<JsonValue | undefined> =>
    (await call(await makeKey(id, allow), "ExplainMessage", { queue: "q", messageId }))["job"];
  expect(await job("watcher", ["watch"])).toBeUndefined();
  expect(await job("reader", ["receive"])).toMatchObject({ attempts: [{ failure: "private" }] });
});

test("a RedriveAllowPolicy applies to the native API, except for queues that are already sources", async () => {
  await createQueue("dead");
  await createQueue("old", "dead");
  const policy = { redrivePermission: "byQueue", sourceQueueArns: [`${ARN}:listed`] };
  await setExtra("dead", { RedriveAllowPolicy: JSON.stringify(policy) });
  for (const name of ["old", "listed"]) await createQueue(name, "dead");
  await expect(createQueue("unlisted", "dead")).rejects.toThrow("RedriveAllowPolicy of queue dead");
});

test("one tenant gets half of the move task slots, and the group's limit is named", async () => {
  const [one, two] = [
    await makeKey("one", ["manage:one-*"]),
    await makeKey("two", ["manage:two-*"]),
  ];
  const owner = await makeKey("owner", ["all"]);
  const start = async (key: TestKey, queue: string): Promise<JsonValue | undefined> => {
    const destination = `${key.id}-to`;
    for (const name of [queue, destination]) await createQueue(name);
    await send(queue, 1_000);
    return (await call(key, "StartMoveTask", { queue, destination, messagesPerSecond: 1 }))[
      "message"
    ];
  };
  for (let at = 0; at < 50; at++) expect(await start(one, `one-${at}`)).toBeUndefined();
  expect(await start(one, "one-50")).toContain("have 50 running move tasks");
  expect(await start(two, "two-0")).toBeUndefined();
  for (let at = 0; at < 49; at++) expect(await start(owner, `owner-${at}`)).toBeUndefined();
  expect(await start(two, "two-1")).toContain("limit of 100");
  expect(await start(owner, "owner-49")).toContain("its limit of 100 running move tasks");
});

const LARGE = "x".repeat(200);
test.each<[string, string, JsonObject]>([
  [
    "attributes",
    "Send",
    { messages: [{ text: "x", attributes: [{ name: "a", type: "String", text: LARGE }] }] },
  ],
  [
    "ids",
    "Send",
    { messages: [{ text: "x", groupId: LARGE.slice(80), deduplicationId: LARGE.slice(80) }] },
  ],
  ["failure texts", "Release", { entries: [{ receiptHandle: "x", failure: LARGE }] }],
  ["slots", "Send", { messages: [{ text: "x", job: { slot: LARGE.slice(80) } }] }],
  [
    "group overrides",
    "SetQueueAttributes",
    { attributes: { jobs: { groupOverrides: { groups: { [LARGE.slice(80)]: {} } } } } },
  ],
  ["tags", "CreateQueue", { tags: { a: LARGE } }],
])("%s count against a key's byte rate", async (_what, method, body) => {
  await createQueue("q");
  const key = await makeKey("slow", ["all"], { bytesPerSecond: 10 });
  vi.spyOn(performance, "now").mockReturnValue(performance.now());
  expect(await call(key, method, { queue: "q", ...body })).not.toHaveProperty("code");
  // A release has an allowance of its own, so a send shows that its texts were charged.
  const [next, request] =
    method === "Release" ? ["Send", { messages: [{ text: "x" }] }] : [method, body];
  expect(await call(key, next, { queue: "q", ...request })).toMatchObject({
    code: "resource_exhausted",
  });
});

test("list calls count against a key's call rate, once per request", async () => {
  await createQueue("dead");
  await createQueue("q", "dead");
  const key = await makeKey("slow", ["manage"], { callsPerSecond: 3 });
  vi.spyOn(performance, "now").mockReturnValue(performance.now());
  expect(await call(key, "ListQueues", {})).not.toHaveProperty("code");
  expect(await call(key, "ListQueueStats", {})).not.toHaveProperty("code");
  const redrive = sqsJson("StartMessageMoveTask", { SourceArn: `${ARN}:dead` });
  expect(await redrive(node.url, key)).toBe("allowed");
  expect(await sqsJson("ListQueues", {})(node.url, key)).toBe("throttled");
});
