/**
 * Tests that a backup preserves every kind of queue state. It is restored to a cluster of a different size, once from a
 * folder and once from an S3 bucket.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { type ClusterClient, createClient, type Message } from "@kqueuey/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { identityFlags } from "../harness/commands.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { startMinio } from "../harness/minio.ts";
import { Program } from "../harness/node-process.ts";

const TWELVE_HOURS_MS = 43_200_000;
const ATTRIBUTES = {
  visibilityTimeoutMs: TWELVE_HOURS_MS,
  deadLetter: { queue: "dead", maximumReceives: 1 },
} as const;
const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;

/** The messages that were in flight when the backup was taken. */
interface InFlight {
  readonly order: Message;
  readonly step: Message;
}

async function populate(client: ClusterClient): Promise<InFlight> {
  await client.createQueue("dead");
  await client.createQueue("orders", { attributes: ATTRIBUTES, tags: { team: "a" } });
  const orders = client.queue("orders");
  await orders.send("failed");
  const [failed] = await orders.receive();
  if (failed !== undefined) await orders.release([failed]);
  await orders.send("held");
  const [order] = await orders.receive();
  await orders.send({ body: "ready", attributes: { type: "order" } });
  await orders.send({ body: "later", delayMs: TWELVE_HOURS_MS });
  await client.createQueue("steps.fifo", {
    attributes: { fifo: FIFO, visibilityTimeoutMs: TWELVE_HOURS_MS },
  });
  const steps = client.queue("steps.fifo");
  for (const body of ["a1", "a2", "b1"]) {
    await steps.send({ body, groupId: body.slice(0, 1), key: body });
  }
  const [step] = await steps.receive();
  assert.ok(order !== undefined && step !== undefined);
  return { order, step };
}

async function checkRestored(client: ClusterClient): Promise<void> {
  const { attributes, tags, available, inFlight, delayed } = await client.describeQueue("orders");
  const { visibilityTimeoutMs, deadLetter } = attributes;
  expect({ visibilityTimeoutMs, deadLetter, tags }).toEqual({ ...ATTRIBUTES, tags: { team: "a" } });
  expect({ available, inFlight, delayed }).toEqual({ available: 2, inFlight: 0, delayed: 1 });

  const orders = client.queue("orders");
  // A receipt handle from the source cluster must not be valid in the restored one.
  const [late] = await orders.tombstone([inFlightAtBackup.order]);
  expect(late?.outcome).not.toBe("effective");
  const received = await orders.receive({ maxMessages: 10 });
  expect(received.map(({ text }) => text).sort()).toEqual(["held", "ready"]);
  for (const { text, attempt, fencingToken, attributes: own } of received) {
    expect(attempt).toBe(1);
    expect(fencingToken).toBeGreaterThan(inFlightAtBackup.order.fencingToken);
    expect(own["type"]).toBe(text === "ready" ? "order" : undefined);
  }
  const [dead] = await client.queue("dead").receive({ waitMs: 20_000 });
  expect(dead?.text).toBe("failed");

  const steps = client.queue("steps.fifo");
  await steps.send({ body: "again", groupId: "a", key: "a2" });
  const inOrder: string[] = [];
  for (let attempt = 0; attempt < 3; attempt++) {
    const batch = await steps.receive({ maxMessages: 10 });
    inOrder.push(...batch.map(({ text }) => text));
    await steps.tombstone(batch);
  }
  expect(inOrder.filter((text) => text.startsWith("a"))).toEqual(["a1", "a2"]);
  expect(inOrder).toHaveLength(3);
}

async function kqueuey(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const program = new Program(args, { env });
  expect((await program.ended()).code, program.output).toBe(0);
  return program.output;
}

/** Restores the repository's newest backup to a new cluster of `nodes` nodes and checks its contents. */
async function restore(repository: readonly string[], nodes: number, env = {}) {
  const target: Cluster = await prepareCluster({ nodes });
  for (const { id } of target.nodes) {
    await kqueuey(["restore", ...repository, ...identityFlags(target, id)], env);
  }
  target.startAll();
  await target.leader();
  await using client = createClient({ endpoints: target.endpoints });
  await checkRestored(client);
}

/** The two-node source cluster, which holds messages in every state. */
let source: Cluster;
let inFlightAtBackup: InFlight;
let endpointFlags: readonly string[] = [];

beforeAll(async () => {
  source = await createCluster({ nodes: 2 });
  source.startAll();
  await source.leader();
  await using client = createClient({ endpoints: source.endpoints });
  inFlightAtBackup = await populate(client);
  endpointFlags = ["--endpoint", source.endpoints.join(",")];
});

afterAll(() => source.stop());

test("a backup in a folder restores all queue state to a cluster of a different size", async () => {
  const repository = `${join(source.folder, "backups")}/`;
  await kqueuey(["backup", repository, ...endpointFlags]);
  await restore([repository], 1);
});

test("a backup in an S3 bucket restores all queue state, and a wrong bucket or credential is reported", async ({
  skip,
}) => {
  const { url, env } = await startMinio(source.folder, skip);
  const repository = ["s3://backups/queues", "--s3-endpoint", url];
  await kqueuey(["backup", ...repository, ...endpointFlags], env);
  await kqueuey(["backup", ...repository, ...endpointFlags, "--retain", "1"], env);
  expect(await kqueuey(["verify", ...repository], env)).toContain("1 backup intact");
  await restore(repository, 1, env);
  const failingOutput = async (bucket: string, others: Readonly<Record<string, string>>) => {
    const args = ["backups", `s3://${bucket}`, "--s3-endpoint", url];
    const program = new Program(args, { env: { ...env, ...others } });
    expect((await program.ended()).code).not.toBe(0);
    return program.output;
  };
  expect(await failingOutput("nowhere", {})).toContain("bucket nowhere does not exist");
  const rejected = await failingOutput("backups", { AWS_SECRET_ACCESS_KEY: "another" });
  expect(rejected).toContain("the store rejected the credentials");
});
