/** Tests the reasons why a node is not ready, and when they are logged. */
import { incarnation, logIndex, monotonic, type NodeId, nodeId, term } from "@kqueuey/base";
import { bootstrapMembership } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import type { NodeReport } from "./peers.ts";
import { UnreadyWatch, whyUnready } from "./unready.ts";

const NODES = [1, 2, 3].map(nodeId);

/** Returns the reason for node 1 of three under `leader` (0 for none). `others` overrides the peers' reports. */
function why(
  leader: number,
  {
    others = {},
    hasSecret = true,
    probation = false,
    isAlone = false,
    recorded = true,
    naming = true,
    amnesiacs = [],
  }: {
    readonly others?: Readonly<Record<number, Partial<NodeReport>>>;
    readonly hasSecret?: boolean;
    readonly probation?: boolean;
    readonly isAlone?: boolean;
    readonly recorded?: boolean;
    readonly naming?: boolean;
    readonly amnesiacs?: readonly number[];
  } = {},
): string | undefined {
  const [id = nodeId(1)] = NODES;
  const own = { node: id, incarnation: incarnation(1), boot: 7, match: logIndex(1) };
  const membership = bootstrapMembership(NODES);
  const status = {
    id,
    incarnation: incarnation(1),
    probation,
    membership,
    amnesiacs: amnesiacs.map(nodeId),
  };
  const raft = { status: () => status, recordedMatches: () => (recorded ? [own] : []) };
  const role = {
    role: leader === 1 ? ("leader" as const) : ("follower" as const),
    leader: leader === 0 ? (0 as const) : nodeId(leader),
    term: term(1),
  };
  const report = (of: NodeId): NodeReport => ({
    id: of,
    role: "follower",
    term: term(1),
    applied: logIndex(1),
    clientUrl: "",
    healthy: true,
    conditions: undefined,
    about: "",
    ...others[of],
  });
  const surroundings = { boot: 7, isAlone, isNaming: () => naming, report };
  const machine = { secret: hasSecret ? new Uint8Array(1) : undefined };
  return whyUnready({ raft, role, machine }, surroundings);
}

describe("a node is unready", () => {
  test("until its leader counts this start, if that names any", () => {
    expect(why(2)).toBeUndefined();
    expect(why(2, { recorded: false })).toMatch(/^catching up: the leader/);
    expect(why(2, { recorded: false, naming: false })).toBeUndefined();
    // A node that is the leader always logs boots.
    expect(why(1, { recorded: false, naming: false })).toMatch(/^catching up: the leader/);
  });

  test("before it knows the secret that receipts are made with, and in probation", () => {
    expect(why(2, { hasSecret: false, recorded: false })).toBe("catching up");
    expect(why(0, { probation: true })).toMatch(/^in probation.*the others have not admitted it/);
    expect(why(0, { probation: true, isAlone: true })).toMatch(/^in probation.*no other node/);
  });

  test("without a leader, and tells who is missing for one", () => {
    expect(why(0)).toMatch(/^no leader: an election is under way; if it lasts, see what the other/);
    expect(why(0, { others: { 2: { healthy: false } } })).toMatch(/an election is under way/);
    const down = why(0, { others: { 2: { healthy: false }, 3: { role: "probation" } } });
    expect(down).toMatch(/^no leader: 1 of 3 voters can elect one, 2 are needed; node 2 does not /);
    expect(down).toMatch(/answer, node 3 lost its data and may not vote; start these nodes with/);
    const empty = why(0, { others: { 2: { role: "unknown" }, 3: { role: "unknown" } } });
    expect(why(0, { amnesiacs: [3] })).toMatch(/an election is under way/);
    const old = why(0, { amnesiacs: [2], others: { 3: { healthy: false } } });
    expect(old).toMatch(/node 2 has an old copy of its data, node 3 does not answer/);
    expect(empty).toMatch(/node 2 is starting or has an empty disk, node 3 is starting/);
  });
});

test("a reason is told once it lasts, again when it changes, and so is its end", () => {
  const watch = new UnreadyWatch();
  const look = (why: string | undefined, seconds: number): string | undefined =>
    watch.look(why, monotonic(seconds * 1_000))?.event;
  expect(look("starting", 0)).toBeUndefined();
  expect(look("no leader", 4.999)).toBeUndefined();
  expect(look("no leader", 5)).toBe("node.unready");
  expect(look("in probation", 19.999)).toBeUndefined();
  expect(look("in probation", 20)).toBe("node.unready");
  expect(look("no leader", 21)).toBeUndefined();
  // An unchanged reason is logged again after ten minutes.
  expect(look("in probation", 619.999)).toBeUndefined();
  expect(look("in probation", 620)).toBe("node.unready");
  expect(look(undefined, 630)).toBe("node.ready");
  expect(look(undefined, 631)).toBeUndefined();
  // The timer restarts, and a reason that was never logged has no end event.
  expect(look("no leader", 640)).toBeUndefined();
  expect(look(undefined, 644)).toBeUndefined();
  expect(look("no leader", 646)).toBeUndefined();
});

test("its lines in the log say why, and for how long", () => {
  const watch = new UnreadyWatch();
  const lines: unknown[] = [];
  const events = { log: (...line: readonly unknown[]) => lines.push(line) };
  for (const [why, ms] of [
    ["no leader", 1_000],
    ["no leader", 6_000],
    [undefined, 9_000],
  ] as const)
    watch.tell(why, monotonic(ms), events);
  expect(lines).toEqual([
    ["warn", "node.unready", { why: "no leader", lastsMs: 5_000 }],
    ["info", "node.ready", { lastsMs: 8_000 }],
  ]);
});
