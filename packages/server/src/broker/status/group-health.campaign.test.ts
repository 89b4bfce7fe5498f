/** Tests how the state of the Raft groups and the tolerated failures follow from what a node knows. */
import { clusterTime, groupId, incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { bootstrapMembership } from "@kqueuey/raft";
import { expect, test } from "vitest";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { CallAborter } from "../call-signal.ts";
import { clusterHealth, type GroupKnowledge } from "./group-health.ts";

const call = { principal: "tester", signal: new CallAborter() };

interface Situation {
  readonly down?: readonly number[];
  readonly unready?: readonly number[];
  /** The placement of group 1, the only data group. */
  readonly nodes?: readonly number[];
  readonly leaving?: readonly number[];
  /** The voters that node 1 reports as group 1's leader. Without them, it reports no membership. */
  readonly voters?: readonly number[];
  /** The nodes whose replica of group 1 is not counted. */
  readonly copying?: readonly number[];
}

/** Evaluates a cluster of six nodes, of which the first five vote in group 0. Failed nodes keep their reports. */
function healthOf(situation: Situation): ReturnType<typeof clusterHealth> {
  const {
    down = [],
    unready = [],
    nodes = [1, 2, 3],
    leaving = [],
    voters,
    copying = [],
  } = situation;
  const group = groupId(1);
  const membership = voters && bootstrapMembership(voters.map(nodeId));
  const known: GroupKnowledge = {
    nodes: [1, 2, 3, 4, 5, 6].map((id) => ({
      id: nodeId(id),
      role: "follower",
      healthy: !down.includes(id),
      conditions: unready.includes(id) ? ["node.unready"] : [],
    })),
    metadata: { leader: nodeId(5), membership: bootstrapMembership([1, 2, 3, 4, 5].map(nodeId)) },
    layout: {
      replicas: 3,
      groups: [
        {
          id: group,
          epoch: 1,
          state: "active",
          founder: { node: nodeId(1), boot: 1 },
          nodes: nodes.map(nodeId),
          leaving: leaving.map(nodeId),
          lastIncarnation: incarnation(0),
        },
      ],
    },
    table: {
      leaderOf: () => ({
        node: nodeId(1),
        term: term(1),
        clusterTime: clusterTime(0),
        epoch: 1,
        membership,
      }),
      reportOf: (node) => ({
        boot: 1,
        metadataIndex: logIndex(1),
        replicas: [
          {
            group,
            term: term(1),
            applied: logIndex(1),
            isCounted: !copying.includes(node),
            leader: undefined,
          },
        ],
      }),
    },
  };
  return clusterHealth(known);
}

const MOVE = { nodes: [1, 2, 6], leaving: [3], copying: [6] };

test.each<[string, Situation, number]>([
  ["all nodes are ready", { voters: [1, 2, 3] }, 1],
  ["a node without a replica of the data group is down", { voters: [1, 2, 3], down: [4] }, 1],
  ["a replica of the data group is down", { voters: [1, 2, 3], down: [3] }, 0],
  ["a replica of the data group is catching up", { voters: [1, 2, 3], copying: [3] }, 0],
  ["two voters of group 0 are not ready", { voters: [1, 2, 3], unready: [4, 5] }, 0],
  ["a replica is moving", { ...MOVE, voters: [1, 2, 3] }, 1],
  ["a replica is moving and the membership is unknown", MOVE, 0],
])("the tolerated failures are those of the weakest group when %s", (_, situation, expected) => {
  expect(healthOf(situation).failuresTolerated).toBe(expected);
});

test("a moving group lists the node that joins and the node that leaves", () => {
  const expected = { replicas: [1, 2, 3, 6], ready: [1, 2, 3], joining: [6], leaving: [3] };
  expect(healthOf({ ...MOVE, voters: [1, 2, 3] }).groups[1]).toMatchObject(expected);
  expect(healthOf(MOVE).groups[1]).toMatchObject(expected);
});

test("a stalled leader is not shown as the leader, and a group without a majority has no quorum", () => {
  expect(healthOf({ down: [1] }).groups[1]).toMatchObject({ leader: undefined, hasQuorum: true });
  expect(healthOf({ down: [1, 2] }).groups[1]).toMatchObject({ ready: [3], hasQuorum: false });
});

test.each([
  [1, 0],
  [3, 1],
  [5, 2],
])(
  "a cluster of %i nodes without data groups reports group 0 and tolerates %i failures",
  async (nodes, failures) => {
    const cluster = new MemoryCluster({ nodes, placement: { isDisabled: true } });
    const replicas = cluster.nodes.map(({ id }) => id);
    expect(await cluster.broker.clusterStatus(call)).toMatchObject({
      failuresTolerated: failures,
      groups: [{ id: 0, leader: cluster.leader.id, replicas }],
    });
  },
);

test("a node is reported as unready as soon as its connection has closed", async () => {
  const cluster = new MemoryCluster({ nodes: 3, placement: { isDisabled: true } });
  const stopped = cluster.nodes.findLast((node) => node !== cluster.leader);
  if (stopped !== undefined) cluster.crash(stopped);
  const { nodes, failuresTolerated } = await cluster.broker.clusterStatus(call);
  const unready = nodes.filter(({ conditions }) => conditions.includes("node.unready"));
  expect([unready.map(({ id }) => id), failuresTolerated]).toEqual([[stopped?.id], 0]);
});
