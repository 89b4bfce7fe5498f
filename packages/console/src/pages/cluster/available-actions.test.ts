/** Tests which member actions the console enables. */
import { expect, test } from "vitest";
import type { Member } from "../../api/members.ts";
import { actionsFor } from "./available-actions.ts";

const voter: Member = { id: 2, role: "voter", healthy: true, drained: false, behind: 0 };
const leader: Member = { ...voter, id: 1, role: "leader" };
const third: Member = { ...voter, id: 3 };

/** Returns the labels of the actions, with disabled ones in parentheses. */
function offered(member: Member, ...others: readonly Member[]): readonly string[] {
  const actions = actionsFor(member, [member, ...others]);
  return actions.map(({ label, disabledReason }) =>
    disabledReason === undefined ? label : `(${label})`,
  );
}

test("all actions are enabled while all nodes are healthy", () => {
  expect(offered(voter, leader, third)).toEqual(["Transfer leadership", "Drain", "Remove …"]);
  expect(offered(leader, voter, third)).toEqual(["Drain", "Remove …"]);
  expect(offered({ ...voter, role: "learner" }, leader, third)).toEqual(["Drain", "Remove …"]);
});

test("an action is disabled if it would break the quorum or make an unreachable node the leader", () => {
  const unreachable = { ...third, healthy: false };
  expect(offered(voter, leader, unreachable)).toEqual([
    "Transfer leadership",
    "Drain",
    "(Remove …)",
  ]);
  expect(offered(unreachable, leader, voter)).toEqual([
    "(Transfer leadership)",
    "Drain",
    "Remove …",
  ]);
  expect(offered(leader)).toEqual(["(Drain)", "(Remove …)"]);
});

test("a drained node cannot be made leader until the drain is undone", () => {
  const drained = { ...voter, drained: true };
  expect(offered(drained, leader, third)).toEqual([
    "(Transfer leadership)",
    "Undo drain",
    "Remove …",
  ]);
});

test("the last node that is not drained can be neither drained nor removed", () => {
  const drained = [leader, third].map((member) => ({ ...member, drained: true }));
  expect(offered(voter, ...drained)).toEqual(["Transfer leadership", "(Drain)", "(Remove …)"]);
  const unreachable = { ...voter, healthy: false };
  expect(offered(unreachable, ...drained)).toEqual([
    "(Transfer leadership)",
    "(Drain)",
    "Remove …",
  ]);
});
