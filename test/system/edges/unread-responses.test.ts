/** Tests that callers that do not read their large responses keep no other caller from being served. */

import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { createCluster } from "../harness/cluster.ts";
import { stalledExport } from "../harness/stalled-export.ts";
import { until } from "../harness/until.ts";

const CALLERS = 40;
const BODY = "x".repeat(1_000_000);

test.each([
  [0, "proto"],
  [0, "json"],
  [1, "json"],
])("with %i edges, unread %s exports wait while receives are served", async (edges, format) => {
  const cluster = await createCluster({ nodes: 1, flags: ["--edges", String(edges)] });
  onTestFinished(() => cluster.stop());
  cluster.start(1);
  await cluster.leader();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  for (const name of ["large", "bystander"]) {
    await client.ensureQueue(name);
    for (let sent = 0; sent < 5; sent++) await client.queue(name).send(BODY);
  }
  const sockets = Array.from({ length: CALLERS }, () =>
    stalledExport(cluster.node(1).clientPort, "large", format),
  );
  const begun = (): number => sockets.filter(({ bytesRead }) => bytesRead > 4_096).length;
  await until(() => begun() >= 3, { what: "the exports to fill their share" });
  expect(await client.queue("bystander").receive({ maxMessages: 1 })).toHaveLength(1);
  // This worker has the address and the queue of the exports, so it needs the memory of a stalled connection.
  const worker = client.queue("large").work(() => undefined);
  await until(() => worker.stats().completed > 0, { what: "a message of the exported queue" });
  // Stalled exports are replaced too slowly for all callers to begin before their waits are refused. A page in protobuf
  // can fit into the kernel's socket buffers, though, so all of those exports may have been served by now.
  if (format === "json") expect(begun()).toBeLessThan(CALLERS);
});
