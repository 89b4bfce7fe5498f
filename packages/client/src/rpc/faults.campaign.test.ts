/** Tests how calls survive lost responses, leader changes, broken connections, overload and cancellation. */
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClientOptions } from "../api/client-types.ts";
import { createClient } from "../client.ts";
import {
  createTestCluster,
  type TestCluster,
  type TestNode,
  type TestRequest,
  type Verdict,
} from "../testing/index.ts";

/** Starts three nodes. Requests are recorded, and `rules.verdict` decides what happens to each. */
async function start(clientOptions: Partial<ClientOptions> = {}) {
  const requests: TestRequest[] = [];
  const rules = { verdict: (_request: TestRequest): Verdict => "answer" };
  const cluster = createTestCluster({
    time: "manual",
    nodes: 3,
    intercept: (request) => {
      requests.push(request);
      return rules.verdict(request);
    },
  });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport, ...clientOptions });
  await client.createQueue("q");
  await cluster.settle();
  requests.length = 0;
  return { cluster, client, queue: client.queue("q"), requests, rules };
}

function node(cluster: TestCluster, id: number): TestNode {
  const found = cluster.nodes[id - 1];
  if (found === undefined) throw new Error(`there is no node ${id}`);
  return found;
}

function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "resolved",
    (error: unknown) => (KQueueyError.is(error) ? error.code : String(error)),
  );
}

/** Applies `verdict` to the first request and serves all later ones. */
function once(verdict: Verdict): () => Verdict {
  let first = true;
  return () => {
    if (!first) return "answer";
    first = false;
    return verdict;
  };
}

describe("lost responses", () => {
  test("a send whose response was lost is retried with the same id on another node and stored once", async () => {
    const { cluster, client, queue, requests, rules } = await start();
    rules.verdict = once("lose");
    const sent = queue.send("only once");
    await cluster.advance(1_000);
    expect((await sent).sequence).toBe(1);
    expect(requests.length).toBe(2);
    expect(requests[0]?.requestId).toBe(requests[1]?.requestId);
    expect(requests[0]?.nodeId).not.toBe(requests[1]?.nodeId);
    expect(await client.describeQueue("q")).toMatchObject({ available: 1 });
  });

  test("a receive whose response was lost gets the same messages on retry", async () => {
    const { cluster, queue, rules } = await start();
    await queue.send("x");
    rules.verdict = once("lose");
    const receiving = queue.receive({ waitMs: 0 });
    await cluster.advance(1_000);
    const [message] = await receiving;
    expect(message).toMatchObject({ text: "x", attempt: 1, fencingToken: 1 });
    expect(await message?.ack()).toBe(true);
  });

  test("a tombstone whose response was lost is still reported as effective", async () => {
    const { cluster, queue, rules } = await start();
    await queue.send("x");
    const [message] = await queue.receive({ waitMs: 0 });
    rules.verdict = once("lose");
    const acked = message?.ack();
    await cluster.advance(1_000);
    expect(await acked).toBe(true);
  });

  test("a call whose response was lost fails with OUTCOME_UNKNOWN once the cluster may have forgotten its request id", async () => {
    const { cluster, queue, requests, rules } = await start({ timeoutMs: 600_000 });
    rules.verdict = once("lose");
    const code = codeOf(queue.send("x"));
    await cluster.settle();
    for (const each of cluster.nodes) each.crash();
    await cluster.advance(50_000);
    for (const each of cluster.nodes) each.restart();
    rules.verdict = once("lose");
    await cluster.advance(10_000);
    expect(await code).toBe("OUTCOME_UNKNOWN");
    expect(requests.length).toBeLessThanOrEqual(2);
  });

  test("two clients never use the same request id", async () => {
    const { cluster, queue, requests } = await start();
    const other = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
    await Promise.all([queue.send("a"), other.queue("q").send("b")]);
    expect(new Set(requests.map(({ requestId }) => requestId)).size).toBe(2);
  });
});

