/** Tests the tracking of peer status and the detection of acknowledged entries that a leader lacks. */
import { incarnation, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import type { MemberRole, RoleKind } from "@kqueuey/raft";
import { expect, test } from "vitest";
import { Peers, roleOf } from "./peers.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const SAID = { role: "follower", term: term(3), applied: logIndex(9), clientUrl: "url" } as const;

test("a node is as it said itself, for two seconds", () => {
  const peers = new Peers();
  const nothing = { term: 0, applied: 0, clientUrl: "", conditions: undefined, about: "" };
  expect(peers.report(two, monotonic(0))).toEqual({
    id: two,
    role: "unknown",
    healthy: false,
    ...nothing,
  });
  peers.onStatus(two, SAID, monotonic(1_000));
  peers.onConditions(two, ["disk.full"]);
  peers.onAbout(two, "a disk");
  peers.onHeartbeatSent(two, monotonic(1_000));
  peers.trips.answered(two, monotonic(1_005));
  const told = { id: two, ...SAID, about: "a disk", roundTripMs: 5 };
  const well = { ...told, healthy: true, conditions: ["disk.full"] };
  expect(peers.report(two, monotonic(3_000))).toEqual(well);
  const silent = { ...told, healthy: false, conditions: undefined, role: "unknown" };
  expect(peers.report(two, monotonic(3_001))).toEqual(silent);
});

test("what a process may not say of itself any more goes with its connection", () => {
  const peers = new Peers();
  peers.onStatus(two, SAID, monotonic(0));
  peers.onConditions(two, ["disk.full"]);
  peers.onAbout(two, "a disk");
  peers.onHeartbeatSent(two, monotonic(0));
  peers.trips.answered(two, monotonic(5));
  peers.onDown(two);
  const left = { conditions: undefined, about: "", roundTripMs: undefined };
  expect(peers.report(two, monotonic(0))).toEqual({ id: two, ...SAID, healthy: true, ...left });
});

test("a node is known once it said what it is, until it is silent or its connection is gone", () => {
  const peers = new Peers();
  const isKnown = (nowMs: number): boolean => peers.isKnown(two, monotonic(nowMs));
  expect(isKnown(0)).toBe(false);
  peers.onStatus(two, { ...SAID, role: "unknown" }, monotonic(0));
  expect([isKnown(2_000), isKnown(2_001)]).toEqual([true, false]);
  peers.onDown(two);
  expect(isKnown(0)).toBe(false);
});

test("heartbeats that a node gets while it starts are not taken for those that it answers", () => {
  const peers = new Peers();
  const start = { ...SAID, role: "unknown" } as const;
  for (const from of [0, 10_000]) {
    peers.onStatus(two, start, monotonic(from));
    peers.onHeartbeatSent(two, monotonic(from));
    peers.onStatus(two, SAID, monotonic(from + 3_000));
    peers.onHeartbeatSent(two, monotonic(from + 3_050));
    peers.trips.answered(two, monotonic(from + 3_055));
    expect(peers.report(two, monotonic(from + 3_060)).roundTripMs).toBe(5);
    peers.onDown(two);
  }
});

test("a leader whose log lacks what another node has applied is told once a term", () => {
  const peers = new Peers();
  const leader = { role: "leader", term: term(1), lastIndex: logIndex(8) } as const;
  peers.onStatus(two, { ...SAID, term: term(1), applied: logIndex(8) }, monotonic(0));
  expect(peers.whatIsForgotten(leader)).toBeUndefined();
  peers.onStatus(three, { ...SAID, term: term(1), applied: logIndex(10) }, monotonic(0));
  expect(peers.whatIsForgotten({ ...leader, role: "follower" })).toBeUndefined();
  expect(peers.whatIsForgotten(leader)).toMatchObject({
    peer: three,
    applied: 10,
    last: 8,
    next: expect.stringMatching(/^entries 9 to 10 were acknowledged .* node 3 has them/),
  });
  expect(peers.whatIsForgotten(leader)).toBeUndefined();
  expect(peers.whatIsForgotten({ ...leader, term: term(2) })).toBeDefined();
});

test("a leader has not forgotten what was applied under a later one", () => {
  const peers = new Peers();
  const leader = { role: "leader", term: term(1), lastIndex: logIndex(8) } as const;
  peers.onStatus(two, { ...SAID, term: term(2), applied: logIndex(10) }, monotonic(0));
  expect(peers.whatIsForgotten(leader)).toBeUndefined();
  expect(peers.whatIsForgotten({ ...leader, term: term(3) })).toMatchObject({ peer: two });
});

test.each<[string, RoleKind, MemberRole | undefined, boolean]>([
  ["probation", "follower", "voter", true],
  ["leader", "leader", "voter", false],
  ["learner", "follower", "learner", false],
  ["learner", "follower", undefined, false],
  ["follower", "follower", "voter", false],
  ["candidate", "pre-candidate", "voter", false],
])("a node calls itself %s", (name, role, member, probation) => {
  const others = { id: two, incarnation: incarnation(1), role: "voter" } as const;
  const own = member === undefined ? [] : [{ ...others, id: one, role: member }];
  const membership = {
    members: [others, ...own],
    outgoing: [],
    lastIncarnation: incarnation(1),
  };
  expect(roleOf({ id: one, probation, role, membership })).toBe(name);
});
