/** Tests which member actions the console enables. */
import { expect, test } from "vitest";
import type { Member } from "../../api/members.ts";
import { offersFor } from "./member-orders.ts";

const voter: Member = { id: 2, role: "voter", healthy: true, drained: false, behind: 0 };
const leader: Member = { ...voter, id: 1, role: "leader" };
const third: Member = { ...voter, id: 3 };

/** Returns the labels of the actions, with disabled ones in parentheses. */
function offered(member: Member, ...others: readonly Member[]): readonly string[] {
  const offers = offersFor(member, [member, ...others]);
  return offers.map(({ label, unsafe }) => (unsafe === undefined ? label : `(${label})`));
}

test("everything is offered while all nodes answer", () => {
  expect(offered(voter, leader, third)).toEqual(["Have it lead", "Drain", "Remove …"]);
  expect(offered(leader, voter, third)).toEqual(["Drain", "Remove …"]);
});

test("what would stop the queues is not", () => {
  const silent = { ...third, healthy: false };
  expect(offered(voter, leader, silent)).toEqual(["Have it lead", "Drain", "(Remove …)"]);
  expect(offered(silent, leader, voter)).toEqual(["(Have it lead)", "Drain", "Remove …"]);
  expect(offered(leader)).toEqual(["(Drain)", "(Remove …)"]);
});

test("a drained node is let in again before it leads", () => {
  const drained = { ...voter, drained: true };
  expect(offered(drained, leader, third)).toEqual(["(Have it lead)", "End drain", "Remove …"]);
});

test("the last node that is not drained stays", () => {
  const drained = [leader, third].map((member) => ({ ...member, drained: true }));
  expect(offered(voter, ...drained)).toEqual(["Have it lead", "(Drain)", "(Remove …)"]);
  const silent = { ...voter, healthy: false };
  expect(offered(silent, ...drained)).toEqual(["(Have it lead)", "(Drain)", "Remove …"]);
});
