/**
 * Access control checks that throw on failure. `authorization.campaign.test.ts` runs them on the real server. `mutants.campaign.test.ts`
 * runs them on a server with one security check disabled, and expects them to fail.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, request } from "node:http";
import type { Socket } from "node:net";
import type { JsonObject } from "@bufbuild/protobuf";
import { authorizationOf } from "@kqueuey/contract";
import type { WebSocket } from "ws";
import type { KeyLimits } from "../../src/auth/limits/rate-limiter.ts";
import { Invitations } from "../../src/members/invitations.ts";
import { decodeToken, encodeToken } from "../../src/members/join-token.ts";
import {
  type AccessOutcome,
  type ApiCall,
  callOnStream,
  connect,
  openStream,
  path,
  pathOf,
  sns,
  sqsJson,
  sqsQuery,
  stream,
  type TestKey,
  watch,
} from "./api-calls.ts";
import { type GuardedNode, startGuardedNode, type Topology } from "./guarded-node.ts";
import { JOB_CHECKS } from "./job-checks.ts";
import {
  ACTIONS,
  type ExpectedPermission,
  NATIVE,
  RIGHTS,
  TOPIC_KEYS,
} from "./permission-table.ts";
import { SUBSCRIPTION_CHECKS } from "./subscription-checks.ts";

/** A node with a key for every combination of rights, and the queues that the calls use. */
export class AccessFixture implements AsyncDisposable {
  readonly node: GuardedNode;
  readonly #secrets = new Map<string, string>();
  /** The number of partitions of the queues that `prepare` creates. */
  readonly #partitions: number;

  private constructor(node: GuardedNode, partitions: number) {
    this.node = node;
    this.#partitions = partitions;
  }

  static async open(topology?: Topology, partitions = 1): Promise<AccessFixture> {
    const fixture = new AccessFixture(await startGuardedNode({}, topology), partitions);
    for (const [id, allow] of Object.entries(RIGHTS)) await fixture.makeKey(id, allow);
    await fixture.makeKey("revoked", ["all"]);
    await fixture.node.keys.revoke("revoked");
    await fixture.prepare();
    return fixture;
  }

