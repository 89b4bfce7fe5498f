/**
 * Tests when a node with an empty data directory bootstraps a cluster, waits for its peers, or joins the existing
 * cluster in probation (without a vote until it is readmitted).
 */
import { nodeId, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import { Bootstrap, initialMembership } from "./bootstrap.ts";

const [two, three] = [nodeId(2), nodeId(3)];

test("an empty node bootstraps a cluster only when every peer is empty too", () => {
  const bootstrap = new Bootstrap([two, three]);
  expect(bootstrap.decide(false, 0)).toBe("wait");
  bootstrap.onGreeting(two, "fresh", term(0));
  expect(bootstrap.decide(false, 0)).toBe("wait");
  expect(bootstrap.whyWaiting()).toContain(`no response yet from ${three}`);
  bootstrap.onGreeting(three, "new", term(0));
  expect(bootstrap.decide(false, 0)).toBe("begin");
});

test("an empty node enters probation if any peer has taken part in an election", () => {
  const bootstrap = new Bootstrap([two, three]);
  bootstrap.onGreeting(two, "new", term(1));
  expect(bootstrap.decide(false, 0)).toBe("probation");
  bootstrap.onGreeting(two, "member", term(0));
  expect(bootstrap.decide(true, 60_000)).toBe("probation");
});

test("an unconfigured peer that has cluster data prevents bootstrapping, and an empty one does not count towards it", () => {
  const [four, five] = [nodeId(4), nodeId(5)];
  const bootstrap = new Bootstrap([two, three]);
  bootstrap.onGreeting(four, "fresh", term(0));
  bootstrap.onGreeting(five, "fresh", term(0));
  expect(bootstrap.decide(true, 60_000)).toBe("wait");
  bootstrap.onGreeting(four, "member", term(7));
  expect(bootstrap.decide(false, 0)).toBe("probation");
});

test("the bootstrap flag lets a node bootstrap without a silent minority after a timeout", () => {
  const bootstrap = new Bootstrap([two, three]);
  expect(bootstrap.decide(true, 60_000)).toBe("wait");
  bootstrap.onGreeting(three, "fresh", term(0));
  expect(bootstrap.decide(true, 0)).toBe("wait");
  expect(bootstrap.decide(true, 60_000)).toBe("begin");
  expect(bootstrap.decide(false, 60_000)).toBe("wait");
  expect(new Bootstrap([]).decide(false, 0)).toBe("begin");
});

test.each([
  [2, 1],
  [3, 1],
  [4, 2],
  [5, 2],
])(
  "with the bootstrap flag, a cluster of %i nodes needs responses from %i peers",
  (count, needed) => {
    const peers = Array.from({ length: count - 1 }, (_, at) => nodeId(at + 2));
    const bootstrap = new Bootstrap(peers);
    for (const peer of peers.slice(0, needed)) {
      expect(bootstrap.decide(true, 3_000)).toBe("wait");
      bootstrap.onGreeting(peer, "fresh", term(0));
    }
    expect(bootstrap.decide(true, 2_999)).toBe(needed === peers.length ? "begin" : "wait");
    expect(bootstrap.decide(true, 3_000)).toBe("begin");
  },
);

test("the initial membership has all nodes as voters, ordered by id", () => {
  expect(initialMembership([three, two])).toEqual({
    members: [
      { id: 2, incarnation: 1, role: "voter" },
      { id: 3, incarnation: 1, role: "voter" },
    ],
    outgoing: [],
    lastIncarnation: 1,
  });
});
