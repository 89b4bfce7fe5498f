/** Starts the current version on data directories and backups of earlier versions, which it must migrate. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { describe, expect, test } from "vitest";
import { identityFlags } from "../harness/commands.ts";
import { Program } from "../harness/node-process.ts";
import { listAt } from "../harness/rpc.ts";
import { expectCurrentLevel } from "../versions/cluster-checks.ts";
import { checkContents, checkRestoredContents, notesOf } from "./contents.ts";
import { BACKUP_FILE, BACKUP_FOLDER, DATA_FOLDER, RESTORED_FOLDER } from "./directories.ts";
import { checkFeatures } from "./features/catalogue.ts";
import { checkArrivals } from "./features/transit.ts";
import { type Fixture, prepareFixture } from "./recorded-cluster.ts";
import { clockOf } from "./shifted-clock.ts";

describe("disk format compatibility", () => {
  const files = readdirSync(DATA_FOLDER);
  expect(files.length).toBeGreaterThan(0);

  test.each(files)("the data in fixture %s is read completely and unchanged", async (file) => {
    const { cluster, notes } = await startFixture(new URL(file, DATA_FOLDER), 3);
    await using client = createClient({ endpoints: cluster.endpoints });
    const features = listAt(notes, "features");
    const inTransit = listAt(notes, "inTransit").map(String);
    if (features.length > 0) await checkFeatures(client, features, false);
    else if (inTransit.length > 0) await checkArrivals(client, inTransit);
    else await checkContents(client, notesOf(notes));
  });

  test.each(readdirSync(BACKUP_FOLDER))("the backup %s restores all its messages", async (file) => {
    const { cluster, notes } = await prepareFixture(new URL(file, BACKUP_FOLDER), 1);
    const args = ["restore", join(cluster.folder, BACKUP_FILE), ...identityFlags(cluster, 1)];
    const restore = new Program(args, { env: clockOf(cluster.folder) });
    expect((await restore.ended()).code, restore.output).toBe(0);
    cluster.startAll();
    await expectCurrentLevel(cluster);
    await using client = createClient({ endpoints: cluster.endpoints });
    const features = listAt(notes, "features");
    if (features.length > 0) await checkFeatures(client, features, true);
    else await checkRestoredContents(client, notesOf(notes));
  });

  test.each(readdirSync(RESTORED_FOLDER))(
    "the restored directory %s starts with its messages",
    async (file) => {
      const { cluster, notes } = await startFixture(new URL(file, RESTORED_FOLDER), 1);
      await using client = createClient({ endpoints: cluster.endpoints });
      const features = listAt(notes, "features");
      if (features.length > 0) return await checkFeatures(client, features, true);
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
  await expectCurrentLevel(fixture.cluster);
  return fixture;
}
