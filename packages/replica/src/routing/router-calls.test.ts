/** Tests the life cycle of a call in one router: routing, retries, timeouts and cancellation. */
import {
  ByteReader,
  groupId,
  monotonic,
  type NodeId,
  nodeId,
  Prng,
  TransientMap,
  term,
} from "@kqueuey/base";
import { COMMAND } from "@kqueuey/queue";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { routerDefaults } from "../../test/default-deps.ts";
import {
  type EngineReply,
  type EngineRequest,
  failure,
  type ServedCall,
  type TracedRequest,
} from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import { FEATURES, PeerFeatures } from "../wire/features.ts";
import { decodeFrame, type Frame } from "../wire/frame.ts";
import { decodeReply, encodeReply } from "../wire/reply.ts";
import { decodeRequest, encodeRequest } from "../wire/request.ts";
import type { RoutedReplica } from "./forwarded-requests.ts";
import { Router } from "./router.ts";

const GROUP = groupId(0);
const [me, two, three] = [nodeId(4), nodeId(2), nodeId(3)];
const FIND = { kind: "find", name: "orders" } as const satisfies EngineRequest;
const RECEIVE = {
  kind: "receive",
  command: new Uint8Array(8),
  waitMs: 1_000,
} as const satisfies EngineRequest;
const NOT_FOUND: EngineReply = { kind: "found", entry: undefined };

/** The router of node 4, whose leader is initially node 2. */
class Bench {
  readonly router: Router;
  readonly sent: { to: NodeId; frame: Frame | undefined; urgency: string }[] = [];
  readonly executed: { ticket: Ticket; request: EngineRequest }[] = [];
  readonly replies: EngineReply[] = [];
  readonly served: ServedCall[] = [];
  leader: NodeId | 0 = two;
  isOpen = true;
  readonly features = new PeerFeatures(() => undefined);

  constructor() {
    this.router = new Router(
      { timeoutMs: 5_000, callsMax: 3 },
      {
        ...routerDefaults(),
        id: me,
        features: this.features,
        random: new Prng(1),
        replica: () => (this.isOpen ? this.#replica() : undefined),
        send: (to, parts, urgency) => {
          const frame = decodeFrame(new Uint8Array(Buffer.concat(parts)));
          this.sent.push({ to, frame, urgency });
          return true;
        },
        served: (call) => this.served.push(call),
        released: () => undefined,
      },
    );
  }

  #replica(): RoutedReplica {
    const isLeader = this.leader === me;
    return {
      machine: undefined,
      isLeader,
      role: { role: isLeader ? "leader" : "follower", leader: this.leader, term: term(1) },
      submit: (ticket, request) => this.executed.push({ ticket, request }),
      cancel: (ticket) => {
        ticket.cancelled = true;
      },
      undo: () => undefined,
    };
  }

  call(request: TracedRequest = FIND): number {
    return this.router.call(GROUP, request, (reply) => this.replies.push(reply));
  }

  /** Returns a summary of each frame sent since the last call. */
  take(): string[] {
    return this.sent.splice(0).map(({ to, frame }) => `${frame?.kind} to ${to}`);
  }

  respond(serial: number, reply: EngineReply, from = two): void {
    this.router.onReply(from, serial, encodeReply(reply));
  }

  run(ms: number): void {
    this.router.run(monotonic(ms));
  }
}

let bench = new Bench();
beforeEach(() => {
  bench = new Bench();
});

