/** Tests the early first election with real engines, in virtual time. */
import { expect, test } from "vitest";
import { GROUP } from "../../../replica/test/engine-inputs.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";

const raft = { electionTimeoutMinMs: 5_000, electionTimeoutMaxMs: 5_600 };

function startedCluster(): ScriptedCluster {
  const cluster = ScriptedCluster.stopped(3, { electsEarly: true, raft });
  for (const node of cluster.nodes) node.start();
  return cluster;
}

test("a new cluster elects a leader before the election timeout", () => {
  const cluster = startedCluster();
  expect(cluster.pass(400, () => cluster.leaderNode !== undefined)).toBe(true);
});

test("the election waits for a member that has not heard from all others, so that it is not put in probation", () => {
  const cluster = startedCluster();
  cluster.delivers = ({ from, to }) => from.id !== 2 || to.id !== 3;
  expect(cluster.pass(2_000, () => cluster.leaderNode !== undefined)).toBe(false);
  expect(cluster.nodes.map(({ engine }) => engine.phase)).toEqual([
    "running",
    "running",
    "greeting",
  ]);
  cluster.delivers = () => true;
  expect(cluster.pass(1_000, () => cluster.leaderNode !== undefined)).toBe(true);
  for (const { engine } of cluster.nodes)
    expect(engine.replica(GROUP)?.raft.status()).toMatchObject({
      probation: false,
      incarnation: 1,
    });
});

test("a restarted cluster elects a leader before the election timeout", () => {
  const cluster = startedCluster();
  cluster.pass(2_000, () => false);
  for (const node of cluster.nodes) node.kill();
  for (const node of cluster.nodes) node.start();
  expect(cluster.pass(1_000, () => cluster.leaderNode !== undefined)).toBe(true);
});
