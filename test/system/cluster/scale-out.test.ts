/** Tests a cluster with data groups that grows, loses a zone and shrinks under load, with a checked history. */
import { join } from "node:path";
import { createAdminClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { untilReady } from "../harness/pacing.ts";
import { readinessOf } from "../harness/readiness.ts";
import { call, listAt, numberAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import type { Load } from "../load/load.ts";

/** Nine processes may share two cores, and a leader steps down if it is delayed for half the election timeout. */
const FLAGS = ["--wal-segment-bytes", "16MiB", "--election-timeout-ms", "8000"];
const WAIT_MS = 300_000;

function zoneOf(id: number): string {
  return `zone-${id % 3}`;
}

/** Waits until the nodes at `urls` are ready, with `count` data groups that each have a leader and all replicas. */
async function waitUntilSettled(urls: readonly string[], count: number): Promise<void> {
  let last: unknown;
  await until(
    async () => {
      const readiness = await Promise.all(urls.map(readinessOf));
      const groups = listAt(await call(urls[0] ?? "", "ClusterService/Status", {}), "groups");
      last = { readiness, groups };
      const isSettled = (group: unknown): boolean =>
        numberAt(group, "leader") !== 0 &&
        listAt(group, "ready").length === numberAt(group, "replicasWanted") &&
        listAt(group, "joining").length + listAt(group, "leaving").length === 0;
      const areReady = readiness.every(({ status }) => status === 200);
      return areReady && groups.length === count + 1 && groups.every(isSettled);
    },
    {
      what: () => `a settled cluster: ${JSON.stringify(last)}`,
      timeoutMs: WAIT_MS,
      intervalMsMin: 250,
    },
  );
}

/** Lays out nine nodes, of which the first three found the cluster. */
async function prepareNodes() {
  const layout = await prepareCluster({ nodes: 9 });
  const founders = layout.nodes.slice(0, 3);
  const peers = founders.map(({ id, peerPort }) => `${id}@127.0.0.1:${peerPort}`).join(",");
  const programs = new Map<number, Program>();
  onTestFailed(() => {
    for (const [id, { output }] of programs) console.log(`--- node ${id}\n${output.slice(-4_000)}`);
  });
  onTestFinished(async () => {
    await Promise.all([...programs.values()].map((program) => program.kill()));
  });
  const start = (id: number, flags: readonly string[] = []): void => {
    const { clientPort, peerPort } = layout.node(id);
    const identity = ["--cluster-id", layout.id, "--node-id", String(id), "--peers", peers];
    const own = [
      ...["--client-listen", `127.0.0.1:${clientPort}`, "--peer-listen", `127.0.0.1:${peerPort}`],
      ...["--storage-directory", join(layout.folder, `node-${id}`), "--zone", zoneOf(id)],
      ...(id <= founders.length ? identity : flags),
    ];
    programs.set(id, new Program(["serve", ...FLAGS, ...own]));
  };
  return { urls: layout.endpoints, programs, start };
}

test("growing from 3 to 9 nodes, losing a zone and shrinking to 5 loses no message", {
  timeout: 3 * WAIT_MS,
}, async () => {
  const { urls, programs, start } = await prepareNodes();
  const admin = createAdminClient({ endpoints: urls.slice(0, 3), timeoutMs: WAIT_MS });
  const loads: Load[] = [];
  const addQueues = async (count: number): Promise<void> => {
    const names = Array.from({ length: count }, (_, at) => `work-${loads.length}-${at}`);
    const queues = names.map((name) => ({ name, batchMax: 9, sendPauseMs: 150, leaseMs: 5_000 }));
    const first = count * loads.length;
    loads.push(
      await startLoad({ endpoints: [...urls.slice(first), ...urls.slice(0, first)] }, queues),
    );
  };
  const waitForMoreSends = () =>
    Promise.all(loads.map((load) => load.waitForEach("confirmed", 25)));

  for (const id of [1, 2, 3]) start(id);
  await waitUntilSettled(urls.slice(0, 3), 3);
  await addQueues(3);
  for (let id = 4; id <= 9; id++) {
    const { token, nodeId } = await admin.inviteMember();
    expect(nodeId).toBe(id);
    start(id, ["--join", urls[0] ?? "", "--token", token]);
    await untilReady(
      async () =>
        programs.get(id)?.running !== true || (await readinessOf(urls[id - 1] ?? "")).status !== 0,
      {
        what: `node ${id} to start`,
      },
    );
    expect(programs.get(id)?.running, programs.get(id)?.output).toBe(true);
  }
  await waitUntilSettled(urls, 9);
  await addQueues(3);
  await until(
    async () => {
      const { nodes, risk } = await admin.listMembers();
      return risk === undefined && nodes.every(({ id, zone }) => zone === zoneOf(id));
    },
    { what: "every group to be spread over the zones", timeoutMs: WAIT_MS },
  );
  // A move within a zone has two replicas there for a moment.
  await admin.changePlan?.({ stopped: true });
  await waitUntilSettled(urls, 9);

  const lost = [1, 4, 7];
  await Promise.all(lost.map(async (id) => programs.get(id)?.kill()));
  await waitForMoreSends();
  for (const id of lost) start(id);
  await admin.changePlan?.({ stopped: false });
  await waitUntilSettled(urls, 9);

  for (const id of [9, 8, 7, 6]) {
    await admin.removeMember(id);
    await programs.get(id)?.ended();
  }
  await waitUntilSettled(urls.slice(0, 5), 9);
  await waitForMoreSends();
  await expectCleanDrain(...loads);
});
