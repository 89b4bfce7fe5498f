/** Tests backup, verification and restore of a running cluster through the command line. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import type { Program } from "../harness/node-process.ts";
import { listAt, numberAt, textAt } from "../harness/rpc.ts";

test("a backup contains every acknowledged message and restores to a cluster of a different size", async () => {
  const source = await startCluster();
  const at = ["--endpoint", source.url(1)];
  await run(["queue", "create", "orders", ...at]);
  const lines = Array.from({ length: 1_000 }, (_, number) => `order ${number}`);
  await run(["send", "orders", "-", ...at], `${lines.join("\n")}\n`);
  const file = join(source.folder, "backup.kq");
  await run(["backup", file, ...at]);
  await run(["send", "orders", "too late", ...at]);
  expect((await run(["verify", file])).stdout).toContain("is intact");

  const target = await prepareCluster({ nodes: 1 });
  await run(["restore", file, ...identityFlags(target, 1)]);
  const again = await run(["restore", file, ...identityFlags(target, 1)], "", 2);
  expect(again.output).toContain("is not empty");
  target.start(1);
  await target.leader();
  const received = await run([
    ...["receive", "orders", "--max", "1000", "--ack", "--json"],
    ...["--endpoint", target.url(1)],
  ]);
  const bodies = received.stdout.match(/order \d+/g) ?? [];
  expect(new Set(bodies)).toEqual(new Set(lines));
});

test("backups in a folder are incremental, and an older one can be restored", async () => {
  const source = await startCluster({ nodes: 1 });
  const at = ["--endpoint", source.url(1)];
  const repository = `${join(source.folder, "backups")}/`;
  await run(["queue", "create", "orders", ...at]);
  const body = (name: string): string => name.repeat(50_000);
  const send = (names: readonly string[]): Promise<Program> =>
    run(["send", "orders", "-", ...at], names.map((name) => `${body(name)}\n`).join(""));
  await send(["a", "b", "c", "d", "e", "f", "g", "h"]);
  await run(["backup", repository, ...at]);
  await send(["late"]);
  await run(["backup", repository, ...at, "--retain", "2"]);
  const { stdout } = await run(["backups", repository, "--json"]);
  const backups = listAt(JSON.parse(stdout), "backups");
  expect(backups.map((one) => numberAt(one, "messages"))).toEqual([8, 9]);
  const [first, second] = backups.map((one) => numberAt(one, "addedBytes"));
  expect(first).toBeGreaterThan(8 * 50_000);
  expect(second).toBeLessThan(4 * 50_000 + 100_000);
  await run(["verify", repository]);

  const target = await prepareCluster({ nodes: 1 });
  const id = textAt(backups[0], "id");
  await run(["restore", repository, "--at", id, ...identityFlags(target, 1)]);
  target.start(1);
  await target.leader();
  const targetFlags = ["--endpoint", target.url(1)];
  const received = await run(["receive", "orders", "--max", "10", "--json", ...targetFlags]);
  const bodies = [..."abcdefgh"].filter((name) => received.stdout.includes(`"${body(name)}"`));
  expect(bodies).toHaveLength(8);
  expect(received.stdout).not.toContain("late");
});

test("verify detects a truncated or corrupt backup, and corruption in a stopped node's data directory", async () => {
  const source = await startCluster({ nodes: 1 });
  const at = ["--endpoint", source.url(1)];
  await run(["queue", "create", "orders", ...at]);
  await run(["send", "orders", "x".repeat(1_000), ...at]);
  const file = join(source.folder, "backup.kq");
  await run(["backup", file, ...at]);
  const bytes = readFileSync(file);
  writeFileSync(file, bytes.subarray(0, -1));
  expect((await run(["verify", file], "", 2)).output).toContain("is truncated");
  bytes.writeUInt8((bytes.at(-10) ?? 0) ^ 1, bytes.length - 10);
  writeFileSync(file, bytes);
  expect((await run(["verify", file], "", 2)).output).toContain("is corrupt");

  const { directory } = source.node(1);
  expect((await run(["verify", directory], "", 2)).output).toContain("is in use by process");
  source.program(1).signal("SIGTERM");
  await source.program(1).ended();
  const intact = "is intact: node 1 has 1 message in 2 queues";
  expect((await run(["verify", directory])).stdout).toContain(intact);
  for (const name of readdirSync(join(directory, "wal"))) {
    const segment = join(directory, "wal", name);
    const log = readFileSync(segment);
    const at = log.indexOf("x".repeat(1_000));
    if (at < 0) continue;
    log.write("y", at + 500);
    writeFileSync(segment, log);
  }
  expect((await run(["verify", directory], "", 2)).stdout).toContain(
    "queue orders: 1 of 1 message",
  );
});
