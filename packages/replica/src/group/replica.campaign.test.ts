/** Tests one replica against scripted peers: the messages it sends, the entries it writes and the replies it gives. */
import {
  clusterTime,
  incarnation,
  logIndex,
  type MonotonicMs,
  monotonic,
  type NodeId,
  nodeId,
  type Term,
  term,
} from "@kqueuey/base";
import { encodeDeleteQueue, NO_REQUEST_ID, queueId } from "@kqueuey/queue";
import type { RaftMessage } from "@kqueuey/raft";
import { describe, expect, test, vi } from "vitest";
import { createOf, GROUP, receiveOf, sendOf } from "../../test/engine-inputs.ts";
import { ReplicaHarness } from "../../test/replica-harness.ts";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import { encoded, entryOf } from "../testing/manual-log.ts";

const QUEUE = queueId(1);
const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const READ = { kind: "describe", queueId: QUEUE } as const;

/** Creates an idle leader with one empty queue. */
function leading(...how: ConstructorParameters<typeof ReplicaHarness>): ReplicaHarness {
  const it = new ReplicaHarness(...how);
  it.lead();
  expect(replyTo(it, createOf(QUEUE, "orders"))).toMatchObject({ outcome: { kind: "done" } });
  it.passAcknowledged(200);
  it.log.length = 0;
  return it;
}

/** Submits a request, lets the peers acknowledge everything, and returns the reply. */
function replyTo(it: ReplicaHarness, request: EngineRequest): EngineReply | undefined {
  const { replies } = it.submit(request);
  it.acknowledge();
  return replies[0];
}

function heartbeat(from: NodeId, at: Term): RaftMessage {
  return { kind: "heartbeat", from, to: one, term: at, commit: logIndex(0), round: 0 };
}

/** Returns the kinds of the messages sent to `peer` since the last call. */
function sentTo(it: ReplicaHarness, peer: NodeId): string[] {
  return it.sent.splice(0).flatMap(({ message }) => (message.to === peer ? message.kind : []));
}

test("an idle replica archives request records one step per run, and asks to run again while more are due", () => {
  const it = leading(3);
  const step = vi.spyOn(it.replica.machine, "archiveIfDue");
  step.mockReturnValueOnce(true).mockReturnValueOnce(false);
  const run = (): boolean => it.replica.run(it.now, it.wall);
  expect([run(), run(), step.mock.calls.length]).toEqual([true, false, 2]);
  // The schedule follows the cluster clock, which advances without entries.
  const before = step.mock.lastCall?.[0] ?? Number.NaN;
  it.passAcknowledged(200);
  expect(step).toHaveBeenLastCalledWith(before + 200);
});

