/** Tests that a follower accepts a secret as soon as the leader has issued it, through every kind of request. */
import { ListQueuesCommand, SQSClient } from "@aws-sdk/client-sqs";
import { createClient } from "@kqueuey/client";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type AccessKey, Connection, edgesOf } from "../edges/edge-processes.ts";
import { type Cluster, createCluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { textAt } from "../harness/rpc.ts";

/** A follower learns of a commit with the next heartbeat, so most rounds reach it before that. */
const ROUNDS = 5;

const USES: Record<string, (url: string, key: AccessKey) => Promise<void>> = {
  async stream(url, accessKey) {
    await using client = createClient({ endpoints: [url], discover: false, accessKey });
    expect(await client.listQueues()).toMatchObject({ queues: [] });
  },
  async connect(url, key) {
    expect(await new Connection(url, key).call("ListQueues", {})).toMatchObject({ status: 200 });
  },
  async sqs(endpoint, { id, secret }) {
    const credentials = { accessKeyId: id, secretAccessKey: secret };
    const client = new SQSClient({ endpoint, region: "us-east-1", credentials });
    onTestFinished(() => client.destroy());
    const { $metadata } = await client.send(new ListQueuesCommand({}));
    expect($metadata).toMatchObject({ httpStatusCode: 200, attempts: 1 });
  },
  async metrics(url, key) {
    expect(await new Connection(url, key).request("/metrics")).toMatchObject({ status: 200 });
  },
};

describe.each([0, 1])("with %d edges", (edges) => {
  let cluster: Cluster;
  let admin: AccessKey;
  let leaderUrl: string;
  let followerUrl: string;

  beforeAll(async () => {
    cluster = await createCluster({ flags: ["--edges", String(edges), ...STABLE_LEADERS] });
    cluster.startAll();
    const leader = await cluster.leader();
    const follower = cluster.otherThan(leader);
    leaderUrl = cluster.url(leader);
    followerUrl = cluster.url(follower);
    if (edges > 0) await edgesOf(cluster, follower, edges);
    const response = await fetch(`${followerUrl}/access/secure`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ id: "admin" }),
    });
    const secret = textAt(await response.json(), "secret");
    admin = { id: "admin", secret };
  });
  afterAll(() => cluster.stop());

  async function issue(method: string, request: { id: string; allow?: string[] }) {
    const path = `/kqueuey.v1.AdminService/${method}`;
    const { body } = await new Connection(leaderUrl, admin).request(path, request);
    return { id: request.id, secret: textAt(JSON.parse(body), "secret") };
  }

  test.each(Object.entries(USES))("new and rotated keys work at once for %s", async (name, use) => {
    for (let round = 0; round < ROUNDS; round++) {
      const id = `${name}_${round}`;
      await use(followerUrl, await issue("CreateKey", { id, allow: ["all"] }));
      await use(followerUrl, await issue("RotateKey", { id }));
    }
  });

  test("a wrong secret is still rejected", async () => {
    const connection = new Connection(followerUrl, { id: "admin", secret: "wrong" });
    expect(await connection.call("ListQueues", {})).toMatchObject({ status: 401 });
  });
});
