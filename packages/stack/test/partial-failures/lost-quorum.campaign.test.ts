/** Tests with the real client that a queue keeps its configuration when it is recovered from a stale replica. */
import { must } from "@kqueuey/base";
import type { ClusterClient } from "@kqueuey/client";
import { expect, test, vi } from "vitest";
import { StackCluster } from "../../src/cluster/stack-cluster.ts";

const TICK_MS = 2_000;
const CONFIGURED = { visibilityTimeoutMs: 77_000, schedules: ["report"], hasTicked: true };

function leadingEngine({ sim }: StackCluster) {
  return must(sim.process(must(sim.leader(), "a leader")), "its process").engine;
}

/** Gives each data group three replicas, so that group 0, on five nodes, outlives the quorum of a data group. */
async function reduceReplicas(cluster: StackCluster): Promise<void> {
  leadingEngine(cluster).configurePlanner({ replicas: 3 }, () => undefined);
  const isReduced = (): boolean =>
    must(cluster.sim.layout, "a layout").groups.every(
      ({ nodes, leaving }) => nodes.length === 3 && leaving.length === 0,
    );
  expect(await cluster.until(isReduced)).toBe(true);
  leadingEngine(cluster).configurePlanner({ isStopped: true }, () => undefined);
  await cluster.sleep(1_000);
}

/** Configures a queue while one replica is down, recovers the group from that replica, and reads the configuration. */
async function configureAndRecover(cluster: StackCluster, beforeRecovery?: () => void) {
  await reduceReplicas(cluster);
  const { sim } = cluster;
  const app = cluster.spawn("operator");
  const creator = app.client();
  await creator.createQueue("jobs");
  const { raftGroup } = await creator.describeQueue("jobs");
  const placement = sim.layout?.groups.find(({ id }) => id === raftGroup);
  const group = must(placement, "a data group").id;
  const from = must(placement?.nodes.at(-1), "a replica");
  await creator.close();
  const outsiders = sim.ids.filter(
    (id) => placement?.nodes.every((holder) => holder !== id) === true,
  );
  const client = app.client({ endpoints: outsiders.map(cluster.urlOf), discover: false });
  const jobs = client.queue("jobs");
  sim.crash(from, "process");
  const { visibilityTimeoutMs } = CONFIGURED;
  await client.setQueueAttributes("jobs", { visibilityTimeoutMs });
  await jobs.putSchedule("report", { everyMs: TICK_MS, message: "tick" });
  await cluster.sleep(2 * TICK_MS);

  for (const id of placement?.nodes.slice(0, -1) ?? []) sim.crash(id, "process");
  sim.start(from);
  await cluster.sleep(8_000);
  beforeRecovery?.();
  const recovery = new Promise((resolve) => {
    leadingEngine(cluster).recovery.request({ group, from }, resolve);
  });
  expect(await recovery).toMatchObject({ kind: "recovered" });
  await cluster.sleep(2 * TICK_MS);
  return readConfiguration(client);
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

async function run(beforeRecovery?: (cluster: StackCluster) => void) {
  const cluster = new StackCluster({ nodes: 5 });
  const configuration = await cluster.run(() =>
    configureAndRecover(cluster, () => beforeRecovery?.(cluster)),
  );
  // A forced recovery discards committed entries and replaces the voters, which the Raft checkers must notice.
  const checkers = new Set(cluster.result().violations.map(({ checker }) => checker));
  expect([...checkers]).toEqual(["log-matching", "state-equality", "membership"]);
  return configuration;
}

test("a recovered queue has the attributes and schedules that its surviving replica missed", async () => {
  expect(await run()).toEqual(CONFIGURED);
});

test("the planted bug of a recovery that keeps the survivor's stale definitions is caught", async () => {
  const plant = ({ sim }: StackCluster): void => {
    for (const { replica } of sim.views()) {
      const { remoteQueues } = replica.machine;
      vi.spyOn(remoteQueues, "syncCommand").mockReturnValue(undefined);
    }
  };
  expect(await run(plant)).toEqual({
    ...CONFIGURED,
    visibilityTimeoutMs: 30_000,
  });
});
