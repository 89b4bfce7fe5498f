/** Tests the findings that the console derives from the cluster status. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type NodeStatusSchema, StatusResponseSchema } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { clusterFindings } from "./findings.ts";

type Node = MessageInitShape<typeof NodeStatusSchema>;

function titles(leader: number | undefined, nodes: readonly Node[]): readonly string[] {
  const all = nodes.map((node, index) => ({ id: index + 1, healthy: true, ...node }));
  const status = create(StatusResponseSchema, {
    ...(leader === undefined ? {} : { leader }),
    nodes: all,
  });
  return clusterFindings(status, new Map()).map(({ severity, title }) => `${severity}: ${title}`);
}

describe("clusterFindings", () => {
  test("a healthy cluster has no findings", () => {
    expect(titles(1, [{}, {}, {}])).toEqual([]);
  });

  test("a cluster with a quorum but no leader reports an election", () => {
    expect(titles(undefined, [{ healthy: false }, {}, {}])).toEqual([
      "warning: Leader election in progress",
      "warning: Node 1 is unreachable",
    ]);
  });

  test("a lost quorum is reported even if the status still names a leader", () => {
    expect(titles(1, [{}, { healthy: false }, { healthy: false }])[0]).toBe(
      "critical: Quorum lost, queues unavailable: only 1 of 3 nodes are reachable",
    );
  });

  test("learners do not count toward the quorum, and a healthy leader rules out an outage", () => {
    const learner = { role: "learner" };
    expect(titles(1, [{}, {}, { healthy: false }, learner, learner])).toEqual([
      "warning: Node 3 is unreachable",
    ]);
    expect(titles(1, [{ role: "leader" }, { healthy: false }])).toEqual([
      "warning: Node 2 is unreachable",
    ]);
  });

  test("nodes that have lost their data and are on probation do not count toward the quorum", () => {
    const empty = { role: "probation" };
    expect(titles(undefined, [{}, empty, { healthy: false }])[0]).toBe(
      "critical: Quorum lost, queues unavailable: only 1 of 3 nodes can vote",
    );
    expect(titles(undefined, [{}, empty, empty])[0]).toContain("only 1 of 3 nodes can vote");
  });

  test("findings are sorted by severity, and an unknown condition is reported by name", () => {
    expect(titles(1, [{ conditions: ["clock.set", "disk.full", "moon.full"] }, {}, {}])).toEqual([
      "critical: Node 1 has a full disk",
      "warning: Node 1 detected a jump of its wall clock",
      "warning: Node 1 reports moon.full",
    ]);
  });
});
