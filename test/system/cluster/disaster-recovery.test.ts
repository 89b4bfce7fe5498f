/** Follows docs/operate/disaster-recovery.md through the command line, for clusters that can no longer start. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";

function digestOf(directory: string): string {
  const hash = createHash("sha256");
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" }).sort()) {
    hash.update(name);
    const path = join(directory, name);
    if (statSync(path).isFile()) hash.update(readFileSync(path));
  }
  return hash.digest("hex");
}

test("all messages of the last surviving node can be recovered into a new cluster", async () => {
  const source = await startCluster();
  const sourceFlags = ["--endpoint", source.url(1)];
  await run(["queue", "create", "orders", ...sourceFlags]);
  const lines = Array.from({ length: 1_000 }, (_, number) => `order ${number}`);
  await run(["send", "orders", "-", ...sourceFlags], `${lines.join("\n")}\n`);
  // A follower of the queue's group may lack the latest messages.
  const { directory } = source.node(await source.leader({ queue: "orders" }));
  expect((await run(["recover", directory], "", 2)).output).toContain("is in use by process");
  for (const id of source.running) source.program(id).signal("SIGKILL");
  await Promise.all(source.nodes.map(({ id }) => source.program(id).ended()));

  const before = digestOf(directory);
  const summary = await run(["recover", directory]);
  expect(summary.stdout).toContain("1,000 messages in 2 queues");
  const file = join(source.folder, "saved.kq");
  await run(["recover", directory, "--to", file]);
  expect(digestOf(directory)).toBe(before);

  const target = await prepareCluster({ nodes: 1 });
  await run(["restore", file, ...identityFlags(target, 1)]);
  target.start(1);
  await target.leader();
  const targetFlags = ["--endpoint", target.url(1)];
  const received = await run([
    "receive",
    "orders",
    "--max",
    "1000",
    "--ack",
    "--json",
    ...targetFlags,
  ]);
  expect(new Set(received.stdout.match(/order \d+/g))).toEqual(new Set(lines));
  // The recovered cluster accepts new messages.
  await run(["send", "orders", "new", ...targetFlags]);
  expect((await run(["receive", "orders", "--json", ...targetFlags])).stdout).toContain('"new"');
});

test("the messages of a single node can be recovered without a readable node.meta", async () => {
  const cluster = await startCluster({ nodes: 1 });
  const flags = ["--endpoint", cluster.url(1)];
  await run(["queue", "create", "orders", ...flags]);
  await run(["send", "orders", "confirmed", ...flags]);
  await cluster.kill(1);
  const { directory } = cluster.node(1);
  truncateSync(join(directory, "node.meta"), 20);
  cluster.start(1);
  await cluster.program(1).ended();
  expect(cluster.program(1).output).toContain("kqueuey recover");
  expect((await run(["verify", directory], "", 2)).stdout).toContain("kqueuey recover");

  rmSync(join(directory, "node.meta"));
  const before = digestOf(directory);
  const file = join(cluster.folder, "saved.kq");
  expect((await run(["recover", directory, "--to", file])).output).toContain(
    "node.meta is missing",
  );
  expect(digestOf(directory)).toBe(before);

  rmSync(directory, { recursive: true });
  await run(["restore", file, ...identityFlags(cluster, 1)]);
  cluster.start(1);
  await cluster.leader();
  expect((await run(["receive", "orders", ...flags])).stdout).toContain("confirmed");
});