describe("a leader", () => {
  test("a leader records a match vector (the members' acknowledged indexes) as soon as it is durable, before it is committed", () => {
    const it = leading(3);
    it.passAcknowledged(1_000);
    const { lastIndex } = it;
    it.submit(createOf(queueId(2), "later"));
    expect(it.lastIndex).toBeGreaterThan(lastIndex);
    expect(it.replica.raft.recordedMatches().map(({ match }) => match)).toContain(lastIndex);
  });

  test("a replica notifies its store and its host when it gains and loses leadership", () => {
    const it = new ReplicaHarness(3);
    const setLeading = vi.spyOn(it.storage.group(GROUP), "setLeading");
    it.lead();
    const at = it.replica.role.term;
    expect([setLeading.mock.lastCall, it.log.includes("leader")]).toEqual([[true, at], true]);
    it.passAcknowledged(2_000);
    expect(it.log, "the clock anchor was written").toContain("anchor");
    it.deliver(heartbeat(two, term(at + 1)));
    expect([setLeading.mock.lastCall, it.log.at(-1)]).toEqual([[false, at + 1], "follower"]);
  });

  test("a leader reports a slow disk only after slowSyncMs", () => {
    const it = leading(3);
    it.isDiskStuck = true;
    it.submit(createOf(queueId(2), "later"));
    it.passAcknowledged(500);
    expect(it.log).not.toContain("slow disk");
    it.passAcknowledged(300);
    expect(it.log).toContain("slow disk");
  });

  test("pump passes its byte limit to the store", () => {
    const it = leading(1);
    const pump = vi.spyOn(it.storage.group(GROUP), "pump");
    it.replica.pump(77);
    expect(pump.mock.calls).toEqual([[77]]);
  });

  test("an idle leader writes no entries", () => {
    const it = leading(3);
    const { lastIndex } = it;
    it.passAcknowledged(1_000);
    expect(it.lastIndex).toBe(lastIndex);
  });

  test("a leader records a peer's restart in the Raft log immediately and only once", () => {
    const it = leading(3);
    const { lastIndex } = it;
    it.restart(two, 9);
    it.passAcknowledged(300);
    expect(it.lastIndex).toBe(lastIndex + 1);
    const recorded = it.replica.raft.recordedMatches();
    expect(recorded.find(({ node }) => node === two)?.boot).toBe(9);
  });

  test("a leader records a peer's restart in the Raft log only once even if the entry is slow to commit", () => {
    const it = leading(5);
    const { lastIndex } = it;
    it.isDiskStuck = true;
    it.restart(two, 9);
    it.passAcknowledged(300, [two]);
    it.isDiskStuck = false;
    it.passAcknowledged(100);
    expect(it.lastIndex).toBe(lastIndex + 1);
  });

  test("a leader records a peer's restart in the Raft log after a failed leadership transfer", () => {
    const it = leading(3);
    expect(it.replica.raft.transferLeadership(two).ok).toBe(true);
    it.restart(two, 9);
    it.passAcknowledged(3_000);
    expect(it.replica.isLeader).toBe(true);
    const recorded = it.replica.raft.recordedMatches();
    expect(recorded.find(({ node }) => node === two)?.boot).toBe(9);
  });

  test("a read is served after a heartbeat round without writing an entry", () => {
    const it = leading(3);
    const { lastIndex } = it;
    const { replies } = it.submit(READ);
    expect(replies).toEqual([]);
    it.acknowledge();
    expect(replies).toMatchObject([{ kind: "described", view: { name: "orders" } }]);
    expect(it.lastIndex).toBe(lastIndex);
  });

  test("a long poll returns no messages when its wait time expires", () => {
    const it = leading(1);
    const { replies } = it.submit(receiveOf(QUEUE, 500));
    it.pass(490);
    expect([replies, it.replica.waitingPolls]).toEqual([[], 1]);
    it.pass(10);
    expect(replies).toMatchObject([{ kind: "granted", grant: { count: 0 } }]);
  });

  test.each<[string, (it: ReplicaHarness, nowMs: MonotonicMs) => void]>([
    ["a tick", (it, nowMs) => it.replica.tick(nowMs, it.wall)],
    ["a run", (it, nowMs) => void it.replica.run(nowMs, it.wall)],
    [
      "a Raft message",
      (it, nowMs) => {
        const nothing = { clusterTime: undefined, estimatedTime: undefined };
        it.replica.onMessage(heartbeat(two, term(0)), nothing, nowMs);
      },
    ],
    [
      "a snapshot chunk request",
      (it, nowMs) => {
        const want = { kind: "want", id: new Uint8Array(16), chunkIndex: 0 } as const;
        it.replica.onSnapshotMessage(two, want, nowMs);
      },
    ],
  ])("a long poll's deadline counts from the time of %s", (_, happens) => {
    const it = leading(1);
    happens(it, monotonic(it.now + 100));
    const { replies } = it.submit(receiveOf(QUEUE, 500));
    it.pass(590);
    expect(replies).toEqual([]);
    it.pass(10);
    expect(replies).toHaveLength(1);
  });

  test("a long poll fails when its queue is deleted", () => {
    const it = leading(1);
    const { replies } = it.submit(receiveOf(QUEUE, 5_000));
    const about = { requestId: NO_REQUEST_ID, queueId: QUEUE };
    it.submit({ kind: "command", command: encoded(encodeDeleteQueue, about) });
    expect(replies).toMatchObject([{ outcome: { reason: "queue-deleted" } }]);
  });

  test("undo makes a grant's messages available again and ignores an empty grant", () => {
    const it = leading(1);
    replyTo(it, sendOf(QUEUE));
    const { lastIndex } = it;
    const granted = replyTo(it, receiveOf(QUEUE));
    const empty = replyTo(it, receiveOf(QUEUE));
    if (granted?.kind !== "granted" || empty?.kind !== "granted")
      throw new Error("expected two grants");
    it.replica.undo(empty.grant);
    it.run();
    expect(it.lastIndex).toBe(lastIndex + 1);
    it.replica.undo(granted.grant);
    it.run();
    expect(it.replica.machine.describe(QUEUE)?.available).toBe(1);
  });

  test("a receive that is cancelled after it was proposed is undone", () => {
    const it = leading(3);
    replyTo(it, sendOf(QUEUE));
    const { replies, ticket } = it.submit(receiveOf(QUEUE));
    it.replica.cancel(ticket);
    it.acknowledge();
    expect(replies).toEqual([]);
    expect(it.replica.machine.describe(QUEUE)?.available).toBe(1);
  });

  test("a leader redirects requests during a leadership transfer", () => {
    const it = leading(3);
    it.replica.raft.stepDownFor("shutdown");
    expect(it.submit(sendOf(QUEUE)).replies).toMatchObject([{ kind: "not-leader" }]);
  });

  test("a leader redirects all requests in flight when it is deposed", () => {
    const it = leading(3);
    const requests = [createOf(queueId(2), "bills"), READ, receiveOf(QUEUE, 9_000)].map((each) =>
      it.submit(each),
    );
    expect(requests.flatMap(({ replies }) => replies)).toEqual([]);
    it.deliver(heartbeat(two, term(it.replica.role.term + 1)));
    expect(requests.map(({ replies }) => replies)).toMatchObject(
      requests.map(() => [{ kind: "not-leader", leader: two }]),
    );
  });

  test("a leader replicates entries from disk to a follower that is behind its cache", () => {
    const it = new ReplicaHarness(3, { raft: { tailBytesMax: 0 } });
    it.lead([two]);
    it.passAcknowledged(500, [two]);
    it.passAcknowledged(500);
    const follower = it.replica.raft.status().peers.find(({ id }) => id === three);
    expect(follower?.match).toBe(it.lastIndex);
  });
});

