/** Starts the current version on data directories that earlier versions wrote. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { describe, expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { numberAt } from "../harness/rpc.ts";
import { checkContents, notesOf } from "./contents.ts";
import { CLUSTER_ID, DATA_FOLDER } from "./directories.ts";
import { unpack } from "./packed-folders.ts";

const WALL_CLOCK = new URL("../lab/wall-clock.mjs", import.meta.url).href;

const RESTORED_FOLDER = new URL("./restored/", import.meta.url);

describe("disk format compatibility", () => {
  const files = readdirSync(DATA_FOLDER);
  expect(files.length).toBeGreaterThan(0);

  test.each(files)("the data in fixture %s is read completely and unchanged", async (file) => {
    const { cluster, notes } = await startFixture(new URL(file, DATA_FOLDER), 3);
    await using client = createClient({ endpoints: cluster.endpoints });
    await checkContents(client, notesOf(notes));
  });

  // Each of these fixtures is the directory of one node just after `kqueuey restore`, before its first start. The
  // backup held the queue `orders` with two messages.
  test.each(readdirSync(RESTORED_FOLDER))(
    "the restored directory %s starts with its messages",
    async (file) => {
      const { cluster } = await startFixture(new URL(file, RESTORED_FOLDER), 1);
      await using client = createClient({ endpoints: cluster.endpoints });
      const received = await client.queue("orders").receive({ maxMessages: 10 });
      expect(received.map(({ text }) => text)).toEqual(["first", "second"]);
    },
  );
});

/** Starts a cluster on a fixture's directories. The nodes' clocks are shifted to one minute after it was written. */
async function startFixture(
  file: URL,
  nodes: number,
): Promise<{ cluster: Cluster; notes: unknown }> {
  const clockFile = (folder: string): string => join(folder, "clock");
  const env = (folder: string) => ({
    NODE_OPTIONS: `--import ${WALL_CLOCK}`,
    SYSTEM_TEST_CLOCK_FILE: clockFile(folder),
  });
  const cluster = await prepareCluster({ id: CLUSTER_ID, nodes, env });
  const notes = unpack(readFileSync(file), cluster.folder);
  const offsetMs = numberAt(notes, "writtenAtMs") + 60_000 - Date.now();
  writeFileSync(clockFile(cluster.folder), String(offsetMs));
  cluster.startAll();
  await cluster.leader();
  return { cluster, notes };
}
