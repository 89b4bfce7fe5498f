/**
 * Takes automatic backups of a backlog that is larger than the node's memory. If `SYSTEM_TEST_CGROUP` names a cgroup
 * with the memory controller, the kernel enforces the limit.
 */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { createCluster } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { until } from "../harness/until.ts";
import { LimitedCluster } from "./limited-cluster.ts";

const MEMORY_MIB = 1_024;
const BACKLOG_MIB = 1_280;
const MESSAGES_PER_MIB = 64;
const TIMEOUT_MS = 600_000;

test.runIf(process.platform === "linux")(
  "a node backs up a backlog that is larger than its memory, and stays within its limit",
  async () => {
    const cluster = await createCluster({
      nodes: 1,
      env: (folder) => ({
        KQUEUEY_BACKUP_TO: join(folder, "backups"),
        KQUEUEY_BACKUP_INTERVAL_MS: "10s",
      }),
    });
    const cgroup = process.env["SYSTEM_TEST_CGROUP"];
    const limited = new LimitedCluster(cluster, { memoryMiB: MEMORY_MIB, cgroup });
    onTestFailed(() => console.log(cluster.logs()));
    onTestFinished(() => limited.stop());
    await limited.startStopped();
    // A folder on the node's own disk receives automatic backups only after a manual one.
    await run(["backup", join(cluster.folder, "backups/"), "--endpoint", cluster.url(1)]);

    await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: TIMEOUT_MS });
    await client.createQueue("large");
    const message = () => ({ body: randomBytes(1_048_576 / MESSAGES_PER_MIB) });
    for (let sent = 0; sent < BACKLOG_MIB; sent++)
      await client.queue("large").sendBatch(Array.from({ length: MESSAGES_PER_MIB }, message));

    const node = cluster.program(1);
    const complete = new RegExp(`backup\\.completed .*messages=${BACKLOG_MIB * MESSAGES_PER_MIB}`);
    let peakMiB = 0;
    const isComplete = (): boolean => {
      peakMiB = Math.max(peakMiB, limited.peakMiB());
      return complete.test(node.stdout);
    };
    await until(isComplete, { what: "a backup of the whole backlog", timeoutMs: TIMEOUT_MS });
    expect(peakMiB).toBeLessThan(MEMORY_MIB);
    expect(node.stdout).not.toMatch(/backup\.failed .*(memory|SIGKILL)/);
  },
  2 * TIMEOUT_MS,
);
