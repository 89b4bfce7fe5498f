/**
 * Tests receives on the leader: retries, long polls, body reads, and the undoing of grants (the leases that one receive
 * created) that could not be delivered.
 */
import { logIndex, monotonic, nodeId } from "@kqueuey/base";
import { type GrantedOutcome, NO_REQUEST_ID, type Outcome, queueId } from "@kqueuey/queue";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { FAILED, QUEUE, RETRIED_ID, ReceiveHarness } from "../../test/receive-harness.ts";
import type { EngineReply } from "../api/engine-request.ts";
import { LostBodies } from "../repair/lost-bodies.ts";

function grantIn(replies: readonly EngineReply[]): GrantedOutcome | undefined {
  const reply = replies.at(-1);
  return reply?.kind === "granted" ? reply.grant : undefined;
}

describe("retried receives", () => {
  let bench = new ReceiveHarness();
  let first: EngineReply[] = [];
  let second: EngineReply[] = [];
  beforeEach(() => {
    bench = new ReceiveHarness();
    first = [];
    second = [];
  });

  test("a retry of a proposed receive gets the first attempt's messages, and their leases are not undone", () => {
    const ticket = bench.receive(first);
    bench.cancel(ticket);
    bench.receive(second);
    bench.commit();
    bench.read();
    bench.commit();
    expect(bench.proposed).toEqual(["receive"]);
    expect(grantIn(second)?.count).toBe(1);
    expect(bench.inFlight).toBe(1);
  });

  test("a retry that arrives while the bodies are being read gets the same grant", () => {
    const ticket = bench.receive(first);
    bench.commit();
    bench.cancel(ticket);
    bench.receive(second);
    bench.read();
    bench.commit();
    expect(grantIn(second)?.count).toBe(1);
    expect(bench.inFlight).toBe(1);
  });

  test("the first attempt gets an empty response when a retry replaces it", () => {
    bench.receive(first);
    bench.receive(second);
    bench.commit();
    bench.read();
    expect(grantIn(first)?.count).toBe(0);
    expect(grantIn(second)?.count).toBe(1);
  });

  test("a retry keeps waiting when the first attempt is cancelled afterwards", () => {
    bench.receive([]);
    bench.commit();
    bench.read();
    const requestId = { ...RETRIED_ID, hash: RETRIED_ID.hash.with(0, 1) };
    const ticket = bench.receive(first, { requestId, waitMs: 1_000 });
    bench.receive(second, { requestId, waitMs: 1_000 });
    bench.cancel(ticket);
    expect(bench.receives.waiting).toBe(1);
    bench.send([]);
    bench.commit();
    bench.read();
    expect(grantIn(second)?.count).toBe(1);
  });

  test("a retry's wait time applies whether the first attempt is waiting or proposed", () => {
    bench.receive([]);
    bench.commit();
    bench.read();
    const requestId = { ...RETRIED_ID, hash: RETRIED_ID.hash.with(0, 1) };
    bench.receive(first, { requestId, waitMs: 1_000 });
    bench.receive(second, { requestId });
    expect([first.length, second.length, bench.receives.waiting]).toEqual([1, 1, 0]);
    bench.receive(first, { requestId, waitMs: 1_000 });
    bench.send([]);
    bench.receive(second, { requestId });
    bench.loseSends();
    bench.commit();
    expect([first.length, second.length, bench.receives.waiting]).toEqual([2, 2, 0]);
    expect(grantIn(second)?.count).toBe(0);
  });

  test("cancelling a retry does not undo a grant that the first attempt delivered", () => {
    bench.receive(first);
    bench.commit();
    bench.read();
    bench.cancel(bench.receive(second));
    bench.commit();
    bench.commit();
    expect(grantIn(first)?.count).toBe(1);
    expect(bench.proposed).toEqual(["receive", "receive"]);
    expect(bench.inFlight).toBe(1);
  });

  test("a grant that a retry delivered is not undone when the first response is lost", () => {
    bench.receive(first);
    bench.commit();
    bench.read();
    bench.receive(second);
    bench.commit();
    bench.read();
    const lost = grantIn(first);
    if (lost !== undefined) bench.receives.grants.undo(lost);
    bench.commit();
    expect([lost?.replayed, grantIn(second)?.count, bench.inFlight]).toEqual([false, 1, 1]);
  });

  test("a queued body read becomes obsolete when the caller cancels or the lease expires", () => {
    const ticket = bench.receive(first);
    bench.commit();
    const { isObsolete } = bench;
    expect(isObsolete()).toBe(false);
    ticket.cancelled = true;
    expect(isObsolete()).toBe(true);
    ticket.cancelled = false;
    bench.commit(60_000);
    bench.receive(second, { requestId: NO_REQUEST_ID });
    bench.commit();
    expect(isObsolete()).toBe(true);
  });

  test("a grant is undone when all attempts are cancelled", () => {
    bench.cancel(bench.receive(first));
    bench.cancel(bench.receive(second));
    bench.commit();
    bench.commit();
    expect(bench.proposed).toEqual(["receive", "undelivered"]);
    expect(bench.inFlight).toBe(0);
  });

  test("the retry of an undone long poll is empty, and the next receive gets the message", () => {
    bench.cancel(bench.receive(first, { waitMs: 20_000 }));
    bench.commit();
    bench.commit();
    bench.receive(second, { waitMs: 20_000 });
    bench.commit();
    expect(grantIn(second)?.count).toBe(0);
    bench.receive(second, { requestId: NO_REQUEST_ID });
    bench.commit();
    bench.read();
    expect(grantIn(second)?.count).toBe(1);
  });
});

