/**
 * Tests the checkers that observe the nodes' Raft state and cluster time. Each must accept a correct run and report a
 * node that violates its property.
 */
import { incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { bodyRecordsOf } from "@kqueuey/queue";
import { type Entry, encodeMembership, type Membership as Group } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import { Auditor } from "../../src/auditor/auditor.ts";
import { ClusterTime } from "../../src/checkers/cluster-time.ts";
import { LogMatching } from "../../src/checkers/log-matching.ts";
import { Membership } from "../../src/checkers/membership.ts";
import { NoDisruption } from "../../src/checkers/no-disruption.ts";
import { OneLeaderPerTerm } from "../../src/checkers/one-leader-per-term.ts";
import { Probation } from "../../src/checkers/probation.ts";
import { StatusSampler } from "../../src/checkers/status-sampler.ts";
import { History } from "../../src/history/history.ts";
import { creation, entryAt, LogBuilder, send, statusOf } from "./log-builder.ts";

const EMPTY_HISTORY = new History();
const LEADER = { role: "leader", term: term(2) } as const;

describe("one-leader-per-term", () => {
  test("leaders of different terms are accepted", () => {
    const builder = new LogBuilder([new OneLeaderPerTerm()])
      .step(1, 10, LEADER)
      .step(1, 20, LEADER);
    expect(builder.step(2, 30, { ...LEADER, term: term(3) }).end(EMPTY_HISTORY)).toEqual([]);
  });

  test("two leaders of the same term are reported", () => {
    const builder = new LogBuilder([new OneLeaderPerTerm()])
      .step(1, 10, LEADER)
      .step(2, 20, LEADER);
    expect(builder.end(EMPTY_HISTORY)).toEqual(["nodes 1 and 2 are both leaders of term 2"]);
  });
});

describe("log-matching", () => {
  const [one, two] = [entryAt(1, 0, creation(1, "orders")), entryAt(2, 10, [send("a")])];
  const newBuilder = (): LogBuilder => new LogBuilder([new LogMatching(new Auditor())]);

  test("nodes that apply the same log are accepted, including one that starts from a snapshot", () => {
    const builder = newBuilder().applyAt(1, one).applyAt(1, two).applyAt(2, one).applyAt(3, two);
    expect(builder.end(EMPTY_HISTORY)).toEqual([]);
  });

  test("a different entry at the same index is reported", () => {
    const other = entryAt(2, 10, [send("b")]);
    const builder = newBuilder().applyAt(1, one).applyAt(1, two).applyAt(2, one).applyAt(2, other);
    expect(builder.end(EMPTY_HISTORY)).toEqual([
      "node 2 applied a different entry at index 2: commands of term 1 instead of commands of term 1",
    ]);
  });

  test("a corrupt message body in an entry is accepted, but corruption elsewhere in the entry is reported", () => {
    const flipped = (at: number): Entry => {
      const data = two.data.slice();
      data[at] = (data[at] ?? 0) ^ 1;
      return { ...two, data };
    };
    const content = newBuilder().applyAt(1, one).applyAt(1, two).applyAt(2, one);
    expect(content.applyAt(2, flipped(two.data.length - 1)).end(EMPTY_HISTORY)).toEqual([]);
    const state = newBuilder().applyAt(1, one).applyAt(1, two).applyAt(2, one);
    // The body's checksum is part of the replicated state.
    const [record = 0] = bodyRecordsOf(two.data) ?? [];
    expect(state.applyAt(2, flipped(record + 4)).end(EMPTY_HISTORY)).toHaveLength(1);
  });

  test("an entry applied twice is reported, unless the node restarted in between", () => {
    const checker = new LogMatching(new Auditor());
    const { machine } = new LogBuilder([]).view(1).replica;
    checker.applied({ id: nodeId(1) }, one);
    checker.started(nodeId(1));
    checker.applied({ id: nodeId(1) }, one);
    expect(checker.violations).toEqual([]);
    checker.applied({ id: nodeId(1) }, one);
    expect(checker.violations.map((each) => each.what)).toEqual(["node 1 applied index 1 after 1"]);
    expect(machine.appliedIndex).toBe(0);
  });

  test("a gap in the applied indexes is reported", () => {
    expect(newBuilder().applyAt(1, two).end(EMPTY_HISTORY)).toEqual([
      "node 1 applied index 2, but the next index was 1",
    ]);
  });

  test("an entry that cannot be decoded is reported", () => {
    const malformed: Entry = { ...one, data: Uint8Array.of(99, 9, 9) };
    const checker = new LogMatching(new Auditor());
    checker.applied({ id: nodeId(1) }, malformed);
    expect(checker.violations.map((each) => each.what)).toEqual([
      "index 1: the entry has an unknown version",
    ]);
  });

  test("a leader that lacks committed entries is reported", () => {
    const builder = newBuilder().applyAt(1, one).applyAt(1, two);
    builder.step(2, 10, { ...LEADER, lastIndex: logIndex(2) });
    builder.step(3, 20, { ...LEADER, term: term(3), lastIndex: logIndex(1) });
    expect(builder.end(EMPTY_HISTORY)).toEqual([
      "node 3 leads term 3 with 1 entries, but 2 were applied",
    ]);
  });
});

describe("probation", () => {
  const newBuilder = (): LogBuilder =>
    new LogBuilder([new StatusSampler(new Probation(), new Auditor())]);
  const out = { probation: true, incarnation: incarnation(0), term: term(2) };

  test("a node that leaves probation with a new incarnation is accepted", () => {
    const builder = newBuilder().step(1, 10, { incarnation: incarnation(1) });
    builder.step(1, 20, out).step(1, 30, { incarnation: incarnation(2), term: term(2) });
    expect(builder.end(EMPTY_HISTORY)).toEqual([]);
  });

  test("a node that campaigns while in probation is reported", () => {
    const builder = newBuilder().step(1, 20, { ...out, role: "candidate" });
    expect(builder.end(EMPTY_HISTORY)).toContain(
      "node 1 is candidate of term 2 while in probation",
    );
  });

  test("a node that votes while in probation is reported", () => {
    const builder = newBuilder()
      .step(1, 20, out)
      .step(1, 30, { ...out, vote: nodeId(3) });
    expect(builder.end(EMPTY_HISTORY)[0]).toBe("node 1 voted for 3 in term 2 while in probation");
  });

  test("a node that leaves probation with its old incarnation is reported", () => {
    const builder = newBuilder().step(1, 10, { incarnation: incarnation(2) });
    builder.step(1, 20, out).step(1, 30, { incarnation: incarnation(2) });
    expect(builder.end(EMPTY_HISTORY)[0]).toBe(
      "node 1 left probation with incarnation 2, but it had already used 2",
    );
  });

  test("a node that changes its vote within a term is reported", () => {
    const builder = newBuilder()
      .step(1, 10, { vote: nodeId(2) })
      .step(1, 20, { vote: nodeId(3) });
    expect(builder.end(EMPTY_HISTORY)[0]).toBe(
      "node 1 voted for 2 in term 1, but its vote is now 3",
    );
  });

  test("a vote that is lost in a restart before it was durable is accepted", () => {
    const builder = newBuilder().step(1, 10, { vote: nodeId(2), voteIsDurable: false });
    builder.start(1).step(1, 20, { vote: 0 });
    expect(builder.end(EMPTY_HISTORY)).toEqual([]);
  });

  test("a lost vote is accepted after a disk rollback, but reported if the log is intact", () => {
    const restarted = (bootLastIndex: number): readonly string[] => {
      const builder = newBuilder().step(1, 10, { vote: nodeId(2), durable: logIndex(7) });
      builder.start(1).step(1, 20, { vote: 0, bootLastIndex: logIndex(bootLastIndex) });
      return builder.end(EMPTY_HISTORY);
    };
    expect(restarted(6)).toEqual([]);
    expect(restarted(7)).toEqual(["node 1 voted for 2 in term 1, but its vote is now 0"]);
  });
});

describe("membership", () => {
  const newBuilder = (): LogBuilder =>
    new LogBuilder([new StatusSampler(new Membership(), new Auditor())]);
  const at = (
    index: number,
  ): { commit: ReturnType<typeof logIndex>; durable: ReturnType<typeof logIndex> } => {
    return { commit: logIndex(index), durable: logIndex(index) };
  };
  const group = (roles: Record<number, "voter" | "learner">, outgoing: number[] = []): Group => {
    const one = incarnation(1);
    return {
      members: Object.entries(roles).map(([id, role]) => ({
        id: nodeId(Number(id)),
        incarnation: one,
        role,
      })),
      outgoing: outgoing.map((id) => ({
        id: nodeId(id),
        incarnation: one,
        role: "voter" as const,
      })),
      lastIncarnation: one,
    };
  };
  /** Gives the other nodes the `durable` indexes, then advances the commit index of leader 1 from 5 to 9. */
  function commitNine(membership: Group, durable: readonly number[]): string[] {
    const builder = newBuilder();
    durable.forEach((index, i) => {
      builder.step(i + 2, 10, { durable: logIndex(index) });
    });
    builder.step(1, 20, { ...LEADER, ...at(5), membership });
    return builder.step(1, 30, { ...LEADER, ...at(9), membership }).end(EMPTY_HISTORY);
  }

  test("a commit that is durable on a majority is accepted", () => {
    expect(commitNine(group({ 1: "voter", 2: "voter", 3: "voter" }), [9, 5])).toEqual([]);
  });

  test("a commit that is not durable on a majority is reported", () => {
    expect(commitNine(group({ 1: "voter", 2: "voter", 3: "voter" }), [8, 5])[0]).toBe(
      "node 1 of term 2 committed index 9, but the durable indexes are node 1/1: 9, node 2/1: 8, node 3/1: 5",
    );
  });

  test("a commit that counts a learner is reported", () => {
    const membership = group({ 1: "voter", 2: "learner", 3: "voter" });
    expect(commitNine(membership, [9, 5])[0]).toContain("committed index 9");
  });

  test("a commit during joint consensus is reported unless both majorities have it", () => {
    const membership = group({ 1: "voter", 2: "voter", 3: "voter" }, [1, 4, 5]);
    expect(commitNine(membership, [9, 9, 5, 5])[0]).toContain("committed index 9");
    expect(commitNine(membership, [9, 9, 9, 5])).toEqual([]);
  });

  test("a commit under a membership that existed only between two samples is accepted", () => {
    const [before, between] = [
      group({ 1: "voter", 2: "voter", 3: "voter" }),
      group({ 1: "voter" }),
    ];
    const data = encodeMembership(between);
    const entry: Entry = { index: logIndex(6), term: term(2), kind: "membership", data };
    const checker = new Membership();
    const sample = (index: number): void => {
      const status = statusOf({ id: nodeId(1), ...LEADER, ...at(index), membership: before });
      checker.checkSample({ id: nodeId(1), process: 1, status }, () => []);
    };
    sample(5);
    checker.applied({ id: nodeId(1) }, entry);
    sample(6);
    expect(checker.violations).toEqual([]);
  });

  test("a commit that counts a node with an old incarnation is reported", () => {
    const builder = newBuilder().step(2, 10, { durable: logIndex(9), incarnation: incarnation(0) });
    builder.step(3, 10, { durable: logIndex(5) }).step(1, 20, { ...LEADER, ...at(5) });
    expect(builder.step(1, 30, { ...LEADER, ...at(9) }).end(EMPTY_HISTORY)[0]).toContain(
      "committed index 9",
    );
  });

  test("a membership change that starts before the previous one is committed is reported", () => {
    const [before, after] = [
      group({ 1: "voter", 2: "voter" }),
      group({ 1: "voter", 2: "learner" }),
    ];
    const open = { ...LEADER, ...at(5), membershipCommitted: false };
    const builder = newBuilder().step(1, 10, { ...open, membership: before });
    builder.step(1, 20, { ...open, membership: after });
    expect(builder.end(EMPTY_HISTORY)[0]).toBe(
      "node 1 of term 2 changed the membership before the previous change was committed",
    );
  });

  test("replacing a voter without joint consensus is reported", () => {
    const entry = (index: number, membership: Group): Entry => ({
      index: logIndex(index),
      term: term(1),
      kind: "membership",
      data: encodeMembership(membership),
    });
    const checker = new Membership();
    checker.applied({ id: nodeId(1) }, entry(1, group({ 1: "voter", 2: "voter", 3: "voter" })));
    checker.applied(
      { id: nodeId(1) },
      entry(2, group({ 1: "voter", 4: "voter", 3: "voter" }, [1, 2, 3])),
    );
    checker.applied({ id: nodeId(1) }, entry(3, group({ 1: "voter", 4: "voter", 3: "voter" })));
    expect(checker.violations).toEqual([]);
    checker.applied({ id: nodeId(1) }, entry(4, group({ 1: "voter", 4: "voter", 5: "voter" })));
    expect(checker.violations.map((each) => each.what)).toEqual([
      "the membership at index 4 adds 1 voters and removes 1 in one step",
    ]);
  });
});

describe("cluster-time", () => {
  const newBuilder = (keepsTime: boolean): LogBuilder =>
    new LogBuilder([new ClusterTime(keepsTime)])
      .step(1, 1_000)
      .apply(500)
      .step(1, 9_000)
      .apply(600);

  test("cluster time that runs ahead is reported, and a lag after a clock or disk fault is accepted", () => {
    expect(newBuilder(false).step(1, 9_500).apply(1_100).end(EMPTY_HISTORY)).toEqual([]);
    expect(newBuilder(false).step(1, 9_500).apply(9_900).end(EMPTY_HISTORY)).toEqual([
      "the timestamp of entry 3, applied on node 1, is 892 ms ahead of true time",
    ]);
  });

  test("cluster time that lags after an outage without clock or disk faults is reported", () => {
    const outage = (clusterMs: number): string[] => {
      const builder = new LogBuilder([new ClusterTime(true)]);
      for (let ms = 1_000; ms <= 5_200; ms += 200) builder.step(1, ms).apply(ms - 500);
      return builder.step(1, 14_000).apply(clusterMs).end(EMPTY_HISTORY);
    };
    expect(outage(13_400)).toEqual([]);
    expect(outage(5_600)).toEqual(["cluster time is 7887 ms behind at the end of the run"]);
    // A new cluster has not persisted its time yet.
    expect(newBuilder(true).step(1, 9_500).apply(1_100).end(EMPTY_HISTORY)).toEqual([]);
  });
});

describe("no-disruption", () => {
  test("a node may campaign in six consecutive terms that no other node enters, and a seventh is reported", () => {
    const campaign = (builder: LogBuilder, terms: readonly number[]): string[] => {
      for (const each of terms) builder.step(1, each, { role: "candidate", term: term(each) });
      return builder.end(EMPTY_HISTORY);
    };
    const newBuilder = (): LogBuilder => new LogBuilder([new NoDisruption()]);
    expect(campaign(newBuilder(), [1, 2, 3, 4, 5, 6])).toEqual([]);
    expect(campaign(newBuilder(), [1, 2, 3, 4, 5, 6, 7])).toEqual([
      "node 1 campaigned in 7 consecutive terms, up to term 7, that no other node entered",
    ]);
  });
});
