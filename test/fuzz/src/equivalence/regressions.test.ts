/** Shrunk programs that once had different results on a cluster, and that need its stepwise network to show it. */
import { expect, test } from "vitest";
import { receiveAll, release, send } from "./generators/messages.ts";
import { checkOnClusters, recordProgram } from "./program.ts";
import { formatFinding } from "./shrink.ts";
import { step } from "./step.ts";

test("a stale node does not take a deleted queue for a drained partition", async () => {
  const repartition = step("repartition('q', 2)", async ({ client, deployment }) => {
    if (deployment.layout.hasPartitions) await client.setQueueAttributes("q", { partitions: 2 });
    await deployment.sleep(100);
  });
  const lines = [1, 2, 3, 4, 5].flatMap((stale) => [
    ...[
      step("createQueue('q')", ({ client }) => client.createQueue("q")),
      send("q", [{ body: `m${stale}` }]),
      receiveAll("q"),
      repartition,
      step("deleteQueue('q')", ({ client }) => client.deleteQueue("q")),
    ].map((each) => ({ step: each, node: (stale % 5) + 1, slowNode: stale })),
    { step: release("q", [`m${stale}`]), node: stale, slowNode: stale },
  ]);
  const finding = await checkOnClusters(await recordProgram({ seed: 1, without: [] }, lines));
  expect(finding && formatFinding(finding)).toBeUndefined();
});
