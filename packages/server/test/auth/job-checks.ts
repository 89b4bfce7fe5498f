/** The access control checks of job control. They are part of `CHECKS` in `access-checks.ts`. */
import assert from "node:assert/strict";
import type { JsonObject } from "@bufbuild/protobuf";
import type { KeyLimits } from "../../src/auth/limits/rate-limiter.ts";
import { type AccessOutcome, type ApiCall, connect, sqsJson, type TestKey } from "./api-calls.ts";
import type { GuardedNode } from "./guarded-node.ts";

/** The part of `AccessFixture` that these checks use. */
export interface Fixture {
  readonly node: GuardedNode;
  makeKey(id: string, allow: readonly string[], limits?: KeyLimits): Promise<TestKey>;
  callAs(call: ApiCall, id: string): Promise<AccessOutcome>;
  call(method: string, id: string, body: JsonObject): Promise<Readonly<JsonObject>>;
}

/** The client port judges leases by the real clock, which runs ahead of the engine's, so they must be long. */
const LEASE = { visibilityTimeoutMs: 43_200_000 };

let queues = 0;

/** Creates a queue that no other check uses. It has no partitions, so it can have schedules. */
async function newQueue(fixture: Fixture, attributes: JsonObject = {}): Promise<string> {
  queues += 1;
  const queue = `jobs-${queues}`;
  assert.equal(
    (await fixture.call("CreateQueue", "owner", { queue, attributes }))["code"],
    undefined,
  );
  return queue;
}

/** Sends a message and receives it. */
async function deliver(
  fixture: Fixture,
  queue: string,
): Promise<{ readonly messageId: string; readonly receiptHandle: string }> {
  await fixture.call("Send", "owner", { queue, messages: [{ text: "x" }] });
  const { messages } = await fixture.call("Receive", "owner", { queue, ...LEASE });
  assert.ok(Array.isArray(messages) && messages.length === 1, "nothing was received");
  const { messageId, receiptHandle } = Object(messages[0]);
  return { messageId, receiptHandle };
}

/** Creates a queue and dead-letters one of its messages. */
async function withDeadLetter(
  fixture: Fixture,
): Promise<{ readonly queue: string; readonly dead: string; readonly messageId: string }> {
  const dead = await newQueue(fixture);
  const queue = await newQueue(fixture, { deadLetter: { queue: dead, maximumReceives: 1 } });
  const { messageId, receiptHandle } = await deliver(fixture, queue);
  await fixture.call("Release", "owner", { queue, entries: [{ receiptHandle, final: true }] });
  // The long poll waits until the message has reached a dead-letter queue in another Raft group.
  const received = await fixture.call("Receive", "owner", {
    queue: dead,
    waitMs: 20_000,
    ...LEASE,
  });
  const [letter] = Array.isArray(received["messages"]) ? received["messages"] : [];
  const entries = [{ receiptHandle: Object(letter).receiptHandle }];
  await fixture.call("Release", "owner", { queue: dead, entries, notBegun: true });
  return { queue, dead, messageId };
}

/** Sets a policy that denies `action` to everyone, or removes the policy if `action` is empty. */
function deny(queue: string, action: string): ApiCall {
  const Statement = { Effect: "Deny", Principal: "*", Action: `sqs:${action}` };
  const Policy = action === "" ? "" : JSON.stringify({ Statement });
  return sqsJson("SetQueueAttributes", { QueueUrl: queue, Attributes: { Policy } });
}

const SCHEDULE = { name: "s", definition: { everyMs: 86_400_000, message: { text: "private" } } };

