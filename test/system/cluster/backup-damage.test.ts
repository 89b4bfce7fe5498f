/** Tests what the backup commands save, report and keep when message bodies are corrupt on the nodes. */
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";

const flags = ["--recent-bodies-bytes-max", "0"];
const REPORT = /is damaged: 1 message lost.*\n {2}orders: 1 message/;

/** Overwrites the first byte of `text` in a node's WAL, as soon as the node has stored it. */
async function corrupt({ directory }: { readonly directory: string }, text: string): Promise<void> {
  const overwrite = (name: string): boolean => {
    const file = openSync(join(directory, "wal", name), "r+");
    const at = readFileSync(file).indexOf(text);
    if (at >= 0) writeSync(file, "?", at);
    closeSync(file);
    return at >= 0;
  };
  const segments = (): string[] =>
    readdirSync(join(directory, "wal")).filter((name) => name.endsWith(".seg"));
  await expect.poll(() => segments().some(overwrite), { timeout: 30_000 }).toBe(true);
}

test("every backup command reports a lost message, and the undamaged backups are kept", async () => {
  const source = await startCluster({ nodes: 1, flags });
  const at = ["--endpoint", source.url(1)];
  await using client = createClient({ endpoints: source.endpoints });
  await client.createQueue("orders");
  for (const text of ["precious", "readable"]) await client.queue("orders").send(text);
  const file = join(source.folder, "backup.kq");
  const repository = `${join(source.folder, "backups")}/`;
  const locations = [[file], [repository, "--retain", "1"]];
  for (const location of locations) await run(["backup", ...location, ...at]);
  const recordedTime = async (): Promise<string | undefined> => {
    const metrics = await (await fetch(`${source.url(1)}/metrics`)).text();
    return /^kqueuey_last_backup_timestamp_seconds.*/m.exec(metrics)?.[0];
  };
  const lastBackup = await recordedTime();
  expect(lastBackup).toBeDefined();

  await corrupt(source.node(1), "precious");
  for (const location of locations) {
    const { stdout } = await run(["backup", ...location, ...at], "", 5);
    expect(stdout).toMatch(REPORT);
    expect(stdout).toContain("kept the earlier undamaged backup");
  }
  await run(["backup", file, ...at], "", 5);
  expect((await run(["backup", "-", ...at], "", 5)).output).toMatch(REPORT);
  expect(await recordedTime()).toEqual(lastBackup);
  await run(["verify", `${file}.undamaged`]);
  expect((await run(["verify", file], "", 2)).stdout).toMatch(REPORT);
  expect((await run(["verify", repository], "", 2)).stdout).toMatch(
    /1 backup intact\n.*is damaged/,
  );
  expect((await run(["backups", repository])).stdout).toMatch(REPORT);

  const target = await prepareCluster({ nodes: 1 });
  const restored = await run(["restore", repository, ...identityFlags(target, 1)], "", 5);
  expect(restored.stdout).toMatch(REPORT);
  target.start(1);
  await target.leader();
  const received = await run(["receive", "orders", "--max", "2", "--endpoint", target.url(1)]);
  expect(received.stdout).toContain("readable");
});

test("a backup loses only the message that no replica has, after it has checked every node", async () => {
  const source = await startCluster({ flags });
  await using client = createClient({ endpoints: source.endpoints });
  await client.createQueue("orders");
  for (const survivor of [0, 1, 2, 3]) {
    const text = `only on node ${survivor}`;
    await client.queue("orders").send(text);
    for (const id of [1, 2, 3]) if (id !== survivor) await corrupt(source.node(id), text);
  }
  const file = join(source.folder, "backup.kq");
  const { output } = await run(["backup", file, "--endpoint", source.url(1)], "", 5);
  expect(output).toMatch(REPORT);
  expect(output.match(/checking node/g)).toHaveLength(2);
  expect(output).not.toContain("did not provide");
  for (const id of [1, 2, 3]) expect(readFileSync(file).includes(`only on node ${id}`)).toBe(true);
});
