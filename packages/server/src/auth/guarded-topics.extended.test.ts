/** Tests the rules for topics that go beyond the operation table: policies, lists, ownership, trust and limits. */
import { must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { accessDefaults } from "../../test/default-deps.ts";
import { message } from "../../test/partition-bench.ts";
import type { CallContext } from "../broker/broker.ts";
import { CallAborter } from "../broker/call-signal.ts";
import { loadConfig } from "../config/load.ts";
import { nodeHost } from "../host/node-host.ts";
import { Conditions } from "../observe/conditions.ts";
import { createLogger } from "../observe/log.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { createCopyPermission } from "./copy-permission.ts";
import { guardBroker } from "./guarded-broker.ts";
import type { KeyLimits } from "./limits/rate-limiter.ts";
import { NodeAccess } from "./node-access.ts";
import { loadAuthenticator } from "./sigv4/load-authenticator.ts";

const logger = createLogger({ level: "silent", format: "json", fields: {} });
const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
const DENIED = { code: "ACCESS_DENIED" };
const QUEUE = { attributes: {}, extra: {}, tags: {} };
const SNS = { queue: "q", ifDifferent: "fail" } as const;
const NATIVE = { queue: "q", ifDifferent: "update" } as const;

function policy(Effect: string, Action: string, Principal: unknown = "*") {
  return { extra: { Policy: JSON.stringify({ Statement: { Effect, Action, Principal } }) } };
}

/** Starts a node that requires keys, with the topic `t` and the queue `q`. */
async function start() {
  const cluster = new MemoryCluster();
  const { broker: unguarded, engine, settings } = cluster.node;
  const conditions = new Conditions(logger, () => 0);
  const { access, keys } = new NodeAccess(
    { ...config, auth: "all" },
    {
      ...accessDefaults(),
      host: nodeHost,
      loadAuthenticator,
      engine,
      settings,
      logger,
      conditions,
    },
  );
  const broker = guardBroker(unguarded, access);
  const key = async (rights: string, limits?: KeyLimits): Promise<CallContext> => {
    const { id } = await keys.create(`key${keys.list().length}`, rights.split(" "), "test", limits);
    return { principal: id, signal: new CallAborter() };
  };
  const owner = await key("all");
  await broker.createTopic(owner, "t", {});
  await broker.createQueue(owner, "q", QUEUE);
  const isDelivered = (auth: "off" | "all" = "all"): boolean => {
    const { machine } = must(engine.replica(METADATA_GROUP), "the node has group 0");
    const { queueId } = must(machine.findQueue("q"), "the queue exists");
    const isTrusted = machine.subscriptions.ofQueue("q")[0]?.isQueueTrusted === true;
    return createCopyPermission({ ...config, auth })(
      { topic: "t", queue: "q", queueId, isTrusted },
      machine,
    );
  };
  return { cluster, broker, keys, key, owner, isDelivered };
}

test.each([
  ["send publish watch", []],
  ["manage:q publish", ["q"]],
  ["receive manage-topics:t", ["t"]],
])("a key with %s manages %j", async (rights, expected) => {
  const { broker, key } = await start();
  const caller = await key(rights);
  const page = { prefix: "", after: "", limit: 9, manageable: true };
  const topics = await broker.listTopics(caller, { ...page, withStats: false });
  expect([...(await broker.listQueues(caller, page)), ...topics.map(({ name }) => name)]).toEqual(
    expected,
  );
});

test("a publisher may repeat the creation of a topic, but may not create or change one", async () => {
  const { broker, key } = await start();
  const publisher = await key("publish:t*");
  expect(await broker.createTopic(publisher, "t", {})).toEqual({ created: false });
  await expect(broker.createTopic(publisher, "t2", {})).rejects.toMatchObject(DENIED);
  await expect(broker.createTopic(publisher, "t", { tags: { a: "b" } })).rejects.toMatchObject({
    code: "TOPIC_EXISTS",
  });
});

test.each([
  ["manage:dead", 0],
  ["manage:dead send:late", 1],
])(
  "a redrive with the rights %s returns %i dead letters to the subscribed queue",
  async (rights, available) => {
    const { cluster, broker, key, owner } = await start();
    await broker.createQueue(owner, "dead", QUEUE);
    await broker.subscribe(owner, "t", { ...NATIVE, queue: "late", deadLetterQueue: "dead" });
    await broker.publish(owner, "t", [message("a")]);
    cluster.advance(1_000);
    await broker.createQueue(owner, "late", QUEUE);
    await broker.startMoveTask(await key(rights), "dead", {});
    cluster.advance(1_000);
    expect(await broker.describeQueue(owner, "late")).toMatchObject({ available });
  },
);

test("lists show the topics that a right or a policy opens, unless a policy hides them", async () => {
  const { broker, key, owner } = await start();
  await broker.createTopic(owner, "open", policy("Allow", "sns:Publish"));
  await broker.createTopic(owner, "t-hidden", policy("Deny", "sns:GetTopicAttributes"));
  for (const topic of ["open", "t", "t-hidden"]) await broker.subscribe(owner, topic, SNS);
  for (const [rights, visible] of [
    ["subscribe:t*", ["open", "t"]],
    ["send receive manage watch admin", ["open"]],
  ] as const) {
    const caller = await key(rights);
    const topics = await broker.listTopics(caller, {
      prefix: "",
      after: "",
      limit: 9,
      withStats: false,
    });
    expect(topics.map(({ name }) => name)).toEqual(visible);
    const subscriptions = await broker.listSubscriptions(caller, { limit: 9 });
    expect(subscriptions.map(({ topic }) => topic)).toEqual(visible);
  }
  expect(
    await broker.listSubscriptions(await key("manage:q"), { queue: "q", limit: 9 }),
  ).toHaveLength(3);
  expect(
    await broker.listSubscriptions(await key("receive:q"), { queue: "q", limit: 9 }),
  ).toHaveLength(1);
});

test("a topic policy can allow subscribing, but neither management nor access to a queue of that name", async () => {
  const { broker, key, owner } = await start();
  await broker.createTopic(owner, "q", policy("Allow", "*"));
  const guest = await key("watch:other");
  expect(await broker.subscribe(guest, "q", SNS)).toMatchObject({ created: true });
  await expect(broker.deleteTopic(guest, "q")).rejects.toMatchObject(DENIED);
  await expect(broker.describeQueue(guest, "q")).rejects.toMatchObject(DENIED);
});

test.each(["its creator", "subscribe:t manage:q", "subscribe:t manage-topics:t"])(
  "a subscription can be changed and removed by %s",
  async (who) => {
    const { broker, key } = await start();
    const creator = await key("subscribe:t");
    const { id } = (await broker.subscribe(creator, "t", SNS)).subscription;
    const caller = who === "its creator" ? creator : await key(who);
    await broker.changeSubscription(caller, "t", { id, isRaw: true });
    expect(await broker.discardBacklog(caller, "t", { queue: "q" })).toEqual({ discarded: 0 });
    expect(await broker.unsubscribe(caller, "t", { id })).toBe(true);
  },
);

test.each(["subscribe publish send receive", "manage:other"])(
  "a key with %s cannot change the subscription of another key",
  async (rights) => {
    const { broker, key, owner } = await start();
    const { id } = (await broker.subscribe(owner, "t", SNS)).subscription;
    const other = await key(rights);
    await expect(broker.changeSubscription(other, "t", { id, isRaw: true })).rejects.toMatchObject(
      DENIED,
    );
    await expect(broker.subscribe(other, "t", { ...NATIVE, isRaw: true })).rejects.toMatchObject(
      DENIED,
    );
    await expect(broker.discardBacklog(other, "t", { id })).rejects.toMatchObject(DENIED);
    await expect(broker.unsubscribe(other, "t", { queue: "q" })).rejects.toMatchObject(DENIED);
  },
);

test("only a key that may change a subscription can make it keep its copies", async () => {
  const { broker, key, owner } = await start();
  await broker.subscribe(owner, "t", { ...SNS, dropsCopies: true });
  expect(await broker.subscribe(await key("subscribe:t"), "t", NATIVE)).toMatchObject({
    changed: false,
    subscription: { keepsCopies: false },
  });
  expect(await broker.subscribe(owner, "t", NATIVE)).toMatchObject({
    changed: true,
    subscription: { keepsCopies: true },
  });
});

test("a queue that the subscriber may not send to accepts copies once its policy allows them", async () => {
  const { broker, keys, key, owner, isDelivered } = await start();
  await broker.subscribe(await key("subscribe:t receive:q"), "t", SNS);
  expect([isDelivered("all"), isDelivered("off")]).toEqual([false, true]);
  await keys.secure("admin", "test");
  expect(isDelivered("off")).toBe(false);
  const allow = policy("Allow", "sqs:SendMessage", { Service: "sns.amazonaws.com" });
  await broker.setQueueAttributes(owner, "q", { ...QUEUE, ...allow });
  expect(isDelivered()).toBe(true);
});

test.each(["send:q", "manage:q"])(
  "a subscriber with %s needs no queue policy, but a Deny stops the copies",
  async (right) => {
    const { broker, key, owner, isDelivered } = await start();
    await broker.subscribe(await key(`subscribe:t ${right}`), "t", SNS);
    expect(isDelivered()).toBe(true);
    await broker.setQueueAttributes(owner, "q", { ...QUEUE, ...policy("Deny", "sqs:SendMessage") });
    expect(isDelivered()).toBe(false);
  },
);

test("a native subscription is refused if a queue that it newly names would accept no copies", async () => {
  const { broker, key, owner } = await start();
  const worker = await key("subscribe:t receive:q");
  await expect(broker.subscribe(worker, "t", NATIVE)).rejects.toThrow(
    "lacks the right send on queue q",
  );
  await broker.subscribe(owner, "t", NATIVE);
  expect(await broker.subscribe(worker, "t", NATIVE)).toMatchObject({ created: false });
  await expect(broker.subscribe(worker, "t", { ...NATIVE, deadLetterQueue: "d" })).rejects.toThrow(
    "send on queue d",
  );
});

test("topics and their partitions count against a key's quota of queues", async () => {
  const { broker, key } = await start();
  const team = await key("manage:a* manage-topics:a*", { queues: 3 });
  const full = { code: "LIMIT_REACHED" };
  await broker.createQueue(team, "a", QUEUE);
  await broker.createTopic(team, "a", { partitions: 2 });
  expect(await broker.createTopic(team, "a", {})).toEqual({ created: false });
  await expect(broker.createTopic(team, "a2", {})).rejects.toMatchObject(full);
  await expect(broker.createQueue(team, "a2", QUEUE)).rejects.toMatchObject(full);
  await expect(broker.setTopicAttributes(team, "a", { partitions: 3 })).rejects.toMatchObject(full);
});

test("a key with a quota leaves half of the space for subscriptions to other keys", async () => {
  const { broker, key } = await start();
  const [team, other] = [await key("all", { queues: 3 }), await key("all", { queues: 3 })];
  const filter = '{"a":[1]}'.padEnd(262_144);
  const subscribe = (caller: CallContext, queue: string) =>
    broker.subscribe(caller, "t", { ...SNS, queue, filter }).then(({ created }) => created);
  for (let at = 0; at < 126; at++) await subscribe(team, `q${at}`);
  expect(await Promise.allSettled([subscribe(team, "a"), subscribe(team, "b")])).toMatchObject([
    { status: "fulfilled" },
    { reason: { code: "LIMIT_REACHED", message: expect.stringContaining("leaves free") } },
  ]);
  await subscribe(other, "b");
  await broker.changeSubscription(team, "t", { queue: "a", isRaw: true });
  await broker.changeSubscription(team, "t", { queue: "a", filter: "" });
  await subscribe(team, "c");
});

test("a filter counts against a key's limit on bytes", async () => {
  const { broker, key } = await start();
  const limited = await key("subscribe", { bytesPerSecond: 10 });
  const options = { ...SNS, filter: JSON.stringify({ a: ["x".repeat(10_000)] }) };
  await broker.subscribe(limited, "t", options);
  await expect(broker.subscribe(limited, "t", options)).rejects.toMatchObject({
    code: "THROTTLED",
  });
});
