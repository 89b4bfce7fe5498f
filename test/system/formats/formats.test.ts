/** Starts the current version on data directories that earlier versions wrote. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { describe, expect, test } from "vitest";
import { prepareCluster } from "../harness/fixture.ts";
import { checkContents, notesOf } from "./contents.ts";
import { CLUSTER_ID, DATA_FOLDER } from "./directories.ts";
import { unpack } from "./packed-folders.ts";

const WALL_CLOCK = new URL("../lab/wall-clock.mjs", import.meta.url).href;

describe("disk format compatibility", () => {
  const files = readdirSync(DATA_FOLDER);
  expect(files.length).toBeGreaterThan(0);

  test.each(files)("the data in fixture %s is read completely and unchanged", async (file) => {
    const clockFile = (folder: string): string => join(folder, "clock");
    const env = (folder: string) => ({
      NODE_OPTIONS: `--import ${WALL_CLOCK}`,
      SYSTEM_TEST_CLOCK_FILE: clockFile(folder),
    });
    const cluster = await prepareCluster({ id: CLUSTER_ID, env });
    const notes = notesOf(unpack(readFileSync(new URL(file, DATA_FOLDER)), cluster.folder));
    // Shift the nodes' clocks so that they appear to have been down for one minute.
    const offsetMs = notes.writtenAtMs + 60_000 - Date.now();
    writeFileSync(clockFile(cluster.folder), String(offsetMs));
    cluster.startAll();
    await cluster.leader();
    await using client = createClient({ endpoints: cluster.endpoints });
    await checkContents(client, notes);
  });
});
