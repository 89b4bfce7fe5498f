/** Tests the decisions of `kqueuey statefulset` against a stub of the cluster. */
import resolver from "node:dns/promises";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { startAdminNode, startHttpNode } from "../../testing/http-node.ts";

const PEERS = [0, 1, 2, 3, 4].map((at) => `${at + 1}@orders-${at}.nodes:9325`).join();
const INITIAL_POD = { KQUEUEY_PEERS: PEERS };
const ADDED_POD = { KQUEUEY_JOIN: "http://127.0.0.1:1" };
const SOLE_FOUNDER = {
  KQUEUEY_NODE_ID: "1",
  KQUEUEY_PEERS: "1@orders-0.nodes:9325",
  KQUEUEY_PEER_ADDRESS: "orders-0.nodes:9325",
};

/** The addresses of the known names, and the error code for all others. */
const dns = { names: new Map<string, string[]>(), code: "ENOTFOUND" };

async function lookup(name: string): Promise<unknown> {
  const addresses = dns.names.get(name);
  if (addresses === undefined) throw Object.assign(new Error(name), { code: dns.code });
  return addresses.map((address) => ({ address }));
}

beforeEach(() => {
  dns.names.clear();
  dns.code = "ENOTFOUND";
  const original = resolver.lookup;
  Object.assign(resolver, { lookup });
  return () => void Object.assign(resolver, { lookup: original });
});

/** Starts a stub cluster whose pod `orders-N` is the node `ids[N]`, and prepares the pod `orders-3`. */
async function openPod(ids: readonly number[], settings: object, files: readonly string[] = []) {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-pod-"));
  const volume = join(folder, "data");
  mkdirSync(volume);
  for (const name of files) writeFileSync(join(volume, name), "");
  const cluster = { isStopped: false, rejectsJoin: false, changes: [] as string[] };
  const nodes = ids.map((id, at) => ({ id, healthy: true, peerAddress: `orders-${at}.nodes:1` }));
  const { url, close } = await startAdminNode((request, response) => {
    void text(request).then((body) => {
      const method = request.url?.split("/").at(-1);
      if (method === "InviteMember")
        cluster.changes.push(`invite ${/"replaces":(\d)/.exec(body)?.[1] ?? "new"}`);
      if (method === "RemoveMember" && !body.includes("dryRun")) cluster.changes.push(body);
      if (method === "join" && cluster.rejectsJoin) response.writeHead(400);
      const invitations = cluster.changes.length === 0 ? [] : [{ node: 9 }];
      const joined = { token: "kqj_x", nodeId: 9, clusterId: "dev", members: [] };
      response.end(JSON.stringify({ nodes, invitations, stopped: cluster.isStopped, ...joined }));
    });
  });
  onTestFinished(() => {
    close();
    rmSync(folder, { recursive: true });
  });
  const env = {
    TMPDIR: folder,
    KQUEUEY_CLUSTER_ID: "dev",
    KQUEUEY_NODE_ID: "4",
    KQUEUEY_STORAGE_DIRECTORY: volume,
    KQUEUEY_CLIENT_LISTEN: "127.0.0.1:0",
    KQUEUEY_PEER_LISTEN: "127.0.0.1:0",
    KQUEUEY_PEER_ADDRESS: "orders-3.nodes:9325",
    ...settings,
  };
  return {
    cluster,
    files: () => readdirSync(volume).sort(),
    markRemoved: () => writeFileSync(join(volume, "removed"), ""),
    joinThrough: async (handler: RequestListener) => {
      const service = await startHttpNode(handler);
      onTestFinished(service.close);
      return setUp({ env }).run("statefulset", "join", "-e", service.url);
    },
    run: (...words: string[]) => setUp({ env }).run("statefulset", ...words, "-e", url),
  };
}

test.each([
  ["an added pod joins", [1, 2, 3], ADDED_POD, ["invite new"]],
  ["an added pod replaces its previous node", [1, 2, 3, 4], ADDED_POD, ["invite 4"]],
  ["a sole founder replaces its previous node", [1, 2, 3], SOLE_FOUNDER, ["invite 1"]],
  ["an initial pod keeps its id", [1, 2, 3, 4, 5], INITIAL_POD, []],
  ["an initial pod whose id is retired joins", [1, 2, 3], INITIAL_POD, ["invite new"]],
  ["an initial pod that had rejoined replaces that node", [1, 2, 3, 6], INITIAL_POD, ["invite 6"]],
])("with an empty volume, %s", async (_, ids, settings, changes) => {
  const pod = await openPod(ids, settings);
  expect(await pod.run("join")).toMatchObject({ code: 0, err: "" });
  expect(pod.cluster.changes).toEqual(changes);
  expect(pod.files()).toEqual(changes.length === 0 ? [] : ["joined.json"]);
});

const noAnswer: RequestListener = (request) => void request.socket.destroy();

