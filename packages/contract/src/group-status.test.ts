/** Tests when groups are shown, and how their states and problems are described. */
import { expect, test } from "vitest";
import { describeGroup, type GroupSummary, groupProblems, showsGroups } from "./group-status.ts";

const HEALTHY: GroupSummary = {
  id: 1,
  leader: 1,
  replicas: [1, 2, 3],
  ready: [1, 2, 3],
  joining: [],
  leaving: [],
  replicasWanted: 3,
  hasQuorum: true,
  isFounding: false,
};
const LOST = { leader: undefined, hasQuorum: false, ready: [1] };

function statusOf(size: number, down: number[], ...groups: Partial<GroupSummary>[]) {
  const ids = Array.from({ length: size }, (_, at) => at + 1);
  return {
    nodes: ids.map((id) => ({ id, healthy: !down.includes(id) })),
    groups: [{}, ...groups].map((group, id) => ({ ...HEALTHY, id, ...group })),
  };
}

test("groups are hidden while every node holds every queue and every group has a leader", () => {
  expect(showsGroups(statusOf(6, []))).toBe(false);
  expect(showsGroups(statusOf(3, [], {}, { isFounding: true, leader: undefined }))).toBe(false);
  expect(showsGroups(statusOf(3, [3], { ready: [1, 2] }))).toBe(false);
  expect(showsGroups(statusOf(3, [], { leader: undefined }))).toBe(true);
  expect(showsGroups(statusOf(4, [], {}))).toBe(true);
});

test.each<[Partial<GroupSummary>, string]>([
  [{}, "healthy"],
  [{ isFounding: true, ready: [] }, "being created"],
  [LOST, "quorum lost; 1 of 3 replicas ready"],
  [{ joining: [4], leaving: [3] }, "moving from node 3 to node 4"],
  [{ joining: [4, 5], replicasWanted: 5 }, "3 of 5 replicas ready; copying to nodes 4, 5"],
])("the state %j is described as %s", (changes, expected) => {
  expect(describeGroup({ ...HEALTHY, ...changes })).toBe(expected);
});

test("groups with the same problem share one entry, and a lost quorum names the nodes to start", () => {
  const problems = groupProblems(statusOf(6, [2, 3, 6], LOST, {}, LOST, { joining: [6] }));
  expect(problems).toMatchObject([
    {
      severity: "critical",
      summary: "groups 1, 3: quorum lost, queues unavailable",
      advice: expect.stringMatching(/^start nodes 2, 3;/),
    },
    { severity: "warning", summary: expect.stringMatching(/^group 4: .* unreachable$/) },
  ]);
});

test("corruption replaces the lost quorum as the problem only on a single node", () => {
  const adviceFor = (size: number) => {
    const { nodes, groups } = statusOf(size, [], LOST);
    const corrupt = nodes.map((node) => ({ ...node, conditions: ["storage.corrupt"] }));
    return groupProblems({ nodes: corrupt, groups })[0]?.advice;
  };
  expect(adviceFor(1)).toContain("kqueuey restore");
  expect(adviceFor(3)).toMatch(/^check \/readyz.*kqueuey recover --group 1/);
});

test("without any quorum, the advice is an export and promises no working queues", () => {
  const { nodes, groups } = statusOf(3, [2, 3], {}, {});
  const [problem] = groupProblems({
    nodes,
    groups: groups.map((group) => ({ ...group, ...LOST })),
  });
  expect(problem?.advice).toBe(
    "start nodes 2, 3; if the nodes are permanently lost, stop the others and export their data with kqueuey recover DIR... --to FILE",
  );
});