  /** Creates a key, replacing any existing key with that id. */
  async makeKey(id: string, allow: readonly string[], limits?: KeyLimits): Promise<TestKey> {
    const { keys } = this.node;
    if (this.#secrets.has(id)) await keys.revoke(id).catch(() => undefined);
    const { secret } = await keys.create(id, allow, "test", limits);
    this.#secrets.set(id, secret);
    return { id, secret };
  }

  key(id: string): TestKey {
    return { id, secret: this.#secrets.get(id) ?? "unknown-secret" };
  }

  callAs(call: ApiCall, id: string): Promise<AccessOutcome> {
    return call(this.node.url, this.key(id));
  }

  /** Calls the native API and returns the response body. */
  async call(method: string, id: string, body: JsonObject): Promise<Readonly<JsonObject>> {
    const authorization = authorizationOf(this.key(id));
    const headers = { "content-type": "application/json", authorization };
    const url = `${this.node.url}${pathOf(method)}`;
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
    return Object(await response.json());
  }

  async prepare(): Promise<void> {
    const attributes = { deadLetter: { queue: "q", maximumReceives: 3 } };
    for (const queue of ["q", "source"]) {
      const input = { queue, attributes: { partitions: this.#partitions } };
      assert.equal((await this.call("CreateQueue", "owner", input))["code"], undefined);
    }
    await this.call("SetQueueAttributes", "owner", { queue: "source", attributes });
    await this.call("CreateTopic", "owner", { topic: "q" });
  }

  /** Asserts that the call has the right outcome for each kind of credential. */
  async check(call: ApiCall, required: ExpectedPermission): Promise<void> {
    const { url } = this.node;
    const [rightKey = "", ...lackingKeys] = TOPIC_KEYS[required] ?? keysFor(required);
    const outcomes = {
      none: await call(url, undefined),
      wrong: await call(url, { id: "owner", secret: "guessed" }),
      revoked: await this.callAs(call, "revoked"),
      another: await this.callAs(call, "another"),
      lacking: await Promise.all(lackingKeys.map((id) => this.callAs(call, id))),
      right: await this.callAs(call, rightKey),
    };
    const withoutValidKey = required === "nothing" ? "allowed" : "unauthenticated";
    const other = required === "nothing" || required === "key" ? "allowed" : "denied";
    const invalidKeys = { none: withoutValidKey, wrong: withoutValidKey, revoked: withoutValidKey };
    assert.deepEqual(outcomes, {
      ...invalidKeys,
      another: other,
      lacking: lackingKeys.map(() => other),
      right: "allowed",
    });
  }

  /** Runs `use` on a stream that was opened with `key`. */
  async onStream(key: TestKey, use: (socket: WebSocket) => Promise<void>): Promise<void> {
    const socket = await openStream(this.node.url, key);
    assert.ok(socket, "the key could not open a stream");
    const closed = new Promise((resolve) => {
      socket.once("close", resolve);
    });
    try {
      await use(socket);
    } finally {
      socket.terminate();
      await closed;
    }
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.node[Symbol.asyncDispose]();
  }
}

/** Lists the queues on a connection of `agent`, and returns the status and that connection. */
function listOn(url: string, key: TestKey, agent: Agent | undefined): ReturnType<typeof postOn> {
  return postOn(url + pathOf("ListQueues"), key, agent);
}

/** Makes a native call with an empty request on a connection of `agent`. */
function postOn(
  url: string,
  key: TestKey,
  agent: Agent | undefined,
  others: Readonly<Record<string, string>> = {},
): Promise<{ readonly status: number | undefined; readonly socket: Socket }> {
  const headers = { "content-type": "application/json", authorization: authorizationOf(key) };
  return new Promise((resolve, reject) => {
    const options = { agent, method: "POST", headers: { ...headers, ...others } };
    const call = request(url, options, (response) => {
      const { socket, statusCode: status } = response;
      response.resume().once("end", () => resolve({ status, socket }));
    });
    call.once("error", reject).end("{}");
  });
}

const SEND = NATIVE.send[1];

export const CHECKS: Readonly<Record<string, (fixture: AccessFixture) => Promise<void>>> = {
  "every API accepts and rejects each kind of credential correctly": async (fixture) => {
    const message = { QueueUrl: "q", MessageBody: "x" };
    for (const open of [sqsJson, sqsQuery])
      await fixture.check(open("SendMessage", message), "send");
    for (const open of [connect, stream]) await fixture.check(open("send", SEND), "send");
    await fixture.check(path("/lostz"), "admin");
  },

  "a revoked key is rejected, even on a stream that it opened": async (fixture) => {
    const key = await fixture.makeKey("short", ["all"]);
    await fixture.onStream(key, async (socket) => {
      assert.equal(await callOnStream(socket, "send", SEND), "allowed");
      await fixture.node.keys.revoke(key.id);
      assert.equal(await callOnStream(socket, "send", SEND), "unauthenticated");
    });
    const all = [sqsJson("ListQueues", {}), sqsQuery("ListQueues", {}), connect("send", SEND)];
    for (const call of [...all, stream("send", SEND), path("/clusterz")]) {
      assert.equal(await call(fixture.node.url, key), "unauthenticated");
    }
  },

  "changed rights apply to every API, even on an open stream": async (fixture) => {
    const key = await fixture.makeKey("changed", ["send:q"]);
    const calls = [
      sqsJson("SendMessage", { QueueUrl: "q", MessageBody: "x" }),
      connect("send", SEND),
    ];
    await fixture.onStream(key, async (socket) => {
      for (const [right, expected] of [
        ["send:q", "allowed"],
        ["receive:q", "denied"],
        ["send", "allowed"],
      ] as const) {
        await fixture.node.keys.setRights(key.id, [right]);
        assert.equal(await callOnStream(socket, "send", SEND), expected);
        for (const call of calls) assert.equal(await call(fixture.node.url, key), expected);
      }
    });
  },

  "an expired secret is rejected, even on a stream that it opened": async (fixture) => {
    const key = await fixture.makeKey("rotated", ["all"]);
    await fixture.onStream(key, async (socket) => {
      await fixture.node.keys.rotate(key.id, 60_000);
      assert.equal(await callOnStream(socket, "listQueues", {}), "allowed");
      await fixture.node.keys.rotate(key.id, 0);
      assert.equal(await callOnStream(socket, "listQueues", {}), "unauthenticated");
      assert.equal(await callOnStream(socket, "send", SEND), "unauthenticated");
    });
    const rejection = {
      who: "rotated (old secret)",
      what: "listQueues",
      answer: "UNAUTHENTICATED",
    };
    const records = fixture.node.lines.map((line): Record<string, unknown> => JSON.parse(line));
    const isLogged = records.some((line) =>
      Object.entries(rejection).every(([name, value]) => line[name] === value),
    );
    assert.ok(isLogged, "the rejection is missing from the audit log");
  },

  "an old secret is rejected after its grace period": async (fixture) => {
    const key = await fixture.makeKey("brief", ["all"]);
    await fixture.node.keys.rotate(key.id, 1);
    const endsMs = Date.now() + 1;
    while (Date.now() <= endsMs) await new Promise((resolve) => setImmediate(resolve));
    assert.equal(await connect("listQueues", {})(fixture.node.url, key), "unauthenticated");
  },

  "an expired key is rejected by every API, and on its open streams and watches": async (
    fixture,
  ) => {
    const { url, keys, clock } = fixture.node;
    const fields = { allow: ["send"], createdBy: "test" };
    const key = await keys.createExpiring("temporary", fields, 300_000);
    const calls = [
      sqsJson("ListQueues", {}),
      sqsQuery("ListQueues", {}),
      sns("ListTopics", {}),
      connect("send", SEND),
      path("/clusterz"),
    ];
    const parts = watch("watchStatus", url, key);
    try {
      await fixture.onStream(key, async (socket) => {
        assert.equal((await parts.next()).value, "allowed");
        for (const expected of ["allowed", "unauthenticated"]) {
          assert.equal(await callOnStream(socket, "send", SEND), expected);
          for (const call of calls) assert.equal(await call(url, key), expected);
          clock.aheadMs = 300_000;
        }
      });
      let last: AccessOutcome | undefined;
      for await (const part of parts) last = part;
      assert.equal(last, "unauthenticated");
    } finally {
      clock.aheadMs = 0;
      await keys.revoke(key.id);
    }
  },

  "a signature is valid for fifteen minutes either way": async (fixture) => {
    for (const [minutes, expected] of [
      [14, "allowed"],
      [16, "unauthenticated"],
      [-16, "unauthenticated"],
    ] as const) {
      const list = sqsJson("ListQueues", {}, { agoMs: minutes * 60_000 });
      assert.equal(await fixture.callAs(list, "owner"), expected, `${minutes} minutes ago`);
    }
  },

  "ListQueues omits the queues that a key may not see": async (fixture) => {
    await fixture.call("CreateQueue", "owner", { queue: "other-1" });
    const { queues } = await fixture.call("ListQueues", "owner", {});
    assert.ok(Array.isArray(queues) && queues.includes("q"), "the owner does not see q");
    const seen = await fixture.call("ListQueues", "another", {});
    assert.deepEqual(seen["queues"], ["other-1", "other-1.dead", "source", "source.dead"]);
    assert.deepEqual(await fixture.call("ListQueues", "another", { limit: 1 }), {
      queues: ["other-1"],
      nextAfter: "other-1",
    });
  },

  "a key may set only a dead-letter queue that it may send to": async (fixture) => {
    await fixture.call("CreateQueue", "owner", { queue: "other-1" });
    const attributes = { deadLetter: { queue: "q", maximumReceives: 1 } };
    const change = { queue: "other-1", attributes };
    const { code, message } = await fixture.call("SetQueueAttributes", "another", change);
    assert.deepEqual(
      [code, message],
      ["permission_denied", "The access key another lacks the right send on queue q."],
    );
  },

  "a policy's Deny overrides a key's rights": async (fixture) => {
    const Policy = JSON.stringify({
      Statement: [{ Effect: "Deny", Principal: "*", Action: "sqs:SendMessage" }],
    });
    const set = (policy: string): ApiCall =>
      sqsJson("SetQueueAttributes", { QueueUrl: "q", Attributes: { Policy: policy } });
    assert.equal(await fixture.callAs(set(Policy), "owner"), "allowed");
    const denied = await fixture.callAs(connect("send", SEND), "may_send");
    assert.equal(await fixture.callAs(set(""), "owner"), "allowed");
    assert.equal(denied, "denied");
    assert.equal(await fixture.callAs(connect("send", SEND), "may_send"), "allowed");
  },

  "a key's call rate is limited, except for read-only calls": async (fixture) => {
    await fixture.makeKey("slow", ["all"], { callsPerSecond: 1 });
    const purge = sqsJson("PurgeQueue", { QueueUrl: "q" });
    const all = Array.from({ length: 5 }, () => fixture.callAs(purge, "slow"));
    assert.ok((await Promise.all(all)).includes("throttled"), "nothing was throttled");
    const getAttributes = sqsJson("GetQueueAttributes", { QueueUrl: "q" });
    assert.equal(await fixture.callAs(getAttributes, "slow"), "allowed");
  },

  "a key's queues are limited": async (fixture) => {
    await fixture.makeKey("small", ["manage:small-*"], { queues: 1 });
    const make = async (queue: string): Promise<unknown> =>
      (await fixture.call("CreateQueue", "small", { queue }))["code"];
    assert.equal(await make("small-1"), undefined);
    assert.equal(await make("small-2"), "resource_exhausted");
  },

  "a key's partitions count as queues": async (fixture) => {
    await fixture.makeKey("wide", ["manage:wide-*"], { queues: 4 });
    const call = async (method: string, queue: string, partitions: number): Promise<unknown> =>
      (await fixture.call(method, "wide", { queue, attributes: { partitions } }))["code"];
    const rejected = "resource_exhausted";
    assert.equal(await call("CreateQueue", "wide-1", 5), rejected);
    assert.equal(await call("CreateQueue", "wide-1", 3), undefined);
    assert.equal(await call("CreateQueue", "wide-2", 2), rejected);
    assert.equal(await call("CreateQueue", "wide-2", 1), undefined);
    assert.equal(await call("SetQueueAttributes", "wide-2", 2), rejected);
    assert.equal(await call("SetQueueAttributes", "wide-1", 2), undefined);
  },

  "a key's connections are limited": async (fixture) => {
    const key = await fixture.makeKey("lonely", ["all"], { connections: 1 });
    await fixture.onStream(key, async () => {
      assert.equal(await fixture.callAs(sqsJson("ListQueues", {}), "lonely"), "throttled");
    });
  },

  "a key at its connection limit can renew and end leases on four more connections, and start no work there":
    async (fixture) => {
      const key = await fixture.makeKey("renewing", ["all"], { connections: 1 });
      const agents = Array.from({ length: 5 }, () => new Agent({ keepAlive: true }));
      const isThrottled = async (method: string, agent: Agent | undefined): Promise<boolean> =>
        (await postOn(fixture.node.url + pathOf(method), key, agent)).status === 429;
      await fixture.onStream(key, async () => {
        for (const [at, agent] of agents.entries())
          assert.equal(await isThrottled("Extend", agent), at === 4);
        for (const method of ["Release", "Tombstone", "Complete", "CompleteBatch"])
          assert.equal(await isThrottled(method, agents[0]), false);
        for (const method of ["Send", "Receive"])
          assert.equal(await isThrottled(method, agents[0]), true);
        const thread = { "user-agent": "kqueuey-renewal-thread" };
        const send = await postOn(fixture.node.url + pathOf("Send"), key, agents[0], thread);
        assert.equal(send.status, 429);
      });
      for (const agent of agents) agent.destroy();
    },

  "a connection that only renews leases takes no place within the key's limit": async (fixture) => {
    const key = await fixture.makeKey("reconnecting", ["all"], { connections: 1 });
    const agent = new Agent({ keepAlive: true });
    await postOn(fixture.node.url + pathOf("Extend"), key, agent);
    await fixture.onStream(key, () => Promise.resolve());
    agent.destroy();
  },

  "an SQS consumer at its connection limit can renew and end leases": async (fixture) => {
    const key = await fixture.makeKey("consuming", ["all"], { connections: 1 });
    const lease = { QueueUrl: "q", ReceiptHandle: "x", VisibilityTimeout: 30 };
    await fixture.onStream(key, async () => {
      for (const call of [
        sqsJson("ChangeMessageVisibility", lease),
        sqsQuery("DeleteMessage", lease),
      ])
        assert.equal(await fixture.callAs(call, "consuming"), "allowed");
      const send = sqsJson("SendMessage", { QueueUrl: "q", MessageBody: "kqueuey.completes" });
      for (const call of [sqsJson("ReceiveMessage", lease), send])
        assert.equal(await fixture.callAs(call, "consuming"), "throttled");
    });
  },

  "a throttled connection is closed only if no other key uses it": async (fixture) => {
    const key = await fixture.makeKey("crowded", ["all"], { connections: 1 });
    const agents = Array.from({ length: 3 }, () => new Agent({ keepAlive: true }));
    const [before, after, alone] = agents;
    const [{ url }, owner] = [fixture.node, fixture.key("owner")];
    // Every edge learns the owner's secret, and then accepts that key without asking its node.
    await Promise.all(agents.map(() => listOn(url, owner, new Agent())));
    await fixture.onStream(key, async () => {
      const first = await listOn(url, owner, before);
      const second = await listOn(url, key, after);
      assert.equal((await listOn(url, key, before)).status, 429);
      assert.equal((await listOn(url, owner, after)).status, 200);
      const { socket } = await listOn(url, key, alone);
      await once(socket, "close");
      assert.equal((await listOn(url, owner, before)).socket, first.socket);
      assert.equal((await listOn(url, owner, after)).socket, second.socket);
    });
    for (const agent of agents) agent.destroy();
  },

  ...JOB_CHECKS,
  ...SUBSCRIPTION_CHECKS,

  "joining the cluster requires a valid token": async ({ node }) => {
    // Redeem the token directly instead of over HTTP. A node that a mutated server admitted would stay a cluster member
    // and affect later checks.
    const { settings } = node.cluster.node;
    const invitations = new Invitations({ clusterId: "test", settings, wallMs: Date.now });
    const endsMs = Date.now() + 60_000;
    const token = decodeToken(await invitations.create({ node: 9, replaces: undefined, endsMs }));
    const guessed = encodeToken({ ...token, secret: "guessed" });
    await assert.rejects(invitations.redeem(guessed, "d"), { code: "ACCESS_DENIED" });
  },
};

/** Returns a key that has a permission on queues, followed by keys that lack it. */
function keysFor(required: ExpectedPermission): string[] {
  if (required === "manage or receive") return ["may_receive", "may_send", "may_inspect"];
  const actions = ACTIONS.filter((each) => required.split(" and ").includes(each));
  const unrelatedKeys = required.startsWith("send or ") ? ["may_manage", "may_watch"] : ["another"];
  if (required === "send or receive") unrelatedKeys.push("may_inspect");
  const lackingKeys =
    actions.length === 0 ? unrelatedKeys : actions.map((each) => `all_but_${each}`);
  const rightKey = actions.length === 0 ? "may_send" : `may_${required.replaceAll(" ", "_")}`;
  return [rightKey, ...lackingKeys];
}
