/** Tests which replicas stop when their state hashes differ. */
import { groupId, incarnation, type LogIndex, logIndex, monotonic, nodeId } from "@kqueuey/base";
import { bootstrapMembership } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import { ConsistencyChecker } from "./consistency-checker.ts";

const [me, second, third] = [nodeId(1), nodeId(2), nodeId(3)];
const AT = logIndex(1_024);

function watch(leader: number, nodes = [me, second, third]) {
  const sent: [LogIndex, string][] = [];
  const stopped: string[] = [];
  const status = {
    id: me,
    leader: leader === 0 ? (0 as const) : nodeId(leader),
    membership: bootstrapMembership(nodes),
  };
  const watched = { group: groupId(0), raft: { status: () => status } };
  const it = new ConsistencyChecker(watched, {
    sendHash: (index, hash) => sent.push([index, hash]),
    fatal: (reason) => stopped.push(reason),
  });
  return { watch: it, sent, stopped, status };
}

const now = monotonic(1_000);
const good = { index: AT, hash: "good" };
const bad = { index: AT, hash: "bad" };

describe("with three replicas", () => {
  test("a leader that differs from both followers stops", () => {
    const { watch: leader, sent, stopped } = watch(1);
    leader.reached(AT, "bad", now);
    expect(sent).toEqual([[AT, "bad"]]);
    leader.recordHash(second, good, now);
    expect(stopped).toEqual([]);
    leader.recordHash(third, good, now);
    expect(stopped).toHaveLength(1);
    expect(stopped[0]).toContain("index 1024 differs from that of a majority");
  });

  test("a follower that differs from the leader keeps running if the third replica agrees with it", () => {
    const { watch: follower, stopped } = watch(2);
    follower.recordHash(second, bad, now);
    follower.reached(AT, "good", now);
    follower.tick(monotonic(5_999));
    follower.recordHash(third, good, now);
    follower.tick(monotonic(60_000));
    expect(stopped).toEqual([]);
  });

  test("a follower that differs from the leader stops if the third replica is silent for five seconds", () => {
    const { watch: follower, stopped } = watch(2);
    follower.reached(AT, "good", now);
    follower.recordHash(second, bad, now);
    follower.tick(monotonic(5_999));
    expect(stopped).toEqual([]);
    follower.tick(monotonic(6_000));
    expect(stopped).toHaveLength(1);
    expect(stopped[0]).toContain("differs from the leader's");
  });

  test("a leader keeps running if one follower differs and the other is silent", () => {
    const { watch: leader, stopped } = watch(1);
    leader.reached(AT, "good", now);
    leader.recordHash(second, bad, now);
    leader.tick(monotonic(60_000));
    expect(stopped).toEqual([]);
  });

  test("a follower that differs from the leader keeps running if it becomes leader itself", () => {
    const { watch: follower, stopped, status } = watch(2);
    follower.reached(AT, "good", now);
    follower.recordHash(second, bad, now);
    status.leader = me;
    follower.tick(monotonic(60_000));
    expect(stopped).toEqual([]);
  });

  test("hashes from before a snapshot installation are ignored", () => {
    const { watch: follower, stopped } = watch(2);
    follower.reached(AT, "bad", now);
    follower.recordHash(second, good, now);
    follower.reset();
    follower.recordHash(third, good, now);
    follower.tick(monotonic(60_000));
    expect(stopped).toEqual([]);
  });
});

test("the hashes of learners do not count towards a majority", () => {
  const { watch: voter, stopped, status } = watch(1);
  const [first, ...others] = status.membership.members;
  const learners = others.map((member) => ({ ...member, role: "learner" as const }));
  status.membership = {
    members: first === undefined ? [] : [first, ...learners],
    outgoing: [],
    lastIncarnation: incarnation(1),
  };
  voter.reached(AT, "good", now);
  voter.recordHash(second, bad, now);
  voter.recordHash(third, bad, now);
  expect(stopped).toEqual([]);
});

test("a follower keeps running if it agrees with the leader or there is no leader", () => {
  const { watch: follower, stopped, status } = watch(2, [me, second, third, nodeId(4)]);
  follower.reached(AT, "good", now);
  follower.recordHash(second, good, now);
  follower.tick(monotonic(60_000));
  status.leader = 0;
  follower.recordHash(third, { index: logIndex(2_048), hash: "bad" }, now);
  follower.reached(logIndex(2_048), "good", now);
  follower.tick(monotonic(60_000));
  expect(stopped).toEqual([]);
});

test("a majority at a later index does not resolve an earlier mismatch", () => {
  const { watch: follower, stopped, status } = watch(1);
  status.id = second;
  follower.reached(AT, "good", now);
  follower.recordHash(me, bad, now);
  const later = { index: logIndex(2_048), hash: "same" };
  follower.reached(later.index, later.hash, now);
  follower.recordHash(me, later, now);
  follower.tick(monotonic(6_000));
  expect(stopped).toHaveLength(1);
  follower.tick(monotonic(60_000));
  expect(stopped).toHaveLength(1);
});

test("a replica does not stop when only half of the voters differ", () => {
  const { watch: leader, stopped } = watch(1, [me, second, third, nodeId(4)]);
  leader.reached(AT, "good", now);
  leader.recordHash(second, bad, now);
  leader.recordHash(third, bad, now);
  expect(stopped).toEqual([]);
  leader.recordHash(nodeId(4), bad, now);
  expect(stopped).toHaveLength(1);
});

test.each([
  [63, 1],
  [64, 0],
])("a hash from %i comparisons ago is used only if it is among the last 64", (since, stops) => {
  const { watch: leader, stopped } = watch(1);
  leader.recordHash(second, bad, now);
  for (let at = 1; at <= since; at++) {
    leader.recordHash(second, { index: logIndex(AT + at * 1_024), hash: "later" }, now);
  }
  leader.reached(AT, "good", now);
  leader.recordHash(third, bad, now);
  expect(stopped).toHaveLength(stops);
});