export const JOB_CHECKS: Readonly<Record<string, (fixture: Fixture) => Promise<void>>> = {
  "a follow-up message needs the right to send to its queue": async (fixture) => {
    const [queue, next] = [await newQueue(fixture), await newQueue(fixture)];
    await fixture.makeKey("worker", [`receive:${queue}`, `manage:${next}`]);
    await fixture.makeKey("sender", [`send:${next}`]);
    await fixture.makeKey("both", [`receive:${queue}`, `send:${next}`]);
    const { receiptHandle } = await deliver(fixture, queue);
    const request = { queue, receiptHandle, messages: [{ queue: next, message: { text: "x" } }] };
    const completes = { DataType: "String", StringValue: `${queue} ${receiptHandle}` };
    const message = { MessageBody: "x", MessageAttributes: { "kqueuey.completes": completes } };
    for (const call of [
      connect("complete", request),
      sqsJson("SendMessage", { QueueUrl: next, ...message }),
      sqsJson("SendMessageBatch", { QueueUrl: next, Entries: [{ Id: "a", ...message }] }),
    ]) {
      for (const id of ["worker", "sender"]) assert.equal(await fixture.callAs(call, id), "denied");
    }
    const other = await deliver(fixture, queue);
    const entries = [
      { receiptHandle, messages: request.messages },
      { receiptHandle, messages: [{ topic: queue, message: { text: "x" } }] },
      { receiptHandle, messages: [{ queue: "not a name" }] },
      { receiptHandle: other.receiptHandle, text: "result" },
    ];
    const { results } = await fixture.call("CompleteBatch", "worker", { queue, entries });
    assert.deepEqual(
      [results].flat().map((each) => Object(each).error?.code ?? Object(each).outcome),
      ["ACCESS_DENIED", "ACCESS_DENIED", "INVALID_QUEUE_NAME", "effective"],
    );
    assert.equal((await fixture.call("Complete", "both", request))["outcome"], "effective");
  },

  "a child needs the right to send to the queue of its parent, whether or not that parent exists":
    async (fixture) => {
      const [queue, parents] = [await newQueue(fixture), await newQueue(fixture)];
      await fixture.makeKey("outsider", [
        `send:${queue}`,
        `receive:${queue}`,
        `receive:${parents}`,
      ]);
      await fixture.makeKey("producer", [`send:${queue}`, `send:${parents}`]);
      const messages = [{ text: "x", job: { children: 1 } }];
      const { results } = await fixture.call("Send", "producer", { queue: parents, messages });
      const id = String(Object(results)[0].messageId);
      const { receiptHandle } = await deliver(fixture, queue);
      const childOf = (parent: JsonObject) => ({ text: "x", job: { parent } });
      const parent = { queue: parents, id, index: 0 };
      for (const each of [parent, { ...parent, index: 1 }, { ...parent, queue: "missing" }]) {
        const entry = { receiptHandle, messages: [{ queue, message: childOf(each) }] };
        const value = { DataType: "String", StringValue: `${each.queue} ${id} ${each.index}` };
        const message = { MessageBody: "x", MessageSystemAttributes: { "kqueuey.parent": value } };
        for (const call of [
          connect("send", { queue, messages: [childOf(each)] }),
          connect("complete", { queue, ...entry }),
          sqsJson("SendMessage", { QueueUrl: queue, ...message }),
          sqsJson("SendMessageBatch", { QueueUrl: queue, Entries: [{ Id: "a", ...message }] }),
        ])
          assert.equal(await fixture.callAs(call, "outsider"), "denied");
        const batch = await fixture.call("CompleteBatch", "outsider", { queue, entries: [entry] });
        assert.equal(Object(batch["results"])[0].error.code, "ACCESS_DENIED");
      }
      const sent = await fixture.call("Send", "producer", { queue, messages: [childOf(parent)] });
      assert.equal(Object(sent["results"])[0].error, undefined);
      const { children } = await fixture.call("GetResult", "producer", {
        queue: parents,
        messageId: id,
      });
      assert.equal(Object(children).pending, 1);
    },

  "a receipt lets a key join the parent of that job, but only in a queue to which it may send":
    async (fixture) => {
      const [queue, outer, inner] = [
        await newQueue(fixture),
        await newQueue(fixture),
        await newQueue(fixture),
      ];
      await fixture.makeKey("splitter", [`send:${inner}`]);
      const send = async (key: string, to: string, job: JsonObject): Promise<string> => {
        const message = { text: "x", job, ...("children" in job && { deduplicationId: "k" }) };
        const { results, code } = await fixture.call("Send", key, {
          queue: to,
          messages: [message],
        });
        return String(code ?? Object(results)[0].messageId);
      };
      const messageId = await send("owner", outer, { children: 1 });
      await send("owner", queue, { parent: { queue: outer, id: messageId, index: 0 } });
      const { messages } = await fixture.call("Receive", "owner", { queue, ...LEASE });
      const job = { children: 0, joins: String(Object(messages)[0].receiptHandle) };
      assert.equal(await send("splitter", queue, job), "permission_denied");
      await send("splitter", inner, job);
      const { children } = await fixture.call("GetResult", "owner", { queue: outer, messageId });
      assert.equal(Object(children).total, 2);
    },

  "a key that may only send awaits and cancels its own messages, and no others": async (
    fixture,
  ) => {
    const queue = await newQueue(fixture);
    for (const id of ["shop", "rival"]) await fixture.makeKey(id, [`send:${queue}`]);
    const send = async (job: JsonObject, id = "shop"): Promise<JsonObject> => {
      const { results } = await fixture.call("Send", id, {
        queue,
        messages: [{ text: "x", job }],
      });
      return { queue, messageId: Object(results)[0].messageId };
    };
    const status = async (target: JsonObject) =>
      (await fixture.call("GetResult", "shop", target))["status"];
    const assertDenied = async (
      method: "getResult" | "cancelMessage",
      id: string,
      target: JsonObject,
    ) => assert.equal(await fixture.callAs(connect(method, target), id), "denied");
    const [kept, plain] = [await send({ keepResultMs: 86_400_000 }), await send({ slot: "s" })];
    await assertDenied("cancelMessage", "rival", { queue, slot: "s" });
    for (const target of [kept, plain]) {
      await assertDenied("getResult", "rival", target);
      await assertDenied("cancelMessage", "rival", target);
      assert.equal(await status(target), "waiting");
      assert.deepEqual(await fixture.call("CancelMessage", "shop", target), {
        outcome: "cancelled",
      });
    }
    assert.deepEqual([await status(kept), await status(plain)], ["cancelled", "unknown"]);
    await assertDenied("getResult", "rival", kept);
    const foreign = await send({ keepResultMs: 60_000 }, "rival");
    await fixture.call("CancelMessage", "rival", foreign);
    const messageIds = [foreign, kept].map((target) => String(target["messageId"]));
    const { code, results } = await fixture.call("GetResult", "shop", { queue, messageIds });
    // The call fails if the lookup of the other key's message ends first.
    if (results === undefined) assert.equal(code, "permission_denied");
    else assert.deepEqual(results, [{ messageId: kept["messageId"], status: "cancelled" }]);
    await fixture.call("Send", "shop", { queue, messages: [{ text: "x", deduplicationId: "k" }] });
    await assertDenied("cancelMessage", "rival", { queue, deduplicationId: "k" });
    assert.deepEqual(await fixture.call("CancelMessage", "shop", { queue, deduplicationId: "k" }), {
      outcome: "cancelled",
    });
    await fixture.callAs(deny(queue, "ReceiveMessage"), "owner");
    await assertDenied("getResult", "shop", kept);
  },

  "cancelling a dead letter needs the right on the queue that holds it": async (fixture) => {
    const { queue, dead, messageId } = await withDeadLetter(fixture);
    await fixture.makeKey("worker", [`receive:${queue}`]);
    await fixture.makeKey("both", [`receive:${queue}`, `receive:${dead}`]);
    const cancel = (id: string) => fixture.call("CancelMessage", id, { queue, messageId });
    const denial = `The access key worker lacks the right receive on queue ${dead}.`;
    assert.equal((await cancel("worker"))["message"], denial);
    assert.deepEqual(await cancel("both"), { outcome: "cancelled" });
  },

  "a managed dead-letter queue has the rights, the policy and the quota of its owner": async (
    fixture,
  ) => {
    const queue = "with-attempts";
    await fixture.makeKey("tenant", [`manage:${queue}`, `receive:${queue}`, "manage:second"], {
      queues: 2,
    });
    await fixture.makeKey("stranger", ["receive:*dead"]);
    for (const name of [queue, "second"]) {
      const request = { queue: name, attributes: { jobs: { attempts: 1 } } };
      assert.deepEqual(await fixture.call("CreateQueue", "tenant", request), { created: true });
    }
    const { messageId, receiptHandle } = await deliver(fixture, queue);
    await fixture.call("Release", "tenant", { queue, entries: [{ receiptHandle }] });
    assert.deepEqual(await fixture.call("RetryMessage", "tenant", { queue, messageId }), {
      outcome: "retried",
    });
    const receive = sqsJson("ReceiveMessage", { QueueUrl: `${queue}.dead` });
    assert.notEqual(await fixture.callAs(receive, "tenant"), "denied");
    assert.equal(await fixture.callAs(receive, "stranger"), "denied");
    await fixture.callAs(deny(queue, "ReceiveMessage"), "owner");
    assert.equal(await fixture.callAs(receive, "tenant"), "denied");
    for (const name of [queue, "second"])
      await fixture.call("DeleteQueue", "tenant", { queue: name });
  },

  "retrying a dead letter needs the permissions of a redrive": async (fixture) => {
    const { queue, dead, messageId } = await withDeadLetter(fixture);
    await fixture.makeKey("source", [`manage:${queue}`]);
    await fixture.makeKey("holder", [`manage:${dead}`]);
    const retry = connect("retryMessage", { queue: dead, messageId });
    const throughSource = connect("retryMessage", { queue, messageId });
    assert.equal(await fixture.callAs(throughSource, "source"), "denied");
    for (const [on, action] of [
      [queue, "SendMessage"],
      [dead, "DeleteMessage"],
    ] as const) {
      await fixture.callAs(deny(on, action), "owner");
      assert.equal(await fixture.callAs(retry, "holder"), "denied", action);
      await fixture.callAs(deny(on, ""), "owner");
    }
    const retried = await fixture.call("RetryMessage", "holder", { queue: dead, messageId });
    assert.deepEqual(retried, { outcome: "retried" });
  },

  "only a key that may receive sees the message of a schedule": async (fixture) => {
    const queue = await newQueue(fixture);
    await fixture.makeKey("manager", [`manage:${queue}`, `send:${queue}`]);
    await fixture.makeKey("worker", [`receive:${queue}`]);
    await fixture.call("PutSchedule", "owner", { queue, ...SCHEDULE });
    const text = async (method: string, id: string, request: JsonObject = {}): Promise<string> =>
      JSON.stringify(await fixture.call(method, id, { queue, ...request }));
    assert.match(await text("ListSchedules", "worker"), /private/);
    const definition = { everyMs: 1_000, message: { text: "x" } };
    for (const response of [
      await text("ListSchedules", "manager"),
      await text("PutSchedule", "manager", { name: "s", definition, onlyIfMissing: true }),
    ]) {
      assert.match(response, /86400000/);
      assert.doesNotMatch(response, /"message"/);
    }
  },

  "every change of a schedule is audited with its name": async (fixture) => {
    const queue = await newQueue(fixture);
    await fixture.call("PutSchedule", "owner", { queue, ...SCHEDULE });
    for (const method of ["Pause", "Run", "Delete"]) {
      await fixture.call(`${method}Schedule`, "owner", { queue, name: "s" });
    }
    const audited = fixture.node.lines
      .map((line): Record<string, unknown> => JSON.parse(line))
      .filter(({ on, answer }) => on === `${queue}/s` && answer === "done")
      .map(({ what }) => what);
    assert.deepEqual(audited, ["putSchedule", "pauseSchedule", "runSchedule", "deleteSchedule"]);
    assert.doesNotMatch(fixture.node.lines.join(""), /private/);
  },

  "a key whose sends are throttled can renew and end leases, which refill its allowance": async (
    fixture,
  ) => {
    const queue = await newQueue(fixture);
    const { id } = await fixture.makeKey(`busy_${queues}`, ["all"], { bytesPerSecond: 1 });
    const code = async (method: string, request: JsonObject): Promise<unknown> =>
      (await fixture.call(method, id, { queue, ...request }))["code"];
    const messages = Array.from({ length: 1_000 }, () => ({ text: "0123456789" }));
    assert.equal(await code("Send", { messages }), undefined);
    assert.equal(await code("Send", { messages }), "resource_exhausted");
    // The progress texts of these renewals are worth 1,500 calls, which is more than the allowance holds.
    const renewal = { visibilityTimeoutMs: 3_600_000, progress: "x".repeat(256) };
    const { messages: received } = await fixture.call("Receive", "owner", {
      queue,
      maxMessages: 1_000,
      ...LEASE,
    });
    assert.ok(Array.isArray(received), "nothing was received");
    const receiptHandles = received.map((message) => String(Object(message).receiptHandle));
    const entries = receiptHandles.map((receiptHandle) => ({ receiptHandle, ...renewal }));
    for (let round = 0; round < 15; round++)
      assert.equal(await code("Extend", { entries }), undefined);
    assert.equal(
      await code("Complete", { receiptHandle: receiptHandles[0] ?? "", text: "1" }),
      undefined,
    );
    assert.equal(await code("Tombstone", { receiptHandles }), undefined);
  },

  "a sender that joins the unique job of another key gets the reason why it may not read the result":
    async (fixture) => {
      const queue = await newQueue(fixture);
      const request = {
        queue,
        messages: [{ text: "x", job: { uniqueSlot: "s", keepResultMs: 60_000 } }],
      };
      await fixture.call("Send", "owner", request);
      const { id } = await fixture.makeKey(`joiner_${queues}`, ["send"]);
      assert.equal((await fixture.call("Send", id, request))["code"], undefined);
      const denial = await fixture.call("GetResult", id, { queue, slot: "s" });
      assert.equal(denial["code"], "permission_denied");
      assert.match(JSON.stringify(denial["message"]), /unique job.*sent it first/);
    },

  "results, progress and the messages of follow-ups and schedules count against a key's byte rate":
    async (fixture) => {
      const queue = await newQueue(fixture);
      // At one byte per second, this payload throttles the key for hours.
      const text = "x".repeat(10_000);
      const schedule = { name: "s", definition: { everyMs: 86_400_000, message: { text } } };
      await fixture.call("PutSchedule", "owner", { queue, ...schedule });
      const receiptHandle = "x";
      const requests: readonly (readonly [string, JsonObject])[] = [
        ["Complete", { receiptHandle, text }],
        ["CompleteBatch", { entries: [{ receiptHandle, text }] }],
        ["Complete", { receiptHandle, messages: [{ queue, message: { text } }] }],
        ["Extend", { entries: [{ receiptHandle, visibilityTimeoutMs: 1, progress: text }] }],
        ["PutSchedule", schedule],
        ["RunSchedule", { name: "s" }],
      ];
      for (const [at, [method, request]] of requests.entries()) {
        const { id } = await fixture.makeKey(`slow_${queues}_${at}`, ["all"], {
          bytesPerSecond: 1,
        });
        const code = async (): Promise<unknown> =>
          (await fixture.call(method, id, { queue, ...request }))["code"];
        assert.notEqual(await code(), "resource_exhausted", method);
        const sent = await fixture.call("Send", id, { queue, messages: [{ text }] });
        assert.equal(sent["code"], "resource_exhausted", method);
        assert.equal((await code()) === "resource_exhausted", method !== "Extend", method);
      }
    },
};
