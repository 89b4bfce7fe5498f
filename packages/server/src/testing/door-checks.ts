/**
 * Access control checks that throw on failure. `authorization.test.ts` runs them on the real server, and
 * `mutants.test.ts` runs them with a guard removed and expects them to fail.
 */
import assert from "node:assert/strict";
import type { JsonObject } from "@bufbuild/protobuf";
import { authorizationOf } from "@kqueuey/contract";
import type { WebSocket } from "ws";
import type { KeyLimits } from "../auth/throttle.ts";
import { Invitations } from "../members/invitations.ts";
import { decodeToken, encodeToken } from "../members/token.ts";
import {
  askStream,
  connect,
  type Door,
  openStream,
  path,
  type Shown,
  sqsJson,
  sqsQuery,
  stream,
  type Verdict,
} from "./door-calls.ts";
import { ACTIONS, NATIVE, type Needs, RIGHTS } from "./door-table.ts";
import { type GuardedNode, startGuardedNode } from "./guarded-node.ts";

/** A node with a key for every combination of rights, and the queues that the calls use. */
export class Doors implements AsyncDisposable {
  readonly node: GuardedNode;
  readonly #secrets = new Map<string, string>();

  private constructor(node: GuardedNode) {
    this.node = node;
  }

  static async open(): Promise<Doors> {
    const doors = new Doors(await startGuardedNode());
    for (const [id, allow] of Object.entries(RIGHTS)) await doors.makeKey(id, allow);
    await doors.makeKey("revoked", ["all"]);
    await doors.node.keys.revoke("revoked");
    await doors.prepare();
    return doors;
  }

