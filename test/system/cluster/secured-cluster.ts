/** A cluster with access keys and edges, for the tests that combine features, and its backup and restore. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { type Cluster, type ClusterOptions, STABLE_LEADERS } from "../harness/cluster.ts";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";

export const ADMIN = { id: "admin", secret: "secret-of-the-test" };

const FLAGS = ["--edges", "1", "--auth", "all"];
export const SECURED: ClusterOptions = {
  flags: [...FLAGS, ...STABLE_LEADERS],
  accessKey: ADMIN,
  env(folder) {
    const file = join(folder, "keys.yaml");
    writeFileSync(file, `${ADMIN.id}: ${ADMIN.secret}\n`, { mode: 0o600 });
    return { KQUEUEY_ACCESS_KEYS_FILE: file };
  },
};

/** Restores a backup of `source` to a new cluster, which has one node so that it starts quickly. */
export async function backUpAndRestore(source: Cluster): Promise<Cluster> {
  const repository = `${join(source.folder, "backups")}/`;
  const backup = new Program(["backup", repository, "--endpoint", source.endpoints.join()], {
    env: { KQUEUEY_ACCESS_KEY: `${ADMIN.id}:${ADMIN.secret}` },
  });
  expect((await backup.ended()).code, backup.output).toBe(0);
  const target = await prepareCluster({ ...SECURED, nodes: 1, flags: FLAGS });
  await run(["restore", repository, ...identityFlags(target, 1)]);
  target.startAll();
  await target.leader();
  return target;
}