test.each([
  ["starts if no other pod exists", "ENOTFOUND", {}, 0],
  ["waits if pod 1 exists", "ENOTFOUND", { "orders-1.nodes": ["b"] }, 4],
  ["waits if only pod 2 exists", "ENOTFOUND", { "orders-2.nodes": ["c"] }, 4],
  ["waits if DNS fails", "EAI_AGAIN", {}, 4],
  ["starts if DNS lists only itself", "EAI_AGAIN", { "orders-0.nodes": ["a"], nodes: ["a"] }, 0],
  ["waits if DNS lists others", "EAI_AGAIN", { "orders-0.nodes": ["a"], nodes: ["a", "b"] }, 4],
])(
  "without an answer from the Service, an empty sole founder %s",
  async (_, error, names, code) => {
    Object.assign(dns, { code: error, names: new Map(Object.entries(names)) });
    const pod = await openPod([1, 2, 3], SOLE_FOUNDER);
    expect(await pod.joinThrough(noAnswer)).toMatchObject({ code });
    // The volume is still empty, so the next start looks for the cluster again.
    expect(await pod.run("join")).toMatchObject({ out: "joined the cluster as node 9\n" });
  },
);

test("an empty sole founder takes a 401 as proof of a cluster, and asks for a key", async () => {
  const pod = await openPod([], SOLE_FOUNDER);
  const body = JSON.stringify({ code: "unauthenticated", message: "no access key" });
  const result = await pod.joinThrough((_, response) => response.writeHead(401).end(body));
  expect(result).toMatchObject({ code: 4, err: expect.stringContaining("envFrom") });
});

test("a malformed access key stops an empty sole founder, but not a pod with data", async () => {
  const key = { KQUEUEY_ACCESS_KEY: "malformed" };
  const empty = await openPod([1, 2, 3], { ...SOLE_FOUNDER, ...key });
  expect(await empty.run("join")).toMatchObject({ code: 4 });
  const member = await openPod([1, 2, 3, 4], { ...ADDED_POD, ...key }, ["node.meta"]);
  expect(await member.run("join")).toMatchObject({ code: 0 });
});

test("a first installation starts although its sidecar responds for the Service", async () => {
  const pod = await openPod([], SOLE_FOUNDER);
  const result = await pod.joinThrough((_, response) =>
    response.writeHead(503, { server: "envoy" }).end(),
  );
  expect(result).toMatchObject({ code: 0 });
});

test("with bootstrap, a sole founder starts beside other pods, but still joins a cluster that answers", async () => {
  dns.names.set("orders-1.nodes", ["b"]);
  const pod = await openPod([1, 2, 3], { ...SOLE_FOUNDER, KQUEUEY_BOOTSTRAP: "true" });
  expect(await pod.joinThrough(noAnswer)).toMatchObject({ code: 0, out: "" });
  expect(await pod.run("join")).toMatchObject({ out: "joined the cluster as node 9\n" });
});

test("a node that is removed while its pod runs does not join again", async () => {
  const pod = await openPod([1, 2, 3, 4], ADDED_POD, ["node.meta"]);
  await pod.run("join");
  pod.markRemoved();
  await pod.run("join");
  expect(pod.cluster.changes).toEqual([]);
  expect(pod.files()).toEqual(["node.meta", "removed"]);
});

test("a leftover volume is emptied only after its node has learned that it was removed", async () => {
  const pod = await openPod([1, 2, 3], ADDED_POD, ["lost+found", "node.meta"]);
  await pod.run("join");
  expect(pod.files()).toEqual(["lost+found", "node.meta"]);
  pod.markRemoved();
  expect(await pod.run("join")).toMatchObject({ out: "joined the cluster as node 9\n" });
  expect(pod.files()).toEqual(["joined.json", "lost+found"]);
});

test("a pod whose join is rejected keeps its node from starting, and uses up only one id", async () => {
  const pod = await openPod([1, 2, 3], INITIAL_POD);
  pod.cluster.rejectsJoin = true;
  // The chart starts the node after exit code 2.
  expect(await pod.run("join")).toMatchObject({ code: 4 });
  pod.cluster.rejectsJoin = false;
  expect(await pod.run("join")).toMatchObject({ code: 0 });
  expect(pod.cluster.changes).toEqual(["invite new"]);
});

test("a scale-down selects the nodes by their pods and not by their ids", async () => {
  const pod = await openPod([1, 2, 3, 5, 4], INITIAL_POD);
  expect(await pod.run("shrink", "orders-4.nodes")).toMatchObject({ out: "removed node 4\n" });
  expect(pod.cluster.changes).toEqual(['{"node":4}']);
});

test.each([
  ["would leave two nodes", "orders-2.nodes", false, "tolerates no failure"],
  ["could not move replicas", "orders-3.nodes", true, "cluster plan --resume"],
])("a scale-down that %s removes no node", async (_, host, isStopped, reason) => {
  const pod = await openPod([1, 2, 3, 4, 5], INITIAL_POD);
  pod.cluster.isStopped = isStopped;
  expect(await pod.run("shrink", host)).toMatchObject({
    code: 5,
    err: expect.stringContaining(reason),
  });
  expect(pod.cluster.changes).toEqual([]);
});
