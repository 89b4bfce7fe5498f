/** Tests backups across versions: an earlier release's backup restores, and that release refuses a newer backup. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { buildRelease, GROUPS_LEVEL } from "./earlier-program.ts";
import { TESTED_RELEASES } from "./releases.ts";
import { startWith, stopNode } from "./rolling-restart.ts";

test.for(TESTED_RELEASES.filter(({ hasBackups }) => hasBackups))(
  "a backup of release $version restores with its message ids, and the release refuses to restore a backup of a higher feature level",
  async (release, { skip }) => {
    const earlier = await buildRelease(release, skip);
    const source = await prepareCluster({ nodes: 1 });
    startWith(source, 1, earlier.program);
    await source.leader();
    await using writer = createClient({ endpoints: source.endpoints });
    await writer.createQueue("orders");
    const { messageId } = await writer.queue("orders").send("first");
    const file = join(source.folder, "backup.kq");
    const repository = `${join(source.folder, "backups")}/`;
    for (const location of [file, repository]) {
      await earlier.run(["backup", location, "--endpoint", source.url(1)]);
      await run(["verify", location]);
    }
    await stopNode(source, 1);

    const target = await prepareCluster({ nodes: 2 });
    await run(["restore", file, ...identityFlags(target, 1)]);
    await run(["restore", file, ...identityFlags(target, 2)]);
    target.startAll();
    await target.leader();
    await using client = createClient({ endpoints: target.endpoints, timeoutMs: 60_000 });
    const at = ["--endpoint", target.url(1)];
    // A restored cluster keeps the backup's feature level, so the earlier release can still back it up.
    await earlier.run(["backup", file, ...at]);
    await run(["cluster", "upgrade", ...at]);
    await until(
      async () => (await client.clusterStatus()).groups?.some((g) => g.id > 0 && !g.isFounding),
      { what: "an active data group" },
    );
    await client.createQueue("new");
    expect((await client.describeQueue("new")).raftGroup).toBeGreaterThan(0);
    const received = await client.queue("orders").receive({ maxMessages: 10 });
    expect(received.map(({ id, text }) => [id, text])).toEqual([[messageId, "first"]]);

    const readsFile = release.level >= GROUPS_LEVEL;
    const refusal = readsFile ? /format 7.*newer version/ : /has version 2, this program reads 1/;
    if (readsFile) {
      // The format of the file has not changed, so the release still takes a backup, which is restored below.
      await earlier.run(["backup", file, ...at]);
    } else {
      // The release fails to take a backup, and keeps the file that it would have replaced.
      expect((await earlier.run(["backup", file, ...at], 2)).output).toMatch(refusal);
      await earlier.run(["verify", file]);
      await run(["backup", file, ...at]);
      expect((await earlier.run(["verify", file], 2)).output).toMatch(refusal);
    }
    const refused = await prepareCluster({ nodes: 1 });
    const restore = await earlier.run(["restore", file, ...identityFlags(refused, 1)], 2);
    expect(restore.output).toMatch(refusal);
    const { directory } = refused.node(1);
    expect(existsSync(directory) ? readdirSync(directory) : []).toEqual([]);

    await run(["restore", readsFile ? file : repository, ...identityFlags(refused, 1)]);
    refused.startAll();
    await refused.leader();
    const { stdout } = await run(["receive", "orders", "--json", "--endpoint", refused.url(1)]);
    expect(stdout).toContain(messageId);
  },
);
