/** Tests a secured cluster whose nodes have edges: forwarded calls, partitions, revocation, limits and metrics. */
import {
  CreateQueueCommand,
  DeleteMessageCommand,
  ReceiveMessageCommand,
  SendMessageBatchCommand,
  SendMessageCommand,
  SQSClient,
} from "@aws-sdk/client-sqs";
import { createClient } from "@kqueuey/client";
import {
  afterAll,
  beforeAll,
  beforeEach,
  expect,
  onTestFailed,
  onTestFinished,
  test,
} from "vitest";
import { type Cluster, createCluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { type AccessKey, Connection, edgesOf, metric, pauseEdge } from "./edge-processes.ts";

const MESSAGE = { messages: [{ text: "x" }] };

let cluster: Cluster;
let admin: AccessKey;
/** A node that does not lead the group of the queue "q". */
let follower: number;
let url: string;

beforeAll(async () => {
  cluster = await createCluster({ flags: ["--edges", "2", ...STABLE_LEADERS] });
  cluster.startAll();
  await cluster.leader();
  await run(["queue", "create", "q", "--endpoint", cluster.url(1)]);
  follower = cluster.otherThan(await cluster.leader({ queue: "q" }));
  url = cluster.url(follower);
  await edgesOf(cluster, follower, 2);
  const body = JSON.stringify({ id: "admin" });
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${url}/access/secure`, { method: "POST", headers, body });
  admin = { id: "admin", secret: textAt(await response.json(), "secret") };
});
beforeEach(() => onTestFailed(() => console.log(cluster.logs())));
afterAll(() => cluster.stop());

async function createKey(id: string, limits: object = {}): Promise<AccessKey> {
  const path = "/kqueuey.v1.AdminService/CreateKey";
  const { body } = await new Connection(url, admin).request(path, { id, allow: ["all"], limits });
  const secret = textAt(JSON.parse(body), "secret");
  expect(secret, body).not.toBe("");
  return { id, secret };
}

function sdk({ id, secret }: AccessKey): SQSClient {
  const credentials = { accessKeyId: id, secretAccessKey: secret };
  const client = new SQSClient({ endpoint: url, region: "us-east-1", credentials });
  onTestFinished(() => client.destroy());
  return client;
}

test("signed SQS calls pass through a follower's edges, and its metrics count those of all edges", async () => {
  const clients = [sdk(admin), sdk(admin), sdk(admin), sdk(admin)];
  const count = (operation: string): Promise<number> =>
    metric(url, `kqueuey_messages_total{operation="${operation}"}`, admin);
  const operations = ["send", "receive", "tombstone"];
  const before = await Promise.all(operations.map(count));
  for (const client of clients) {
    await client.send(new SendMessageCommand({ QueueUrl: "q", MessageBody: "hello" }));
    const receive = new ReceiveMessageCommand({ QueueUrl: "q", WaitTimeSeconds: 20 });
    const { Messages: [message] = [] } = await client.send(receive);
    expect(message?.Body).toBe("hello");
    await client.send(
      new DeleteMessageCommand({ QueueUrl: "q", ReceiptHandle: message?.ReceiptHandle }),
    );
  }
  await expect
    .poll(() => Promise.all(operations.map(count)))
    .toEqual(before.map((each) => each + 4));
  await expect
    .poll(() => metric(url, "kqueuey_connections", admin))
    .toBeGreaterThan(clients.length);
  const guessed = sdk({ id: admin.id, secret: "guessed" });
  await expect(guessed.send(new CreateQueueCommand({ QueueName: "no" }))).rejects.toMatchObject({
    name: expect.stringContaining("Signature"),
  });
});

test("a FIFO queue that is repartitioned under load keeps its order through the edges of all nodes", async () => {
  await using client = createClient({ endpoints: cluster.endpoints, accessKey: admin });
  const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;
  await client.ensureQueue("jobs.fifo", { attributes: { fifo } });
  const queue = client.queue("jobs.fifo");
  const groups = Array.from({ length: 12 }, (_, at) => `g${at}`);
  const seen = new Map(groups.map((group) => [group, new Set<unknown>()]));
  const worker = queue.work(({ groupId = "", data }) => void seen.get(groupId)?.add(data));
  // Even positions are sent with the native client and odd ones with the AWS SDK, each in batches that span partitions.
  const sqs = sdk(admin);
  let sent = 0;
  const sendRound = async (): Promise<void> => {
    const Entries = groups.map((Id) => ({ Id, MessageGroupId: Id, MessageBody: String(sent) }));
    if (sent % 2 === 0)
      await Promise.all(groups.map((groupId) => queue.send({ data: sent, groupId })));
    else {
      for (const half of [Entries.slice(0, 6), Entries.slice(6)]) {
        const batch = new SendMessageBatchCommand({ QueueUrl: "jobs.fifo", Entries: half });
        expect((await sqs.send(batch)).Failed ?? []).toEqual([]);
      }
    }
    sent += 1;
  };
  const sendRounds = async (count: number): Promise<void> => {
    for (let round = 0; round < count; round++) await sendRound();
  };
  await sendRounds(8);
  for (const partitions of [6, 2]) {
    const change = { isDone: false };
    const changing = client.setQueueAttributes("jobs.fifo", { partitions }).finally(() => {
      change.isDone = true;
    });
    while (!change.isDone) await sendRound();
    await changing;
    await sendRounds(8);
  }
  await until(() => worker.stats().completed >= sent * groups.length, {
    what: "all jobs to complete",
  });
  // A set keeps the order of the first deliveries.
  const positions = Array.from({ length: sent }, (_, position) => position);
  for (const [group, received] of seen) expect([...received], group).toEqual(positions);
  await expect
    .poll(() => client.describeQueue("jobs.fifo"))
    .toMatchObject({ available: 0, inFlight: 0, attributes: { partitions: 2 } });
});

test("the native client's workers process every message of a standard queue", async () => {
  await using client = createClient({ endpoints: cluster.endpoints, accessKey: admin });
  await client.ensureQueue("jobs", { attributes: { partitions: 3 } });
  const queue = client.queue("jobs");
  await Promise.all(Array.from({ length: 500 }, (_, job) => queue.send({ data: job })));
  const seen = new Set<unknown>();
  const worker = queue.work(({ data }) => void seen.add(data));
  await until(() => worker.stats().completed === 500, { what: "all jobs to complete" });
  expect(seen.size).toBe(500);
});

test("edges recognise a batch key that another access key repeats", async () => {
  const batchKey = { id: "shared", createdAt: new Date() };
  for (const accessKey of [admin, await createKey("relay")]) {
    await using client = createClient({ endpoints: [url], accessKey });
    await client.ensureQueue("batches");
    await client.topic("batches").subscribe("batches");
    await client.queue("batches").sendBatch(["a", "b"], { batchKey });
    await client.topic("batches").publishBatch(["c"], { batchKey });
    expect(await client.describeQueue("batches")).toMatchObject({ available: 3 });
  }
});

test("a key's rate limit counts the calls of all edges together", async () => {
  // The first message exceeds the limit by so much that the key is throttled for the rest of the test.
  const key = await createKey("slow", { bytesPerSecond: 1 });
  const send = { queue: "q", messages: [{ text: "x".repeat(10_000) }] };
  const connections = Array.from({ length: 8 }, () => new Connection(url, key));
  const responses = await Promise.all(connections.map((each) => each.call("Send", send)));
  expect(responses.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([
    200, 429, 429, 429, 429, 429, 429, 429,
  ]);
  expect(responses.map(({ body }) => body).join()).toContain("retryAfterMs");
});

test("a key's connection limit counts the connections of all edges, and a killed edge releases its own", async () => {
  const key = await createKey("few", { connections: 3 });
  const open = async (): Promise<number> => {
    const connections = Array.from({ length: 8 }, () => new Connection(url, key));
    const responses = await Promise.all(connections.map((each) => each.call("ListQueues", {})));
    return responses.filter(({ status }) => status === 200).length;
  };
  expect(await open()).toBe(3);
  const edges = await edgesOf(cluster, follower, 2);
  for (const pid of edges) process.kill(pid, "SIGKILL");
  await until(
    async () => (await edgesOf(cluster, follower, 2)).every((pid) => !edges.includes(pid)),
    { what: "the edges to be replaced" },
  );
  expect(await open()).toBe(3);
});

test("a key that was revoked while its edge was paused is rejected and audited", async () => {
  const key = await createKey("leaked");
  const connection = new Connection(url, key);
  expect(await connection.call("Send", { queue: "q", ...MESSAGE })).toMatchObject({ status: 200 });
  const resumes = (await edgesOf(cluster, follower, 2)).map(pauseEdge);
  // The edge finds this request before the news of the revocation, and still has the key in its cache.
  const late = connection.call("Send", { queue: "q", ...MESSAGE });
  const other = new Connection(cluster.url(cluster.otherThan(follower)), admin);
  const revoked = await other.request("/kqueuey.v1.AdminService/RevokeKey", { id: key.id });
  expect(revoked).toMatchObject({ status: 200 });
  const appliedIndexes = async (): Promise<readonly number[]> => {
    const { body } = await other.request("/clusterz");
    return [...body.matchAll(/"appliedIndex":\s*(\d+)/g)].map(([, index]) => Number(index));
  };
  const revokedAt = Math.max(...(await appliedIndexes()));
  await until(async () => Math.min(...(await appliedIndexes())) >= revokedAt, {
    what: "all nodes to apply the revocation",
  });
  for (const resume of resumes) resume();
  expect(await late).toMatchObject({ status: 401 });
  await expect
    .poll(() => cluster.program(follower).stdout)
    .toMatch(/audit\.refused .*[sS]end.*UNAUTHENTICATED/);
});

test("an edge closes its HTTP connections while its node is frozen, and serves again afterwards", async () => {
  const connection = new Connection(url, admin);
  const send = (): Promise<unknown> => connection.call("Send", { queue: "q", ...MESSAGE });
  // A scrape shows the node that its edges respond, so it does not serve the next connection itself.
  await metric(url, "kqueuey_edges", admin);
  expect(await send()).toMatchObject({ status: 200 });
  cluster.pause(follower);
  await expect(send()).rejects.toMatchObject({ code: "ECONNRESET" });
  cluster.resume(follower);
  await expect.poll(send).toMatchObject({ status: 200 });
});
