/** Tests the tracking of peer status and the detection of acknowledged entries that a leader lacks. */
import { incarnation, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import type { MemberRole, RoleKind } from "@kqueuey/raft";
import { expect, test } from "vitest";
import { diskSpaceDefaults } from "../../test/default-deps.ts";
import { DiskSpace } from "./disk-space.ts";
import { PeerStatusTracker, roleOf } from "./peer-status.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const STATUS = { role: "follower", term: term(3), applied: logIndex(9), clientUrl: "url" } as const;

test("a peer's reported status is valid for two seconds", () => {
  const peers = new PeerStatusTracker(new DiskSpace(diskSpaceDefaults()));
  const nothing = { term: 0, applied: 0, clientUrl: "", conditions: undefined, nodeInfo: "" };
  expect(peers.report(two, monotonic(0))).toEqual({
    id: two,
    role: "unknown",
    healthy: false,
    ...nothing,
  });
  peers.onStatus(two, STATUS, monotonic(1_000));
  peers.onConditions(two, ["disk.full"]);
  peers.onNodeInfo(two, "a disk");
  peers.onHeartbeatSent(two, monotonic(1_000));
  peers.trips.responded(two, monotonic(1_005));
  const reported = { id: two, ...STATUS, nodeInfo: "a disk", roundTripMs: 5 };
  const healthy = { ...reported, healthy: true, conditions: ["disk.full"] };
  expect(peers.report(two, monotonic(3_000))).toEqual(healthy);
  const silent = { ...reported, healthy: false, conditions: undefined, role: "unknown" };
  expect(peers.report(two, monotonic(3_001))).toEqual(silent);
});

test("a peer's conditions, information and round-trip time are dropped when its connection closes", () => {
  const peers = new PeerStatusTracker(new DiskSpace(diskSpaceDefaults()));
  peers.onStatus(two, STATUS, monotonic(0));
  peers.onConditions(two, ["disk.full"]);
  peers.onNodeInfo(two, "a disk");
  peers.onHeartbeatSent(two, monotonic(0));
  peers.trips.responded(two, monotonic(5));
  peers.onDown(two);
  const left = { conditions: undefined, nodeInfo: "", roundTripMs: undefined };
  expect(peers.report(two, monotonic(0))).toEqual({ id: two, ...STATUS, healthy: true, ...left });
});

test("heartbeats sent while a peer is starting are excluded from its round-trip time", () => {
  const peers = new PeerStatusTracker(new DiskSpace(diskSpaceDefaults()));
  const start = { ...STATUS, role: "unknown" } as const;
  for (const from of [0, 10_000]) {
    peers.onStatus(two, start, monotonic(from));
    peers.onHeartbeatSent(two, monotonic(from));
    peers.onStatus(two, STATUS, monotonic(from + 3_000));
    peers.onHeartbeatSent(two, monotonic(from + 3_050));
    peers.trips.responded(two, monotonic(from + 3_055));
    expect(peers.report(two, monotonic(from + 3_060)).roundTripMs).toBe(5);
    peers.onDown(two);
  }
});

test("a leader that lacks entries a peer has applied reports it once per term", () => {
  const peers = new PeerStatusTracker(new DiskSpace(diskSpaceDefaults()));
  const leader = { role: "leader", term: term(1), lastIndex: logIndex(8) } as const;
  peers.onStatus(two, { ...STATUS, term: term(1), applied: logIndex(8) }, monotonic(0));
  expect(peers.findLostEntries(leader)).toBeUndefined();
  peers.onStatus(three, { ...STATUS, term: term(1), applied: logIndex(10) }, monotonic(0));
  expect(peers.findLostEntries({ ...leader, role: "follower" })).toBeUndefined();
  expect(peers.findLostEntries(leader)).toMatchObject({
    peer: three,
    applied: 10,
    last: 8,
    next: expect.stringMatching(/^acknowledged entries 9 to 10 are missing .* node 3 has them/),
  });
  expect(peers.findLostEntries(leader)).toBeUndefined();
  expect(peers.findLostEntries({ ...leader, term: term(2) })).toBeDefined();
});

test("entries that a peer applied in a later term are not reported as lost", () => {
  const peers = new PeerStatusTracker(new DiskSpace(diskSpaceDefaults()));
  const leader = { role: "leader", term: term(1), lastIndex: logIndex(8) } as const;
  peers.onStatus(two, { ...STATUS, term: term(2), applied: logIndex(10) }, monotonic(0));
  expect(peers.findLostEntries(leader)).toBeUndefined();
  expect(peers.findLostEntries({ ...leader, term: term(3) })).toMatchObject({ peer: two });
});

test.each<[string, RoleKind, MemberRole | undefined, boolean]>([
  ["probation", "follower", "voter", true],
  ["leader", "leader", "voter", false],
  ["learner", "follower", "learner", false],
  ["learner", "follower", undefined, false],
  ["follower", "follower", "voter", false],
  ["candidate", "pre-candidate", "voter", false],
])("a node reports its role as %s", (name, role, member, probation) => {
  const others = { id: two, incarnation: incarnation(1), role: "voter" } as const;
  const own = member === undefined ? [] : [{ ...others, id: one, role: member }];
  const membership = {
    members: [others, ...own],
    outgoing: [],
    lastIncarnation: incarnation(1),
  };
  expect(roleOf({ id: one, probation, role, membership })).toBe(name);
});