  /** Creates a key, replacing any existing key with that id. */
  async makeKey(id: string, allow: readonly string[], limits?: KeyLimits): Promise<Shown> {
    const { keys } = this.node;
    if (this.#secrets.has(id)) await keys.revoke(id).catch(() => undefined);
    const { secret } = await keys.create(id, allow, "test", limits);
    this.#secrets.set(id, secret);
    return { id, secret };
  }

  key(id: string): Shown {
    return { id, secret: this.#secrets.get(id) ?? "of-nobody" };
  }

  ask(door: Door, id: string): Promise<Verdict> {
    return door(this.node.url, this.key(id));
  }

  /** Calls the native API and returns the response body. */
  async call(method: string, id: string, body: JsonObject): Promise<Readonly<JsonObject>> {
    const authorization = authorizationOf(this.key(id));
    const headers = { "content-type": "application/json", authorization };
    const url = `${this.node.url}/kqueuey.v1.QueueService/${method}`;
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
    return Object(await response.json());
  }

  async prepare(): Promise<void> {
    const attributes = { deadLetter: { queue: "q", maximumReceives: 3 } };
    await this.call("CreateQueue", "owner", { queue: "q" });
    await this.call("CreateQueue", "owner", { queue: "source" });
    await this.call("SetQueueAttributes", "owner", { queue: "source", attributes });
  }

  /** Asserts that the call has the right outcome for each kind of credential. */
  async check(door: Door, needs: Needs): Promise<void> {
    const { url } = this.node;
    const action = ACTIONS.find((each) => each === needs);
    const told = {
      none: await door(url, undefined),
      wrong: await door(url, { id: "owner", secret: "guessed" }),
      revoked: await this.ask(door, "revoked"),
      another: await this.ask(door, "another"),
      lacking: await this.ask(door, action === undefined ? "another" : `all_but_${action}`),
      right: await this.ask(door, action === undefined ? "may_send" : `may_${action}`),
    };
    const stranger = needs === "nothing" ? "passes" : "who";
    const other = needs === "nothing" || needs === "any key" ? "passes" : "denied";
    const strangers = { none: stranger, wrong: stranger, revoked: stranger };
    assert.deepEqual(told, { ...strangers, another: other, lacking: other, right: "passes" });
  }

  /** Runs `use` on a stream that was opened with `key`. */
  async onStream(key: Shown, use: (socket: WebSocket) => Promise<void>): Promise<void> {
    const socket = await openStream(this.node.url, key);
    assert.ok(socket, "the key opened no stream");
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

const SEND = NATIVE.send[1] ?? {};

export const CHECKS: Readonly<Record<string, (doors: Doors) => Promise<void>>> = {
  "a call by each door is told the right thing": async (doors) => {
    const message = { QueueUrl: "q", MessageBody: "x" };
    for (const open of [sqsJson, sqsQuery]) await doors.check(open("SendMessage", message), "send");
    for (const open of [connect, stream]) await doors.check(open("send", SEND), "send");
    await doors.check(path("/lostz"), "admin");
  },

  "a key that is taken away is good for nothing, also on a stream that it opened": async (
    doors,
  ) => {
    const key = await doors.makeKey("short", ["all"]);
    await doors.onStream(key, async (socket) => {
      assert.equal(await askStream(socket, "send", SEND), "passes");
      await doors.node.keys.revoke(key.id);
      assert.equal(await askStream(socket, "send", SEND), "who");
    });
    const all = [sqsJson("ListQueues", {}), sqsQuery("ListQueues", {}), connect("send", SEND)];
    for (const door of [...all, stream("send", SEND), path("/clusterz")]) {
      assert.equal(await door(doors.node.url, key), "who");
    }
  },

  "a secret that ends is good for nothing, also on a stream that it opened": async (doors) => {
    const key = await doors.makeKey("rotated", ["all"]);
    await doors.onStream(key, async (socket) => {
      await doors.node.keys.rotate(key.id, 60_000);
      assert.equal(await askStream(socket, "listQueues", {}), "passes");
      await doors.node.keys.rotate(key.id, 0);
      assert.equal(await askStream(socket, "listQueues", {}), "who");
      assert.equal(await askStream(socket, "send", SEND), "who");
    });
    const refused = { who: "rotated (old secret)", what: "listQueues", answer: "UNAUTHENTICATED" };
    const said = doors.node.lines.map((line): Record<string, unknown> => JSON.parse(line));
    const isTold = said.some((line) =>
      Object.entries(refused).every(([name, value]) => line[name] === value),
    );
    assert.ok(isTold, "the refusal is not in the log");
  },

  "an old secret works until its time is over": async (doors) => {
    const key = await doors.makeKey("brief", ["all"]);
    await doors.node.keys.rotate(key.id, 1);
    const endsMs = Date.now() + 1;
    while (Date.now() <= endsMs) await new Promise((resolve) => setImmediate(resolve));
    assert.equal(await connect("listQueues", {})(doors.node.url, key), "who");
  },

  "a signature is good for a quarter of an hour": async (doors) => {
    for (const [minutes, expected] of [
      [14, "passes"],
      [16, "who"],
      [-16, "who"],
    ] as const) {
      const list = sqsJson("ListQueues", {}, { agoMs: minutes * 60_000 });
      assert.equal(await doors.ask(list, "owner"), expected, `${minutes} minutes ago`);
    }
  },

  "names of queues that a key may not see are left out": async (doors) => {
    await doors.call("CreateQueue", "owner", { queue: "other-1" });
    const { queues } = await doors.call("ListQueues", "owner", {});
    assert.ok(Array.isArray(queues) && queues.includes("q"), "the owner does not see q");
    const seen = await doors.call("ListQueues", "another", {});
    assert.deepEqual(seen["queues"], ["other-1", "source"]);
    assert.deepEqual(await doors.call("ListQueues", "another", { limit: 1 }), {
      queues: ["other-1"],
      nextAfter: "other-1",
    });
  },

  "dead letters go where the key may send": async (doors) => {
    await doors.call("CreateQueue", "owner", { queue: "other-1" });
    const attributes = { deadLetter: { queue: "q", maximumReceives: 1 } };
    const change = { queue: "other-1", attributes };
    const { code, message } = await doors.call("SetQueueAttributes", "another", change);
    assert.deepEqual(
      [code, message],
      ["permission_denied", "The access key another lacks the right send on queue q."],
    );
  },

  "a policy's Deny beats a key's rights": async (doors) => {
    const Policy = JSON.stringify({
      Statement: [{ Effect: "Deny", Principal: "*", Action: "sqs:SendMessage" }],
    });
    const set = (policy: string): Door =>
      sqsJson("SetQueueAttributes", { QueueUrl: "q", Attributes: { Policy: policy } });
    assert.equal(await doors.ask(set(Policy), "owner"), "passes");
    const denied = await doors.ask(connect("send", SEND), "may_send");
    assert.equal(await doors.ask(set(""), "owner"), "passes");
    assert.equal(denied, "denied");
    assert.equal(await doors.ask(connect("send", SEND), "may_send"), "passes");
  },

  "a key is held to its calls, and looks are free": async (doors) => {
    await doors.makeKey("slow", ["all"], { callsPerSecond: 1 });
    const purge = sqsJson("PurgeQueue", { QueueUrl: "q" });
    const all = Array.from({ length: 5 }, () => doors.ask(purge, "slow"));
    assert.ok((await Promise.all(all)).includes("throttled"), "nothing was throttled");
    const look = sqsJson("GetQueueAttributes", { QueueUrl: "q" });
    assert.equal(await doors.ask(look, "slow"), "passes");
  },

  "a key is held to its connections": async (doors) => {
    const key = await doors.makeKey("lonely", ["all"], { connections: 1 });
    await doors.onStream(key, async () => {
      assert.equal(await doors.ask(sqsJson("ListQueues", {}), "lonely"), "throttled");
    });
  },

  "a key is held to its queues": async (doors) => {
    await doors.makeKey("small", ["manage:small-*"], { queues: 1 });
    const make = async (queue: string): Promise<unknown> =>
      (await doors.call("CreateQueue", "small", { queue }))["code"];
    assert.equal(await make("small-1"), undefined);
    assert.equal(await make("small-2"), "resource_exhausted");
  },

  "who joins the cluster shows a token of it": async ({ node }) => {
    // Not over HTTP, because a node that a mutant admitted would remain a cluster member.
    const { settings } = node.cluster.node;
    const invitations = new Invitations({ clusterId: "test", settings, wallMs: Date.now });
    const endsMs = Date.now() + 60_000;
    const token = decodeToken(await invitations.make({ node: 9, replaces: undefined, endsMs }));
    const guessed = encodeToken({ ...token, secret: "guessed" });
    await assert.rejects(invitations.take(guessed, "d"), { code: "ACCESS_DENIED" });
  },
};
