/** Tests when `kqueuey doctor` names a saturated leader, with real queues and scripted rates and loads. */
import type { ClusterClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { describeQueues } from "./described-queues.ts";
import { checkSaturation, type SaturationCheckDeps } from "./saturation-check.ts";

/** The utilization of a node's event loop, or undefined if the node has not reported it. */
type Load = (node: number) => number | undefined;

/** What a test changes in the status. By default, the cluster seems to have more nodes than replicas. */
interface Scripted {
  readonly drained?: readonly number[];
  readonly replicasWanted?: number;
}

/** The cluster lists this queue, but can no longer describe it. */
const DELETED = "deleted";

async function check(
  client: ClusterClient,
  rates: Readonly<Record<string, number>>,
  load: Load,
  { drained = [], replicasWanted = 2 }: Scripted = {},
) {
  const { groups = [], ...status } = await client.clusterStatus();
  const page = await client.listQueueStats();
  const queues = page.queues.map((stats) => ({ ...stats, sentPerSecond: rates[stats.name] ?? 0 }));
  const sentPerSecond = queues.reduce((sum, stats) => sum + stats.sentPerSecond, 0);
  const { signal } = new AbortController();
  const deps: SaturationCheckDeps = {
    client: {
      describeQueue: (name) => client.describeQueue(name === DELETED ? "missing" : name),
      listQueueStats: async () => ({ ...page, queues, total: { ...page.total, sentPerSecond } }),
    },
    status: {
      ...status,
      groups: groups
        .filter(({ leader = 0 }) => !drained.includes(leader))
        .map((group) => ({ ...group, replicasWanted })),
    },
    nodes: status.nodes.map(({ id }) => ({ id, loopUtilization: load(id) })),
    signal,
  };
  const findings = await checkSaturation(deps, (await describeQueues(client, signal)).queues);
  expect(findings.filter(({ severity }) => severity !== "ok")).toEqual([]);
  return findings.map(({ what, next }) => `${what}; ${next}`);
}

/** Starts three nodes with these queues. `leader` leads the first queue, and is the only busy node in `skewed`. */
async function start(first: string, ...others: string[]) {
  const { run, client: connect } = setUp({}, { nodes: 3 });
  const client = await connect(first);
  for (const name of others) await client.createQueue(name);
  const { groups } = await client.clusterStatus();
  const leaderOf = async (name: string) => {
    const queue = await client.describeQueue(name);
    const { raftGroup } = queue.partitions?.find(({ isDraining }) => !isDraining) ?? queue;
    return groups?.find(({ id }) => id === raftGroup)?.leader;
  };
  const leader = await leaderOf(first);
  const skewed: Load = (node) => (node === leader ? 0.95 : 0.3);
  return {
    client,
    run,
    leader,
    leaderOf,
    skewed,
    spare: [1, 2, 3].filter((node) => node !== leader),
  };
}

/** Starts three nodes of which only `leader` leads queues. It leads `count` of them, with 100 sends per second each. */
async function startCrowded(count: number) {
  const others = Array.from({ length: 3 * count - 1 }, (_, at) => `q${at + 1}`);
  const started = await start("q0", ...others);
  const rates: Record<string, number> = { q0: 100 };
  for (const name of others) {
    if ((await started.leaderOf(name)) === started.leader) rates[name] = 100;
    else await started.client.deleteQueue(name);
  }
  return { ...started, rates };
}

/** Returns the arguments of each command in a finding. */
function commandsIn(finding = ""): string[][] {
  return [...finding.matchAll(/kqueuey (queue set .*? --partitions \d)/g)].map(([, words = ""]) =>
    words.split(" "),
  );
}

test("a saturated leader is named with the queue that dominates it, which gets two partitions", async () => {
  const { client, leader, spare, skewed } = await start("q.fifo");
  expect(await check(client, { "q.fifo": 5_000 }, skewed)).toEqual([
    `node ${leader} is saturated while there is room on nodes ${spare.join(", ")}: it leads q.fifo, where it gets 5,000 messages per second; give that queue one more partition: kqueuey queue set q.fifo --partitions 2 --deduplication-scope messageGroup`,
  ]);
});

test("no queue is spread while every node replicates every queue", async () => {
  const { client, skewed } = await start("q");
  expect(await check(client, { q: 5_000 }, skewed, { replicasWanted: 3 })).toEqual([
    expect.stringMatching(/on nodes \d, \d; send in batches/),
  ]);
});

test("a dominant queue that already has two partitions gets a third", async () => {
  const { client, leaderOf } = await start("q");
  await client.setQueueAttributes("q", { partitions: 2 });
  const leader = await leaderOf("q");
  expect(await check(client, { q: 5_000 }, (node) => (node === leader ? 0.95 : 0.3))).toEqual([
    expect.stringMatching(/it leads q, where it gets 2,500 .* --partitions 3$/),
  ]);
});

test("if no queue dominates, the advised commands move whole queues to the nodes with room", async () => {
  const { client, run, leaderOf, rates, skewed, spare } = await startCrowded(4);
  const [finding] = await check(client, rates, skewed);
  expect(finding).toMatch(/no single queue dominates it; .* --partitions 2 && .* --partitions 1$/);
  const commands = commandsIn(finding);
  for (const words of commands) expect(await run(...words)).toMatchObject({ code: 0 });
  const moved = commands[0]?.slice(2, -2) ?? [];
  expect((await Promise.all(moved.map(leaderOf))).sort()).toEqual(spare);
  for (const name of moved)
    expect((await client.describeQueue(name)).attributes.partitions ?? 1).toBe(1);
  // The draining partitions now fill the other groups, so a further queue could return to its node.
  for (const name of moved) rates[name] = 0;
  expect(commandsIn((await check(client, rates, skewed))[0])).toEqual([]);
});

test("a queue with a limit is not chosen for a move, which the cluster would refuse", async () => {
  const { client, run, rates, skewed } = await startCrowded(3);
  const [limited = "", full = "", free] = Object.keys(rates);
  await client.setQueueAttributes(limited, { limit: { inFlight: 5 } });
  await client.setQueueAttributes(full, { maxMessages: 1_000 });
  const [first] = commandsIn((await check(client, rates, skewed))[0]);
  expect(first).toEqual(["queue", "set", free, "--partitions", "2"]);
  for (const name of [limited, full])
    expect((await run("queue", "set", name, "--partitions", "2")).code).not.toBe(0);
});

test("a queue that is deleted during the check does not hide the finding", async () => {
  const { client, skewed } = await start("q", DELETED);
  expect(await check(client, { q: 5_000, [DELETED]: 10 }, skewed)).toEqual([
    expect.stringContaining("it leads q,"),
  ]);
});

test("no move is advised if the node with room has as many queues as the saturated ones", async () => {
  const names = Array.from({ length: 11 }, (_, at) => `q${at}`);
  const { client, leader, leaderOf, spare } = await start("unused", ...names);
  const rates: Record<string, number> = {};
  for (const name of names) rates[name] = (await leaderOf(name)) === leader ? 0 : 100;
  expect(await check(client, rates, (node) => (node === leader ? 0.2 : 0.9))).toEqual(
    spare.map((node) =>
      expect.stringMatching(
        `^node ${node} is saturated .* on node ${leader}: no single queue dominates it; send in batches`,
      ),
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
  const drained = await check(client, { q: 5_000 }, oneHasRoom, { drained: spare.slice(0, 1) });
  expect(drained, "only a drained node has room").toEqual([]);
});

test("a saturated single node is not reported", async () => {
  expect(await check(await setUp().client("q"), { q: 5_000 }, () => 1)).toEqual([]);
});

test("partitions are not suggested if the traffic is already even, or if the queue cannot have them", async () => {
  const { client, skewed } = await start("a", "b", "c");
  const spreadClients = [
    expect.stringMatching(/on nodes \d, \d; send in batches, spread the clients/),
  ];
  expect(await check(client, { a: 1_100, b: 1_000, c: 1_000 }, skewed)).toEqual(spreadClients);
  await client.setQueueAttributes("b", { partitions: 3 });
  expect(await check(client, { b: 5_000 }, skewed)).toEqual(spreadClients);
  await client.setQueueAttributes("a", { maxMessages: 1_000 });
  expect(await check(client, { a: 2_000, b: 5_000 }, skewed)).toEqual([
    expect.stringMatching(/it leads a, .*; a queue with limit or maxMessages cannot/),
  ]);
});
