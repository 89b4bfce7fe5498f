/** Tests which advertised addresses the pool uses, against stub nodes that only answer the handshake. */
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { beginFrame, FRAME_KIND, StreamWelcomeSchema, WireWriter } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import type { SocketEvents, Transport } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import { ManualTime } from "../testing/manual-time.ts";
import { failedSocket } from "../testing/memory-transport.ts";
import { streamUrls } from "./endpoint.ts";
import { Pool } from "./pool.ts";

type Welcome = MessageInitShape<typeof StreamWelcomeSchema>;
const PROD = { clusterId: "orders", clusterIdentity: "prod" };
const STAGING = { clusterId: "orders", clusterIdentity: "staging" };

/** Creates a pool on a network of stub nodes, which are keyed by host name. */
async function setUp(
  endpoints: string[],
  initial: Record<string, Welcome>,
  clusterId?: string,
  authorization?: string,
) {
  const time = new ManualTime();
  const nodes = new Map(Object.entries(initial));
  const sockets = new Map<string, SocketEvents>();
  const dialled: string[] = [];
  const dropped = new Set<SocketEvents | undefined>();
  const welcome = (host: string): void => {
    const writer = new WireWriter();
    beginFrame(writer, { requestId: 0, kind: FRAME_KIND.welcome });
    writer.raw(
      toBinary(
        StreamWelcomeSchema,
        create(StreamWelcomeSchema, { featureLevel: 9, ...nodes.get(host) }),
      ),
    );
    sockets.get(host)?.received(writer.take());
  };
  const transport: Transport = {
    timers: time,
    random: () => 0,
    identify: async (url) => nodes.get(new URL(url).hostname)?.clusterIdentity,
    connect(url, events) {
      const host = new URL(url).hostname;
      dialled.push(host);
      if (!nodes.has(host)) return failedSocket(events, "connection refused");
      sockets.set(host, events);
      time.schedule(1, () => welcome(host));
      const ping = (): void => void (dropped.has(events) || time.schedule(1, events.ponged));
      return { send: noop, ping, terminate: noop, bufferedBytes: () => 0 };
    },
  };
  const config = { clientName: "", clusterId, authorization, discover: true };
  const pool = new Pool({ urls: streamUrls(endpoints), ...config }, transport);
  onTestFinished(() => pool.close());
  pool.pick("", undefined);
  await time.advance(100);
  return {
    pool,
    time,
    dialled,
    /** The host to which a call would go after `ms`. */
    async hostAfter(ms = 20_000) {
      await time.advance(ms);
      const url = pool.pick("", undefined)?.url;
      return url && new URL(url).hostname;
    },
    announce(host: string, next: Welcome) {
      nodes.set(host, next);
      welcome(host);
    },
    /** Ends the node's process, and starts `next` in its place if it is given. */
    replace(host: string, next?: Welcome) {
      if (next === undefined) nodes.delete(host);
      else nodes.set(host, next);
      sockets.get(host)?.closed("connection reset");
    },
    dropSilently: (host: string) => dropped.add(sockets.get(host)),
  };
}

test("a client with an https endpoint does not connect to advertised http addresses", async () => {
  const proxy = { ...PROD, leaderUrl: "http://a", memberUrls: ["http://a", "https://b"] };
  const t = await setUp(["https://proxy"], { proxy, a: PROD, b: PROD });
  t.replace("proxy");
  expect(await t.hostAfter()).toBe("b");
  expect(t.dialled).not.toContain("a");
});

test("a client with one endpoint fails over to the current members, and connects to them only then", async () => {
  const a = { ...PROD, leaderUrl: "http://a", memberUrls: ["http://a", "http://removed"] };
  const t = await setUp(["http://a"], { a, added: PROD });
  t.announce("a", { ...a, memberUrls: ["http://a", "http://added"] });
  expect(t.dialled).toEqual(["a"]);
  t.replace("a");
  expect(await t.hostAfter()).toBe("added");
  expect(t.dialled).not.toContain("removed");
});

test.each([
  ["another identity", STAGING],
  ["no identity yet", { ...PROD, clusterIdentity: "" }],
  ["another cluster id", { clusterId: "other" }],
])("an advertised address is never used if its node has %s", async (_, b) => {
  const t = await setUp(["http://a"], { a: { ...PROD, leaderUrl: "http://b" }, b });
  expect(await t.hostAfter()).toBe("a");
  t.replace("a");
  expect(await t.hostAfter()).toBeUndefined();
  expect(t.pool.urls()).toEqual(streamUrls(["http://a"]));
  expect(t.dialled.filter((host) => host === "b").length).toBeLessThan(30);
});

