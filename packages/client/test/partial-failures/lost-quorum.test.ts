/** Tests with the real client that a queue keeps its configuration when it is recovered from a stale replica. */
import { assert, expect, onTestFinished, test, vi } from "vitest";
import { type ClusterClient, createClient } from "../../src/index.ts";
import { clientUrl, FaultyCluster } from "../../src/testing/faulty-cluster.ts";

const TICK_MS = 2_000;
const CONFIGURED = { visibilityTimeoutMs: 77_000, schedules: ["report"], hasTicked: true };

function must<T>(value: T | undefined, what: string): T {
  assert(value !== undefined, what);
  return value;
}

/** Starts five nodes with three replicas per data group, so that group 0 outlives the quorum of a data group. */
function startCluster(): FaultyCluster {
  const cluster = new FaultyCluster(5, 1);
  onTestFinished(() => cluster.time.end());
  const { memory } = cluster;
  memory.leader.engine.configurePlanner({ replicas: 3 }, () => undefined);
  memory.advanceUntil("every group has three replicas", () => {
    const { groups } = must(memory.leader.engine.layout, "a layout");
    return groups.every(({ nodes, leaving }) => nodes.length === 3 && leaving.length === 0);
  });
  memory.leader.engine.configurePlanner({ isStopped: true }, () => undefined);
  memory.advance(1_000);
  return cluster;
}

/** Configures a queue while one replica is down, recovers the group from that replica, and reads the configuration. */
async function configureAndRecover(cluster: FaultyCluster, beforeRecovery?: () => void) {
  const { ids, memory, transport } = cluster;
  const creator = createClient({ endpoints: ids.map(clientUrl), transport });
  await cluster.finish(creator.createQueue("jobs"));
  const { raftGroup } = await cluster.finish(creator.describeQueue("jobs"));
  const placement = memory.leader.engine.layout?.groups.find(({ id }) => id === raftGroup);
  const group = must(placement, "a data group").id;
  const from = must(placement?.nodes.at(-1), "a replica");
  const survivor = must(memory.nodes[from - 1], "its node");
  await cluster.finish(creator.close());
  const outsiders = ids.filter((id) => placement?.nodes.every((holder) => holder !== id) === true);
  const client = createClient({ endpoints: outsiders.map(clientUrl), discover: false, transport });
  const jobs = client.queue("jobs");
  memory.crash(survivor);
  const { visibilityTimeoutMs } = CONFIGURED;
  await cluster.finish(client.setQueueAttributes("jobs", { visibilityTimeoutMs }));
  await cluster.finish(jobs.putSchedule("report", { everyMs: TICK_MS, message: "tick" }));
  await cluster.advance(2 * TICK_MS);

  for (const id of placement?.nodes.slice(0, -1) ?? [])
    memory.crash(must(memory.nodes[id - 1], "a node"));
  memory.restart(survivor);
  memory.advance(8_000);
  beforeRecovery?.();
  const recovery = new Promise((resolve) => {
    memory.leader.engine.recovery.request({ group, from }, resolve);
  });
  expect(await cluster.finish(recovery)).toMatchObject({ kind: "recovered" });
  await cluster.advance(2 * TICK_MS);
  return cluster.finish(readConfiguration(client));
}

async function readConfiguration(client: ClusterClient) {
  const { attributes, available } = await client.describeQueue("jobs");
  const { schedules } = await client.queue("jobs").listSchedules();
  await client.close();
  return {
    visibilityTimeoutMs: attributes.visibilityTimeoutMs,
    schedules: schedules.map(({ name }) => name),
    hasTicked: available > 0,
  };
}

test("a recovered queue has the attributes and schedules that its surviving replica missed", async () => {
  expect(await configureAndRecover(startCluster())).toEqual(CONFIGURED);
});

test("the planted bug of a recovery that keeps the survivor's stale definitions is caught", async () => {
  const cluster = startCluster();
  const plant = (): void => {
    for (const { engine } of cluster.memory.nodes.filter(({ isUp }) => isUp)) {
      const { remoteQueues } = must(
        [...engine.replicas()].find(({ group }) => group === 0),
        "group 0",
      ).machine;
      vi.spyOn(remoteQueues, "syncCommand").mockReturnValue(undefined);
    }
  };
  expect(await configureAndRecover(cluster, plant)).toEqual({
    ...CONFIGURED,
    visibilityTimeoutMs: 30_000,
  });
});
