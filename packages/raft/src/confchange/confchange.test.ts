/** Tests membership changes, the membership encoding and `MembershipLog`. */
import { ByteWriter, incarnation, logIndex, nodeId, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { describeMembership } from "../describe.ts";
import type { MemberChange, MembershipChange } from "../results.ts";
import type { Membership } from "../types.ts";
import {
  applyChange,
  bootstrapMembership,
  findVoter,
  isJoint,
  leaveJoint,
  readmitMember,
} from "./change.ts";
import {
  decodeMembership,
  decodeMembershipAt,
  encodeMembership,
  encodeMembershipAt,
} from "./codec.ts";
import { MembershipLog } from "./membership-log.ts";

const three = bootstrapMembership([1, 2, 3].map(nodeId));

function change(kind: MemberChange["kind"], id: number): MemberChange {
  return { kind, id: nodeId(id) };
}

function outcome(membership: Membership, steps: MembershipChange): string {
  const result = applyChange(membership, steps);
  return result.ok ? describeMembership(result.membership) : result.detail;
}

describe("membership changes", () => {
  test.each<[string, MembershipChange, string]>([
    ["an add creates a joining member", [change("add", 4)], "(n1@1, n2@1, n3@1, n4@2 joining)"],
    [
      "an add-learner creates a learner",
      [change("add-learner", 4)],
      "(n1@1, n2@1, n3@1, n4@2 learner)",
    ],
    ["a demote turns a voter into a learner", [change("demote", 3)], "(n1@1, n2@1, n3@1 learner)"],
    ["a remove drops a voter", [change("remove", 3)], "(n1@1, n2@1)"],
    [
      "changing two voters enters joint consensus",
      [change("remove", 2), change("demote", 3)],
      "(n1@1, n3@1 learner) leaving (n1@1, n2@1, n3@1)",
    ],
    ["adding an existing member is rejected", [change("add", 3)], "node 3 is already a member"],
    ["removing a non-member is rejected", [change("remove", 9)], "node 9 is not a member"],
    ["promoting a voter is rejected", [change("promote", 3)], "node 3 is already a voter"],
    ["an empty change is rejected", [], "the change is empty"],
    [
      "two steps for the same node are rejected",
      [change("demote", 3), change("remove", 3)],
      "node 3 appears more than once in the change",
    ],
    [
      "a change that leaves no voter is rejected",
      [change("remove", 1), change("remove", 2), change("demote", 3)],
      "no voter would be left",
    ],
  ])("%s", (_, steps, expected) => {
    expect(outcome(three, steps)).toBe(expected);
  });

  test.each<[string, MembershipChange, string]>([
    ["an added node is sorted by id", [change("add", 1)], "(n1@3 joining, n2@1, n5@2 learner)"],
    ["promoting a non-member is rejected", [change("promote", 9)], "node 9 is not a member"],
    ["demoting a non-member is rejected", [change("demote", 9)], "node 9 is not a member"],
    ["demoting a learner is rejected", [change("demote", 5)], "node 5 is already a learner"],
    [
      "replacing the only voter enters joint consensus",
      [change("remove", 2), change("promote", 5)],
      "(n5@2) leaving (n2@1)",
    ],
  ])("with one voter and one learner, %s", (_, steps, expected) => {
    const begun = applyChange(bootstrapMembership([nodeId(2)]), [change("add-learner", 5)]);
    if (!begun.ok) throw new Error(begun.detail);
    expect(outcome(begun.membership, steps)).toBe(expected);
    const result = applyChange(begun.membership, steps);
    expect(result.ok && isJoint(result.membership)).toBe(expected.includes("leaving"));
  });

  test("a change that exceeds 64 members is rejected", () => {
    const many = bootstrapMembership(Array.from({ length: 63 }, (_, at) => nodeId(at + 1)));
    const full = applyChange(many, [change("add", 64)]);
    if (!full.ok) throw new Error(full.detail);
    const rejection = "the group would have 65 members, but the maximum is 64";
    expect(outcome(full.membership, [change("add-learner", 65)])).toBe(rejection);
    expect(outcome(full.membership, [change("remove", 64), change("add", 65)])).toContain("n65@3");
    // Outgoing voters count towards the limit until the joint change ends.
    const exchange = [change("remove", 1), change("remove", 2), change("add", 65)];
    expect(outcome(full.membership, exchange)).toBe(rejection);
  });

  test("adding a member is rejected when all incarnation numbers are used", () => {
    const last = readmitMember(three, nodeId(3), incarnation(0xffff_fffe));
    if (last === undefined) throw new Error("expected the last incarnation to be available");
    expect(outcome(last, [change("add", 4)])).toBe(
      "cannot add node 4: all incarnation numbers are used",
    );
    expect(outcome(last, [change("remove", 3)])).toBe("(n1@1, n2@1)");
  });

  test("findVoter includes outgoing voters until the group leaves joint consensus", () => {
    const result = applyChange(three, [change("remove", 1), change("demote", 2)]);
    if (!result.ok) throw new Error(result.detail);
    const { membership } = result;
    expect(isJoint(membership)).toBe(true);
    expect([1, 2, 3, 4].map((id) => findVoter(membership, nodeId(id))?.id)).toEqual([
      1,
      2,
      3,
      undefined,
    ]);
    const after = leaveJoint(membership);
    expect([1, 2, 3].map((id) => findVoter(after, nodeId(id))?.id)).toEqual([
      undefined,
      undefined,
      3,
    ]);
  });

  test("a node that is removed and added again gets a new incarnation", () => {
    const without = applyChange(three, [change("remove", 3)]);
    if (!without.ok) throw new Error(without.detail);
    const back = applyChange(without.membership, [change("add", 3)]);
    if (!back.ok) throw new Error(back.detail);
    expect(describeMembership(back.membership)).toBe("(n1@1, n2@1, n3@2 joining)");
  });

  test("readmission demotes a voter and assigns an incarnation above all known ones", () => {
    const once = readmitMember(three, nodeId(3), incarnation(0));
    expect(once && describeMembership(once)).toBe("(n1@1, n2@1, n3@2 joining)");
    const claimed = readmitMember(three, nodeId(3), incarnation(9));
    expect(claimed?.lastIncarnation).toBe(10);
    expect(readmitMember(three, nodeId(3), incarnation(0xffff_ffff))).toBeUndefined();
    const alone = bootstrapMembership([nodeId(1)]);
    expect(readmitMember(alone, nodeId(1), incarnation(0))).toBeUndefined();
  });

  test("a change is either joint, or every old majority overlaps every new majority", () => {
    const random = new Prng(3);
    for (let round = 0; round < 1_000; round++) {
      const size = random.between(1, 6);
      const before = bootstrapMembership(Array.from({ length: size }, (_, at) => nodeId(at + 1)));
      const kinds = ["demote", "remove", "add"] as const;
      const steps = Array.from({ length: random.between(1, 3) }, () =>
        change(random.pick(kinds), random.between(1, 8)),
      );
      const result = applyChange(before, steps);
      if (!result.ok) continue;
      const after = result.membership.members.filter((member) => member.role === "voter");
      const shared = after.filter((member) => findVoter(before, member.id) !== undefined).length;
      const both = size + after.length - shared;
      const smallest = Math.floor(size / 2) + 1 + Math.floor(after.length / 2) + 1;
      expect(isJoint(result.membership) || smallest > both).toBe(true);
      expect(isJoint(leaveJoint(result.membership))).toBe(false);
    }
  });
});

describe("membership encoding", () => {
  const joint = applyChange(three, [change("add", 9), change("remove", 1), change("remove", 2)]);
  const membership = joint.ok ? joint.membership : three;

  test("a membership survives an encoding round trip", () => {
    expect(decodeMembership(encodeMembership(membership))).toEqual(membership);
    const at = { index: logIndex(77), membership };
    expect(decodeMembershipAt(encodeMembershipAt(at))).toEqual(at);
  });

  test.each([
    ["alone", decodeMembership, encodeMembership(membership)],
    ["with its index", decodeMembershipAt, encodeMembershipAt({ index: logIndex(7), membership })],
  ])(
    "a membership encoded %s fails to decode if truncated, extended or of an unknown version",
    (_, decode, bytes) => {
      expect(decode(bytes)).toBeDefined();
      for (let cut = 0; cut < bytes.length; cut++) {
        expect(decode(bytes.subarray(0, cut))).toBeUndefined();
      }
      expect(decode(new Uint8Array([...bytes, 0]))).toBeUndefined();
      const version = bytes.length - encodeMembership(membership).length;
      expect(decode(bytes.map((byte, at) => (at === version ? 2 : byte)))).toBeUndefined();
    },
  );

  test("decoding rejects more than 128 members, invalid ids or roles, and incarnations above 32 bits", () => {
    const groupOfSize = (size: number): Membership =>
      bootstrapMembership(Array.from({ length: size }, (_, at) => nodeId(at + 1)));
    expect(decodeMembership(encodeMembership(groupOfSize(128)))).toEqual(groupOfSize(128));
    expect(decodeMembership(encodeMembership(groupOfSize(129)))).toBeUndefined();
    const bytesOf = (
      last: number,
      id: number,
      memberIncarnation: number,
      role: number,
    ): Uint8Array => {
      const writer = new ByteWriter();
      writer.u8(1);
      writer.varint(last);
      writer.varint(1);
      writer.u16(id);
      writer.varint(memberIncarnation);
      writer.u8(role);
      writer.varint(0);
      return writer.take();
    };
    const max = 0xffff_ffff;
    expect(decodeMembership(bytesOf(max, 7, max, 0))?.members[0]?.incarnation).toBe(max);
    expect(decodeMembership(bytesOf(max + 1, 7, 1, 0))).toBeUndefined();
    expect(decodeMembership(bytesOf(max, 7, max + 1, 0))).toBeUndefined();
    expect(decodeMembership(bytesOf(1, 7, 0, 0))).toBeUndefined();
    expect(decodeMembership(bytesOf(1, 0, 1, 0))).toBeUndefined();
    expect(decodeMembership(bytesOf(1, 7, 1, 3))).toBeUndefined();
  });

  test("decoding rejects members that are duplicated or out of order", () => {
    const [one, two] = three.members;
    if (one === undefined || two === undefined) return;
    for (const list of [
      [two, one],
      [one, one],
    ]) {
      expect(decodeMembership(encodeMembership({ ...three, members: list }))).toBeUndefined();
      const joint = { ...three, outgoing: list };
      expect(decodeMembership(encodeMembership(joint))).toBeUndefined();
      const at = { index: logIndex(1), membership: joint };
      expect(decodeMembershipAt(encodeMembershipAt(at))).toBeUndefined();
    }
  });

  test("decoding corrupt bytes never throws", () => {
    const random = new Prng(5);
    for (let round = 0; round < 5_000; round++) {
      const bytes = encodeMembership(membership);
      bytes[random.between(0, bytes.length - 1)] = random.nextU32() & 0xff;
      decodeMembership(bytes);
      decodeMembershipAt(bytes);
    }
  });
});

describe("MembershipLog", () => {
  test("truncating a membership entry restores the previous membership", () => {
    const log = new MembershipLog({ index: logIndex(0), membership: three });
    const next = { ...three, lastIncarnation: incarnation(2) };
    log.push({ index: logIndex(5), membership: next });
    expect(log.latest.membership).toBe(next);
    expect(log.at(4).membership).toBe(three);
    log.truncateFrom(6);
    expect(log.latest.membership).toBe(next);
    log.truncateFrom(5);
    expect(log.latest.membership).toBe(three);
  });

  test("each membership applies from its own index up to the next membership entry", () => {
    const memberships = [0, 5, 9, 12].map((index) => ({
      index: logIndex(index),
      membership: { ...three, lastIncarnation: incarnation(index) },
    }));
    const [first, ...others] = memberships;
    if (first === undefined) return;
    const log = new MembershipLog(first);
    for (const each of others) log.push(each);
    const at = (): number[] => [4, 5, 8, 9, 11, 12, 99].map((index) => log.at(index).index);
    expect(at()).toEqual([0, 5, 5, 9, 9, 12, 12]);
    log.compact(11);
    expect(at()).toEqual([9, 9, 9, 9, 9, 12, 12]);
    log.reset({ index: logIndex(7), membership: three });
    expect(at()).toEqual([7, 7, 7, 7, 7, 7, 7]);
  });

  test("compaction drops a membership once the log is compacted up to its successor", () => {
    const log = new MembershipLog({ index: logIndex(0), membership: three });
    const next = { ...three, lastIncarnation: incarnation(2) };
    log.push({ index: logIndex(5), membership: next });
    log.compact(4);
    expect(log.at(4).membership).toBe(three);
    log.compact(5);
    expect(log.at(4).membership).toBe(next);
  });
});
