/** Tests when `kqueuey doctor` names a saturated leader, with real queues and scripted rates and loads. */
import type { ClusterClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { checkSaturation } from "./saturation-check.ts";

/** The utilization of a node's event loop, or undefined if the node has not reported it. */
type Load = (node: number) => number | undefined;

/** The cluster lists this queue, but can no longer describe it. */
const DELETED = "deleted";

async function check(
  client: ClusterClient,
  rates: Readonly<Record<string, number>>,
  load: Load,
  drained?: readonly number[],
) {
  const { groups = [], ...status } = await client.clusterStatus();
  const page = await client.listQueueStats();
  const queues = page.queues.map((stats) => ({ ...stats, sentPerSecond: rates[stats.name] ?? 0 }));
  const sentPerSecond = queues.reduce((sum, stats) => sum + stats.sentPerSecond, 0);
  const findings = await checkSaturation({
    client: {
      describeQueue: (name) => client.describeQueue(name === DELETED ? "missing" : name),
      listQueueStats: async () => ({ ...page, queues, total: { ...page.total, sentPerSecond } }),
    },
    status: { ...status, groups: groups.filter(({ leader = 0 }) => !drained?.includes(leader)) },
    nodes: status.nodes.map(({ id }) => ({ id, loopUtilization: load(id) })),
    signal: new AbortController().signal,
  });
  expect(findings.filter(({ severity }) => severity !== "ok")).toEqual([]);
  return findings.map(({ what, next }) => `${what}; ${next}`);
}

/** Starts three nodes with these queues. `leader` leads the first queue, and is the only busy node in `skewed`. */
async function start(first: string, ...others: string[]) {
  const client = await setUp({}, { nodes: 3 }).client(first);
  for (const name of others) await client.createQueue(name);
  const { groups } = await client.clusterStatus();
  const leaderOf = async (name: string) => {
    const { raftGroup } = await client.describeQueue(name);
    return groups?.find(({ id }) => id === raftGroup)?.leader;
  };
  const leader = await leaderOf(first);
  const skewed: Load = (node) => (node === leader ? 0.95 : 0.3);
  return { client, leader, leaderOf, skewed, spare: [1, 2, 3].filter((node) => node !== leader) };
}

test("a saturated leader is named with its busiest queue and the command that spreads that queue", async () => {
  const { client, leader, spare, skewed } = await start("q.fifo");
  expect(await check(client, { "q.fifo": 5_000 }, skewed)).toEqual([
    `node ${leader} is saturated while there is room on nodes ${spare.join(", ")}: it leads q.fifo, where it gets 5,000 messages per second; spread that queue over the nodes: kqueuey queue set q.fifo --partitions 3 --deduplication-scope messageGroup`,
  ]);
});

test("a queue that is deleted during the check does not hide the finding", async () => {
  const { client, skewed } = await start("q", DELETED);
  expect(await check(client, { q: 5_000, [DELETED]: 10 }, skewed)).toEqual([
    expect.stringContaining("it leads q,"),
  ]);
});

test("every leader that many small queues saturate is named while one node has room", async () => {
  const names = Array.from({ length: 11 }, (_, at) => `q${at}`);
  const { client, leader, leaderOf, spare } = await start("unused", ...names);
  const rates: Record<string, number> = {};
  for (const name of names) rates[name] = (await leaderOf(name)) === leader ? 0 : 100;
  expect(await check(client, rates, (node) => (node === leader ? 0.2 : 0.9))).toEqual(
    spare.map((node) =>
      expect.stringMatching(`^node ${node} is saturated .* on node ${leader}: .* --partitions 3$`),
    ),
  );
});

test("nothing is reported unless a node is saturated while another leader has room", async () => {
  const { client, leader, spare, skewed } = await start("q");
  const loads: Readonly<Record<string, Load>> = {
    "equally busy nodes": () => 0.95,
    "a leader that has room": (node) => (node === leader ? 0.7 : 0.1),
    "nodes that report nothing": (node) => (node === leader ? 0.95 : undefined),
  };
  for (const [title, load] of Object.entries(loads))
    expect(await check(client, { q: 5_000 }, load), title).toEqual([]);
  expect(await check(client, { q: 10 }, skewed), "little traffic").toEqual([]);
  const oneHasRoom: Load = (node) => (node === spare[0] ? 0.1 : 0.95);
  const drained = await check(client, { q: 5_000 }, oneHasRoom, spare.slice(0, 1));
  expect(drained, "only a drained node has room").toEqual([]);
});

test("a saturated single node is not reported", async () => {
  expect(await check(await setUp().client("q"), { q: 5_000 }, () => 1)).toEqual([]);
});

test("partitions are not suggested if the traffic is already even, or if the queue cannot have them", async () => {
  const { client, skewed } = await start("a", "b", "c");
  const spreadClients = [expect.stringMatching(/on nodes \d, \d; spread the clients/)];
  expect(await check(client, { a: 1_100, b: 1_000, c: 1_000 }, skewed)).toEqual(spreadClients);
  await client.setQueueAttributes("b", { partitions: 3 });
  expect(await check(client, { b: 5_000 }, skewed)).toEqual(spreadClients);
  await client.setQueueAttributes("a", { maxMessages: 1_000 });
  expect(await check(client, { a: 1_000, b: 5_000 }, skewed)).toEqual([
    expect.stringMatching(/it leads a, .*; a queue with limit or maxMessages cannot/),
  ]);
});
