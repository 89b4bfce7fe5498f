/** Tests what happens when edge processes or their node are killed, paused, reloaded or stopped. */
import { cpSync, readFileSync, statSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from "vitest";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { startCluster } from "../harness/fixture.ts";
import { listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { Connection, edgesOf, isAlive, metric, pauseEdge } from "./edge-processes.ts";

const MESSAGE = { messages: [{ text: "x" }] };

let shared: Cluster;

beforeAll(async () => {
  shared = await createCluster({ nodes: 1, flags: ["--edges", "2"] });
  const out = join(shared.folder, "first");
  await run(["certs", "--out", out, "1"]);
  shared.start(1, {
    KQUEUEY_CLIENT_TLS_DIRECTORY: join(out, "node-1"),
    KQUEUEY_TLS_OPTIONAL: "true",
  });
  await shared.leader();
});
afterAll(() => shared.stop());

/** Returns the shared node, which serves both HTTP and HTTPS. The last test stops it. */
function withTwoEdges(): Cluster {
  onTestFailed(() => console.log(shared.logs()));
  return shared;
}

function waitForPolls(url: string, count: number): Promise<boolean> {
  return until(async () => (await metric(url, "kqueuey_receives_waiting")) === count, {
    what: `${count} waiting long polls`,
  });
}

function messagesOf({ body }: { readonly body: string }): readonly unknown[] {
  return listAt(JSON.parse(body), "messages");
}

test("a killed edge costs only its own connections, its long poll is cancelled, and it is replaced", async () => {
  const cluster = withTwoEdges();
  const url = cluster.url(1);
  const [victim = 0, survivor] = await edgesOf(cluster, 1, 2);
  await new Connection(url).call("CreateQueue", { queue: "q" });
  const polls = Array.from({ length: 8 }, () =>
    new Connection(url).call("Receive", { queue: "q", maxMessages: 1, waitMs: 20_000 }),
  );
  const outcomes = Promise.allSettled(polls);
  await waitForPolls(url, polls.length);

  process.kill(victim, "SIGKILL");
  await until(() => cluster.program(1).stdout.includes("edge.failed"), { what: "the log line" });
  expect(await edgesOf(cluster, 1, 2)).toContain(survivor);
  const left = await metric(url, "kqueuey_receives_waiting");
  expect(left).toBeGreaterThan(0);
  expect(left).toBeLessThan(polls.length);
  const sender = new Connection(url);
  for (let sent = 0; sent < left; sent++) await sender.call("Send", { queue: "q", ...MESSAGE });
  const received = (await outcomes).flatMap((poll) =>
    poll.status === "fulfilled" ? messagesOf(poll.value) : [],
  );
  expect(received).toHaveLength(left);
  expect(await metric(url, "kqueuey_edges ")).toBe(2);
  expect(await metric(url, "kqueuey_edge_failures_total")).toBe(1);
});

test("a grant that waited for a paused edge is not delivered, the node serves new connections meanwhile, and the edge exits with its node", async () => {
  const cluster = await startCluster({ nodes: 1, flags: ["--edges", "1"] });
  const url = cluster.url(1);
  const [edge = 0] = await edgesOf(cluster, 1, 1);
  const worker = new Connection(url);
  await worker.call("CreateQueue", { queue: "stale" });
  const receive = { queue: "stale", maxMessages: 1, visibilityTimeoutMs: 2_000 };
  const poll = worker.call("Receive", { ...receive, waitMs: 20_000 });
  await waitForPolls(url, 1);
  const resume = pauseEdge(edge);
  // A connection that is opened before the node notices the pause waits for the edge.
  const direct = await until(
    () => {
      const connection = new Connection(url);
      const health = connection.request("/healthz").then(
        () => connection,
        () => undefined,
      );
      return Promise.race([health, pause(250, undefined)]);
    },
    { what: "the node to serve a connection itself" },
  );
  await direct.call("Send", { queue: "stale", ...MESSAGE });
  // More than half of the lease must pass. If all of it does, the result is the same.
  await pause(1_200);
  resume();
  expect(messagesOf(await poll)).toEqual([]);
  const again = await worker.call("Receive", { queue: "stale", maxMessages: 1, waitMs: 20_000 });
  expect(messagesOf(again)).toHaveLength(1);

  // The edge shares the node's standard error, so this returns only when it has exited too.
  await cluster.kill(1);
  await until(() => !isAlive(edge), { what: "the edge to exit with its killed node" });
});

test("messages larger than the response budget pass through an edge, and so does their backup", async () => {
  const cluster = withTwoEdges();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  await client.ensureQueue("large");
  const queue = client.queue("large");
  const count = 48;
  await Promise.all(Array.from({ length: count }, () => queue.send("x".repeat(1_000_000))));
  const file = join(cluster.folder, "backup.kq");
  await run(["backup", file, "--endpoint", cluster.url(1)]);
  expect(statSync(file).size).toBeGreaterThan(count * 1_000_000);
  expect((await run(["verify", file])).stdout).toContain("is intact");
  const worker = queue.work(() => undefined);
  await until(() => worker.stats().completed === count, { what: "all messages to be processed" });
});

test("edges serve TLS and HTTP/2, use a reloaded certificate, and drain long polls on SIGTERM", async () => {
  const cluster = withTwoEdges();
  const node = cluster.program(1);
  const [first, second] = [join(cluster.folder, "first"), join(cluster.folder, "second")];
  await run(["certs", "--out", second, "1"]);
  const edges = await edgesOf(cluster, 1, 2);
  const [oldCa, newCa] = [first, second].map((folder) => readFileSync(join(folder, "ca.crt")));
  /** Opens several connections at once, so that every edge gets some. */
  const statuses = async (ca: Buffer | undefined): Promise<readonly unknown[]> => {
    const url = `https://127.0.0.1:${cluster.node(1).clientPort}`;
    const sessions = Array.from({ length: 8 }, () => connectHttp2(url, { ca }));
    const responses = sessions.map(
      (session) =>
        new Promise((resolve) => {
          session.on("error", () => resolve("untrusted"));
          const stream = session.request({ ":path": "/readyz" }).on("error", () => undefined);
          stream.on("response", (headers) => resolve(headers[":status"])).resume();
        }),
    );
    const distinct = [...new Set(await Promise.all(responses))];
    for (const session of sessions) session.destroy();
    return distinct;
  };
  expect(await statuses(oldCa)).toEqual([200]);
  cpSync(join(second, "node-1"), join(first, "node-1"), { recursive: true });
  node.signal("SIGHUP");
  await expect.poll(() => statuses(newCa)).toEqual([200]);
  expect(await statuses(oldCa)).toEqual(["untrusted"]);

  const url = cluster.url(1);
  const worker = new Connection(url);
  await worker.call("CreateQueue", { queue: "drained" });
  const caller = new Connection(url);
  const job = { text: "x", delayMs: 600_000, job: { keepResultMs: 60_000 } };
  const sent = await caller.call("Send", { queue: "drained", messages: [job] });
  const { messageId } = Object(listAt(JSON.parse(sent.body), "results")[0]);
  const query = { queue: "drained", messageId, waitMs: 20_000 };
  const result = caller.request("/kqueuey.v1.JobService/GetResult", query);
  const poll = worker.call("Receive", { queue: "drained", maxMessages: 1, waitMs: 20_000 });
  await waitForPolls(url, 2);
  const failures = (): number => node.stdout.split("edge.failed").length;
  const failuresBefore = failures();
  // systemd and a terminal signal all of a node's processes.
  for (const pid of [...edges, node.pid]) process.kill(pid, "SIGTERM");
  expect(await poll).toMatchObject({ status: 200 });
  expect(await result).toEqual({ status: 200, body: '{"status":"waiting","results":[]}' });
  expect(await node.ended()).toEqual({ code: 0, signal: null });
  expect(edges.filter(isAlive)).toEqual([]);
  expect(failures()).toBe(failuresBefore);
});
