/** Tests how a node tracks the cluster's members and their addresses. */
import { incarnation, logIndex, type NodeId, nodeId } from "@kqueuey/base";
import type { MembershipAt } from "@kqueuey/raft";
import type { MemberAddress } from "@kqueuey/storage";
import { expect, test } from "vitest";
import { Roster } from "./roster.ts";

const [one, two, three, four] = [1, 2, 3, 4].map(nodeId) as [NodeId, NodeId, NodeId, NodeId];
const at = (id: NodeId, address: string): MemberAddress => ({ id, address });
const FOUNDERS = [at(one, "a:1"), at(two, "b:1"), at(three, "c:1")];

function membershipOf(index: number, ids: readonly NodeId[]): MembershipAt {
  const members = ids.map((id) => ({ id, incarnation: incarnation(1), role: "voter" as const }));
  const membership = { members, outgoing: [], lastIncarnation: incarnation(1) };
  return { index: logIndex(index), membership };
}

function rosterOf(founders: readonly MemberAddress[] = FOUNDERS): {
  readonly roster: Roster;
  readonly log: { now: MembershipAt | undefined };
  readonly reached: Set<NodeId>;
  readonly removed: Set<string>;
  readonly kept: (readonly [string, number])[];
  readonly changes: { count: number };
} {
  const log: { now: MembershipAt | undefined } = { now: membershipOf(0, [one, two, three]) };
  const changes = { count: 0 };
  const reached = new Set<NodeId>();
  const removed = new Set<string>();
  const kept: (readonly [string, number])[] = [];
  const roster = new Roster(one, founders, {
    membership: () => log.now,
    isSet: (name) => removed.has(name),
    isReached: (peer) => reached.has(peer),
    keep: (members, index) =>
      kept.push([members.map(({ id, address }) => `${id}@${address}`).join(" "), index]),
    changed: () => {
      changes.count += 1;
    },
  });
  return { roster, log, reached, removed, kept, changes };
}

test("a new member is known at once, one that went only once this node is up to date", () => {
  const { roster, log, kept } = rosterOf();
  roster.hear(two, [at(two, "b:1"), at(four, "d:1")]);
  expect(roster.others).toEqual([two, three]);
  log.now = membershipOf(9, [one, two, four]);
  roster.look();
  expect(roster.others).toEqual([two, three, four]);
  roster.settle();
  expect(roster.others).toEqual([two, four]);
  expect(kept.at(-1)).toEqual(["1@a:1 2@b:1 4@d:1", 9]);
  // The membership entry is truncated.
  log.now = membershipOf(8, [one, two, three]);
  roster.look();
  expect(roster.members).toContainEqual(at(three, "c:1"));
});

test("members are in the order of their ids, however they came", () => {
  const { roster } = rosterOf(FOUNDERS.toReversed());
  expect([roster.members, roster.others]).toEqual([FOUNDERS, [two, three]]);
});

test("a node says itself where it is; others are believed while it can't be reached", () => {
  const { roster, reached } = rosterOf();
  const addressOfThree = (): string | undefined =>
    roster.members.find(({ id }) => id === three)?.address;
  reached.add(three);
  roster.hear(two, [at(three, "old:1")]);
  expect(addressOfThree()).toBe("c:1");
  roster.hear(three, [at(three, "new:1"), at(one, "nonsense:1")]);
  expect(addressOfThree()).toBe("new:1");
  reached.delete(three);
  roster.hear(two, [at(three, "newer:1"), at(three, "")]);
  expect(addressOfThree()).toBe("newer:1");
  expect(roster.members[0]).toEqual(at(one, "a:1"));
});

test("strangers are refused, members of a longer log are not, and who was removed is told so", () => {
  const { roster, log, removed } = rosterOf();
  expect(roster.judge(two, incarnation(0))).toBe("welcome");
  expect(roster.judge(four, incarnation(0))).toBe("unknown-node");
  expect(roster.judge(four, incarnation(1))).toBe("unknown-node");
  expect(roster.judge(four, incarnation(2))).toBe("welcome");
  removed.add("removed/3");
  expect(roster.judge(three, incarnation(1))).toBe("welcome");
  log.now = membershipOf(5, [one, two]);
  expect(roster.judge(three, incarnation(1))).toBe("removed-node");
});

test("others, or elsewhere, is told once and kept for the next start", () => {
  const { roster, kept, changes } = rosterOf();
  roster.recall(undefined);
  roster.recall({ members: FOUNDERS });
  roster.hear(two, FOUNDERS);
  expect([kept, changes.count]).toEqual([[], 0]);
  roster.recall({ members: [at(four, "d:1"), at(one, "a:1")] });
  expect([kept, changes.count]).toEqual([[["1@a:1 4@d:1", 0]], 1]);
  expect(roster.others).toEqual([four]);
  roster.hear(four, [at(four, "e:1")]);
  expect([kept.at(-1), changes.count]).toEqual([["1@a:1 4@e:1", 0], 2]);
});

test("who is about to come or go is known where it is, founders as long as the log says nothing", () => {
  const { roster, log } = rosterOf();
  roster.introduce(at(four, "d:1"));
  const joint = membershipOf(9, [one, two]);
  log.now = {
    ...joint,
    membership: { ...joint.membership, outgoing: membershipOf(9, [four]).membership.members },
  };
  roster.look();
  expect(roster.members).toEqual([...FOUNDERS, at(four, "d:1")]);
  // The replica is opening.
  log.now = undefined;
  roster.look();
  roster.settle();
  log.now = membershipOf(0, [one]);
  roster.settle();
  expect(roster.others).toEqual([two, three, four]);
  log.now = membershipOf(10, [one, nodeId(5)]);
  roster.settle();
  expect(roster.members).toEqual([at(one, "a:1"), at(nodeId(5), "")]);
});
