/**
 * Tests when a replica counts as a healthy voter, and how the leader tracks which boots (process starts of the members)
 * it has recorded in the Raft log.
 */
import { incarnation, logIndex, nodeId } from "@kqueuey/base";
import type { MemberRole, RecordedMatch } from "@kqueuey/raft";
import { expect, test } from "vitest";
import { hasIntactLog, LoggedBoots, otherVoters, whyNotCounted } from "./voter-readiness.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];

function record(node: number, nodeIncarnation: number, boot: number): RecordedMatch {
  return {
    node: nodeId(node),
    incarnation: incarnation(nodeIncarnation),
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

test("a voter counts once the log records its current incarnation and boot", () => {
  const status = { id: one, incarnation: incarnation(2), probation: false };
  const why = (recorded: readonly RecordedMatch[], boot: number): string | undefined =>
    whyNotCounted({ ...status, membership: membershipOf("voter") }, recorded, boot);
  expect(why([record(2, 2, 7), record(1, 1, 7), record(1, 2, 6)], 7)).toMatch(/^catching up/);
  expect(why([record(2, 1, 7), record(1, 2, 7)], 7)).toBeUndefined();
});

test("a voter whose boot number is too high for the log counts without a record", () => {
  const status = { id: one, incarnation: incarnation(2), probation: false };
  const voter = { ...status, membership: membershipOf("voter") };
  expect(whyNotCounted(voter, [], 2 ** 48 - 1)).toMatch(/^catching up/);
  expect(whyNotCounted(voter, [], 2 ** 48)).toBeUndefined();
});

test.each([
  ["a boot number that the log can record", 7],
  ["a boot number that is too high for the log", 2 ** 48],
])(
  "a readmitted node whose log still lists its old incarnation does not count, with %s",
  (_, boot) => {
    const status = { id: one, incarnation: incarnation(3), probation: false };
    const readmitted = { ...status, membership: membershipOf("voter") };
    expect(whyNotCounted(readmitted, [record(1, 2, 7)], boot)).toMatch(/^being readmitted/);
  },
);

test("a node that is not a voter does not count, even if its boot is logged", () => {
  const named = [record(1, 2, 7)];
  const status = { id: one, incarnation: incarnation(2), probation: false };
  const learner = { ...status, membership: membershipOf("learner") };
  expect(whyNotCounted(learner, named, 7)).toMatch(/^being readmitted/);
  const alone = { ...status, membership: { ...membershipOf("voter"), members: [] } };
  expect(whyNotCounted(alone, named, 7)).toMatch(/^being readmitted/);
  const inProbation = { ...status, probation: true, membership: membershipOf("voter") };
  expect(whyNotCounted(inProbation, named, 7)).toMatch(/^in probation/);
});

test("a replica that is being rebuilt has an intact log only up to its applied index", () => {
  const about = { id: one, probation: false, applied: logIndex(5) };
  const voter = { ...about, incarnation: incarnation(2), membership: membershipOf("voter") };
  expect(hasIntactLog(voter, logIndex(6))).toBe(true);
  const rebuilding = [
    { ...voter, probation: true },
    { ...voter, incarnation: incarnation(3) },
    { ...voter, membership: membershipOf("joining") },
    { ...voter, membership: { ...membershipOf("voter"), members: [] } },
  ];
  for (const status of rebuilding) {
    expect([5, 6].map((entry) => hasIntactLog(status, logIndex(entry)))).toEqual([true, false]);
  }
});

test("a member's boot needs to be logged until a match vector with that boot has been written", () => {
  const boots = new LoggedBoots();
  const vector = [record(1, 1, 4), record(2, 1, 5)];
  expect(boots.hasUnloggedBoot(vector, vector)).toBe(false);
  expect(boots.hasUnloggedBoot(vector, [record(1, 1, 4)])).toBe(true);
  expect(boots.hasUnloggedBoot(vector, [record(1, 1, 4), record(2, 1, 3)])).toBe(true);
  boots.markLogged(vector);
  expect(boots.hasUnloggedBoot(vector, [])).toBe(false);
  expect(boots.hasUnloggedBoot([record(2, 1, 6)], vector)).toBe(true);
  expect(new LoggedBoots().hasUnloggedBoot(vector, [])).toBe(true);
});

test("otherVoters excludes this node and learners", () => {
  expect(otherVoters({ id: one, membership: membershipOf("voter") })).toEqual([two]);
});
