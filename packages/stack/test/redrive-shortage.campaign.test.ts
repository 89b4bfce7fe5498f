/** Tests that a redrive into a full queue leaves memory and disk space for a bystander, and that it still completes. */
import { moveTasksOf } from "@kqueuey/client/internal";
import { expect, test } from "vitest";
import { PLAIN_CLUSTER } from "../src/cluster/cluster-plan.ts";
import { simulate } from "../src/cluster/stack-cluster.ts";

const KIB = 1_024;
/** A shipment must fit into half a segment. */
const SEGMENT_BYTES = 2_304 * KIB;
const SIZES = { ...PLAIN_CLUSTER.sizes, walSegmentBytes: SEGMENT_BYTES };
/** A plain message needs twice the memory once it has been moved. */
const RESOURCES = {
  memory: { plan: { memoryBytes: 1_024 * KIB }, batch: new Array<string>(1_000).fill("job") },
  disk: { plan: { sizes: SIZES }, batch: new Array<string>(8).fill("x".repeat(64 * KIB)) },
};
const CALL = { timeoutMs: 500 };
const PAYMENTS = new Array<string>(100).fill("payment");

test.each([
  ["within a Raft group", "memory", 1],
  ["between Raft groups", "memory", 3],
  ["between Raft groups", "disk", 3],
] as const)("a redrive %s leaves %s for other queues", (_, resource, nodes) => {
  const { plan, batch } = RESOURCES[resource];
  return simulate({ nodes, ...plan }, async (stack) => {
    const { sim } = stack;
    const client = stack.spawn("app").client();
    for (const name of ["source", "target", "bystander"]) await client.createQueue(name);
    if (resource === "disk") for (const id of sim.ids) sim.disk(id).leaveFree(6 * SEGMENT_BYTES);
    const fill = async (name: string): Promise<never> => {
      for (;;) {
        await client.queue(name).sendBatch(batch, CALL);
        await stack.sleep(120);
      }
    };
    for (const name of ["source", "target"]) await expect(fill(name)).rejects.toThrow("share");
    const { available } = await client.describeQueue("source");
    await moveTasksOf(client).startMoveTask("source", { destination: "target" });
    for (let round = 0; round < 8; round++) {
      await stack.sleep(400);
      await client.queue("bystander").sendBatch(PAYMENTS, CALL);
      await client.purgeQueue("bystander");
    }
    const task = async () => (await moveTasksOf(client).listMoveTasks("source"))[0];
    expect(await task()).toMatchObject({ status: "running" });
    await stack.until(async () => {
      await client.purgeQueue("target");
      await stack.sleep(500);
      return (await task())?.status !== "running";
    });
    expect(await task()).toMatchObject({ status: "completed", moved: available });
  });
});
