/** Tests how a node tracks the cluster's members and their addresses. */
import { incarnation, logIndex, type NodeId, nodeId } from "@kqueuey/base";
import type { MembershipAt } from "@kqueuey/raft";
import type { MemberAddress } from "@kqueuey/storage";
import { expect, test } from "vitest";
import { AddressBook } from "./address-book.ts";

const [one, two, three, four] = [1, 2, 3, 4].map(nodeId) as [NodeId, NodeId, NodeId, NodeId];
const at = (id: NodeId, address: string): MemberAddress => ({ id, address });
const INITIAL_MEMBERS = [at(one, "a:1"), at(two, "b:1"), at(three, "c:1")];

function membershipOf(index: number, ids: readonly NodeId[]): MembershipAt {
  const members = ids.map((id) => ({ id, incarnation: incarnation(1), role: "voter" as const }));
  const membership = { members, outgoing: [], lastIncarnation: incarnation(1) };
  return { index: logIndex(index), membership };
}

function bookOf(initialMembers: readonly MemberAddress[] = INITIAL_MEMBERS): {
  readonly book: AddressBook;
  readonly log: { now: MembershipAt | undefined };
  readonly reached: Set<NodeId>;
  readonly removed: Set<string>;
  readonly persisted: (readonly [string, number])[];
  readonly changes: { count: number };
} {
  const log: { now: MembershipAt | undefined } = { now: membershipOf(0, [one, two, three]) };
  const changes = { count: 0 };
  const reached = new Set<NodeId>();
  const removed = new Set<string>();
  const persisted: (readonly [string, number])[] = [];
  const book = new AddressBook(one, initialMembers, {
    membership: () => log.now,
    isSet: (name) => removed.has(name),
    isReachable: (peer) => reached.has(peer),
    persist: (members, index) =>
      persisted.push([members.map(({ id, address }) => `${id}@${address}`).join(" "), index]),
    changed: () => {
      changes.count += 1;
    },
  });
  return { book, log, reached, removed, persisted, changes };
}

test("an added member is known immediately, and a removed one is dropped only when the node is up to date", () => {
  const { book, log, persisted } = bookOf();
  book.recordAddresses(two, [at(two, "b:1"), at(four, "d:1")]);
  expect(book.others).toEqual([two, three]);
  log.now = membershipOf(9, [one, two, four]);
  book.addLogMembers();
  expect(book.others).toEqual([two, three, four]);
  book.pruneRemoved();
  expect(book.others).toEqual([two, four]);
  expect(persisted.at(-1)).toEqual(["1@a:1 2@b:1 4@d:1", 9]);
  // The membership entry is truncated.
  log.now = membershipOf(8, [one, two, three]);
  book.addLogMembers();
  expect(book.members).toContainEqual(at(three, "c:1"));
});

test("members are ordered by id regardless of the input order", () => {
  const { book } = bookOf(INITIAL_MEMBERS.toReversed());
  expect([book.members, book.others]).toEqual([INITIAL_MEMBERS, [two, three]]);
});

test("a node's own report of its address wins, and other reports count only while it is unreachable", () => {
  const { book, reached } = bookOf();
  const addressOfThree = (): string | undefined =>
    book.members.find(({ id }) => id === three)?.address;
  reached.add(three);
  book.recordAddresses(two, [at(three, "old:1")]);
  expect(addressOfThree()).toBe("c:1");
  book.recordAddresses(three, [at(three, "new:1"), at(one, "nonsense:1")]);
  expect(addressOfThree()).toBe("new:1");
  reached.delete(three);
  book.recordAddresses(two, [at(three, "newer:1"), at(three, "")]);
  expect(addressOfThree()).toBe("newer:1");
  expect(book.members[0]).toEqual(at(one, "a:1"));
});

test("unknown and removed nodes are rejected, and a node with a later incarnation is accepted", () => {
  const { book, log, removed } = bookOf();
  expect(book.checkPeer(two, incarnation(0))).toBe("welcome");
  expect(book.checkPeer(four, incarnation(0))).toBe("unknown-node");
  expect(book.checkPeer(four, incarnation(1))).toBe("unknown-node");
  expect(book.checkPeer(four, incarnation(2))).toBe("welcome");
  removed.add("removed/3");
  expect(book.checkPeer(three, incarnation(1))).toBe("welcome");
  log.now = membershipOf(5, [one, two]);
  expect(book.checkPeer(three, incarnation(1))).toBe("removed-node");
});

test("a change of members or addresses is reported once and persisted", () => {
  const { book, persisted, changes } = bookOf();
  book.restore(undefined);
  book.restore({ members: INITIAL_MEMBERS });
  book.recordAddresses(two, INITIAL_MEMBERS);
  expect([persisted, changes.count]).toEqual([[], 0]);
  book.restore({ members: [at(four, "d:1"), at(one, "a:1")] });
  expect([persisted, changes.count]).toEqual([[["1@a:1 4@d:1", 0]], 1]);
  expect(book.others).toEqual([four]);
  book.recordAddresses(four, [at(four, "e:1")]);
  expect([persisted.at(-1), changes.count]).toEqual([["1@a:1 4@e:1", 0], 2]);
});

test("outgoing members keep their addresses, and no member is dropped before the log has a membership entry", () => {
  const { book, log } = bookOf();
  book.introduce(at(four, "d:1"));
  const joint = membershipOf(9, [one, two]);
  log.now = {
    ...joint,
    membership: { ...joint.membership, outgoing: membershipOf(9, [four]).membership.members },
  };
  book.addLogMembers();
  expect(book.members).toEqual([...INITIAL_MEMBERS, at(four, "d:1")]);
  // The replica is opening.
  log.now = undefined;
  book.addLogMembers();
  book.pruneRemoved();
  log.now = membershipOf(0, [one]);
  book.pruneRemoved();
  expect(book.others).toEqual([two, three, four]);
  log.now = membershipOf(10, [one, nodeId(5)]);
  book.pruneRemoved();
  expect(book.members).toEqual([at(one, "a:1"), at(nodeId(5), "")]);
});
