/** Tests that a node on an address other than loopback serves without access keys only with `auth: off`. */
import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { httpRequest } from "../harness/http-request.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";

const TIMEOUT_MS = 15_000;
const BOTH_CHOICES = /auth is required.*\n.*--auth all --access-keys-file.*\n.*--auth off/;

/** Starts a node on all interfaces. The test still reaches it only through loopback. */
function startExposed(cluster: Cluster, id: number, ...flags: readonly string[]): Program {
  const listen = ["--client-listen", `0.0.0.0:${cluster.node(id).clientPort}`];
  return cluster.start(id, {}, [], [...listen, ...flags]);
}

/** Returns the statuses of a native call, an SQS call and a scrape without an access key. 0 means no response. */
function statusesOf(url: string): Promise<number[]> {
  const sqs = {
    "content-type": "application/x-amz-json-1.0",
    "x-amz-target": "AmazonSQS.ListQueues",
  };
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const post = (headers: Record<string, string>) => ({
    method: "POST",
    headers,
    body: "{}",
    signal,
  });
  const responses = [
    httpRequest(
      `${url}/kqueuey.v1.QueueService/ListQueues`,
      post({ "content-type": "application/json" }),
    ),
    httpRequest(url, post(sqs)),
    httpRequest(`${url}/metrics`, { signal }),
  ];
  return Promise.all(
    responses.map((response) =>
      response.then(
        ({ status }) => status,
        () => 0,
      ),
    ),
  );
}

test("a new node without auth exits with 2 before it writes anything, and starts with auth off", async () => {
  const cluster = await prepareCluster({ nodes: 1 });
  for (const flags of [[], ["--join", "http://127.0.0.1:1", "--token", "kqj_x"]]) {
    const node = startExposed(cluster, 1, ...flags);
    expect((await node.ended()).code).toBe(2);
    expect(node.output).toMatch(BOTH_CHOICES);
    expect(existsSync(cluster.node(1).directory)).toBe(false);
  }
  startExposed(cluster, 1, "--auth", "off");
  await until(async () => (await statusesOf(cluster.url(1))).every((status) => status === 200), {
    what: "the node",
  });
});

test.for([0, 1])(
  "a member with %i edges and without auth exits with 2 and serves no call, until its cluster is secured",
  async (edges) => {
    const cluster = await startCluster();
    await cluster.kill(3);
    const node = startExposed(cluster, 3, `--edges=${edges}`);
    const outcomes = new Set<number>();
    const hasEnded = async (): Promise<boolean> => {
      for (const status of await statusesOf(cluster.url(3))) outcomes.add(status);
      return !node.running;
    };
    await until(hasEnded, { what: "the node to exit" });
    expect((await node.ended()).code).toBe(2);
    expect(node.output).toMatch(BOTH_CHOICES);
    expect([...outcomes].filter((status) => status !== 0 && status !== 503)).toEqual([]);

    // The node is down meanwhile, so its own data directory does not show that the cluster is secured.
    const secure = new Program(["cluster", "secure", "--endpoint", cluster.url(1)]);
    expect((await secure.ended()).code, secure.output).toBe(0);
    startExposed(cluster, 3, `--edges=${edges}`);
    const isReady = async (): Promise<boolean> =>
      (await httpRequest(`${cluster.url(3)}/readyz`, { signal: AbortSignal.timeout(TIMEOUT_MS) }))
        .status === 200;
    await until(isReady, { what: "the node to be ready" });
    expect(await statusesOf(cluster.url(3))).toEqual([401, 400, 401]);
  },
);
