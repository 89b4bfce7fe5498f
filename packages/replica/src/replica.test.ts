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
import { createOf, GROUP, receiveOf, sendOf } from "../test/desk-cluster.ts";
import { PlayedReplica } from "../test/played-replica.ts";
import type { EngineReply, EngineRequest } from "./engine-request.ts";
import { encoded, entryOf } from "./testing/hand-log.ts";

const QUEUE = queueId(1);
const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const READ = { kind: "describe", queueId: QUEUE } as const;

/** Creates an idle leader with one empty queue. */
function leading(...how: ConstructorParameters<typeof PlayedReplica>): PlayedReplica {
  const it = new PlayedReplica(...how);
  it.lead();
  expect(answerOf(it, createOf(QUEUE, "orders"))).toMatchObject({ outcome: { kind: "done" } });
  it.passAgreed(200);
  it.log.length = 0;
  return it;
}

/** Submits a request, lets the peers acknowledge everything, and returns the reply. */
function answerOf(it: PlayedReplica, request: EngineRequest): EngineReply | undefined {
  const { replies } = it.ask(request);
  it.agree();
  return replies[0];
}

function heartbeat(from: NodeId, at: Term): RaftMessage {
  return { kind: "heartbeat", from, to: one, term: at, commit: logIndex(0), round: 0 };
}

/** Returns the kinds of the messages sent to `peer` since the last call. */
function saidTo(it: PlayedReplica, peer: NodeId): string[] {
  return it.sent.splice(0).flatMap(({ message }) => (message.to === peer ? message.kind : []));
}