describe("long polls and sends", () => {
  const waiting = { requestId: NO_REQUEST_ID, waitMs: 1_000 };
  const newBench = (): ReceiveHarness => {
    const bench = new ReceiveHarness();
    bench.receive([]);
    bench.commit();
    bench.read();
    bench.proposed.length = 0;
    return bench;
  };

  test("only as many waiting receives as a send has messages are proposed with it", () => {
    const bench = newBench();
    const replies: EngineReply[][] = [[], []];
    for (const each of replies) bench.receive(each, waiting);
    const sent: (Outcome | "lost")[] = [];
    bench.send(sent);
    expect(bench.proposed).toEqual(["send", "receive"]);
    bench.commit();
    bench.read();
    expect(sent).toMatchObject([{ kind: "sent" }]);
    expect(replies.map((each) => grantIn(each)?.count)).toEqual([1, undefined]);
    expect(bench.proposed).toEqual(["send", "receive"]);
    expect(bench.receives.waiting).toBe(1);
  });

  test("a long poll that arrives while a send is being written is proposed for its unreserved message", () => {
    const bench = newBench();
    const replies: EngineReply[][] = [[], []];
    bench.send([]);
    for (const each of replies) bench.receive(each, waiting);
    expect(bench.proposed).toEqual(["send", "receive"]);
    bench.commit();
    bench.read();
    expect(replies.map((each) => grantIn(each)?.count)).toEqual([1, undefined]);
    expect(bench.receives.waiting).toBe(1);
  });

  test("a short poll does not wait for a send that is being written", () => {
    const bench = newBench();
    const replies: EngineReply[] = [];
    bench.send([]);
    bench.receive(replies, { requestId: NO_REQUEST_ID });
    expect(grantIn(replies)?.count).toBe(0);
    expect(bench.proposed).toEqual(["send"]);
  });

  test("a send with a delay does not wake waiting receives", () => {
    const bench = newBench();
    bench.receive([], waiting);
    bench.send([], 5_000);
    bench.commit();
    expect(bench.proposed).toEqual(["send"]);
    expect(bench.receives.waiting).toBe(1);
  });

  test("a lost send does not prevent receives from being proposed with the next send", () => {
    const bench = newBench();
    bench.receive([], waiting);
    const sent: (Outcome | "lost")[] = [];
    bench.send(sent);
    bench.lose();
    expect(sent).toEqual(["lost"]);
    const replies: EngineReply[] = [];
    bench.receive(replies, waiting);
    bench.send([]);
    bench.commit();
    bench.read();
    expect(bench.proposed).toEqual(["send", "receive", "send", "receive"]);
    expect(grantIn(replies)?.count).toBe(1);
  });
});

