/** Tests the connection pool: node aliases, leader hints, discovery and the feature level. */
import { expect, test } from "vitest";
import type { Transport } from "../api/transport.ts";
import { createClient } from "../client.ts";
import { createTestCluster, startTestCluster } from "../testing/index.ts";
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
