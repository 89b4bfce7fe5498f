/** Tests when a replica takes checkpoints, serves snapshot requests and compacts its log. */
import { type LogIndex, logIndex, monotonic, type NodeId, nodeId, term } from "@kqueuey/base";
import { encodePurgeQueue, NO_REQUEST_ID, type QueueMachine, queueId } from "@kqueuey/queue";
import { bootstrapMembership } from "@kqueuey/raft";
import type { CheckpointMeta, StoreDone, StoreFailure } from "@kqueuey/storage";
import { beforeEach, expect, test } from "vitest";
import { creationOf, encoded, ManualLog, sendOf } from "../testing/manual-log.ts";
import { decodeGroupMeta } from "../wire/group-meta.ts";
import { CheckpointScheduler } from "./checkpoint-scheduler.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const QUEUE = queueId(1);
const FAILED: StoreFailure = { code: "io", message: "disk error" };

/** Builds a state after three entries, which create a queue, send a message and purge the queue. */
function purgedMachine(): QueueMachine {
  const log = new ManualLog();
  log.write(creationOf(QUEUE, "orders"), sendOf(QUEUE, ["one"]));
  const purge = { requestId: NO_REQUEST_ID, queueId: QUEUE, intervalMs: undefined };
  log.write(encoded(encodePurgeQueue, purge));
  return log.machine;
}

class Bench {
  readonly machine = purgedMachine();
  readonly log: string[] = [];
  readonly checkpoints: StoreDone<CheckpointMeta>[] = [];
  peers: { id: NodeId; active: boolean; match: LogIndex }[] = [];
  isLeader = false;
  readonly fullPeers = new Set<NodeId>();
  isErasureUrgent = false;
  isWorthIt = false;
  bytes = 0;
  isRunning = false;
  covered: number | undefined;
  firstIndex = 1;
  meta: Pick<CheckpointMeta, "index" | "term" | "membership"> | undefined;
  readonly scheduler = new CheckpointScheduler(
    { checkpointEveryBytes: 100 },
    {
      store: {
        bodiesReleased: (entry, count) => this.log.push(`${count} of ${entry} released`),
        checkpoint: (_source, meta, done) => {
          this.meta = meta;
          if (!this.isRunning) this.checkpoints.push(done);
          return !this.isRunning;
        },
        createSnapshot: (_done, from) => this.log.push(`snapshot from ${from}`),
        firstIndex: () => logIndex(this.firstIndex),
        isCheckpointWorthwhile: (applied, isFollowerAway) =>
          this.isWorthIt && !isFollowerAway && applied === 3,
        latestCheckpoint: () =>
          this.covered === undefined
            ? undefined
            : {
                index: logIndex(this.covered),
                term: term(1),
                membership: new Uint8Array(0),
                hardState: undefined,
              },
        setNeededFrom: (index, lacked) =>
          this.log.push(
            `needed from ${index}${lacked === undefined ? "" : `, lacked from ${lacked}`}`,
          ),
        stats: () => ({ checkpointRunning: this.isRunning, uncheckpointedBytes: this.bytes }),
      },
      raft: {
        compact: (index) => this.log.push(`compacted to ${index}`),
        membershipAt: (index) => ({ index, membership: bootstrapMembership([one, two]) }),
        recordedMatches: () => [],
        status: () => ({ id: one, applied: logIndex(9), peers: this.peers }),
      },
      dedupStore: { persist: () => this.log.push("persisted dedup") },
    },
  );

  /** Runs the maintenance and returns its actions. */
  run(nowMs = 0): string[] {
    this.scheduler.run(monotonic(nowMs), {
      isSuspended: false,
      machine: this.machine,
      appliedTerm: term(4),
      isLeader: this.isLeader,
      fullPeers: this.fullPeers,
      isErasureUrgent: this.isErasureUrgent,
      began: () => this.log.push("began"),
      done: (failure) => this.log.push(failure?.message ?? "done"),
    });
    return this.log.splice(0);
  }
}

let bench = new Bench();
beforeEach(() => {
  bench = new Bench();
});

test("maintenance is due every 200 ms", () => {
  const isDue = (ms: number): boolean => bench.scheduler.isDue(monotonic(ms));
  expect(isDue(0)).toBe(true);
  bench.run();
  expect([isDue(199), isDue(200)]).toEqual([false, true]);
});

test("maintenance frees purged messages and reports their released bodies to the store", () => {
  expect(bench.run()).toEqual(["1 of 2 released", "needed from 10", "persisted dedup"]);
  expect(bench.run()).toEqual(["needed from 10", "persisted dedup"]);
});

test("the leader tells the store when a follower is away, so that it can postpone a checkpoint", () => {
  const peer = (id: NodeId, active: boolean) => ({ id, active, match: logIndex(1) });
  bench.isWorthIt = true;
  bench.peers = [peer(two, false)];
  expect(bench.run()).toContain("began");
  bench.isLeader = true;
  expect(bench.run()).not.toContain("began");
  bench.peers = [peer(one, false), peer(two, true)];
  expect(bench.run()).toContain("began");
});

