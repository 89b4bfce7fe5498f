/** Restarts one of three real nodes with too little memory for the backlog. */
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { createCluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { httpRequest } from "../harness/http-request.ts";
import { until } from "../harness/until.ts";

const PROBE = new URL("node-probe.mjs", import.meta.url).href;
/** This limit gives a budget of 1 MiB. */
const SMALL_BYTES = 8 * 1_048_576;
const TIMEOUT_MS = 60_000;

test.runIf(process.platform === "linux")(
  "a small node counts as failed without blocking sends, and recovers after a drain",
  async ({ signal }) => {
    const cluster = await createCluster({ flags: STABLE_LEADERS });
    const client = createClient({ endpoints: [cluster.url(1)], timeoutMs: TIMEOUT_MS });
    onTestFinished(() => client.close().finally(() => cluster.stop()));
    const untilReady = (id: number) =>
      until(() => cluster.ready(id), { what: `node ${id} to be ready`, timeoutMs: TIMEOUT_MS });
    for (const { id } of cluster.nodes) cluster.start(id);
    for (const { id } of cluster.nodes) await untilReady(id);
    await client.createQueue("large");
    const queue = client.queue("large");
    await queue.sendBatch(Array.from({ length: 5_000 }, (_, at) => ({ body: "x", slot: `${at}` })));

    await cluster.kill(3);
    cluster.start(3, {
      NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import ${PROBE}`,
      CAPACITY_MEMORY_BYTES: String(SMALL_BYTES),
      CAPACITY_STALLS_FILE: join(cluster.folder, "stalls.txt"),
    });
    await until(() => cluster.logs().includes("memory.short"), {
      what: "node 3 to report its shortage",
      timeoutMs: TIMEOUT_MS,
    });
    expect((await httpRequest(`${cluster.url(3)}/readyz`, { signal })).text).toContain(
      "too little memory",
    );
    await queue.send("accepted");

    await client.purgeQueue("large");
    await untilReady(3);
  },
  3 * TIMEOUT_MS,
);
