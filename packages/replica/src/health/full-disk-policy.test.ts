/** Tests how leaders and followers behave when their own or their peers' disks are full. */
import { logIndex, monotonic, type NodeId, nodeId, term } from "@kqueuey/base";
import type { AppendRequest, PeerStatus } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import { diskSpaceDefaults } from "../../test/default-deps.ts";
import { DiskSpace } from "./disk-space.ts";
import { FullDiskPolicy } from "./full-disk-policy.ts";

type Peer = Pick<PeerStatus, "id" | "role" | "active" | "state" | "match">;
const LAST = 1_000;

function peer(id: number, more: Partial<Peer> = {}): Peer {
  const match = logIndex(LAST);
  return { id: nodeId(id), role: "voter", active: true, state: "replicate", match, ...more };
}

/** Node 1 with the given peers and full disks. */
class Bench {
  peers: readonly Peer[];
  freeBytes = 0;
  /** The number of calls to `raft.status()`. */
  statusCalls = 0;
  readonly full: Set<NodeId>;
  readonly successors: number[] = [];
  readonly disks: FullDiskPolicy;

  constructor(peers: readonly Peer[], full: readonly number[]) {
    this.peers = peers;
    this.full = new Set(full.map((id) => nodeId(id)));
    const id = nodeId(1);
    this.disks = new FullDiskPolicy(
      {
        raft: {
          status: () => {
            this.statusCalls += 1;
            return { id, lastIndex: logIndex(LAST), peers: this.peers };
          },
          transferLeadership: (to) => {
            this.successors.push(to);
            return { ok: true, to };
          },
        },
        store: { logHeadroomBytes: () => this.freeBytes },
      },
      {
        isStorageFull: () => this.full.has(id),
        fullPeers: this.full,
        diskSpace: new DiskSpace(diskSpaceDefaults()),
      },
      { admittedBytes: 0 },
    );
  }
}

const SILENT = { active: false };
const LEARNER = { role: "learner" } as const;

describe("a leader", () => {
  test.each([
    ["the third node is healthy", [peer(2), peer(3)], [2], true],
    ["the third node is unresponsive", [peer(2), peer(3, SILENT)], [], false],
    ["the third node is full", [peer(2), peer(3)], [3], false],
    ["the third node needs a snapshot", [peer(2), peer(3, { state: "snapshot" })], [], false],
  ])("a quorum without node 2 needs a replicating voter: %s", (_title, peers, full, has) => {
    expect(new Bench(peers, full).disks.hasQuorumWithout(nodeId(2))).toBe(has);
  });

  test.each([
    ["no disk is full", [peer(2), peer(3)], [], true],
    ["its own disk is full", [peer(2), peer(3)], [1], false],
    ["one of three disks is full", [peer(2), peer(3)], [2], true],
    ["two of three disks are full", [peer(2), peer(3)], [2, 3], false],
    ["two of five disks are full", [peer(2), peer(3), peer(4), peer(5)], [2, 3], true],
    ["two of four disks are full", [peer(2), peer(3), peer(4)], [2, 3], false],
    ["one peer is full and the other is unresponsive", [peer(2), peer(3, SILENT)], [2], false],
    ["only a learner has free space", [peer(2), peer(3), peer(4, LEARNER)], [2, 3], false],
    ["only a learner is full", [peer(2, SILENT), peer(3, LEARNER)], [3], true],
  ])(
    "a leader accepts sends only if it and a majority have disk space: %s",
    (_title, peers, full, takes) => {
      const { disks } = new Bench(peers, full);
      expect(disks.acceptsSends).toBe(takes);
      disks.tick(monotonic(0), true);
      expect(disks.acceptsSends).toBe(takes);
    },
  );

  test.each([
    ["it is full and its peers have space", [peer(2), peer(3)], [1], [2]],
    ["it has space itself", [peer(2), peer(3)], [], []],
    ["the peers with space are not a majority", [peer(2), peer(3)], [1, 3], []],
    ["one peer is far behind", [peer(2, { match: logIndex(LAST - 257) }), peer(3)], [1], [3]],
    ["one peer is slightly behind", [peer(2, { match: logIndex(LAST - 256) }), peer(3)], [1], [2]],
    ["one peer has not responded to this leader", [peer(2, { state: "probe" }), peer(3)], [1], [3]],
    ["it is alone", [], [1], []],
  ])(
    "a full leader transfers leadership only to an up-to-date peer, and only if a majority has disk space: %s",
    (_title, peers, full, successors) => {
      const bench = new Bench(peers, full);
      bench.disks.tick(monotonic(0), true);
      expect(bench.successors).toEqual(successors);
    },
  );

  test.each([
    ["both peers have space", [peer(2), peer(3)], [1], true],
    ["one peer is full", [peer(2), peer(3)], [1, 3], false],
    ["one peer is unresponsive", [peer(2), peer(3, SILENT)], [1], false],
    ["it is alone", [], [1], false],
  ])("a full leader can hand over only to a quorum with space: %s", (_title, peers, full, can) => {
    expect(new Bench(peers, full).disks.canHandOver).toBe(can);
  });

  test("a leader reads the Raft status at most once per tick, and not at all if no disk is full", () => {
    const statusCalls = (full: readonly number[]): number => {
      const bench = new Bench([peer(2), peer(3)], full);
      bench.disks.tick(monotonic(0), true);
      expect([bench.disks.acceptsSends, bench.disks.acceptsSends]).toEqual([true, true]);
      return bench.statusCalls;
    };
    expect([statusCalls([]), statusCalls([2])]).toEqual([0, 1]);
  });

  test.each([
    [[1, 2], true],
    [[1, 3], false],
    [[2], false],
  ])(
    "when nodes %j are full, the leader withholds a snapshot from node 2: %s",
    (full, withholds) => {
      expect(new Bench([peer(2), peer(3)], full).disks.withholdsSnapshot(nodeId(2))).toBe(
        withholds,
      );
    },
  );

  test("a full leader retries the transfer every five seconds, rotating through its peers", () => {
    const { disks, successors } = new Bench([peer(2), peer(3)], [1]);
    for (const nowMs of [0, 4_999, 5_000, 10_000]) disks.tick(monotonic(nowMs), true);
    disks.tick(monotonic(20_000), false);
    expect(successors).toEqual([2, 3, 2]);
  });
});

