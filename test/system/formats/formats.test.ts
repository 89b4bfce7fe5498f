/** Starts the current version on data directories and backups of earlier versions, which it must migrate. */
import { readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { createClient } from "@kqueuey/client";
import { describe, expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { identityFlags } from "../harness/commands.ts";
import { Program } from "../harness/node-process.ts";
import { listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { expectLowestLevel } from "../versions/cluster-checks.ts";
import { LOWEST_LEVEL } from "../versions/releases.ts";
import { checkContents, checkRestoredContents, notesOf } from "./contents.ts";
import { BACKUP_FILE, BACKUP_FOLDER, DATA_FOLDER, RESTORED_FOLDER } from "./directories.ts";
import { checkFeatures } from "./features/catalogue.ts";
import { checkArrivals } from "./features/transit.ts";
import { type Fixture, prepareFixture } from "./recorded-cluster.ts";
import { clockOf } from "./shifted-clock.ts";

/** The feature levels of the fixtures from release 1.0.0, by the release with which their names begin. */
const RECORDED_LEVELS = new Map([["1.0.0", 7]]);

describe("disk format compatibility", () => {
  const files = readdirSync(DATA_FOLDER);
  expect(files.length).toBeGreaterThan(0);

  test.each(files)("the data in fixture %s is read completely and unchanged", async (file) => {
    const { cluster, notes } = await startFixture(new URL(file, DATA_FOLDER), 3);
    await using client = createClient({ endpoints: cluster.endpoints });
    const features = listAt(notes, "features");
    const inTransit = listAt(notes, "inTransit").map(String);
    if (features.length > 0) await checkFeatures({ client, url: cluster.url(1) }, features, false);
    else if (inTransit.length > 0) await checkArrivals(client, inTransit);
    else await checkContents(client, notesOf(notes));
  });

  test.each(readdirSync(BACKUP_FOLDER))("the backup %s restores all its messages", async (file) => {
    const { cluster, notes } = await prepareFixture(new URL(file, BACKUP_FOLDER), 1);
    const args = ["restore", join(cluster.folder, BACKUP_FILE), ...identityFlags(cluster, 1)];
    const restore = new Program(args, { env: clockOf(cluster.folder) });
    expect((await restore.ended()).code, restore.output).toBe(0);
    cluster.startAll();
    await expectLevel(cluster, file);
    await using client = createClient({ endpoints: cluster.endpoints });
    const features = listAt(notes, "features");
    if (features.length > 0) await checkFeatures({ client, url: cluster.url(1) }, features, true);
    else await checkRestoredContents(client, notesOf(notes));
  });

  test.each(readdirSync(RESTORED_FOLDER))(
    "the restored directory %s starts with its messages",
    async (file) => {
      const { cluster, notes } = await startFixture(new URL(file, RESTORED_FOLDER), 1);
      await using client = createClient({ endpoints: cluster.endpoints });
      const features = listAt(notes, "features");
      if (features.length > 0)
        return await checkFeatures({ client, url: cluster.url(1) }, features, true);
      // The backup of a fixture without features held the queue `orders` with two messages.
      const received = await client.queue("orders").receive({ maxMessages: 10 });
      expect(received.map(({ text }) => text)).toEqual(["first", "second"]);
    },
  );
});

/** Starts a cluster on a fixture's directories. */
async function startFixture(file: URL, defaultNodes: number): Promise<Fixture> {
  const fixture = await prepareFixture(file, defaultNodes);
  fixture.cluster.startAll();
  await expectLevel(fixture.cluster, basename(file.pathname));
  return fixture;
}

/** Expects that a fixture keeps its feature level, unless it must be migrated to the lowest level that is served. */
async function expectLevel(cluster: Cluster, fileName: string): Promise<void> {
  const [release = ""] = fileName.split("-");
  const recorded = RECORDED_LEVELS.get(release) ?? 0;
  if (recorded <= LOWEST_LEVEL) return await expectLowestLevel(cluster);
  await cluster.leader();
  for (const id of cluster.running) {
    await until(async () => (await cluster.status(id)).level === recorded, {
      what: `node ${id} to have feature level ${recorded}`,
    });
  }
}
