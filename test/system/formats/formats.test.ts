/** Starts the current version on data directories and backups of earlier versions, which it must migrate. */
import { readdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { createClient } from "@kqueuey/client";
import { describe, expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { identityFlags, run } from "../harness/commands.ts";
import { Program } from "../harness/node-process.ts";
import { listAt, numberAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { expectLowestLevel } from "../versions/cluster-checks.ts";
import { LOWEST_LEVEL } from "../versions/releases.ts";
import { checkContents, checkRestoredContents, notesOf } from "./contents.ts";
import {
  BACKUP_FILE,
  BACKUP_FOLDER,
  DATA_FOLDER,
  OPERATIONS_FOLDER,
  REPOSITORY,
  RESTORED_FOLDER,
} from "./directories.ts";
import { checkAccessKeys, sealingKeyOf } from "./features/access-keys.ts";
import { checkFeatures } from "./features/catalogue.ts";
import { DAY_MS } from "./features/feature.ts";
import { checkArrivals } from "./features/transit.ts";
import { type Fixture, prepareFixture } from "./recorded-cluster.ts";
import { clockOf, setClock } from "./shifted-clock.ts";
import { levelOfFixture, testedFixtures } from "./tested-fixtures.ts";

describe("disk format compatibility", () => {
  const files = testedFixtures(DATA_FOLDER);
  expect(files.length).toBeGreaterThan(0);

  test.each(files)("the data in fixture %s is read completely and unchanged", async (file) => {
    const { cluster, notes } = await startFixture(new URL(file, DATA_FOLDER), 3);
    await using client = createClient({ endpoints: cluster.endpoints });
    const features = listAt(notes, "features");
    const inTransit = listAt(notes, "inTransit").map(String);
    if (features.length > 0) await checkFeatures({ client, url: cluster.url(1) }, features, false);
    else if (inTransit.length > 0) await checkArrivals(client, inTransit);
    else await checkContents({ client, url: cluster.url(1) }, notesOf(notes));
  });

  test.each(testedFixtures(BACKUP_FOLDER))(
    "the backup %s restores all its messages",
    async (file) => {
      const { cluster, notes } = await prepareFixture(new URL(file, BACKUP_FOLDER), 1);
      await restore(cluster, BACKUP_FILE);
      cluster.startAll();
      await expectLevel(cluster, file);
      await using client = createClient({ endpoints: cluster.endpoints });
      const features = listAt(notes, "features");
      if (features.length > 0) await checkFeatures({ client, url: cluster.url(1) }, features, true);
      else await checkRestoredContents({ client, url: cluster.url(1) }, notesOf(notes));
    },
  );

  test.each(testedFixtures(RESTORED_FOLDER))(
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

describe.each(testedFixtures(OPERATIONS_FOLDER))("the fixture %s", (file) => {
  test("a node keeps its access keys, and recognises the repository's backups as its own", async () => {
    const { cluster, notes } = await prepareFixture(new URL(file, OPERATIONS_FOLDER), 1);
    const repository = join(cluster.folder, REPOSITORY);
    const summaries = (): string[] =>
      readdirSync(join(repository, "backups")).filter((name) => name.endsWith(".json"));
    expect(summaries()).toHaveLength(2);
    cluster.start(1, sealingKeyOf(cluster.folder));
    await expectLevel(cluster, file);
    await run(["backup", repository, "--retain", "1", "--endpoint", cluster.url(1)]);
    expect(summaries()).toHaveLength(1);
    const keys = [...listAt(notes, "savedKeys"), ...listAt(notes, "loggedKeys")];
    await checkAccessKeys(cluster.url(1), keys);
  });

  test("an automatic backup restores its messages and its access keys", async () => {
    const { cluster, notes } = await prepareFixture(new URL(file, OPERATIONS_FOLDER), 1);
    await run(["verify", join(cluster.folder, REPOSITORY)]);
    rmSync(cluster.node(1).directory, { recursive: true });
    await restore(cluster, REPOSITORY);
    cluster.start(1, sealingKeyOf(cluster.folder));
    await expectLevel(cluster, file);
    await using client = createClient({ endpoints: cluster.endpoints });
    await checkFeatures({ client, url: cluster.url(1) }, listAt(notes, "features"), true);
    await checkAccessKeys(cluster.url(1), listAt(notes, "savedKeys"));
  });
});

test("a node keeps the time at which its next pass of erasure is due", async () => {
  const { cluster, notes } = await prepareFixture(new URL("1.2.0-log.br", DATA_FOLDER), 1);
  // The pass was due after about three days. Without the stored time, it would be due three days after this start.
  setClock(cluster.folder, numberAt(notes, "writtenAtMs") + 5 * DAY_MS);
  cluster.startAll();
  await until(
    async () => {
      const metrics = await (await fetch(`${cluster.url(1)}/metrics`)).text();
      const seconds = Number(/^kqueuey_erasure_pending_seconds\S* (\S+)/m.exec(metrics)?.[1]);
      return Math.round((seconds * 1_000) / DAY_MS) === 2;
    },
    { what: "erasure to be two days overdue" },
  );
});

/** Restores node 1 from a location in the cluster's folder. */
async function restore(cluster: Cluster, location: string): Promise<void> {
  const args = ["restore", join(cluster.folder, location), ...identityFlags(cluster, 1)];
  const program = new Program(args, { env: clockOf(cluster.folder) });
  expect((await program.ended()).code, program.output).toBe(0);
}

/** Starts a cluster on a fixture's directories. */
async function startFixture(file: URL, defaultNodes: number): Promise<Fixture> {
  const fixture = await prepareFixture(file, defaultNodes);
  fixture.cluster.startAll();
  await expectLevel(fixture.cluster, basename(file.pathname));
  return fixture;
}

/** Expects that a fixture keeps its feature level, unless it must be migrated to the lowest level that is served. */
async function expectLevel(cluster: Cluster, fileName: string): Promise<void> {
  const recorded = levelOfFixture(fileName);
  if (recorded <= LOWEST_LEVEL) return await expectLowestLevel(cluster);
  await cluster.leader();
  for (const id of cluster.running) {
    await until(async () => (await cluster.status(id)).level === recorded, {
      what: `node ${id} to have feature level ${recorded}`,
    });
  }
}