describe("a leader", () => {
  test("knows what a majority had from its log, before that is committed", () => {
    const it = leading(3);
    it.passAgreed(1_000);
    const { lastIndex } = it;
    it.ask(createOf(queueId(2), "later"));
    expect(it.lastIndex).toBeGreaterThan(lastIndex);
    expect(it.replica.raft.recordedMatches().map(({ match }) => match)).toContain(lastIndex);
  });

  test("tells its store and its host that it leads, and that it leads no more", () => {
    const it = new PlayedReplica(3);
    const setLeading = vi.spyOn(it.storage.group(GROUP), "setLeading");
    it.lead();
    const at = it.replica.role.term;
    expect([setLeading.mock.lastCall, it.log.includes("leader")]).toEqual([[true, at], true]);
    it.passAgreed(2_000);
    expect(it.log, "it wrote down what time it is").toContain("anchor");
    it.hear(heartbeat(two, term(at + 1)));
    expect([setLeading.mock.lastCall, it.log.at(-1)]).toEqual([[false, at + 1], "follower"]);
  });

  test("steps aside when its disk has not answered for too long, and no sooner", () => {
    const it = leading(3);
    it.isDiskStuck = true;
    it.ask(createOf(queueId(2), "later"));
    it.passAgreed(500);
    expect(it.log).not.toContain("slow disk");
    it.passAgreed(300);
    expect(it.log).toContain("slow disk");
  });

  test("gives the copying for a checkpoint the turns that it is given", () => {
    const it = leading(1);
    const pump = vi.spyOn(it.storage.group(GROUP), "pump");
    it.replica.pump(77);
    expect(pump.mock.calls).toEqual([[77]]);
  });

  test("writes nothing while nothing happens", () => {
    const it = leading(3);
    const { lastIndex } = it;
    it.passAgreed(1_000);
    expect(it.lastIndex).toBe(lastIndex);
  });

  test("names a process start of another node in its log at once, and once", () => {
    const it = leading(3);
    const { lastIndex } = it;
    it.restart(two, 9);
    it.passAgreed(300);
    expect(it.lastIndex).toBe(lastIndex + 1);
    const recorded = it.replica.raft.recordedMatches();
    expect(recorded.find(({ node }) => node === two)?.boot).toBe(9);
  });

  test("names it once, however long its disk and the others take", () => {
    const it = leading(5);
    const { lastIndex } = it;
    it.isDiskStuck = true;
    it.restart(two, 9);
    it.passAgreed(300, [two]);
    it.isDiskStuck = false;
    it.passAgreed(100);
    expect(it.lastIndex).toBe(lastIndex + 1);
  });

  test("names it, too, when it leads on after nobody took over", () => {
    const it = leading(3);
    expect(it.replica.raft.transferLeadership(two).ok).toBe(true);
    it.restart(two, 9);
    it.passAgreed(3_000);
    expect(it.replica.isLeader).toBe(true);
    const recorded = it.replica.raft.recordedMatches();
    expect(recorded.find(({ node }) => node === two)?.boot).toBe(9);
  });

  test("answers a read once the others say that it leads still, without writing", () => {
    const it = leading(3);
    const { lastIndex } = it;
    const { replies } = it.ask(READ);
    expect(replies).toEqual([]);
    it.agree();
    expect(replies).toMatchObject([{ kind: "described", view: { name: "orders" } }]);
    expect(it.lastIndex).toBe(lastIndex);
  });

  test("ends a receive that waited for long enough", () => {
    const it = leading(1);
    const { replies } = it.ask(receiveOf(QUEUE, 500));
    it.pass(490);
    expect([replies, it.replica.waitingPolls]).toEqual([[], 1]);
    it.pass(10);
    expect(replies).toMatchObject([{ kind: "granted", grant: { count: 0 } }]);
  });

  test.each<[string, (it: PlayedReplica, nowMs: MonotonicMs) => void]>([
    ["time passes", (it, nowMs) => it.replica.tick(nowMs, it.wall)],
    ["it works", (it, nowMs) => void it.replica.run(nowMs, it.wall)],
    [
      "a peer speaks",
      (it, nowMs) => {
        const nothing = { clusterTime: undefined, reckoned: undefined };
        it.replica.onMessage(heartbeat(two, term(0)), nothing, nowMs);
      },
    ],
    [
      "a peer asks for a part of a snapshot",
      (it, nowMs) => {
        const want = { kind: "want", id: new Uint8Array(16), piece: 0 } as const;
        it.replica.onSnapshotMessage(two, want, nowMs);
      },
    ],
  ])("knows what time it is when a receive comes, after %s", (_, happens) => {
    const it = leading(1);
    happens(it, monotonic(it.now + 100));
    const { replies } = it.ask(receiveOf(QUEUE, 500));
    it.pass(590);
    expect(replies).toEqual([]);
    it.pass(10);
    expect(replies).toHaveLength(1);
  });

  test("tells a receive that waits when its queue is gone", () => {
    const it = leading(1);
    const { replies } = it.ask(receiveOf(QUEUE, 5_000));
    const about = { requestId: NO_REQUEST_ID, queueId: QUEUE };
    it.ask({ kind: "command", command: encoded(encodeDeleteQueue, about) });
    expect(replies).toMatchObject([{ outcome: { reason: "queue-not-found" } }]);
  });

  test("takes back a grant that nobody took, and does nothing about one of nothing", () => {
    const it = leading(1);
    answerOf(it, sendOf(QUEUE));
    const { lastIndex } = it;
    const granted = answerOf(it, receiveOf(QUEUE));
    const empty = answerOf(it, receiveOf(QUEUE));
    if (granted?.kind !== "granted" || empty?.kind !== "granted") throw new Error("no grants");
    it.replica.undo(empty.grant);
    it.run();
    expect(it.lastIndex).toBe(lastIndex + 1);
    it.replica.undo(granted.grant);
    it.run();
    expect(it.replica.machine.describe(QUEUE)?.available).toBe(1);
  });

  test("grants nothing to who is gone, though the receive is in its log", () => {
    const it = leading(3);
    answerOf(it, sendOf(QUEUE));
    const { replies, ticket } = it.ask(receiveOf(QUEUE));
    it.replica.cancel(ticket);
    it.agree();
    expect(replies).toEqual([]);
    expect(it.replica.machine.describe(QUEUE)?.available).toBe(1);
  });

  test("hands on what it is asked while another one is to take over", () => {
    const it = leading(3);
    it.replica.raft.stepDownFor("shutdown");
    expect(it.ask(sendOf(QUEUE)).replies).toMatchObject([{ kind: "not-leader" }]);
  });

  test("hands on all that it has in hand when another one leads", () => {
    const it = leading(3);
    const asked = [createOf(queueId(2), "bills"), READ, receiveOf(QUEUE, 9_000)].map((each) =>
      it.ask(each),
    );
    expect(asked.flatMap(({ replies }) => replies)).toEqual([]);
    it.hear(heartbeat(two, term(it.replica.role.term + 1)));
    expect(asked.map(({ replies }) => replies)).toMatchObject(
      asked.map(() => [{ kind: "not-leader", leader: two }]),
    );
  });

  test("sends a follower that is far behind what only its disk has", () => {
    const it = new PlayedReplica(3, { raft: { tailBytesMax: 0 } });
    it.lead([two]);
    it.passAgreed(500, [two]);
    it.passAgreed(500);
    const follower = it.replica.raft.status().peers.find(({ id }) => id === three);
    expect(follower?.match).toBe(it.lastIndex);
  });
});