describe("receives without messages", () => {
  const waiting = { requestId: NO_REQUEST_ID, waitMs: 1_000 };
  let bench = new ReceiveHarness();
  let replies: EngineReply[] = [];
  beforeEach(() => {
    bench = new ReceiveHarness();
    replies = [];
  });
  const takeTheOne = (): void => {
    bench.receive([]);
    bench.commit();
    bench.read();
  };

  test("a short poll on an empty queue returns an empty grant", () => {
    takeTheOne();
    bench.receive(replies, { requestId: NO_REQUEST_ID });
    const none = new Float64Array(0);
    const grant = {
      kind: "granted",
      queueId: QUEUE,
      replayed: false,
      grantFirst: 0,
      grantCount: 0,
      count: 0,
      leaseMs: 0,
      nowMs: 0,
      sequences: none,
      entries: none,
      offsets: new Uint32Array(0),
      tokens: none,
      deadlines: none,
      receiveCounts: new Uint32Array(0),
      firstReceived: none,
    };
    expect(replies).toEqual([{ kind: "granted", grant, records: [], checked: true }]);
  });

  test("a receive fails if its queue does not exist or too many receives are waiting", () => {
    bench.receive(replies, { ...waiting, queue: queueId(9) });
    expect(replies).toMatchObject([{ outcome: { reason: "queue-not-found" } }]);
    takeTheOne();
    for (let i = 0; i < 11; i++) bench.receive(replies, waiting);
    expect(bench.receives.waitingFor(QUEUE)).toBe(10);
    expect(replies.slice(1)).toMatchObject([{ kind: "failed", code: "THROTTLED" }]);
  });

  test("a receive whose proposal is lost leaves its message to the next waiting receive", () => {
    bench.paused.set([QUEUE]);
    bench.receive(replies, waiting);
    bench.receive(replies, waiting);
    bench.paused.set([]);
    bench.receives.wake(monotonic(0));
    expect(bench.receives.waiting).toBe(1);
    bench.lose();
    bench.commit();
    bench.commit();
    bench.read();
    expect(replies).toMatchObject([{ kind: "not-leader" }, { grant: { count: 1 } }]);
  });

  test("a waiting receive gets a message ahead of a receive that arrives at the same moment", () => {
    bench.paused.set([QUEUE]);
    bench.receive(replies, waiting);
    bench.paused.set([]);
    const later: EngineReply[] = [];
    bench.receive(later, waiting);
    bench.receives.wake(monotonic(0));
    bench.commit();
    bench.read();
    expect([grantIn(replies)?.count, later]).toEqual([1, []]);
  });

  test("a receive on a paused queue waits until the queue is resumed", () => {
    bench.paused.set([QUEUE]);
    bench.receive(replies, { requestId: NO_REQUEST_ID });
    expect(grantIn(replies)?.count).toBe(0);
    bench.receive(replies, waiting);
    bench.receives.markWoken(QUEUE);
    bench.receives.wake(monotonic(0));
    expect(bench.proposed).toEqual([]);
    bench.paused.set([]);
    bench.receives.wake(monotonic(0));
    expect(bench.proposed).toEqual(["receive"]);
  });

  test("a proposed receive that is granted nothing waits again until its deadline", () => {
    takeTheOne();
    bench.receive(replies, waiting);
    for (const ms of [999, 1_000]) {
      bench.send([]);
      bench.receives.tick(monotonic(ms - 1));
      bench.loseSends();
      // The entry is applied at this time.
      bench.receives.wake(monotonic(ms));
      bench.commit();
      expect([ms, bench.receives.waiting, replies.length]).toEqual(
        ms === 999 ? [ms, 1, 0] : [ms, 0, 1],
      );
    }
    expect(grantIn(replies)?.count).toBe(0);
  });

  test("a retry whose messages were deleted returns an empty grant instead of waiting", () => {
    takeTheOne();
    bench.delete();
    bench.receive(replies, { waitMs: 1_000 });
    bench.commit();
    expect(grantIn(replies)).toMatchObject({ count: 0, replayed: true });
  });

  test("waiting and proposed receives are redirected on a step-down", () => {
    const proposed: EngineReply[] = [];
    bench.receive(proposed, waiting);
    bench.receive(replies, waiting);
    expect(bench.receives.lastReceiveMs(QUEUE)).toBe(0);
    bench.receives.loseAll(nodeId(2));
    bench.lose();
    expect(replies).toMatchObject([{ kind: "not-leader", leader: 2 }]);
    expect(proposed).toMatchObject([{ kind: "not-leader", leader: 0 }]);
    expect(bench.receives.waiting).toBe(0);
  });
});

