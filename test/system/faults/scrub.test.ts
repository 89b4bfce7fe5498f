/** Corrupts a message on the disk of a running node, and waits for the node's scrub to repair it. */
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { createClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { createCluster } from "../harness/cluster.ts";
import { until } from "../harness/until.ts";
import { filesOf } from "../nemesis/corruption.ts";

const BODY = "the body that no client reads";

test("a node with a corrupt body that no client reads repairs it by itself", async () => {
  const cluster = await createCluster();
  onTestFinished(() => cluster.stop());
  onTestFailed(() => console.log(cluster.logs()));
  cluster.startAll();
  const id = cluster.otherThan(await cluster.leader());
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  await client.createQueue("orders");
  await until(() => cluster.ready(id), { what: `node ${id} to be ready` });
  const scrubMetric = async (name: string): Promise<string | undefined> => {
    const text = await (await fetch(`${cluster.url(id)}/metrics`)).text();
    return new RegExp(`^kqueuey_scrub_${name} (\\S+)$`, "m").exec(text)?.[1];
  };
  const { directory } = cluster.node(id);
  const group = await cluster.groupOf("orders");
  const files = (): string[] => [
    ...filesOf(directory, "log", group),
    ...filesOf(directory, "bodies", group),
  ];
  const waitForFileWith = (text: string): Promise<string> =>
    until(() => files().find((path) => readFileSync(path).includes(text)), {
      what: `"${text}" to be on the disk of node ${id}`,
    });
  const progress = (): Promise<string> =>
    until(() => scrubMetric("progress_ratio"), { what: "the data directory to be open" });

  // The scrub reads only durable entries. The second write proves that the first one is durable.
  for (const text of [BODY, "a later body"]) {
    await client.queue("orders").send(text);
    await waitForFileWith(text);
  }
  // The corruption must precede the first pass. If a slow machine misses that moment, a restart gives another.
  for (;;) {
    const path = await waitForFileWith(BODY);
    const position = readFileSync(path).lastIndexOf(BODY);
    overwrite(path, position, "#");
    if ((await progress()) === "0") break;
    overwrite(path, position, BODY);
    await cluster.kill(id);
    cluster.start(id);
    await progress();
  }

  await until(async () => (await scrubMetric("passes_total")) === "1", { what: "the first scrub" });
  expect(await scrubMetric("corrupt_entries_total")).toBe("1");
  await waitForFileWith(BODY);
});

function overwrite(path: string, position: number, text: string): void {
  const file = openSync(path, "r+");
  writeSync(file, text, position);
  closeSync(file);
}
