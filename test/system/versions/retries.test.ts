/**
 * Tests calls whose attempts reach different releases. With one node, the node that takes a call and the leader of
 * every group change their release together. With three nodes, calls are also forwarded between the releases.
 */
import { type ClusterClient, createAdminClient, createClient, KQueueyError } from "@kqueuey/client";
import { describe, expect, test } from "vitest";
import { type Cluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { expectLevel, waitForGroups } from "./cluster-checks.ts";
import { buildRelease } from "./earlier-program.ts";
import { CURRENT_LEVEL, PREVIOUS_RELEASE } from "./releases.ts";
import { makeFirstAttempts, type Retry } from "./retried-calls.ts";
import { startWith, stopNode } from "./rolling-restart.ts";

const TIMEOUT_MS = 120_000;

describe.each([1, 3])(
  "retried calls and jobs in a cluster of size %i that starts with the previous release",
  { timeout: 600_000 },
  (nodes) => {
    test("each takes effect once across an upgrade and any rise of the feature level", async ({
      skip,
    }) => {
      const { program } = await buildRelease(PREVIOUS_RELEASE, skip);
      const cluster = await startCluster({ nodes, program, flags: STABLE_LEADERS });
      const options = { endpoints: cluster.endpoints, timeoutMs: TIMEOUT_MS };
      await using client = createClient(options);
      await waitForGroups(client, nodes);
      const worker = await startWorker(client);
      for (const { id } of cluster.nodes.slice(1))
        await expectRetriesAcrossRestart(cluster, worker, id, undefined);

      const fromEarlier = await expectRetriesAcrossRestart(cluster, worker, 1, undefined);
      const fromCurrent = await makeFirstAttempts(cluster.url(1), "current");
      await worker.expectJobsDuring(async () => {
        await createAdminClient(options).upgradeCluster();
        await until(async () => (await cluster.status(1)).level === CURRENT_LEVEL, {
          what: `feature level ${CURRENT_LEVEL}`,
        });
      });
      await fromEarlier(cluster.url(1));
      await fromCurrent(cluster.url(1));
      await worker.stop();
    });

    test("each takes effect once across a rollback", async ({ skip }) => {
      const { program } = await buildRelease(PREVIOUS_RELEASE, skip);
      const cluster = await startCluster({ nodes, program, flags: STABLE_LEADERS });
      await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: TIMEOUT_MS });
      await waitForGroups(client, nodes);
      await Promise.all(cluster.nodes.map(({ id }) => stopNode(cluster, id)));
      for (const { id } of cluster.nodes) startWith(cluster, id, undefined);
      await expectLevel(cluster, PREVIOUS_RELEASE.level);
      const worker = await startWorker(client);
      for (const { id } of cluster.nodes)
        await expectRetriesAcrossRestart(cluster, worker, id, program);
      await worker.stop();
    });
  },
);

/**
 * Makes calls through node `id`, restarts it with `program`, and repeats the calls through every node. Each restart has
 * its own calls, because most request ids are remembered for only a minute.
 */
async function expectRetriesAcrossRestart(
  cluster: Cluster,
  worker: CheckedWorker,
  id: number,
  program: string | undefined,
): Promise<Retry> {
  const retry = await makeFirstAttempts(cluster.url(id), `node-${id}`);
  await worker.expectJobsDuring(async () => {
    await stopNode(cluster, id);
    startWith(cluster, id, program);
    await cluster.leader();
  });
  // The nodes take turns, because a new attempt of a receive ends an attempt that is still in progress.
  for (const url of cluster.endpoints) await retry(url);
  return retry;
}

interface CheckedWorker {
  /** Runs one job throughout `change` and others during and after it, and expects that each has run once. */
  expectJobsDuring(change: () => Promise<void>): Promise<void>;
  stop(): Promise<unknown>;
}

/** Starts a worker of the current version. Its jobs have one attempt, so it must claim each. */
async function startWorker(client: ClusterClient): Promise<CheckedWorker> {
  await client.createQueue("jobs", { attributes: { attempts: 1 } });
  const queue = client.queue("jobs");
  const sent: string[] = [];
  const started: string[] = [];
  const errors: unknown[] = [];
  let changed = Promise.resolve();
  const worker = queue.work(
    async ({ text }) => {
      started.push(text);
      if (text.startsWith("long")) await changed;
      return { text };
    },
    // The long lease keeps this test independent of the grace that leases get after an outage.
    {
      visibilityTimeoutMs: TIMEOUT_MS,
      concurrency: 4,
      onError: (error) => void errors.push(error),
    },
  );
  const runJobs = async (kind: string, count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      const text = `${kind} ${sent.length}`;
      sent.push(text);
      expect((await queue.call(text, { timeoutMs: TIMEOUT_MS })).data).toEqual({ text });
    }
  };
  return {
    async expectJobsDuring(change) {
      let onChanged: (() => void) | undefined;
      changed = new Promise((resolve) => {
        onChanged = resolve;
      });
      const long = runJobs("long", 1);
      await until(() => started.length >= sent.length, { what: "the long job to start" });
      await Promise.all([long, runJobs("during", 20), change().finally(onChanged)]);
      await runJobs("after", 5);
      expect(started).toEqual(sent);
      expect(errors.filter((error) => !(KQueueyError.is(error) && error.retryable))).toEqual([]);
    },
    stop: () => worker.stop(),
  };
}