test("a retry after a re-election attaches to a receive whose bodies are still being read", () => {
  const bench = new ReceiveHarness();
  const first: EngineReply[] = [];
  const second: EngineReply[] = [];
  bench.receive(first);
  bench.commit();
  bench.reelect();
  bench.receive(second);
  bench.read();
  expect(bench.proposed).toEqual(["receive"]);
  expect([grantIn(first)?.count, grantIn(second)?.count]).toEqual([0, 1]);
});

test("cancelling a receive from before a re-election does not affect a later receive", () => {
  const bench = new ReceiveHarness();
  const ticket = bench.receive([]);
  bench.commit();
  bench.reelect();
  bench.receive([], { requestId: NO_REQUEST_ID, waitMs: 1_000 });
  bench.cancel(ticket);
  expect(bench.receives.waiting).toBe(1);
});

describe("reading the bodies of a grant", () => {
  let bench = new ReceiveHarness();
  let replies: EngineReply[] = [];
  let ticket = bench.receive(replies);
  beforeEach(() => {
    bench = new ReceiveHarness();
    replies = [];
    ticket = bench.receive(replies);
    bench.commit();
    expect(bench.inFlight).toBe(1);
  });
  const isUndone = (): boolean => {
    bench.commit();
    return bench.proposed.includes("undelivered") && bench.inFlight === 0;
  };

  test.each(["failed", "dropped"] as const)(
    "a body read that is %s fails the receive and undoes the grant",
    (how) => {
      bench.read(how);
      expect(replies).toMatchObject([{ kind: "failed", code: "UNAVAILABLE" }]);
      expect(bench.failures).toEqual(how === "failed" ? [FAILED] : []);
      expect(isUndone()).toBe(true);
    },
  );

  test.each(["read", "dropped"] as const)(
    "a grant is undone if its caller cancelled before the bodies were %s",
    (how) => {
      bench.cancel(ticket);
      bench.read(how);
      expect([replies.length, bench.released]).toEqual([0, how === "read" ? 1 : 0]);
      expect(isUndone()).toBe(true);
    },
  );

  test("a lost undo proposal is retried on the next tick", () => {
    bench.cancel(ticket);
    bench.read();
    bench.lose();
    expect(bench.inFlight).toBe(1);
    bench.receives.tick(monotonic(10));
    expect(isUndone()).toBe(true);
    bench.receives.tick(monotonic(20));
    expect(bench.proposed).toEqual(["receive", "undelivered", "undelivered"]);
  });

  test("a body read that contains lost bodies releases its memory from the response budget", () => {
    bench.read("lost");
    expect([grantIn(replies)?.count, bench.released]).toEqual([0, 1]);
  });

  test("a disk read completes the receive in the engine's next run", () => {
    bench.deferred = [];
    bench.read();
    expect(replies).toHaveLength(0);
    for (const task of bench.deferred) task();
    expect([grantIn(replies)?.count, bench.released]).toEqual([1, 0]);
  });

  test("bodies read for an inspection are released after the callback", () => {
    const seen: (number | undefined)[] = [];
    for (const how of ["read", "failed", "dropped"] as const) {
      const refs = [{ entry: logIndex(2), offset: 0 }];
      bench.receives.readBodies(refs, (records) => seen.push(records?.length));
      expect(bench.isObsolete()).toBe(false);
      if (how === "read") bench.cancel(ticket);
      bench.read(how);
    }
    expect([seen, bench.failures]).toEqual([[1, undefined, undefined], [FAILED]]);
    expect(bench.released).toBe(2);
  });
});

