/** Corrupts a message on the disk of a running node, and waits for the node's scrub to repair it. */
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { createClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { createCluster } from "../harness/cluster.ts";
import { until } from "../harness/until.ts";
import { filesOf } from "../nemesis/corruption.ts";

const BODY = "the body that no client reads";
const ATTEMPTS_MAX = 5;

test("a node with a corrupt body that no client reads repairs it by itself", async () => {
  const cluster = await createCluster();
  onTestFinished(() => cluster.stop());
  onTestFailed(() => console.log(cluster.logs()));
  cluster.startAll();
  const id = cluster.otherThan(await cluster.leader());
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  await client.createQueue("orders");
  await client.queue("orders").send(BODY);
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
  const waitForIntactCopy = (): Promise<string> =>
    until(() => files().find((path) => readFileSync(path).includes(BODY)), {
      what: `an intact copy of the body on node ${id}`,
    });

  // The corruption must come after the replay of the log, which would repair it, and before the first pass. If a slow
  // machine misses those ten seconds, a restart gives another chance.
  for (let attempt = 1; ; attempt++) {
    await until(() => cluster.ready(id), { what: `node ${id} to be ready` });
    const path = await waitForIntactCopy();
    const position = readFileSync(path).lastIndexOf(BODY);
    overwrite(path, position, "#");
    await until(async () => (await scrubMetric("passes_total")) === "1", { what: "the scrub" });
    if ((await scrubMetric("corrupt_entries_total")) === "1") break;
    expect(attempt, "passes that found no corruption").toBeLessThan(ATTEMPTS_MAX);
    overwrite(path, position, BODY);
    await cluster.kill(id);
    cluster.start(id);
  }
  await waitForIntactCopy();
});

function overwrite(path: string, position: number, text: string): void {
  const file = openSync(path, "r+");
  writeSync(file, text, position);
  closeSync(file);
}