describe("a change of leadership", () => {
  /** Lets node 2 depose the leader. */
  function depose(it: ReplicaHarness): void {
    it.deliver(heartbeat(two, term(it.replica.role.term + 1)));
  }

  test("a deposed leader redirects new requests to its successor", () => {
    const it = leading(3);
    depose(it);
    expect(it.submit(READ).replies).toMatchObject([{ kind: "not-leader", leader: two }]);
    expect(it.replica.waitingPolls).toBe(0);
  });

  test("a re-elected leader measures queue rates from zero again", () => {
    const it = leading(3);
    const page = { sort: "name", descending: false, offset: 0, limit: 1 } as const;
    const query = { kind: "stats", search: "", names: [], ...page } as const;
    const idle = { result: { total: { sent: 0 } } };
    replyTo(it, sendOf(QUEUE));
    expect(replyTo(it, { kind: "inspect", query })).not.toMatchObject(idle);
    depose(it);
    it.lead();
    expect(replyTo(it, { kind: "inspect", query })).toMatchObject(idle);
  });

  test("a re-elected leader does not undo a grant from its previous leadership", () => {
    const it = leading(3);
    replyTo(it, sendOf(QUEUE));
    const granted = replyTo(it, receiveOf(QUEUE));
    if (granted?.kind !== "granted") throw new Error("expected a grant");
    depose(it);
    it.lead();
    it.replica.undo(granted.grant);
    it.passAcknowledged(100);
    expect(it.replica.machine.describe(QUEUE)).toMatchObject({ available: 0, inFlight: 1 });
  });
});

describe("command batching", () => {
  test("commands that arrive during a write are batched into the next entry", () => {
    const it = leading(1);
    const { lastIndex } = it;
    it.isDiskStuck = true;
    const requests = [1, 2, 3].map(() => it.submit(sendOf(QUEUE)));
    expect(it.lastIndex).toBe(lastIndex + 1);
    it.isDiskStuck = false;
    it.run();
    expect(it.lastIndex).toBe(lastIndex + 2);
    expect(requests.map(({ replies }) => replies.length)).toEqual([1, 1, 1]);
  });

  test("a batch is proposed during a write once it reaches 256 KiB", () => {
    const it = leading(1);
    const { lastIndex } = it;
    it.isDiskStuck = true;
    it.submit(sendOf(QUEUE));
    for (let i = 0; i < 2; i++) it.submit(sendOf(QUEUE, 100_000));
    expect(it.lastIndex).toBe(lastIndex + 1);
    it.submit(sendOf(QUEUE, 100_000));
    expect(it.lastIndex).toBe(lastIndex + 2);
    const ticket = { reply: () => undefined, cancelled: false, origin: 0, receive: 0 } as const;
    for (let i = 0; i < 6; i++) it.replica.submit({ ...ticket }, sendOf(QUEUE, 100_000));
    it.run();
    expect(it.lastIndex).toBe(lastIndex + 4);
  });

  test("commands larger than a batch are all executed", () => {
    const it = leading(1);
    it.isDiskStuck = true;
    const requests = [1, 2, 3, 4, 5].map(() => it.submit(sendOf(QUEUE, 600_000)));
    it.isDiskStuck = false;
    it.run();
    expect(requests.map(({ replies }) => replies.length)).toEqual([1, 1, 1, 1, 1]);
  });

  test("a command completes once a quorum has it, but on a full disk only once the leader has it too", () => {
    for (const isFull of [false, true]) {
      const it = leading(3);
      it.isDiskStuck = true;
      const { replies } = it.submit(sendOf(QUEUE));
      it.isStorageFull = isFull;
      it.acknowledge();
      const { replies: read } = it.submit(READ);
      it.acknowledge();
      expect([replies.length, read.length]).toEqual(isFull ? [0, 0] : [1, 1]);
      it.isDiskStuck = false;
      it.run();
      expect([replies.length, read.length]).toEqual([1, 1]);
    }
  });
});