test("the leader keeps the log for active followers, and Raft compacts what the store has dropped", () => {
  const match = logIndex(5);
  bench.peers = [
    { id: one, active: true, match: logIndex(1) },
    { id: two, active: true, match },
    { id: three, active: false, match: logIndex(2) },
  ];
  expect(bench.run()).toContain("needed from 10");
  bench.isLeader = true;
  expect(bench.run()).toContain("needed from 6");
  const compacted = [2, 2, 10, 11].map((firstIndex) => {
    bench.firstIndex = firstIndex;
    return bench.run().filter((line) => line.startsWith("compacted"));
  });
  expect(compacted).toEqual([["compacted to 1"], [], ["compacted to 9"], []]);
});

test("a checkpoint starts at the byte threshold, which is 25% higher on the leader", () => {
  const begins = (bytes: number, isLeader: boolean): boolean => {
    bench.bytes = bytes;
    bench.isLeader = isLeader;
    return bench.run().includes("began");
  };
  expect([begins(99, false), begins(100, false)]).toEqual([false, true]);
  expect([begins(124, true), begins(125, true)]).toEqual([false, true]);
  expect(bench.meta).toMatchObject({ index: 3, term: 4 });
  const membership = { index: 3, membership: bootstrapMembership([one, two]) };
  expect(decodeGroupMeta(bench.meta?.membership ?? new Uint8Array(0))).toEqual({
    membership,
    recorded: [],
  });
  bench.checkpoints[0]?.({ ok: false, failure: FAILED });
  bench.checkpoints[1]?.({
    ok: true,
    value: {
      index: logIndex(3),
      term: term(4),
      membership: new Uint8Array(0),
      hardState: undefined,
    },
  });
  expect(bench.log.splice(0)).toEqual([FAILED.message, "done"]);
  bench.isRunning = true;
  expect(begins(1_000, false)).toBe(false);
});

test("no checkpoint starts unless new entries have been applied", () => {
  bench.bytes = 1_000;
  bench.covered = 3;
  expect(bench.run()).not.toContain("began");
  bench.covered = 2;
  expect(bench.run()).toContain("began");
});

test("a checkpoint starts when the store reports that it would free log space", () => {
  expect(bench.run()).not.toContain("began");
  bench.isWorthIt = true;
  expect(bench.run()).toContain("began");
});

test("a snapshot request is served by the first checkpoint that covers its index", () => {
  const snapshots = (): string[] => bench.run().filter((line) => /^(snapshot|began)/.test(line));
  for (const from of [2, 3, 4]) bench.scheduler.snapshot(logIndex(from), () => undefined);
  bench.covered = 2;
  expect(snapshots()).toEqual(["snapshot from 2", "began"]);
  bench.covered = 3;
  // The applied index has not reached 4 yet.
  expect(snapshots()).toEqual(["snapshot from 3"]);
  bench.covered = 4;
  expect([snapshots(), snapshots()]).toEqual([["snapshot from 4"], []]);
});

test("the log is not kept for a follower whose disk is full and that has made no progress for five seconds", () => {
  const three = nodeId(3);
  const neededAt = (nowMs: number, matches: readonly [number, number]): string | undefined => {
    bench.peers = [two, three].map((id, at) => ({
      id,
      active: true,
      match: logIndex(matches[at] ?? 0),
    }));
    return bench.run(nowMs).find((line) => line.startsWith("needed"));
  };
  bench.isLeader = true;
  bench.fullPeers.add(two);
  expect(neededAt(0, [2, 5])).toBe("needed from 3");
  expect(neededAt(4_999, [2, 5])).toBe("needed from 3");
  expect(neededAt(5_000, [2, 5])).toBe("needed from 6, lacked from 3");
  expect(neededAt(5_200, [3, 5])).toBe("needed from 4");
  bench.fullPeers.add(three);
  neededAt(5_400, [3, 5]);
  expect(neededAt(10_400, [3, 5])).toBe("needed from 10, lacked from 4");
});

test("urgent erasure keeps the log only for followers that make progress, whether or not their disks are full", () => {
  const neededAt = (nowMs: number, match: number): string | undefined => {
    bench.peers = [{ id: two, active: true, match: logIndex(match) }];
    return bench.run(nowMs).find((line) => line.startsWith("needed"));
  };
  bench.isLeader = true;
  neededAt(0, 2);
  expect(neededAt(5_000, 2)).toBe("needed from 3");
  bench.isErasureUrgent = true;
  expect(neededAt(5_200, 2)).toBe("needed from 10");
  bench.fullPeers.add(two);
  expect(neededAt(5_400, 2)).toBe("needed from 10");
  expect(neededAt(5_600, 3)).toBe("needed from 4");
});