describe("leader routing", () => {
  test("calls go to the leader, and switch to a new leader after the old leader has forwarded one call", async () => {
    const { cluster, queue, requests } = await start();
    await queue.send("a");
    expect(requests.at(-1)?.nodeId).toBe(1);
    cluster.elect(3);
    await queue.send("b");
    await queue.send("c");
    expect(requests.map(({ nodeId }) => nodeId)).toEqual([1, 1, 3]);
  });

  test("a leader hint in an error is followed immediately", async () => {
    const { cluster, queue, requests, rules } = await start();
    const details = { leaderUrl: node(cluster, 2).url };
    rules.verdict = once(new KQueueyError("UNAVAILABLE", "not the leader", { details }));
    const sent = queue.send("a");
    await cluster.advance(1);
    await sent;
    expect(requests.map(({ nodeId }) => nodeId)).toEqual([1, 2]);
  });

  test("without a leader, calls retry with backoff until one is elected or they time out", async () => {
    const { cluster, queue, requests } = await start();
    cluster.elect(undefined);
    const sent = queue.send("patient");
    const impatient = codeOf(queue.send("hurried", { timeoutMs: 2_000 }));
    await cluster.advance(2_000);
    expect(await impatient).toBe("DEADLINE_EXCEEDED");
    const attempts = requests.length;
    expect(attempts).toBeGreaterThan(2);
    expect(attempts).toBeLessThan(40);
    cluster.elect(2);
    await cluster.advance(4_000);
    expect((await sent).sequence).toBeGreaterThan(0);
    cluster.elect(undefined);
    const code = codeOf(queue.receive({ waitMs: 0, timeoutMs: 3_000 }));
    await cluster.advance(3_000);
    expect(await code).toBe("UNAVAILABLE");
  });

  test("a call that times out during a retry names the error of the earlier attempt", async () => {
    const { cluster, client, requests, rules } = await start();
    const unavailable = new KQueueyError("UNAVAILABLE", "group 3 has no leader");
    rules.verdict = () => (requests.length === 1 ? unavailable : "ignore");
    const result = client.describeQueue("q", { timeoutMs: 1_000 }).catch((error: unknown) => error);
    await cluster.advance(1_000);
    expect(await result).toMatchObject({
      code: "DEADLINE_EXCEEDED",
      message: expect.stringContaining("group 3 has no leader"),
    });
  });

  test("the client connects to nodes outside endpoints, unless discover is false", async () => {
    const cluster = createTestCluster({ time: "manual", nodes: 3 });
    cluster.elect(3);
    const endpoints = cluster.endpoints.slice(0, 1);
    const { transport } = cluster;
    const discovering = createClient({ endpoints, transport });
    await discovering.createQueue("q");
    await cluster.settle();
    expect(node(cluster, 3).connections).toBe(1);
    await discovering.close();
    const fixed = createClient({ endpoints, transport, discover: false });
    await fixed.queue("q").send("x");
    await cluster.settle();
    expect(node(cluster, 3).connections).toBe(0);
    expect(node(cluster, 1).connections).toBe(1);
  });

  test("a node that announces its shutdown gets no new calls", async () => {
    const { cluster, queue, requests } = await start();
    await queue.send("a");
    cluster.elect(2);
    node(cluster, 1).goAway("maintenance");
    await cluster.settle();
    await queue.send("b");
    expect(requests.map(({ nodeId }) => nodeId)).toEqual([1, 2]);
  });

  test("nodes that announced a shutdown but stayed up are used again", async () => {
    const { cluster, queue } = await start();
    await queue.send("a");
    for (const each of cluster.nodes) each.goAway("maintenance");
    await cluster.settle();
    const sent = queue.send("b");
    await cluster.advance(5_000);
    expect((await sent).sequence).toBe(2);
  });
});

