/**
 * The test of a real cluster in `npm test`: three processes with sockets and disks. It bundles the program from its
 * sources, because the build would take a large part of that command's time.
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { bundleSource } from "../harness/source-bundle.ts";

const CLI = fileURLToPath(new URL("../../../packages/cli/", import.meta.url));

test("a worker gets every confirmed message after the leader of a three-node cluster is killed", async () => {
  const cluster = await startCluster({ program: await bundleProgram() });
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  await client.createQueue("orders");
  const queue = client.queue("orders");
  const texts = Array.from({ length: 20 }, (_, number) => `order ${number}`);
  await Promise.all(texts.map((text) => queue.send(text)));

  await cluster.kill(await cluster.leader({ queue: "orders" }));
  await queue.send("after the failover");

  const handled = new Set<string>();
  const worker = queue.work(({ text }) => void handled.add(text));
  await expect.poll(() => handled).toEqual(new Set([...texts, "after the failover"]));
  await worker.stop();
  expect(await client.describeQueue("orders")).toMatchObject({ available: 0, inFlight: 0 });
});

/** Returns the entry file of the current program, in a folder that is removed after the test. */
async function bundleProgram(): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-smoke-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  // The program reads its version from the manifest.
  cpSync(join(CLI, "package.json"), join(folder, "package.json"));
  const program = join(folder, "dist", "main.js");
  await bundleSource(join(CLI, "src", "main.ts"), program);
  return program;
}
