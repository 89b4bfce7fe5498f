/** Tests how leaders and followers behave when their own or their peers' disks are full. */
import { logIndex, monotonic, type NodeId, nodeId, term } from "@kqueuey/base";
import type { AppendRequest, PeerStatus } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import { FullDisks } from "./full-disks.ts";

type Peer = Pick<PeerStatus, "id" | "role" | "active" | "match">;
const LAST = 1_000;

function peer(id: number, more: Partial<Peer> = {}): Peer {
  return { id: nodeId(id), role: "voter", active: true, match: logIndex(LAST), ...more };
}

/** Node 1 with the given peers and full disks. */
class Bench {
  peers: readonly Peer[];
  roomBytes = 0;
  /** The number of calls to `raft.status()`. */
  asked = 0;
  readonly full: Set<NodeId>;
  readonly successors: number[] = [];
  readonly disks: FullDisks;

  constructor(peers: readonly Peer[], full: readonly number[]) {
    this.peers = peers;
    this.full = new Set(full.map((id) => nodeId(id)));
    const id = nodeId(1);
    this.disks = new FullDisks(
      {
        raft: {
          status: () => {
            this.asked += 1;
            return { id, lastIndex: logIndex(LAST), peers: this.peers };
          },
          transferLeadership: (to) => {
            this.successors.push(to);
            return { ok: true, to };
          },
        },
        store: { logHeadroomBytes: () => this.roomBytes },
      },
      { isStorageFull: () => this.full.has(id), fullPeers: this.full },
    );
  }
}

const SILENT = { active: false };
const LEARNER = { role: "learner" } as const;

describe("a leader", () => {
  test.each([
    ["nobody is full", [peer(2), peer(3)], [], true],
    ["it is full", [peer(2), peer(3)], [1], false],
    ["one of three is full", [peer(2), peer(3)], [2], true],
    ["two of three are full", [peer(2), peer(3)], [2, 3], false],
    ["two of five are full", [peer(2), peer(3), peer(4), peer(5)], [2, 3], true],
    ["two of four are full", [peer(2), peer(3), peer(4)], [2, 3], false],
    ["one is full and one is silent", [peer(2), peer(3, SILENT)], [2], false],
    ["only a learner has room", [peer(2), peer(3), peer(4, LEARNER)], [2, 3], false],
    ["only a learner is full", [peer(2, SILENT), peer(3, LEARNER)], [3], true],
  ])("where %s, takes sends or not", (_title, peers, full, takes) => {
    const { disks } = new Bench(peers, full);
    expect(disks.takesSends).toBe(takes);
    disks.tick(monotonic(0), true);
    expect(disks.takesSends).toBe(takes);
  });

  test.each([
    ["the others have room", [peer(2), peer(3)], [1], [2]],
    ["it has room itself", [peer(2), peer(3)], [], []],
    ["the others with room are no majority", [peer(2), peer(3)], [1, 3], []],
    ["one is far behind", [peer(2, { match: logIndex(LAST - 257) }), peer(3)], [1], [3]],
    ["one is a little behind", [peer(2, { match: logIndex(LAST - 256) }), peer(3)], [1], [2]],
    ["it is alone", [], [1], []],
  ])("where %s, hands over or not", (_title, peers, full, successors) => {
    const bench = new Bench(peers, full);
    bench.disks.tick(monotonic(0), true);
    expect(bench.successors).toEqual(successors);
  });

  test("asks its raft once a tick at most while sends are taken, and not while nobody is full", () => {
    const asked = (full: readonly number[]): number => {
      const bench = new Bench([peer(2), peer(3)], full);
      bench.disks.tick(monotonic(0), true);
      expect([bench.disks.takesSends, bench.disks.takesSends]).toEqual([true, true]);
      return bench.asked;
    };
    expect([asked([]), asked([2])]).toEqual([0, 1]);
  });

  test.each([
    [[1, 2], true],
    [[1, 3], false],
    [[2], false],
  ])("where %j are full, withholds a snapshot from node 2: %s", (full, withholds) => {
    expect(new Bench([peer(2), peer(3)], full).disks.withholdsSnapshot(nodeId(2))).toBe(withholds);
  });

  test("that is full and leads again tries the others in turn, every five seconds", () => {
    const { disks, successors } = new Bench([peer(2), peer(3)], [1]);
    for (const nowMs of [0, 4_999, 5_000, 10_000]) disks.tick(monotonic(nowMs), true);
    disks.tick(monotonic(20_000), false);
    expect(successors).toEqual([2, 3, 2]);
  });
});

describe("a follower", () => {
  /** Returns how many entries of an append are accepted, or undefined if it is ignored. */
  function taken({ disks }: Bench, nowMs: number, sizes: readonly number[]): number | undefined {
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

  test("with room takes all", () => {
    expect(taken(new Bench([], [2]), 0, [5_000])).toBe(1);
  });

  test("that is full takes what fits behind what it took in the same turn", () => {
    const bench = new Bench([], [1]);
    bench.roomBytes = 3 * 164;
    expect([taken(bench, 0, [100, 100]), taken(bench, 0, [100])]).toEqual([2, 1]);
    bench.disks.handedOver();
    expect([taken(bench, 0, [100, 100]), taken(bench, 0, [100])]).toEqual([2, 1]);
    bench.disks.handedOver();
    expect([taken(bench, 0, [100, 100]), taken(bench, 0, [101])]).toEqual([2, 0]);
  });

  test("without room answers one append in two seconds, until there is some", () => {
    const bench = new Bench([], [1]);
    bench.roomBytes = -1;
    expect([taken(bench, 0, []), taken(bench, 0, [100])]).toEqual([0, 0]);
    expect([taken(bench, 1_999, []), taken(bench, 2_000, [100])]).toEqual([undefined, 0]);
    bench.roomBytes = 164;
    expect(taken(bench, 2_001, [100])).toBe(1);
  });
});
