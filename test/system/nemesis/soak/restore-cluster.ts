/** Replaces the cluster of a testbed with one that is restored from its backup. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { identityFlags, run } from "../../harness/commands.ts";
import { Load, type QueueLoad } from "../../load/load.ts";
import type { Testbed } from "../testbed.ts";
import { CALLS_QUEUE } from "./call-probe.ts";

/** Creates the queues before the backup, because a restore advances only the counters of existing queues. */
export async function restoreCluster(
  testbed: Testbed,
  queues: readonly QueueLoad[],
): Promise<void> {
  const { cluster, ids } = testbed;
  await createQueues(cluster.endpoints, queues);
  const repository = join(cluster.folder, "backups/");
  await run(["backup", repository, "--endpoint", cluster.url(1)]);
  await testbed.kill(ids);
  for (const id of ids) {
    rmSync(cluster.node(id).directory, { recursive: true });
    await run(["restore", repository, ...identityFlags(cluster, id)]);
  }
  await testbed.startAll();
}

async function createQueues(
  endpoints: readonly string[],
  queues: readonly QueueLoad[],
): Promise<void> {
  const options = { endpoints, timeoutMs: 60_000 };
  const load = new Load(options, queues);
  await load.start({ senders: false, workers: false }).finally(() => load.stop());
  await using client = createClient(options);
  await client.ensureQueue(CALLS_QUEUE);
}
