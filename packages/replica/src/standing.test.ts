/** Tests when a replica counts as a healthy voter, and how the leader tracks logged boots. */
import { incarnation, logIndex, nodeId } from "@kqueuey/base";
import type { MemberRole, RecordedMatch } from "@kqueuey/raft";
import { expect, test } from "vitest";
import { NamedStarts, otherVoters, remembers, whyNotCounted } from "./standing.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];

function start(node: number, admission: number, boot: number): RecordedMatch {
  return {
    node: nodeId(node),
    incarnation: incarnation(admission),
    boot,
    match: logIndex(9),
  };
}

function membershipOf(role: MemberRole) {
  const members = [
    { id: one, incarnation: incarnation(2), role },
    { id: two, incarnation: incarnation(1), role: "voter" as const },
    { id: three, incarnation: incarnation(1), role: "learner" as const },
  ];
  return { members, outgoing: [], lastIncarnation: incarnation(2) };
}

test("a node counts once the log names this start of this admission of it", () => {
  const status = { id: one, incarnation: incarnation(2), probation: false };
  const why = (recorded: readonly RecordedMatch[], boot?: number): string | undefined =>
    whyNotCounted({ ...status, membership: membershipOf("voter") }, recorded, boot);
  expect(why([start(2, 2, 7), start(1, 1, 7), start(1, 2, 6)], 7)).toMatch(/^catching up/);
  expect(why([start(2, 1, 7), start(1, 2, 7)], 7)).toBeUndefined();
  // A leader of an older version logs no boots.
  expect(why([])).toBeUndefined();
});

test("a node that doesn't vote does not count, whatever is named", () => {
  const named = [start(1, 2, 7)];
  const status = { id: one, incarnation: incarnation(2), probation: false };
  const learner = { ...status, membership: membershipOf("learner") };
  expect(whyNotCounted(learner, named, 7)).toMatch(/^being admitted again/);
  const alone = { ...status, membership: { ...membershipOf("voter"), members: [] } };
  expect(whyNotCounted(alone, named, 7)).toMatch(/^being admitted again/);
  const doubted = { ...status, probation: true, membership: membershipOf("voter") };
  expect(whyNotCounted(doubted, named, 7)).toMatch(/^in probation/);
});

test("a copy that is being filled again speaks for no entry that its state has not reached", () => {
  const about = { id: one, probation: false, applied: logIndex(5) };
  const voter = { ...about, incarnation: incarnation(2), membership: membershipOf("voter") };
  expect(remembers(voter, logIndex(6))).toBe(true);
  const forgetful = [
    { ...voter, probation: true },
    { ...voter, incarnation: incarnation(3) },
    { ...voter, membership: membershipOf("joining") },
    { ...voter, membership: { ...membershipOf("voter"), members: [] } },
  ];
  for (const status of forgetful) {
    expect([5, 6].map((entry) => remembers(status, logIndex(entry)))).toEqual([true, false]);
  }
});

test("a start is news until an entry names it", () => {
  const starts = new NamedStarts();
  const vector = [start(1, 1, 4), start(2, 1, 5)];
  expect(starts.isNewsIn(vector, vector)).toBe(false);
  expect(starts.isNewsIn(vector, [start(1, 1, 4)])).toBe(true);
  expect(starts.isNewsIn(vector, [start(1, 1, 4), start(2, 1, 3)])).toBe(true);
  starts.named(vector);
  expect(starts.isNewsIn(vector, [])).toBe(false);
  expect(starts.isNewsIn([start(2, 1, 6)], vector)).toBe(true);
  starts.reset();
  expect(starts.isNewsIn(vector, [])).toBe(true);
});

test("the others that vote are asked", () => {
  expect(otherVoters({ id: one, membership: membershipOf("voter") })).toEqual([two]);
});