describe("a call", () => {
  test.each([
    { features: FEATURES, sent: ["request to 2"], replies: [] },
    {
      features: ["replay-polls", "named-fields", "level-10"],
      sent: [],
      replies: [{ kind: "inspected", result: { kind: "unsupported" } }],
    },
  ])("a count by source waits for the leader's features, and then sends $sent", (expected) => {
    bench.call({ kind: "inspect", query: { kind: "sources", queueIds: [] } });
    bench.run(100);
    expect([bench.take(), bench.replies]).toEqual([[], []]);
    bench.features.record(two, expected.features);
    bench.run(200);
    expect([bench.take(), bench.replies]).toEqual([expected.sent, expected.replies]);
  });

  test("a waiting poll is visited only after a change of leader and at its deadline", () => {
    const scans = vi.spyOn(TransientMap.prototype, "values");
    bench.call(RECEIVE);
    for (let ms = 0; ms <= 1_000; ms += 10) bench.run(ms);
    expect(scans).not.toHaveBeenCalled();
    scans.mockRestore();
    bench.leader = three;
    bench.router.observeLeaders();
    bench.run(1_010);
    expect(bench.router.nextScanMs).toBe(1_050);
    for (const ms of [1_050, 1_100]) bench.run(ms);
    expect(bench.take()).toEqual(["request to 2", "request to 3"]);
    expect(bench.router.nextScanMs).toBe(6_000);
    bench.run(6_000);
    expect(bench.replies).toMatchObject([{ code: "UNAVAILABLE" }]);
  });

  test("a node that is full of sends still forwards a renewal, up to a limit", () => {
    const call = (kind: number) => bench.call({ kind: "command", command: Uint8Array.of(kind, 0) });
    for (let at = 0; at < 4; at++) call(COMMAND.send);
    expect(bench.take()).toHaveLength(3);
    for (let at = 0; at < 2; at++) call(COMMAND.extend);
    expect(bench.take()).toHaveLength(1);
    expect(bench.replies).toMatchObject([{ code: "THROTTLED" }, { code: "THROTTLED" }]);
  });

  test("a call waits for a leader and is retried as soon as the leader changes", () => {
    bench.leader = 0;
    bench.call();
    bench.run(4);
    expect(bench.take()).toEqual([]);
    bench.leader = two;
    bench.run(4);
    expect(bench.take()).toEqual([]);
    bench.router.leaderChanged();
    bench.run(4);
    expect(bench.take()).toEqual(["request to 2"]);
    bench.run(1_000);
    expect(bench.take()).toEqual([]);
  });

  test("a call to group 0 leaves a silent leader as soon as its successor is known", () => {
    bench.call();
    bench.leader = 0;
    bench.run(100);
    bench.run(200);
    expect(bench.take()).toEqual(["request to 2"]);
    bench.leader = three;
    bench.run(300);
    bench.run(325);
    expect(bench.take()).toEqual(["request to 3"]);
  });

  test("a call that finds no leader is retried after 5 to 25 ms", () => {
    bench.isOpen = false;
    bench.call();
    bench.isOpen = true;
    bench.run(4);
    expect(bench.take()).toEqual([]);
    bench.run(25);
    expect(bench.take()).toEqual(["request to 2"]);
  });

  test("a call on the leader is executed and cancelled locally", () => {
    bench.leader = me;
    const handle = bench.call();
    const [here] = bench.executed;
    const ticket = { cancelled: false, origin: 0, receive: 0 };
    expect(here).toMatchObject({ request: FIND, ticket });
    bench.router.cancel(handle);
    expect([here?.ticket.cancelled, bench.router.calls]).toEqual([true, 0]);
    here?.ticket.reply(NOT_FOUND);
    bench.router.cancel(handle);
    expect([bench.replies, bench.take()]).toEqual([[], []]);
  });

  test("a call is throttled while too many others are in flight", () => {
    for (let i = 0; i < 3; i++) bench.call();
    expect([bench.replies, bench.router.calls]).toEqual([[], 3]);
    bench.call();
    expect(bench.replies).toMatchObject([{ kind: "failed", code: "THROTTLED" }]);
    expect(bench.take()).toHaveLength(3);
  });

  test.each<[EngineRequest, number]>([
    [FIND, 5_000],
    [RECEIVE, 6_000],
  ])("a $kind call that times out fails and is cancelled at the leader", (request, ms) => {
    const handle = bench.call(request);
    bench.run(ms - 50);
    expect([bench.replies, bench.take()]).toEqual([[], ["request to 2"]]);
    bench.run(ms);
    expect(bench.replies).toMatchObject([{ kind: "failed", code: "UNAVAILABLE" }]);
    expect(bench.replies[0]).toMatchObject({ message: expect.stringContaining("within 5 s:") });
    expect(bench.take()).toEqual(["cancel to 2"]);
    bench.respond(handle, NOT_FOUND);
    expect(bench.replies).toHaveLength(1);
  });

  test("timeouts are checked only every 50 ms", () => {
    bench.call();
    bench.run(4_990);
    bench.run(5_039);
    expect(bench.replies).toEqual([]);
    bench.run(5_040);
    expect(bench.replies).toHaveLength(1);
  });

  test("a call accepts a response only from the node it was sent to, and accepts a late success while it waits to retry", () => {
    const handle = bench.call();
    bench.respond(handle, NOT_FOUND, three);
    expect(bench.replies).toEqual([]);
    bench.router.peerDown(three);
    bench.run(100);
    expect(bench.take()).toEqual(["request to 2"]);
    bench.router.peerDown(two);
    bench.respond(handle, failure("THROTTLED", "later"));
    bench.respond(handle, { kind: "not-leader", leader: 0 });
    bench.router.onReply(two, handle, new Uint8Array(1));
    expect(bench.replies).toEqual([]);
    bench.respond(handle, NOT_FOUND);
    expect(bench.replies).toEqual([NOT_FOUND]);
    bench.run(200);
    expect(bench.take()).toEqual([]);
  });

  test("a rejection is passed on unchanged if no earlier attempt was sent", () => {
    bench.leader = 0;
    const handle = bench.call();
    bench.run(50);
    bench.leader = two;
    bench.run(100);
    bench.respond(handle, failure("STORAGE_FULL", "the disk is full"));
    expect(bench.replies).toMatchObject([{ code: "STORAGE_FULL" }]);
  });

  test.each([
    ["malformed", [0]],
    ["in the form that release 2.0.0 uses at level 9 before it knows this node's features", [9, 0]],
  ])("a call fails with a retryable error if its response is %s", (_what, bytes) => {
    bench.router.onReply(two, bench.call(), Uint8Array.from(bytes));
    expect(bench.replies).toMatchObject([
      {
        kind: "failed",
        code: "UNAVAILABLE",
        message: "node 2 sent a malformed response: retry the request",
      },
    ]);
  });

  test("endCalls fails every call and cancels the forwarded ones", () => {
    bench.call();
    bench.leader = 0;
    bench.call();
    bench.router.endCalls();
    expect(bench.replies.map((reply) => reply.kind === "failed" && reply.code)).toEqual([
      "UNAVAILABLE",
      "UNAVAILABLE",
    ]);
    expect([bench.take(), bench.router.calls]).toEqual([["request to 2", "cancel to 2"], 0]);
  });

  test("a forwarded call carries its call id, and has low priority if it is large", () => {
    // With the frame header, these are exactly 64 KiB and one byte more.
    const [full, large] = [65_520, 65_521].map((bytes) => new Uint8Array(bytes));
    bench.call({ ...FIND, caller: { callId: "c1" } });
    for (const command of [full, large]) {
      if (command !== undefined) {
        bench.call({ kind: "command", command });
      }
    }
    expect(bench.sent.map(({ urgency }) => urgency)).toEqual(["urgent", "urgent", "deferrable"]);
    expect(bench.sent.map(({ frame }) => frame?.kind === "request" && frame.callId)).toEqual([
      "c1",
      undefined,
      undefined,
    ]);
  });
});

