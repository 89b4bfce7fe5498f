/** Tests backup, verification and restore of a cluster with data groups, while workers forward jobs between them. */
import { join } from "node:path";
import { type ClusterClient, createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { listAt, numberAt } from "../harness/rpc.ts";
import { waitForGroups } from "../versions/cluster-checks.ts";

const QUEUES = ["a", "b", "c", "d"];
const JOBS = Array.from({ length: 40 }, (_, number) => `job ${number}`);
/** Enough data for each group's snapshot to have several chunks. */
const BACKLOG = Array.from({ length: 12 }, () => "x".repeat(200_000));

/** Passes the jobs of one queue on to the next, until `signal` is aborted. */
async function forward(client: ClusterClient, at: number, signal: AbortSignal): Promise<void> {
  const from = client.queue(QUEUES[at] ?? "");
  const to = client.queue(QUEUES[(at + 1) % QUEUES.length] ?? "");
  while (!signal.aborted) {
    for (const job of await from.receive({ waitMs: 200 })) {
      await to.send(job.text);
      await from.tombstone([job]);
    }
  }
}

/** Returns the distinct jobs in all queues. */
async function drain(client: ClusterClient): Promise<ReadonlySet<string>> {
  const jobs = new Set<string>();
  for (const name of QUEUES) {
    for (const { text } of await client.queue(name).receive({ maxMessages: 100 })) jobs.add(text);
  }
  return jobs;
}

test("a backup through one address has every job of every group, and restores to fewer nodes", async () => {
  // Each of the four groups has three replicas, so every node must fetch one snapshot from a peer.
  const source = await startCluster({ nodes: 4 });
  const at = ["--endpoint", source.url(1)];
  await using client = createClient({ endpoints: source.endpoints });
  await waitForGroups(client, 4);
  for (const name of QUEUES) await client.createQueue(name);
  for (const name of QUEUES) {
    await client.createQueue(`backlog-${name}`);
    for (const body of BACKLOG) await client.queue(`backlog-${name}`).send(body);
  }
  await client.queue("a").sendBatch(JOBS);

  const file = join(source.folder, "backup.kq");
  const repository = `${join(source.folder, "backups")}/`;
  const recovered = join(source.folder, "recovered.kq");
  const stop = new AbortController();
  const workers = Promise.all(QUEUES.map((_, number) => forward(client, number, stop.signal)));
  try {
    await run(["backup", file, ...at]);
    await run(["backup", repository, ...at]);
  } finally {
    stop.abort();
    await workers;
  }
  await run(["verify", file]);
  await run(["verify", repository]);
  const [summary] = listAt(
    JSON.parse((await run(["backups", repository, "--json"])).stdout),
    "backups",
  );
  // Each queue has a managed dead-letter queue.
  expect(numberAt(summary, "queues")).toBe(4 * QUEUES.length);
  await Promise.all(source.nodes.map(({ id }) => source.kill(id)));

  const partial = await run(["recover", source.node(1).directory], "", 2);
  expect(partial.output).toContain("has no replica of data group");
  const combined = join(source.folder, "combined.kq");
  await run(["recover", ...source.nodes.map(({ directory }) => directory), "--to", combined]);

  // Each node of the first restored cluster has every group, so the third backup can be recovered from one of them.
  for (const [location, nodes] of [
    [file, 2],
    [repository, 1],
    [recovered, 1],
    [combined, 1],
  ] as const) {
    const target = await prepareCluster({ nodes });
    for (const { id } of target.nodes)
      await run(["restore", location, ...identityFlags(target, id)]);
    const { directory } = target.node(1);
    expect((await run(["verify", directory])).stdout).toContain(`in ${4 * QUEUES.length} queues`);
    target.startAll();
    await target.leader();
    await using restored = createClient({ endpoints: target.endpoints });
    expect(await drain(restored)).toEqual(new Set(JOBS));
    for (const name of QUEUES) {
      const backlog = await restored.describeQueue(`backlog-${name}`);
      expect(backlog.available).toBe(BACKLOG.length);
    }
    await Promise.all(target.nodes.map(({ id }) => target.kill(id)));
    if (location === file) await run(["recover", directory, "--to", recovered]);
  }
});