describe("connections", () => {
  test("calls in flight on a node that crashes are completed by another node", async () => {
    const { cluster, queue, rules } = await start();
    rules.verdict = ({ nodeId }) => (nodeId === 1 ? "ignore" : "answer");
    const sent = queue.send("x");
    const received = queue.receive({ waitMs: 20_000 });
    await cluster.settle();
    node(cluster, 1).crash();
    cluster.elect(2);
    await cluster.advance(100);
    expect((await sent).sequence).toBe(1);
    expect((await received)[0]?.text).toBe("x");
  });

  test("a stalled node is detected by pings within seconds", async () => {
    const { cluster, queue, requests } = await start();
    node(cluster, 1).pause();
    const sent = queue.send("x");
    await cluster.settle();
    cluster.elect(2);
    await cluster.advance(8_000);
    expect((await sent).sequence).toBe(1);
    expect(requests.at(-1)?.nodeId).toBe(2);
  });

  test("a client process that stalls does not mistake its nodes for dead", async () => {
    const { cluster, queue, requests, rules } = await start();
    rules.verdict = () => "ignore";
    const code = codeOf(queue.send("x", { timeoutMs: 60_000 }));
    await cluster.advance(2_900);
    cluster.jump(10_000);
    await cluster.advance(2_000);
    expect(requests.length).toBe(1);
    expect(cluster.nodes.map(({ connections }) => connections)).toEqual([1, 1, 1]);
    await cluster.advance(60_000);
    expect(await code).toBe("DEADLINE_EXCEEDED");
  });

  test("the client reconnects to a crashed node with backoff once it restarts", async () => {
    const { cluster, queue } = await start();
    node(cluster, 2).crash();
    await cluster.advance(60_000);
    expect(node(cluster, 2).connections).toBe(0);
    node(cluster, 2).restart();
    await cluster.advance(5_000);
    expect(node(cluster, 2).connections).toBe(1);
    await queue.send("x");
  });

  test("when no node is reachable, the error gives the reason for each", async () => {
    const cluster = createTestCluster({ time: "manual", nodes: 2 });
    for (const each of cluster.nodes) each.crash();
    const { endpoints, transport } = cluster;
    const client = createClient({ endpoints: [...endpoints, "nowhere.test"], transport });
    const failed = client.queue("q").receive({ waitMs: 0, timeoutMs: 1_000 });
    const outcome = failed.catch((error: unknown) => error);
    await cluster.advance(1_000);
    expect(await outcome).toMatchObject({
      code: "UNAVAILABLE",
      message: expect.stringMatching(/node-1.test.*connection refused.*nowhere.test.*no such host/),
    });
  });

  test("a node of another cluster is rejected", async () => {
    const cluster = createTestCluster({ time: "manual" });
    const { endpoints, transport } = cluster;
    const client = createClient({ endpoints, transport, clusterId: "another" });
    const outcome = client.clusterStatus({ timeoutMs: 1_000 }).catch((error: unknown) => error);
    await cluster.advance(1_000);
    expect(await outcome).toMatchObject({ message: expect.stringContaining("not to another") });
  });

  test("close() during the first connection attempt leaves no connection open", async () => {
    const cluster = createTestCluster({ time: "manual", nodes: 3 });
    const client = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
    const code = codeOf(client.clusterStatus());
    await client.close();
    expect(await code).toBe("CANCELLED");
    await cluster.advance(60_000);
    expect(cluster.nodes.map(({ connections }) => connections)).toEqual([0, 0, 0]);
  });
});