test.each([
  ["another identity", STAGING],
  ["no identity yet", { ...PROD, clusterIdentity: "" }],
  ["no header with an identity", { clusterId: "orders" }],
])("an advertised address does not get the access key while its node has %s", async (_, b) => {
  const nodes = { a: { ...PROD, leaderUrl: "http://b" }, b };
  const t = await setUp(["http://a"], nodes, undefined, "Basic key");
  expect(await t.hostAfter()).toBe("a");
  expect(t.dialled).toEqual(["a"]);
  t.replace("b", PROD);
  t.replace("a");
  expect(await t.hostAfter()).toBe("b");
  t.replace("b", b);
  expect(await t.hostAfter()).toBeUndefined();
  expect(t.dialled.filter((host) => host === "b")).toHaveLength(1);
});

test("a client with an access key follows the advertised leader of a cluster that has no identity yet", async () => {
  const node = { clusterId: "orders", clusterIdentity: "", leaderUrl: "http://b" };
  const t = await setUp(["http://a"], { a: node, b: node }, undefined, "Basic key");
  expect(await t.hostAfter()).toBe("b");
});

test("an advertised node of another new cluster is dropped once the identities are known", async () => {
  const fresh = { ...PROD, clusterIdentity: "" };
  const t = await setUp(["http://a"], { a: { ...fresh, leaderUrl: "http://b" }, b: fresh });
  t.announce("b", STAGING);
  t.announce("a", PROD);
  expect(await t.hostAfter()).toBe("a");
});

test("an advertised leader of a test cluster, which reports no identity, is used", async () => {
  const nodes = { a: { ...PROD, leaderUrl: "http://b" }, b: { clusterId: "orders" } };
  expect(await (await setUp(["http://a"], nodes)).hostAfter()).toBe("b");
});

test("a client continues on a cluster that was restored behind its endpoints", async () => {
  const t = await setUp(["http://a", "http://b"], { a: PROD, b: PROD });
  const restored = { clusterId: "orders-2", clusterIdentity: "restored" };
  t.replace("a", restored);
  expect(await t.hostAfter()).toBe("b");
  t.replace("b", restored);
  expect(await t.hostAfter()).toBe("a");
});

test("a client with the clusterId option does not continue on a cluster with another id", async () => {
  const t = await setUp(["http://a"], { a: PROD }, "orders");
  t.replace("a", { clusterId: "orders-2", clusterIdentity: "restored" });
  expect(await t.hostAfter()).toBeUndefined();
});

test("a client stays with its running cluster when its only endpoint starts to serve another", async () => {
  const t = await setUp(["http://a"], { a: { ...PROD, memberUrls: ["http://b"] }, b: PROD });
  t.replace("a", STAGING);
  expect(await t.hostAfter()).toBe("b");
});

test("an endpoint that has always belonged to another cluster is not used during an outage", async () => {
  const t = await setUp(["http://a", "http://b"], { a: PROD, b: STAGING });
  t.replace("a");
  expect(await t.hostAfter()).toBeUndefined();
});

test("after a long pause of the process, only a dropped connection is replaced, within two seconds", async () => {
  const t = await setUp(["http://a", "http://b"], { a: PROD, b: PROD });
  t.dropSilently("a");
  t.time.jump(40_000);
  await t.time.advance(2_000);
  expect(t.dialled).toEqual(["a", "b", "a"]);
});

test("a call that waits on a connected node is reported as timing out, not as unreachable", async () => {
  const t = await setUp(["http://a", "http://down"], { a: PROD });
  expect(t.pool.unreachableError().code).toBe("DEADLINE_EXCEEDED");
  t.replace("a");
  expect(t.pool.unreachableError().code).toBe("UNAVAILABLE");
});

test("prepareFailover verifies each member once, and its address stays known after the connection has closed", async () => {
  const a = { ...PROD, leaderUrl: "http://a", memberUrls: ["http://a", "http://b"] };
  const t = await setUp(["http://a"], { a, b: PROD });
  for (let round = 0; round < 3; round++) {
    t.pool.prepareFailover();
    expect(await t.hostAfter(1)).toBe("a");
    await t.time.advance(10_000);
  }
  expect(t.dialled).toEqual(["a", "b"]);
  expect(t.pool.unreachableError().message).not.toContain("//b");
  expect(t.pool.urls()).toEqual(streamUrls(["http://a", "http://b"]));
});