describe("a long poll", () => {
  const waits = (): (number | undefined)[] =>
    bench.sent.splice(0).map(({ frame }) => {
      if (frame?.kind !== "request") return undefined;
      const request = decodeRequest(frame.request);
      return request?.kind === "receive" ? request.waitMs : undefined;
    });

  test("a retried long poll waits only for its remaining time", () => {
    bench.call(RECEIVE);
    bench.run(300);
    bench.router.peerDown(two);
    bench.run(400);
    bench.router.peerDown(two);
    bench.run(2_000);
    expect(waits()).toEqual([1_000, 600, 0]);
  });

  test("endPolls retries forwarded long polls without a wait and leaves other calls alone", () => {
    bench.call(RECEIVE);
    bench.call(FIND);
    bench.call({ ...RECEIVE, waitMs: 0 });
    expect(waits()).toEqual([1_000, undefined, 0]);
    bench.router.endPolls();
    expect(bench.take()).toEqual(["cancel to 2"]);
    bench.router.endPolls();
    bench.run(100);
    expect(waits()).toEqual([0]);
  });

  test("endPolls does not cancel or retry a long poll that runs on the local leader", () => {
    bench.leader = me;
    bench.call(RECEIVE);
    bench.router.endPolls();
    bench.run(100);
    expect([bench.executed.length, bench.executed[0]?.ticket.cancelled]).toEqual([1, false]);
  });
});