describe("limits and cancellation", () => {
  test("calls beyond maxCallsInFlight are queued, and long polls do not count towards it", async () => {
    const { cluster, client, queue, requests, rules } = await start({ maxCallsInFlight: 2 });
    rules.verdict = ({ method }) => (method === "describeQueue" ? "ignore" : "answer");
    // Use different visibility timeouts, because otherwise the polls would share one call.
    const polls = [1_000, 2_000].map((visibilityTimeoutMs) =>
      queue.receive({ waitMs: 20_000, visibilityTimeoutMs }),
    );
    const codes = [1, 2, 3].map(() => codeOf(client.describeQueue("q", { timeoutMs: 1_000 })));
    await cluster.settle();
    expect(requests.filter(({ method }) => method === "describeQueue").length).toBe(2);
    expect(requests.filter(({ method }) => method === "receive").length).toBe(2);
    await cluster.advance(1_000);
    expect(await Promise.all(codes)).toEqual(Array(3).fill("DEADLINE_EXCEEDED"));
    rules.verdict = () => "answer";
    expect(await client.describeQueue("q")).toMatchObject({ name: "q" });
    await cluster.advance(20_000);
    await Promise.all(polls);
  });

  test("a send that a node may have stored in part does not fail with THROTTLED", async () => {
    const { cluster, queue, requests, rules } = await start({ timeoutMs: 1_000 });
    const partial = new KQueueyError("UNAVAILABLE", "some messages may have been stored");
    const throttled = new KQueueyError("THROTTLED", "slow down");
    rules.verdict = () => (requests.length === 1 ? partial : throttled);
    const results = ["a", "b"].map((body) => queue.send(body).catch((error: unknown) => error));
    await cluster.advance(2_000);
    const uncertain = { code: "DEADLINE_EXCEEDED", details: { mayHaveHappened: true } };
    expect(await Promise.all(results)).toMatchObject([uncertain, uncertain]);
  });

  test("a throttled call is retried no sooner than retryAfterMs", async () => {
    const { cluster, queue, requests, rules } = await start();
    const details = { retryAfterMs: 500 };
    rules.verdict = once(new KQueueyError("THROTTLED", "slow down", { details }));
    const sent = queue.send("x");
    await cluster.advance(499);
    expect(requests.length).toBe(1);
    await cluster.advance(100);
    await sent;
    expect(requests.length).toBe(2);
  });

  test("a cancelled receive leases nothing, even if its response raced with the cancellation", async () => {
    const { cluster, client, queue } = await start();
    const abort = new AbortController();
    const poll = codeOf(queue.receive({ waitMs: 20_000, signal: abort.signal }));
    await cluster.settle();
    abort.abort();
    expect(await poll).toBe("CANCELLED");
    await queue.send("kept");
    expect(await client.describeQueue("q")).toMatchObject({ available: 1, inFlight: 0 });

    // The node is paused while the request and the cancellation arrive, so it reads both at once.
    const crossing = new AbortController();
    node(cluster, 1).pause();
    const crossed = codeOf(queue.receive({ waitMs: 0, signal: crossing.signal }));
    await cluster.settle();
    crossing.abort();
    expect(await crossed).toBe("CANCELLED");
    await cluster.settle();
    node(cluster, 1).resume();
    await cluster.settle();
    await cluster.settle();
    expect(await client.describeQueue("q")).toMatchObject({ available: 1, inFlight: 0 });
  });

  test("a call with invalid arguments fails without affecting later calls", async () => {
    const { queue } = await start();
    expect(await codeOf(queue.receive({ waitMs: 0, maxMessages: 2_000 }))).toBe("INVALID_ARGUMENT");
    expect(await codeOf(queue.receive({ timeoutMs: 0 }))).toBe("INVALID_ARGUMENT");
    await queue.send("x");
  });
});

describe("onWaiting", () => {
  test("onWaiting is called with the reason after one second, and again while the call waits", async () => {
    const reports: string[] = [];
    const { cluster, queue, rules } = await start({ onWaiting: (why) => reports.push(why.code) });
    await queue.send("no trouble");
    const polling = queue.receive({ waitMs: 20_000, maxMessages: 10 });
    await cluster.advance(2_000);
    await polling;
    expect(reports).toEqual([]);
    rules.verdict = () => new KQueueyError("STORAGE_FULL", "the disk is full");
    const sent = codeOf(queue.send("waits"));
    await cluster.advance(900);
    expect(reports).toEqual([]);
    await cluster.advance(200);
    expect(reports).toEqual(["STORAGE_FULL"]);
    await cluster.advance(10_000);
    expect(reports).toEqual(["STORAGE_FULL", "STORAGE_FULL"]);
    rules.verdict = () => "answer";
    await cluster.advance(20_000);
    expect(await sent).toBe("resolved");
    expect(reports).toHaveLength(2);
  });

  test("calls keep retrying, and onWaiting is called again, after onWaiting throws", async () => {
    const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    onTestFinished(() => warned.mockRestore());
    let reports = 0;
    const onWaiting = (): void => {
      reports += 1;
      throw new Error("the logger is broken");
    };
    const { cluster, queue, rules } = await start({ onWaiting });
    rules.verdict = () => new KQueueyError("STORAGE_FULL", "the disk is full");
    const sent = codeOf(queue.send("waits"));
    await cluster.advance(12_000);
    expect(reports).toBe(2);
    expect(warned).toHaveBeenCalledTimes(2);
    rules.verdict = () => "answer";
    await cluster.advance(5_000);
    expect(await sent).toBe("resolved");
  });
});

test("calls that are queued behind maxCallsInFlight are never sent once their shared signal is aborted", async () => {
  const { cluster, client, requests, rules } = await start({ maxCallsInFlight: 1 });
  rules.verdict = () => "ignore";
  const abort = new AbortController();
  const { signal } = abort;
  const held = codeOf(client.describeQueue("q", { signal }));
  const purged = codeOf(client.purgeQueue("q", { signal }));
  await cluster.settle();
  abort.abort();
  expect(await Promise.all([held, purged])).toEqual(["CANCELLED", "CANCELLED"]);
  await cluster.settle();
  expect(requests.map(({ method }) => method)).toEqual(["describeQueue"]);
});
