/**
 * Tests backups across versions. An earlier release's backup restores at its own feature level, or at the lowest one
 * that is served. The release can restore a backup of the resulting cluster only if the level has not changed.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { expectLevel, waitForGroups } from "./cluster-checks.ts";
import { buildRelease, GROUPS_LEVEL } from "./earlier-program.ts";
import { CURRENT_LEVEL, LOWEST_LEVEL, PREVIOUS_RELEASE, TESTED_RELEASES } from "./releases.ts";
import { startWith, stopNode } from "./rolling-restart.ts";

test.for(TESTED_RELEASES.filter(({ hasBackups }) => hasBackups))(
  "a backup of release $version restores with its message ids, and the release restores a current backup only if it supports the feature level",
  async (release, { skip }) => {
    const earlier = await buildRelease(release, skip);
    const source = await prepareCluster({ nodes: 1 });
    startWith(source, 1, earlier.program);
    await source.leader();
    await using writer = (await earlier.loadClient()).createClient({ endpoints: source.endpoints });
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
    await expectLevel(target, Math.max(LOWEST_LEVEL, release.level));
    await waitForGroups(client, 2);
    await client.createQueue("new");
    expect((await client.describeQueue("new")).raftGroup).toBeGreaterThan(0);
    const received = await client.queue("orders").receive({ maxMessages: 10 });
    expect(received.map(({ id, text }) => [id, text])).toEqual([[messageId, "first"]]);

    const readsFile = release.level >= GROUPS_LEVEL;
    const refusal = readsFile
      ? new RegExp(`format ${CURRENT_LEVEL}.*newer version`)
      : /has version 2, this program reads 1/;
    // A current node serves the commands of the previous release, and refuses the protocol of older ones.
    if (release === PREVIOUS_RELEASE) await earlier.run(["backup", file, ...at]);
    await run(["backup", file, ...at]);
    if (!readsFile) expect((await earlier.run(["verify", file], 2)).output).toMatch(refusal);
    const last = await prepareCluster({ nodes: 1 });
    const restore = ["restore", file, ...identityFlags(last, 1)];
    const isSupported = release.level >= LOWEST_LEVEL;
    if (isSupported) {
      await earlier.run(restore);
    } else {
      expect((await earlier.run(restore, 2)).output).toMatch(refusal);
      const { directory } = last.node(1);
      expect(existsSync(directory) ? readdirSync(directory) : []).toEqual([]);
      await run(["restore", readsFile ? file : repository, ...identityFlags(last, 1)]);
    }
    startWith(last, 1, isSupported ? earlier.program : undefined);
    await last.leader();
    const receive = ["receive", "orders", "--json", "--endpoint", last.url(1)];
    const { stdout } = await (isSupported ? earlier.run(receive) : run(receive));
    expect(stdout).toContain(messageId);
  },
);