describe("a new leader", () => {
  const HOUR = { estimatedTime: clusterTime(3_600_000) };

  /**
   * Creates a leader that was elected by node 2, which estimates that an hour has passed. Also returns the replies to a
   * request that was submitted before the leader was ready.
   */
  function elected(): { readonly it: ReplicaHarness; readonly replies: readonly EngineReply[] } {
    const it = new ReplicaHarness(3);
    const isLeading = (): boolean => {
      it.acknowledge([two], HOUR);
      return it.replica.isLeader;
    };
    expect(it.pass(5_000, isLeading)).toBe(true);
    const { replies } = it.submit({ kind: "find", name: "orders" });
    it.acknowledge([two], HOUR);
    // Node 3's vote arrives late and carries no estimate.
    const identity = { incarnation: incarnation(1), boot: 5, bootLastIndex: logIndex(0) };
    const about = { from: three, to: one, term: it.replica.role.term, identity };
    it.deliver({ kind: "vote-response", granted: true, ...about });
    const pass = (ms: number): void => {
      it.pass(ms, () => {
        it.acknowledge([two], HOUR);
        return false;
      });
    };
    pass(900);
    expect(replies).toEqual([]);
    pass(0);
    return { it, replies };
  }
  const timeOf = (it: ReplicaHarness): number => it.replica.clusterNow(it.now);

  test("a new leader serves waiting requests once a majority agrees on how much time has elapsed", () => {
    const { it, replies } = elected();
    it.pass(50);
    it.acknowledge(it.others, HOUR);
    expect(replies).toMatchObject([{ kind: "found" }]);
    expect(timeOf(it)).toBeGreaterThanOrEqual(3_600_000);
  });

  test("a new leader stops waiting for time estimates after ten seconds and ignores a single node's estimate", () => {
    const { it, replies } = elected();
    it.passAcknowledged(8_800, [two]);
    expect(replies).toEqual([]);
    it.passAcknowledged(400, [two]);
    expect(replies).toMatchObject([{ kind: "found" }]);
    expect(timeOf(it)).toBeLessThan(60_000);
  });

  test("every message from the leader carries its cluster time", () => {
    const it = leading(3);
    it.submit(sendOf(QUEUE));
    expect(it.sent.length).toBeGreaterThan(0);
    for (const { times } of it.sent) {
      expect(times).toEqual({
        clusterTime: it.replica.clusterNow(it.now),
        estimatedTime: undefined,
      });
    }
  });
});

