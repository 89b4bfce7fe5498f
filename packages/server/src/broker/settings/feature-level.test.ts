/** Tests that settings which an older version ignores require the feature level that excludes that version. */
import { monotonic, must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { NodeAccess } from "../../auth/node-access.ts";
import { loadConfig } from "../../config/load.ts";
import { Members } from "../../members/members.ts";
import { Conditions } from "../../observe/conditions.ts";
import { createLogger } from "../../observe/log.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { CallAborter } from "../call-signal.ts";

const context = { principal: "test", signal: new CallAborter() };

/** Makes the node see feature level 1, and returns its administrative interfaces. */
async function atLevelOne({ broker, engine, settings }: MemoryCluster["node"]) {
  await broker.createQueue(context, "jobs", { attributes: {}, extra: {}, tags: {} });
  const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  const conditions = new Conditions(logger, () => 0);
  const security = new NodeAccess(config, { engine, settings, conditions, logger });
  const clock = { monotonicMs: () => monotonic(0), wallMs: () => 0 };
  const members = new Members({ clusterId: "prod", engine, settings, security, ...clock });
  const { machine } = must(engine.replica(METADATA_GROUP), "the replica is open");
  vi.spyOn(machine, "level", "get").mockReturnValue(1);
  return { broker, security, members };
}

test("a new cluster can be secured, paused and drained before the node has seen the feature level rise", async () => {
  const { leader } = new MemoryCluster({ nodes: 3, groups: false });
  const { broker, security, members } = await atLevelOne(leader);
  await expect(security.keys.secure("admin", "test")).resolves.toMatchObject({ id: "admin" });
  await broker.pauseQueue(context, "jobs", true);
  await members.drain(1, true);
});

test("a new cluster that is still waiting for a node asks the caller to retry", async () => {
  const { leader } = new MemoryCluster({ nodes: 3 });
  const { security } = await atLevelOne(leader);
  const outcome = { kind: "rejected", reason: "wrong-state" } as const;
  new EngineSpy(leader.engine).stub = () => ({ kind: "outcome", outcome });
  await expect(security.keys.secure("admin", "test")).rejects.toMatchObject({
    code: "UNAVAILABLE",
    message: expect.stringContaining("all nodes of the new cluster"),
  });
});

test("every founding member regards the cluster as new, but not after a restart", () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { follower, nodes } = cluster;
  const isNew = ({ engine }: MemoryCluster["node"]) => engine.replica(METADATA_GROUP)?.isNewCluster;
  expect(nodes.map(isNew)).toEqual([true, true, true]);
  cluster.crash(follower);
  cluster.restart(follower);
  cluster.advance(1_000);
  expect(nodes.map(isNew)).toEqual(nodes.map((node) => node !== follower));
});

test("in an existing cluster at feature level 1, securing, pausing and draining are rejected, and undoing them is not", async () => {
  const cluster = new MemoryCluster({ nodes: 3, groups: false });
  cluster.advance(31_000);
  const { broker, security, members } = await atLevelOne(cluster.leader);
  const rejection = { code: "UNSAFE", message: expect.stringContaining("cluster upgrade") };
  await expect(security.keys.secure("admin", "test")).rejects.toMatchObject(rejection);
  await expect(broker.pauseQueue(context, "jobs", true)).rejects.toMatchObject(rejection);
  await expect(members.drain(1, true)).rejects.toMatchObject(rejection);
  expect(security.keys.list()).toEqual([]);
  await broker.pauseQueue(context, "jobs", false);
  await members.drain(1, false);
});