describe("a forwarded request", () => {
  const forward = (serial: number, request: EngineRequest = FIND, callId?: string): void => {
    const about = { serial, group: GROUP, precondition: undefined, callId };
    bench.router.forwarded.onRequest(two, { ...about, request: encodeRequest(request) });
  };
  /** Returns the responses sent to peers since the last call. */
  const responses = (): (string | undefined)[] =>
    bench.sent.splice(0).map(({ to, frame }) => {
      if (frame?.kind !== "reply") return undefined;
      const reply = decodeReply(new ByteReader(frame.reply));
      return `${frame.serial} to ${to}: ${reply?.kind === "failed" ? reply.code : reply?.kind}`;
    });

  test("a forwarded request is executed, and reported to the host if it has a call id", () => {
    bench.run(100);
    forward(7, FIND, "c1");
    forward(8);
    expect(bench.executed[0]?.ticket).toMatchObject({
      cancelled: false,
      origin: two,
      receive: 0,
    });
    bench.run(130);
    bench.executed[0]?.ticket.reply(NOT_FOUND);
    bench.executed[1]?.ticket.reply(failure("THROTTLED", "later"));
    expect(responses()).toEqual(["7 to 2: found", "8 to 2: THROTTLED"]);
    const call = { callId: "c1", from: two, requestKind: "find", durationMs: 30 };
    expect(bench.served).toEqual([{ ...call, result: "found" }]);
    forward(9, FIND, "c1");
    bench.executed[2]?.ticket.reply(failure("THROTTLED", "later"));
    expect(bench.served[1]).toEqual({ ...call, durationMs: 0, result: "THROTTLED" });
  });

  test("a duplicate of a rejected request is rejected again without being executed", () => {
    for (let serial = 0; serial < 1_001; serial++) {
      forward(serial);
      bench.executed.at(-1)?.ticket.reply(failure("THROTTLED", "later"));
    }
    bench.executed.length = 0;
    responses();
    for (const serial of [1, 1_000, 0]) forward(serial);
    expect(responses()).toEqual(["1 to 2: THROTTLED", "1000 to 2: THROTTLED"]);
    expect(bench.executed, "only a thousand rejections are remembered").toHaveLength(1);
  });

  test("a forwarded request is rejected if it is malformed, the replica is not open, or too many are in flight", () => {
    bench.router.forwarded.onRequest(two, {
      serial: 1,
      group: GROUP,
      precondition: undefined,
      request: new Uint8Array(0),
    });
    bench.isOpen = false;
    forward(2);
    bench.isOpen = true;
    for (const serial of [3, 4, 5, 6]) forward(serial);
    expect(responses()).toEqual([
      "1 to 2: MALFORMED_REQUEST",
      "2 to 2: not-leader",
      "6 to 2: not-leader",
    ]);
    expect(bench.executed).toHaveLength(3);
  });

  test("a forwarded request is cancelled by its sender or when the sender disconnects", () => {
    for (const serial of [1, 2]) forward(serial);
    const cancelled = (): boolean[] => bench.executed.map(({ ticket }) => ticket.cancelled);
    bench.router.forwarded.onCancel(three, 1);
    bench.router.peerDown(three);
    expect(cancelled()).toEqual([false, false]);
    bench.router.forwarded.onCancel(two, 2);
    expect(cancelled()).toEqual([false, true]);
    bench.router.peerDown(two);
    expect(cancelled()).toEqual([true, true]);
  });
});