describe("a follower", () => {
  test("a follower tracks its leader's time and ignores that of earlier leaders", () => {
    const it = new ReplicaHarness(3);
    const now = (): number => it.replica.clusterNow(it.now);
    it.deliver(heartbeat(two, term(3)), { clusterTime: clusterTime(5_000) });
    it.deliver(heartbeat(two, term(3)));
    expect(now()).toBe(5_000);
    it.deliver(heartbeat(two, term(3)), { clusterTime: clusterTime(9_000) });
    expect(now()).toBe(9_000);
    const { lastIndex } = it.replica.raft;
    const last = { lastIndex, lastTerm: term(0), transfer: true };
    const identity = { incarnation: incarnation(1), boot: 5, bootLastIndex: logIndex(0) };
    it.deliver({ kind: "vote-request", from: three, to: one, term: term(5), identity, ...last });
    it.deliver(heartbeat(two, term(4)), { clusterTime: clusterTime(70_000) });
    expect(now()).toBe(9_000);
  });

  test("a follower sends the previous leader's time only to the new leader", () => {
    const it = new ReplicaHarness(3);
    it.deliver(heartbeat(two, term(3)), { clusterTime: clusterTime(900_000) });
    it.deliver(heartbeat(three, term(4)), { clusterTime: clusterTime(5_000) });
    const identity = { incarnation: incarnation(1), boot: 5, bootLastIndex: logIndex(0) };
    const last = { lastIndex: logIndex(0), lastTerm: term(0) };
    it.deliver({ kind: "pre-vote-request", from: two, to: one, term: term(5), identity, ...last });
    expect(it.sent.map(({ message, times }) => [message.to, times.estimatedTime])).toEqual([
      [two, undefined],
      [three, 900_000],
      [two, undefined],
    ]);
    expect(it.sent.map(({ times }) => times.clusterTime)).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  test("a follower starts a pre-vote immediately when its leader's connection closes", () => {
    const it = new ReplicaHarness(3);
    it.deliver(heartbeat(two, term(3)));
    sentTo(it, three);
    it.replica.peerDown(three, it.now);
    it.run();
    expect(sentTo(it, three)).toEqual([]);
    it.replica.peerDown(two, it.now);
    it.run();
    expect(sentTo(it, three)).toEqual(["pre-vote-request"]);
  });

  test.each([
    [2, true],
    [1, false],
  ])(
    "a follower votes for a restarted node only if it kept both entries it acknowledged (has %i, granted: %s)",
    (bootLastIndex, isGranted) => {
      const it = new ReplicaHarness(3);
      it.deliverEntries(2);
      const old = { node: three, incarnation: incarnation(1), boot: 5, match: logIndex(2) };
      const vector = [old, { ...old, node: two }];
      const last = { index: logIndex(3), term: term(1) };
      // Entry 3 carries the match vector, which records that node 3 acknowledged two entries. The commit index stays at
      // 2, so the follower must use a vector that is not committed yet.
      it.deliver({
        kind: "append-request",
        ...{ from: two, to: one, term: term(1), prevIndex: logIndex(2), prevTerm: term(1) },
        entries: [{ ...last, kind: "commands", data: entryOf([], 1_000, vector) }],
        commit: logIndex(2),
      });
      it.replica.peerDown(two, it.now);
      it.sent.length = 0;
      it.deliver({
        kind: "vote-request",
        ...{ from: three, to: one, term: term(2), lastIndex: last.index, lastTerm: last.term },
        transfer: true,
        identity: { incarnation: incarnation(1), boot: 9, bootLastIndex: logIndex(bootLastIndex) },
      });
      const votes = it.sent.filter(({ message }) => message.kind === "vote-response");
      expect(votes).toMatchObject([{ message: { to: three, granted: isGranted } }]);
    },
  );

  test("snapshot messages reset a follower's election timer", () => {
    const it = new ReplicaHarness(3);
    it.deliver(heartbeat(two, term(3)));
    for (let i = 0; i < 10; i++) {
      it.pass(500);
      it.replica.onSnapshotMessage(two, { kind: "gone", id: new Uint8Array(16) }, it.now);
    }
    expect(sentTo(it, three)).toEqual([]);
    it.pass(2_000);
    expect(sentTo(it, three)).toContain("pre-vote-request");
  });

  /** Creates a follower that has applied 1,024 entries and sent its state hash. */
  function compared(): ReplicaHarness {
    const it = new ReplicaHarness(3);
    it.deliverEntries(1_024);
    expect(it.log).toContain("hash of 1024");
    return it;
  }

  test("a follower stops if its state hash differs from the majority's or the leader's", () => {
    const report = { index: logIndex(1_024), hash: "another" };
    const [both, leader] = [compared(), compared()];
    for (const it of [both, leader]) it.replica.onHash(two, report);
    expect(both.log.join()).not.toContain("fatal");
    both.replica.onHash(three, report);
    expect(both.log.at(-1)).toMatch(/^fatal .* differs from that of a majority/);
    for (let i = 0; i < 12; i++) {
      leader.pass(500);
      leader.deliver(heartbeat(two, term(1)));
    }
    expect(leader.log.join()).toMatch(/fatal .* differs from the leader's/);
  });
});
