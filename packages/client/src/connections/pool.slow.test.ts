/** Tests the connection pool: node aliases, leader hints, discovery and the feature level. */
import { expect, test } from "vitest";
import type { Transport } from "../api/transport.ts";
import { createClient } from "../client.ts";
import { createTestCluster, startTestCluster } from "../testing/index.ts";
import { failedSocket } from "../testing/memory-transport.ts";
import { streamUrl } from "./endpoint.ts";
import { Pool } from "./pool.ts";

test("a node that is configured under two host names gets one connection, even after it restarts", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { transport } = cluster;
  const [endpoint = ""] = cluster.endpoints;
  const aliased: Transport = {
    ...transport,
    connect: (url, events) => transport.connect(url.replace("alias", "node-1"), events),
  };
  const endpoints = [endpoint, endpoint.replace("node-1", "alias")];
  const client = createClient({ endpoints, transport: aliased });
  await client.createQueue("q");
  await cluster.settle();
  expect(cluster.nodes[0]?.connections).toBe(1);
  cluster.nodes[0]?.crash();
  await cluster.settle();
  cluster.nodes[0]?.restart();
  await cluster.advance(10_000);
  await client.queue("q").send("x");
  expect(cluster.nodes[0]?.connections).toBe(1);
  await client.close();
  await cluster.settle();
  expect(cluster.nodes[0]?.connections).toBe(0);
});

test("a leader hint to an unreachable node does not block calls", async () => {
  const cluster = createTestCluster({ time: "manual", nodes: 2 });
  const { endpoints, transport } = cluster;
  cluster.elect(2);
  cluster.nodes[1]?.crash();
  const client = createClient({ endpoints, transport });
  await client.createQueue("q");
  for (let i = 0; i < 5; i++) {
    await client.queue("q").send(`${i}`);
    await cluster.advance(1_000);
  }
  expect(await client.describeQueue("q")).toMatchObject({ available: 5 });
});

test("the pool discovers new nodes however many unreachable ones it has seen", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const urls = endpoints.map((endpoint) => streamUrl(endpoint) ?? "");
  const config = { urls, clientName: "", clusterId: undefined, authorization: undefined };
  const pool = new Pool({ ...config, discover: true }, transport);
  for (let i = 0; i < 200; i++) {
    pool.learnLeader("", `http://replaced-${i}.test:9324`);
    await cluster.settle();
  }
  const { message } = pool.unreachableError();
  expect(message.match(/ws:\/\//g)).toHaveLength(64);
  expect(message).toContain(streamUrl("http://replaced-199.test:9324"));
  expect(pool.urls()).toEqual(urls);
  pool.close();
});

test("the feature level is remembered while no node is reachable", async () => {
  const kq = await startTestCluster();
  const { endpoints, transport } = kq;
  const urls = endpoints.map((endpoint) => streamUrl(endpoint) ?? "");
  const config = { urls, clientName: "", clusterId: undefined, authorization: undefined };
  const pool = new Pool({ ...config, discover: true }, transport);
  await kq.until(() => pool.pick("", undefined) !== undefined);
  const known = pool.featureLevel;
  expect(known).toBeGreaterThan(1);
  await kq.stop();
  expect(pool.pick("", undefined)).toBeUndefined();
  expect(pool.featureLevel).toBe(known);
  pool.close();
});

/** Connects a client to three nodes, and counts its connection attempts and pings. A `full` node refuses it. */
async function connectToThree(full?: string) {
  const served: number[] = [];
  const cluster = createTestCluster({
    time: "manual",
    nodes: 3,
    intercept: ({ nodeId }) => {
      served.push(nodeId);
      return "answer";
    },
  });
  const seen = { attempts: 0, pings: 0 };
  const connect: Transport["connect"] = (url, events) => {
    seen.attempts += 1;
    if (full !== undefined && url.includes(full)) return failedSocket(events, "the node is full");
    const ponged = (): void => {
      seen.pings += 1;
      events.ponged();
    };
    return cluster.transport.connect(url, { ...events, ponged });
  };
  const transport = { ...cluster.transport, connect };
  const client = createClient({ endpoints: cluster.endpoints, transport });
  await client.createQueue("q");
  const connections = (): number[] => cluster.nodes.map((node) => node.connections);
  return { cluster, queue: client.queue("q"), seen, served, connections };
}

test("an idle worker keeps only its connection to the leader, and pings it every three seconds", async () => {
  const { cluster, queue, seen, connections } = await connectToThree();
  const worker = queue.work(() => {});
  await cluster.advance(5_000);
  expect(connections()).toEqual([1, 0, 0]);
  seen.pings = 0;
  await cluster.advance(12_000);
  expect(seen).toEqual({ attempts: 3, pings: 4 });
  cluster.elect(3);
  await cluster.advance(100_000);
  expect(connections()).toEqual([0, 0, 1]);
  expect(seen.attempts).toBe(4);
  await worker.stop();
});

test("an idle worker leaves a frozen node within five seconds", async () => {
  const { cluster, queue, served } = await connectToThree();
  const worker = queue.work(() => {});
  await cluster.advance(6_001);
  cluster.nodes[0]?.pause();
  cluster.elect(2);
  await cluster.advance(5_000);
  expect(served.at(-1)).not.toBe(1);
  await worker.stop();
});

test("an idle client keeps its last connection, and fails over without a backoff", async () => {
  const { cluster, queue, served, connections } = await connectToThree();
  await cluster.advance(100_000);
  expect(connections().toSorted()).toEqual([0, 0, 1]);
  const connected = connections().indexOf(1);
  cluster.nodes[connected]?.crash();
  await cluster.settle();
  expect(connections().toSorted()).toEqual([0, 1, 1]);
  await queue.send("x");
  expect(served.at(-1)).not.toBe(connected + 1);
});

test("a client whose leader is full uses another node, and retries the leader only while it makes calls", async () => {
  const { cluster, queue, seen } = await connectToThree("node-1");
  for (let sent = 0; sent < 100; sent++) {
    await queue.send("x");
    await cluster.advance(100);
  }
  const { attempts } = seen;
  expect(attempts).toBeLessThan(15);
  await cluster.advance(60_000);
  expect(seen.attempts).toBe(attempts);
});

test("a client keeps its standby connections while it is under load", async () => {
  const { cluster, queue, connections } = await connectToThree();
  for (let sent = 0; sent < 600; sent++) {
    await queue.send("x");
    await cluster.advance(10);
  }
  expect(connections()).toEqual([1, 1, 1]);
  await cluster.advance(5_000);
  expect(connections()).toEqual([1, 0, 0]);
});
