/** Tests forwarding between a follower's and a leader's router, including broken connections and backpressure. */
import {
  clusterTime,
  duration,
  groupId,
  type LogIndex,
  logIndex,
  monotonic,
  type NodeId,
  nodeId,
  Prng,
  term,
} from "@kqueuey/base";
import type { GrantedOutcome } from "@kqueuey/queue";
import { queueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { routerDefaults } from "../../test/default-deps.ts";
import {
  type EngineReply,
  type EngineRequest,
  failure,
  type Granted,
} from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import { undoGrantCommand } from "../receives/undo-grant.ts";
import { decodeFrame, type Frame } from "../wire/frame.ts";
import { encodeReply } from "../wire/reply.ts";
import { decodeRequest } from "../wire/request.ts";
import type { RoutedReplica } from "./forwarded-requests.ts";
import { CATCH_UP_MS_MAX } from "./metadata-barrier.ts";
import { Router } from "./router.ts";

const GROUP = groupId(0);
const LEADER = nodeId(1);
const FOLLOWER = nodeId(2);
const FIND = { kind: "find", name: "orders" } as const satisfies EngineRequest;
const NOT_FOUND: EngineReply = { kind: "found", entry: undefined };

/** The length and checksum that precede a body record. */
const RECORD_PREFIX_BYTES = 8;

const RECEIVE = {
  kind: "receive",
  command: new Uint8Array(8),
  waitMs: 1_000,
} as const satisfies EngineRequest;

/** Builds a grant of one message of this size. */
function grantOf(bytes: number): Granted {
  const grant: GrantedOutcome = {
    kind: "granted",
    queueId: queueId(1),
    replayed: false,
    grantFirst: 7,
    grantCount: 1,
    count: 1,
    leaseMs: duration(1_000),
    nowMs: clusterTime(5),
    sequences: new Float64Array([3]),
    entries: new Float64Array([9]),
    offsets: new Uint32Array([0]),
    tokens: new Float64Array([7]),
    deadlines: new Float64Array([1_005]),
    receiveCounts: new Uint32Array([1]),
    firstReceived: new Float64Array([5]),
    originQueues: undefined,
    originSequences: undefined,
    sourceQueues: undefined,
  };
  const record = new Uint8Array(bytes);
  new DataView(record.buffer).setUint32(0, bytes - RECORD_PREFIX_BYTES, true);
  return { kind: "granted", grant, records: [record], checked: true };
}

/** One node's router. Its frames are recorded, and the test replies to the requests that it executes. */
class Bench {
  readonly router: Router;
  readonly machine: { appliedIndex: LogIndex } = {
    appliedIndex: logIndex(1),
  };
  readonly sent: Frame[] = [];
  readonly tickets: Ticket[] = [];
  readonly undone: GrantedOutcome[] = [];
  /** The number of grants whose bodies were released. */
  released = 0;
  /** The frames that the connection to the peer accepts. */
  accepts: "everything" | "urgent frames" | "nothing" = "everything";

  constructor(id: NodeId, seed: number) {
    const isLeader = id === LEADER;
    const replica: RoutedReplica = {
      isLeader,
      machine: this.machine,
      role: { role: isLeader ? "leader" : "follower", leader: LEADER, term: term(1) },
      submit: (ticket) => this.tickets.push(ticket),
      cancel: (ticket) => {
        ticket.cancelled = true;
      },
      undo: (grant) => this.undone.push(grant),
    };
    this.router = new Router(
      { timeoutMs: 5_000, callsMax: 10 },
      {
        ...routerDefaults(),
        id,
        random: new Prng(seed),
        replica: () => replica,
        send: (_to, parts, urgency) => {
          if (this.accepts === "nothing") return false;
          if (this.accepts === "urgent frames" && urgency === "deferrable") return false;
          const frame = decodeFrame(joined(parts));
          if (frame !== undefined) this.sent.push(frame);
          return true;
        },
        released: () => {
          this.released += 1;
        },
      },
    );
  }
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(parts.flatMap((part) => [...part]));
}

/** Delivers the leader's request to retry, the follower's retry, and the response to it. */
function retry(follower: Bench, leader: Bench): void {
  forward(leader.sent[0], follower);
  follower.router.run(monotonic(100));
  forward(follower.sent[1], leader);
  leader.tickets[1]?.reply(NOT_FOUND);
  forward(leader.sent[1], follower);
}

function forward(frame: Frame | undefined, to: Bench): void {
  if (frame?.kind === "request") to.router.forwarded.onRequest(FOLLOWER, frame);
  if (frame?.kind === "reply") to.router.onReply(LEADER, frame.serial, frame.reply);
}

describe("the metadata barrier", () => {
  const CATCH_UP = { kind: "catchUp" } as const;

  /** Starts a call at a follower. A receive is granted a dead letter with a lease of one second. */
  function start(request: EngineRequest, bench = new Bench(FOLLOWER, 1)) {
    const { router, sent, machine } = bench;
    const replies: string[] = [];
    const handle = router.call(GROUP, request, ({ kind }) => replies.push(kind));
    const granted = grantOf(100);
    const one = new Float64Array([2]);
    const grant = { ...granted.grant, originQueues: one, originSequences: one, sourceQueues: one };
    if (request === RECEIVE) router.onReply(LEADER, handle, encodeReply({ ...granted, grant }));
    router.run(monotonic(0));
    return { router, sent, machine, replies, handle, grant };
  }

  test.each([CATCH_UP, RECEIVE])(
    "a $kind waits until the follower has applied the leader's index",
    (request) => {
      const { router, machine, replies, handle } = start(request);
      router.onReply(LEADER, handle + 1, encodeReply({ kind: "applied", index: 2 }));
      router.run(monotonic(1));
      expect([replies, router.hasUnstartedCalls]).toEqual([[], false]);
      machine.appliedIndex = logIndex(2);
      expect(router.hasUnstartedCalls).toBe(true);
      router.run(monotonic(1));
      expect(replies).toHaveLength(1);
    },
  );

  test.each([
    { request: CATCH_UP, ms: CATCH_UP_MS_MAX, reply: "applied" },
    { request: RECEIVE, ms: 125, reply: "granted" },
  ])("a $request.kind succeeds after $ms ms if the leader is silent", ({ request, ms, reply }) => {
    const { router, replies } = start(request);
    router.run(monotonic(ms - 1));
    expect(replies).toEqual([]);
    router.run(monotonic(ms));
    expect([replies, router.calls]).toEqual([[reply], 0]);
  });

  test("a grant that is cancelled at the barrier is undone", () => {
    const { router, sent, replies, handle, grant } = start(RECEIVE);
    router.cancel(handle);
    router.run(monotonic(CATCH_UP_MS_MAX));
    const last = sent.at(-1);
    const undo = last?.kind === "request" && decodeRequest(last.request, undefined);
    expect(undo).toMatchObject({ command: undoGrantCommand(grant) });
    expect(replies).toEqual([]);
  });
});

describe("forwarded requests", () => {
  test("the response to a forwarded request reaches its caller", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const replies: EngineReply[] = [];
    follower.router.call(GROUP, FIND, (reply) => replies.push(reply));
    forward(follower.sent[0], leader);
    leader.tickets[0]?.reply(NOT_FOUND);
    forward(leader.sent[0], follower);
    expect(replies).toEqual([NOT_FOUND]);
  });

  test("a rejection becomes UNAVAILABLE if an earlier attempt may have been executed", () => {
    const follower = new Bench(FOLLOWER, 2);
    const replies: EngineReply[] = [];
    const rejection = failure("STORAGE_FULL", "the leader's disk is full");
    const respond = (to: Frame | undefined, reply: EngineReply): void => {
      if (to?.kind !== "request") throw new Error("expected a request");
      follower.router.onReply(LEADER, to.serial, encodeReply(reply));
    };
    follower.router.call(GROUP, FIND, (reply) => replies.push(reply));
    respond(follower.sent[0], rejection);
    expect(replies).toEqual([rejection]);
    follower.router.call(GROUP, FIND, (reply) => replies.push(reply));
    respond(follower.sent[1], { kind: "not-leader", leader: LEADER });
    follower.router.run(monotonic(100));
    respond(follower.sent[2], rejection);
    expect(replies[1]).toMatchObject({ kind: "failed", code: "UNAVAILABLE" });
  });

  test("a duplicated request is executed once and gets one response", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    follower.router.call(GROUP, FIND, () => undefined);
    forward(follower.sent[0], leader);
    forward(follower.sent[0], leader);
    expect(leader.tickets).toHaveLength(1);
    leader.tickets[0]?.reply(NOT_FOUND);
    expect(leader.sent).toHaveLength(1);
  });

  test("a response is dropped if the connection broke, because its serial may have been reused", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    follower.router.call(GROUP, FIND, () => undefined);
    forward(follower.sent[0], leader);
    leader.router.peerDown(FOLLOWER);
    leader.tickets[0]?.reply(NOT_FOUND);
    expect(leader.sent).toEqual([]);
    expect([leader.undone, leader.released]).toEqual([[], 0]);
  });

  test("a response to a node's previous process is ignored by the next one", () => {
    const [leader, before] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    before.router.call(GROUP, FIND, () => undefined);
    forward(before.sent[0], leader);
    leader.tickets[0]?.reply(NOT_FOUND);
    const [after, replies] = [new Bench(FOLLOWER, 3), [] as EngineReply[]];
    after.router.call(GROUP, FIND, (reply) => replies.push(reply));
    forward(leader.sent[0], after);
    expect(replies).toEqual([]);
  });

  test("a large response is buffered until the connection accepts it", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const replies: EngineReply[] = [];
    follower.router.call(GROUP, RECEIVE, (reply) => replies.push(reply));
    forward(follower.sent[0], leader);
    leader.accepts = "urgent frames";
    leader.tickets[0]?.reply(grantOf(100_000));
    leader.router.run(monotonic(10));
    expect([leader.sent.length, leader.released]).toEqual([0, 0]);
    leader.accepts = "everything";
    leader.router.run(monotonic(20));
    forward(leader.sent[0], follower);
    expect(replies).toMatchObject([{ kind: "granted" }]);
    expect([leader.undone.length, leader.released]).toEqual([0, 1]);
  });

  test.each<[string, (leader: Bench, serial: number) => void]>([
    ["its caller cancels", (leader, serial) => leader.router.forwarded.onCancel(FOLLOWER, serial)],
    ["the connection breaks", (leader) => leader.router.peerDown(FOLLOWER)],
  ])("a buffered grant is undone when %s", (_why, happen) => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const handle = follower.router.call(GROUP, RECEIVE, () => undefined);
    forward(follower.sent[0], leader);
    leader.accepts = "urgent frames";
    const granted = grantOf(100_000);
    leader.tickets[0]?.reply(granted);
    happen(leader, handle);
    leader.accepts = "everything";
    leader.router.run(monotonic(20));
    expect(leader.sent).toEqual([]);
    expect([leader.undone, leader.released]).toEqual([[granted.grant], 1]);
  });

  test("a large response is replaced by THROTTLED when the backlog is full", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const replies: EngineReply[] = [];
    leader.accepts = "urgent frames";
    for (let i = 0; i < 9; i++) {
      follower.router.call(GROUP, RECEIVE, (reply) => replies.push(reply));
      forward(follower.sent[i], leader);
      leader.tickets[i]?.reply(grantOf(8_000_000));
    }
    forward(leader.sent[0], follower);
    expect(replies).toMatchObject([{ kind: "failed", code: "THROTTLED" }]);
    expect([leader.undone.length, leader.released]).toEqual([1, 1]);
  });

  test("a request is retried if there was no connection for its response", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const replies: EngineReply[] = [];
    follower.router.call(GROUP, FIND, (reply) => replies.push(reply));
    forward(follower.sent[0], leader);
    leader.accepts = "nothing";
    leader.tickets[0]?.reply(NOT_FOUND);
    // This connection closes before it can be used.
    leader.router.forwarded.peerUp(FOLLOWER);
    leader.accepts = "everything";
    leader.router.forwarded.peerUp(FOLLOWER);
    retry(follower, leader);
    expect(replies).toEqual([NOT_FOUND]);
  });

  test("a request is retried again if the first retry arrived before the leader noticed the disconnect", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const replies: EngineReply[] = [];
    follower.router.call(GROUP, FIND, (reply) => replies.push(reply));
    forward(follower.sent[0], leader);
    follower.router.peerDown(LEADER);
    follower.router.run(monotonic(100));
    forward(follower.sent[1], leader);
    leader.router.peerDown(FOLLOWER);
    leader.router.forwarded.peerUp(FOLLOWER);
    forward(leader.sent[0], follower);
    follower.router.run(monotonic(200));
    forward(follower.sent[2], leader);
    leader.tickets[1]?.reply(NOT_FOUND);
    forward(leader.sent[1], follower);
    expect(replies).toEqual([NOT_FOUND]);
  });

  test("a request is retried if it arrived before the leader noticed that the return connection broke", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const replies: EngineReply[] = [];
    follower.router.peerDown(LEADER);
    follower.router.call(GROUP, FIND, (reply) => replies.push(reply));
    forward(follower.sent[0], leader);
    leader.router.peerDown(FOLLOWER);
    leader.router.forwarded.peerUp(FOLLOWER);
    retry(follower, leader);
    expect(replies).toEqual([NOT_FOUND]);
  });

  test("a request is retried even if the next return connection breaks immediately", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const replies: EngineReply[] = [];
    follower.router.peerDown(LEADER);
    follower.router.call(GROUP, FIND, (reply) => replies.push(reply));
    forward(follower.sent[0], leader);
    leader.router.peerDown(FOLLOWER);
    leader.accepts = "nothing";
    leader.router.forwarded.peerUp(FOLLOWER);
    leader.router.peerDown(FOLLOWER);
    leader.accepts = "everything";
    leader.router.forwarded.peerUp(FOLLOWER);
    retry(follower, leader);
    expect(replies).toEqual([NOT_FOUND]);
  });

  test("a request is retried if its response was buffered when the connection broke", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    follower.router.peerDown(LEADER);
    follower.router.call(GROUP, RECEIVE, () => undefined);
    forward(follower.sent[0], leader);
    leader.accepts = "urgent frames";
    leader.tickets[0]?.reply(grantOf(100_000));
    leader.router.peerDown(FOLLOWER);
    leader.router.forwarded.peerUp(FOLLOWER);
    forward(leader.sent[0], follower);
    follower.router.run(monotonic(100));
    expect(follower.sent.map(({ kind }) => kind)).toEqual(["request", "request"]);
  });

  test("a grant that arrives after the receive timed out is undone", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const replies: EngineReply[] = [];
    follower.router.call(GROUP, RECEIVE, (reply) => replies.push(reply));
    forward(follower.sent[0], leader);
    const granted = grantOf(10);
    leader.tickets[0]?.reply(granted);
    follower.router.run(monotonic(6_000));
    expect(replies).toMatchObject([{ code: "UNAVAILABLE" }]);
    forward(leader.sent[0], follower);
    const last = follower.sent.at(-1);
    if (last?.kind !== "request") throw new Error("expected a request");
    const command = undoGrantCommand(granted.grant);
    expect(decodeRequest(last.request)).toEqual({ kind: "command", command });
  });

  test("a late grant is undone even when the call limit is reached", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const handle = follower.router.call(GROUP, RECEIVE, () => undefined);
    forward(follower.sent[0], leader);
    leader.tickets[0]?.reply(grantOf(10));
    follower.router.cancel(handle);
    for (let i = 0; i < 11; i++) follower.router.call(GROUP, FIND, () => undefined);
    const before = follower.sent.length;
    forward(leader.sent[0], follower);
    expect(follower.sent).toHaveLength(before + 1);
  });

  test.each(["waits", "waits to retry"])(
    "a grant is undone if its caller cancels while the call %s",
    (how) => {
      const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
      const handle = follower.router.call(GROUP, RECEIVE, () => undefined);
      forward(follower.sent[0], leader);
      const granted = grantOf(10);
      leader.tickets[0]?.reply(granted);
      if (how === "waits to retry") follower.router.endPolls();
      follower.router.cancel(handle);
      forward(leader.sent[0], follower);
      const last = follower.sent.at(-1);
      if (last?.kind !== "request") throw new Error("expected a request");
      const command = undoGrantCommand(granted.grant);
      expect(decodeRequest(last.request, undefined)).toEqual({ kind: "command", command });
    },
  );

  test.each<[string, number, (granted: Granted) => Granted]>([
    ["arrives before the receive's deadline is undone", 5_900, (granted) => granted],
    ["arrives at the receive's deadline is ignored", 6_000, (granted) => granted],
    [
      "is replayed is not undone",
      0,
      (granted) => ({ ...granted, grant: { ...granted.grant, replayed: true } }),
    ],
  ])("after a cancellation, a grant that %s", (_what, ms, change) => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    const handle = follower.router.call(GROUP, RECEIVE, () => undefined);
    forward(follower.sent[0], leader);
    leader.tickets[0]?.reply(change(grantOf(10)));
    follower.router.cancel(handle);
    follower.router.run(monotonic(ms));
    forward(leader.sent[0], follower);
    const kinds = follower.sent.map(({ kind }) => kind);
    expect(kinds).toEqual(["request", "cancel", ...(ms === 5_900 ? ["request"] : [])]);
  });

  test("a peer is told exactly once to retry a request whose response could not be sent", () => {
    const [leader, follower] = [new Bench(LEADER, 1), new Bench(FOLLOWER, 2)];
    for (let i = 0; i < 2; i++) {
      follower.router.call(GROUP, FIND, () => undefined);
      forward(follower.sent[i], leader);
      leader.accepts = "nothing";
      leader.tickets[i]?.reply(NOT_FOUND);
      leader.accepts = "everything";
      leader.router.forwarded.peerUp(nodeId(3));
      leader.router.peerDown(nodeId(3));
      expect(leader.sent).toHaveLength(i);
      if (i === 1) leader.router.peerDown(FOLLOWER);
      leader.router.forwarded.peerUp(FOLLOWER);
      leader.router.forwarded.peerUp(FOLLOWER);
      expect(leader.sent).toHaveLength(i + 1);
    }
  });
});