test("the time spent reading a lost body counts towards how long the leader holds its lease", () => {
  const withholdLost = vi.spyOn(LostBodies.prototype, "withholdLost");
  const bench = new ReceiveHarness();
  bench.receive([]);
  bench.receives.tick(monotonic(1_000));
  bench.commit();
  bench.receives.tick(monotonic(4_000));
  bench.read("lost");
  const passedMs = withholdLost.mock.lastCall?.[2];
  withholdLost.mockRestore();
  expect(passedMs).toBe(3_000);
});

test("the messages reserved for one receive are not reserved for another", () => {
  const bench = new ReceiveHarness();
  const waiting = { requestId: NO_REQUEST_ID, waitMs: 1_000 };
  bench.send([]);
  bench.commit();
  const replies: EngineReply[] = [];
  bench.receive(replies, { ...waiting, limit: 2 });
  bench.receive([], waiting);
  expect(bench.proposed).toEqual(["send", "receive"]);
  bench.commit();
  bench.read();
  expect([grantIn(replies)?.count, bench.receives.waiting]).toEqual([2, 1]);
});

test.each<[string, (key: Uint8Array) => Parameters<ReceiveHarness["receive"]>[1]]>([
  ["requests whose ids", (hash) => ({ requestId: { kind: "hash", hash }, waitMs: 1_000 })],
  ["attempts whose keys", (attemptKey) => ({ attemptKey, waitMs: 1_000 })],
])("%s differ in one byte are distinct, and equal ones are retries", (_what, named) => {
  const bench = new ReceiveHarness();
  const { hash } = RETRIED_ID;
  bench.receive([], named(hash));
  const keys = [hash.with(0, 1), hash.with(1, 1), hash.with(14, 1), hash.with(15, 1)];
  const replies: EngineReply[] = [];
  for (const key of keys) bench.receive(replies, named(key));
  expect([bench.receives.waiting, replies.length]).toEqual([4, 0]);
  bench.receive([], named(hash.with(1, 1)));
  expect([bench.receives.waiting, replies.length]).toEqual([4, 1]);
});

test("cancelling a finished or replaced receive does not affect other receives", () => {
  const bench = new ReceiveHarness();
  const named = (byte: number, waitMs: number): Parameters<ReceiveHarness["receive"]>[1] => ({
    requestId: { kind: "hash", hash: RETRIED_ID.hash.with(0, byte) },
    waitMs,
  });
  bench.paused.set([QUEUE]);
  bench.receive([], named(1, 1_000));
  const replaced = bench.receive([], named(2, 1_000));
  bench.receive([], named(2, 1_000));
  const expired = bench.receive([], named(3, 500));
  bench.receives.tick(monotonic(500));
  for (const ticket of [replaced, expired]) {
    bench.cancel(ticket);
    expect(bench.receives.waiting).toBe(2);
  }
});