describe("a follower", () => {
  /** Returns how many entries of an append are accepted, or undefined if it is ignored. */
  function accepted({ disks }: Bench, nowMs: number, sizes: readonly number[]): number | undefined {
    const at = { term: term(1), prevIndex: logIndex(0), prevTerm: term(0), commit: logIndex(0) };
    const append: AppendRequest = {
      kind: "append-request",
      from: nodeId(2),
      to: nodeId(1),
      ...at,
      entries: sizes.map((bytes, i) => {
        return {
          term: term(1),
          index: logIndex(i + 1),
          kind: "commands",
          data: new Uint8Array(bytes),
        };
      }),
    };
    return disks.admit(append, monotonic(nowMs))?.entries.length;
  }

  test("a follower with free space accepts all entries", () => {
    expect(accepted(new Bench([], [2]), 0, [5_000])).toBe(1);
  });

  test("a full follower accepts only what fits, counting the entries admitted in the same iteration", () => {
    const bench = new Bench([], [1]);
    bench.freeBytes = 3 * 164;
    expect([accepted(bench, 0, [100, 100]), accepted(bench, 0, [100])]).toEqual([2, 1]);
    bench.disks.entriesSubmitted();
    expect([accepted(bench, 0, [100, 100]), accepted(bench, 0, [100])]).toEqual([2, 1]);
    bench.disks.entriesSubmitted();
    expect([accepted(bench, 0, [100, 100]), accepted(bench, 0, [101])]).toEqual([2, 0]);
  });

  test("a follower without space responds to one append every two seconds until space is available", () => {
    const bench = new Bench([], [1]);
    bench.freeBytes = -1;
    expect([accepted(bench, 0, []), accepted(bench, 0, [100])]).toEqual([0, 0]);
    expect([accepted(bench, 1_999, []), accepted(bench, 2_000, [100])]).toEqual([undefined, 0]);
    bench.freeBytes = 164;
    expect(accepted(bench, 2_001, [100])).toBe(1);
  });
});
