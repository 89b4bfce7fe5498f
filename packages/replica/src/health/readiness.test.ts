/** Tests the reasons why a node is not ready, and when they are logged. */
import { incarnation, logIndex, monotonic, type NodeId, nodeId, term } from "@kqueuey/base";
import { bootstrapMembership } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import type { NodeReport } from "./peer-status.ts";
import { ReadinessLog, whyUnready } from "./readiness.ts";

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
    amnesiacs = [],
  }: {
    readonly others?: Readonly<Record<number, Partial<NodeReport>>>;
    readonly hasSecret?: boolean;
    readonly probation?: boolean;
    readonly isAlone?: boolean;
    readonly recorded?: boolean;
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
    nodeInfo: "",
    ...others[of],
  });
  const deps = { boot: 7, isAlone, report, hasGroups: false };
  const machine = { secret: hasSecret ? new Uint8Array(1) : undefined };
  return whyUnready({ raft, role, machine }, deps);
}

describe("whyUnready", () => {
  test("a node is not ready until the leader has recorded its start in the Raft log", () => {
    expect(why(2)).toBeUndefined();
    expect(why(2, { recorded: false })).toMatch(/^catching up: the leader/);
    expect(why(1, { recorded: false })).toMatch(/^catching up: the leader/);
  });

  test("a node is not ready before it has the cluster secret, or while it is in probation", () => {
    expect(why(2, { hasSecret: false, recorded: false })).toBe("catching up");
    expect(why(0, { probation: true })).toMatch(/^in probation.*has not been readmitted/);
    expect(why(0, { probation: true, isAlone: true })).toMatch(/^in probation.*no other node/);
  });

  test("a node without a leader is not ready, and the reason lists the unavailable voters", () => {
    expect(why(0)).toMatch(/^no leader: an election is in progress; if this persists, check/);
    expect(why(0, { others: { 2: { healthy: false } } })).toMatch(/an election is in progress/);
    const down = why(0, { others: { 2: { healthy: false }, 3: { role: "probation" } } });
    expect(down).toMatch(
      /^no leader: 1 of 3 voters are available, but a quorum needs 2; node 2 is /,
    );
    expect(down).toMatch(
      /unreachable, node 3 lost its data and cannot vote; start these nodes with/,
    );
    const empty = why(0, { others: { 2: { role: "unknown" }, 3: { role: "unknown" } } });
    expect(why(0, { amnesiacs: [3] })).toMatch(/an election is in progress/);
    const old = why(0, { amnesiacs: [2], others: { 3: { healthy: false } } });
    expect(old).toMatch(/node 2 has a stale copy of its data, node 3 is unreachable/);
    expect(empty).toMatch(/node 2 is starting or has an empty data directory, node 3 is starting/);
  });
});

test("a reason is logged when it persists, when it changes and when it ends", () => {
  const log = new ReadinessLog();
  const eventAt = (why: string | undefined, seconds: number): string | undefined =>
    log.nextEvent(why, monotonic(seconds * 1_000))?.event;
  expect(eventAt("starting", 0)).toBeUndefined();
  expect(eventAt("no leader", 4.999)).toBeUndefined();
  expect(eventAt("no leader", 5)).toBe("node.unready");
  expect(eventAt("in probation", 19.999)).toBeUndefined();
  expect(eventAt("in probation", 20)).toBe("node.unready");
  expect(eventAt("no leader", 21)).toBeUndefined();
  // An unchanged reason is logged again after ten minutes.
  expect(eventAt("in probation", 619.999)).toBeUndefined();
  expect(eventAt("in probation", 620)).toBe("node.unready");
  expect(eventAt(undefined, 630)).toBe("node.ready");
  expect(eventAt(undefined, 631)).toBeUndefined();
  // The timer restarts, and a reason that was never logged has no end event.
  expect(eventAt("no leader", 640)).toBeUndefined();
  expect(eventAt(undefined, 644)).toBeUndefined();
  expect(eventAt("no leader", 646)).toBeUndefined();
});

test("the readiness log events contain the reason and its duration", () => {
  const log = new ReadinessLog();
  const lines: unknown[] = [];
  const events = { log: (...line: readonly unknown[]) => lines.push(line) };
  for (const [why, ms] of [
    ["no leader", 1_000],
    ["no leader", 6_000],
    [undefined, 9_000],
  ] as const)
    log.report(why, monotonic(ms), events);
  expect(lines).toEqual([
    ["warn", "node.unready", { why: "no leader", lastsMs: 5_000 }],
    ["info", "node.ready", { lastsMs: 8_000 }],
  ]);
});
