/**
 * Runs the Linux arm64 archive on an x64 machine under qemu-user. Emulated nodes are many times slower than native
 * ones, so the test starts them only once and gives them long timeouts.
 */
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, type TestContext, test } from "vitest";
import { checkContents, populate } from "../formats/contents.ts";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { httpRequest } from "../harness/http-request.ts";
import { until } from "../harness/until.ts";
import { requireStandalone } from "../standalone/archive.ts";
import { succeeds } from "../tools/run.ts";

/** Debian's package libstdc++6-arm64-cross installs the arm64 libraries here. */
const LIBRARIES = "/usr/aarch64-linux-gnu";
/** The default CPU model has pointer authentication, which is slow to emulate. */
const EMULATOR = `exec qemu-aarch64 -cpu cortex-a72 -L ${LIBRARIES} "$0-arm64" "$@"`;
const WAIT_MS = 600_000;
const LONG_TIMEOUTS = {
  KQUEUEY_HEARTBEAT_MS: "2s",
  KQUEUEY_ELECTION_TIMEOUT_MS: "15s",
  KQUEUEY_REQUEST_TIMEOUT_MS: "120s",
  KQUEUEY_DRAIN_TIMEOUT_MS: "120s",
};

/** Unpacks the archive and returns its launcher. A wrapper around the runtime avoids the need for binfmt_misc. */
async function requireEmulatedArchive(skip: TestContext["skip"]): Promise<string> {
  if (process.platform !== "linux" || process.arch !== "x64") skip("requires Linux on x64");
  if (!(await succeeds("qemu-aarch64", "--version"))) skip("qemu-user is not installed");
  if (!existsSync(join(LIBRARIES, "lib/libstdc++.so.6"))) {
    skip("libstdc++6-arm64-cross is not installed");
  }
  const { root, launcher } = await requireStandalone(skip, "linux-arm64");
  const runtime = join(root, "runtime/node");
  renameSync(runtime, `${runtime}-arm64`);
  writeFileSync(runtime, `#!/bin/sh\n${EMULATOR}\n`, { mode: 0o755 });
  return launcher;
}

/** A node that serves a backup writes a checkpoint of each of its replicas. */
async function checkpoint(cluster: Cluster): Promise<void> {
  for (const url of cluster.endpoints) {
    const backUp = () => httpRequest(`${url}/backup`, { signal: AbortSignal.timeout(WAIT_MS) });
    await until(async () => (await backUp()).status === 200, { what: `a backup from ${url}` });
  }
}

/** Kills all nodes, starts them with another program, and waits until they are ready. */
async function restartWith(
  cluster: Cluster,
  program: string | undefined,
  env: Readonly<Record<string, string>> = {},
): Promise<void> {
  const ids = cluster.nodes.map(({ id }) => id);
  await Promise.all(ids.map((id) => cluster.kill(id)));
  for (const id of ids) {
    cluster.install(id, program);
    cluster.start(id, env);
  }
  for (const id of ids) {
    await until(() => cluster.running.length < ids.length || cluster.ready(id), {
      what: `node ${id} to be ready`,
      timeoutMs: WAIT_MS,
      intervalMsMin: 1_000,
    });
  }
  expect(cluster.running).toEqual(ids);
}

test("three arm64 nodes open the checkpoints and the log of x64 nodes, which then read what they wrote", {
  timeout: 2 * WAIT_MS,
}, async ({ skip }) => {
  const launcher = await requireEmulatedArchive(skip);
  const cluster = await startCluster();
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: WAIT_MS });
  const notes = await populate({ client, url: cluster.url(1) }, () => checkpoint(cluster));

  await restartWith(cluster, launcher, LONG_TIMEOUTS);
  await checkContents({ client, url: cluster.url(1) }, notes, ["bulk.dead", "dead.dead"]);
  await client.queue("orders").send("written on arm64");
  cluster.program(1).signal("SIGTERM");
  expect((await cluster.program(1).ended(WAIT_MS)).code).toBe(0);
  await client.queue("orders").send("written by two nodes");

  await restartWith(cluster, undefined);
  const received = await client.queue("orders").receive({ maxMessages: 10, waitMs: 20_000 });
  expect(received.map(({ text }) => text)).toEqual(["written on arm64", "written by two nodes"]);
});
