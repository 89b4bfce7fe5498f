/**
 * Records the data directories of one version as a fixture for formats.test.ts. Run it once for each new format, from
 * the repository root, with the fixture's name and the program of a built checkout of that version:
 *
 *     SYSTEM_TEST_PROGRAM=/path/to/kqueuey/packages/cli/bin/kqueuey.js \
 *       node --conditions=dev --import tsx test/system/formats/write.ts 0.1.0
 */
import { readdirSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { createCluster } from "../harness/cluster.ts";
import { until } from "../harness/until.ts";
import { populate, useDeduplicationKey } from "./contents.ts";
import { CLUSTER_ID, DATA_FOLDER } from "./directories.ts";
import { pack } from "./packed-folders.ts";

/** More data than any node's Raft log holds before a checkpoint is due. */
const BULK_BYTES = 100 * 1_048_576;
const BODY_BYTES = 1_000_000;

const [name] = process.argv.slice(2);
if (name === undefined) throw new Error("missing argument: the name of the fixture, such as 0.1.0");

const cluster = await createCluster({ id: CLUSTER_ID });
cluster.startAll();
await cluster.leader();
const client = createClient({ endpoints: cluster.endpoints });
const notes = await populate(client, async () => {
  await client.createQueue("bulk");
  const body = "x".repeat(BODY_BYTES);
  const bulk = client.queue("bulk");
  await bulk.sendBatch(Array.from({ length: BULK_BYTES / BODY_BYTES }, () => body));
  await client.purgeQueue("bulk");
  const folders = cluster.nodes.map(({ directory }) => directory);
  await until(async () => folders.every(hasCheckpoint), { what: "a checkpoint on every node" });
});
const key = "order-17";
await useDeduplicationKey(client, key);
// In an active cluster, deduplication keys are archived to `keys-*` files next to the checkpoint within a minute or
// two.
await until(
  async () => {
    // Send rarely, because request ids are random bytes that do not compress in the fixture.
    await pause(3_000);
    await client.queue("bulk").send("other");
    return cluster.nodes.every(({ directory }) =>
      readdirSync(directory).some((file) => file.startsWith("keys-")),
    );
  },
  { what: "the deduplication key to be archived on every node", timeoutMs: 300_000 },
);
await client.purgeQueue("bulk");
await client.close();
for (const id of cluster.running) cluster.program(id).signal("SIGTERM");
await Promise.all(cluster.nodes.map(({ id }) => cluster.program(id).ended()));
const packed = pack(cluster.folder, { ...notes, key });
writeFileSync(new URL(`${name}.br`, DATA_FOLDER), packed);
console.log(`${name}.br: ${packed.length} bytes`);
await cluster.stop();

function hasCheckpoint(folder: string): boolean {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return files.some((file) => file.endsWith("current"));
}