describe("commands that a leader is given", () => {
  test("while a write is under way go into the next one together", () => {
    const it = leading(1);
    const { lastIndex } = it;
    it.isDiskStuck = true;
    const asked = [1, 2, 3].map(() => it.ask(sendOf(QUEUE)));
    expect(it.lastIndex).toBe(lastIndex + 1);
    it.isDiskStuck = false;
    it.run();
    expect(it.lastIndex).toBe(lastIndex + 2);
    expect(asked.map(({ replies }) => replies.length)).toEqual([1, 1, 1]);
  });

  test("are written at once when they are many, and in entries of a quarter MiB", () => {
    const it = leading(1);
    const { lastIndex } = it;
    it.isDiskStuck = true;
    it.ask(sendOf(QUEUE));
    for (let i = 0; i < 2; i++) it.ask(sendOf(QUEUE, 100_000));
    expect(it.lastIndex).toBe(lastIndex + 1);
    it.ask(sendOf(QUEUE, 100_000));
    expect(it.lastIndex).toBe(lastIndex + 2);
    const ticket = { reply: () => undefined, cancelled: false, origin: 0, receive: 0 } as const;
    for (let i = 0; i < 6; i++) it.replica.submit({ ...ticket }, sendOf(QUEUE, 100_000));
    it.run();
    expect(it.lastIndex).toBe(lastIndex + 4);
  });

  test("are all carried out, however much they are", () => {
    const it = leading(1);
    it.isDiskStuck = true;
    const asked = [1, 2, 3, 4, 5].map(() => it.ask(sendOf(QUEUE, 600_000)));
    it.isDiskStuck = false;
    it.run();
    expect(asked.map(({ replies }) => replies.length)).toEqual([1, 1, 1, 1, 1]);
  });

  test("are answered, and seen by reads, when a majority has them; on a full disk only once this node does", () => {
    for (const isFull of [false, true]) {
      const it = leading(3);
      it.isDiskStuck = true;
      const { replies } = it.ask(sendOf(QUEUE));
      it.isStorageFull = isFull;
      it.agree();
      const { replies: read } = it.ask(READ);
      it.agree();
      expect([replies.length, read.length]).toEqual(isFull ? [0, 0] : [1, 1]);
      it.isDiskStuck = false;
      it.run();
      expect([replies.length, read.length]).toEqual([1, 1]);
    }
  });
});

describe("a new leader", () => {
  const HOUR = { reckoned: clusterTime(3_600_000) };

  /**
   * Creates a leader elected by node 2, which estimates that an hour has passed. Also returns an early request's
   * replies.
   */
  function elected(): { readonly it: PlayedReplica; readonly replies: readonly EngineReply[] } {
    const it = new PlayedReplica(3);
    const isLeading = (): boolean => {
      it.agree([two], HOUR);
      return it.replica.isLeader;
    };
    expect(it.pass(5_000, isLeading)).toBe(true);
    const { replies } = it.ask({ kind: "find", name: "orders" });
    it.agree([two], HOUR);
    // Node 3's vote arrives late and carries no estimate.
    const identity = { incarnation: incarnation(1), boot: 5, bootLastIndex: logIndex(0) };
    const about = { from: three, to: one, term: it.replica.role.term, identity };
    it.hear({ kind: "vote-response", granted: true, ...about });
    const pass = (ms: number): void => {
      it.pass(ms, () => {
        it.agree([two], HOUR);
        return false;
      });
    };
    pass(900);
    expect(replies).toEqual([]);
    pass(0);
    return { it, replies };
  }
  const timeOf = (it: PlayedReplica): number => it.replica.clusterNow(it.now);

  test("serves those who came early once the others said how much time has passed", () => {
    const { it, replies } = elected();
    it.pass(50);
    it.agree(it.others, HOUR);
    expect(replies).toMatchObject([{ kind: "found" }]);
    expect(timeOf(it)).toBeGreaterThanOrEqual(3_600_000);
  });

  test("does not wait for long, and believes no single one", () => {
    const { it, replies } = elected();
    it.passAgreed(200, [two]);
    expect(replies).toMatchObject([{ kind: "found" }]);
    expect(timeOf(it)).toBeLessThan(60_000);
  });

  test("tells the others the time with all that it says", () => {
    const it = leading(3);
    it.ask(sendOf(QUEUE));
    expect(it.sent.length).toBeGreaterThan(0);
    for (const { times } of it.sent) {
      expect(times).toEqual({ clusterTime: it.replica.clusterNow(it.now), reckoned: undefined });
    }
  });
});

describe("a follower", () => {
  test("knows the time of its leader, and of no earlier one", () => {
    const it = new PlayedReplica(3);
    const now = (): number => it.replica.clusterNow(it.now);
    it.hear(heartbeat(two, term(3)), { clusterTime: clusterTime(5_000) });
    it.hear(heartbeat(two, term(3)));
    expect(now()).toBe(5_000);
    it.hear(heartbeat(two, term(3)), { clusterTime: clusterTime(9_000) });
    expect(now()).toBe(9_000);
    const { lastIndex } = it.replica.raft;
    const last = { lastIndex, lastTerm: term(0), transfer: true };
    const identity = { incarnation: incarnation(1), boot: 5, bootLastIndex: logIndex(0) };
    it.hear({ kind: "vote-request", from: three, to: one, term: term(5), identity, ...last });
    it.hear(heartbeat(two, term(4)), { clusterTime: clusterTime(70_000) });
    expect(now()).toBe(9_000);
  });

  test("tells a new leader, and nobody else, what time it was with the last one", () => {
    const it = new PlayedReplica(3);
    it.hear(heartbeat(two, term(3)), { clusterTime: clusterTime(900_000) });
    it.hear(heartbeat(three, term(4)), { clusterTime: clusterTime(5_000) });
    const identity = { incarnation: incarnation(1), boot: 5, bootLastIndex: logIndex(0) };
    const last = { lastIndex: logIndex(0), lastTerm: term(0) };
    it.hear({ kind: "pre-vote-request", from: two, to: one, term: term(5), identity, ...last });
    expect(it.sent.map(({ message, times }) => [message.to, times.reckoned])).toEqual([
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

  test("wants to lead at once when its leader's connection breaks", () => {
    const it = new PlayedReplica(3);
    it.hear(heartbeat(two, term(3)));
    saidTo(it, three);
    it.replica.peerDown(three, it.now);
    it.run();
    expect(saidTo(it, three)).toEqual([]);
    it.replica.peerDown(two, it.now);
    it.run();
    expect(saidTo(it, three)).toEqual(["pre-vote-request"]);
  });

  test.each([
    [2, true],
    [1, false],
  ])("votes for an old copy of a disk with %i entries: %s", (bootLastIndex, isGranted) => {
    const it = new PlayedReplica(3);
    it.hearEntries(2);
    const old = { node: three, incarnation: incarnation(1), boot: 5, match: logIndex(2) };
    const vector = [old, { ...old, node: two }];
    const last = { index: logIndex(3), term: term(1) };
    // The entry with the vector is not committed.
    it.hear({
      kind: "append-request",
      ...{ from: two, to: one, term: term(1), prevIndex: logIndex(2), prevTerm: term(1) },
      entries: [{ ...last, kind: "commands", data: entryOf([], 1_000, vector) }],
      commit: logIndex(2),
    });
    it.replica.peerDown(two, it.now);
    it.sent.length = 0;
    it.hear({
      kind: "vote-request",
      ...{ from: three, to: one, term: term(2), lastIndex: last.index, lastTerm: last.term },
      transfer: true,
      identity: { incarnation: incarnation(1), boot: 9, bootLastIndex: logIndex(bootLastIndex) },
    });
    const votes = it.sent.filter(({ message }) => message.kind === "vote-response");
    expect(votes).toMatchObject([{ message: { to: three, granted: isGranted } }]);
  });

  test("takes the pieces of a snapshot for a sign of life", () => {
    const it = new PlayedReplica(3);
    it.hear(heartbeat(two, term(3)));
    for (let i = 0; i < 10; i++) {
      it.pass(500);
      it.replica.onSnapshotMessage(two, { kind: "gone", id: new Uint8Array(16) }, it.now);
    }
    expect(saidTo(it, three)).toEqual([]);
    it.pass(2_000);
    expect(saidTo(it, three)).toContain("pre-vote-request");
  });

  /** Creates a follower that has applied 1,024 entries and sent its state hash. */
  function compared(): PlayedReplica {
    const it = new PlayedReplica(3);
    it.hearEntries(1_024);
    expect(it.log).toContain("hash of 1024");
    return it;
  }

  test("stops when its state is another than that of the others", () => {
    const said = { index: logIndex(1_024), hash: "another" };
    const [both, leader] = [compared(), compared()];
    for (const it of [both, leader]) it.replica.onHash(two, said);
    expect(both.log.join()).not.toContain("fatal");
    both.replica.onHash(three, said);
    expect(both.log.at(-1)).toMatch(/^fatal .* differs from that of a majority/);
    for (let i = 0; i < 12; i++) {
      leader.pass(500);
      leader.hear(heartbeat(two, term(1)));
    }
    expect(leader.log.join()).toMatch(/fatal .* differs from the leader's/);
  });
});
