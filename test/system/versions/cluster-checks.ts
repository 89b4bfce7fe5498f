/** Checks the feature level, the data groups and the data directories of a cluster that has changed its version. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterClient } from "@kqueuey/client";
import { expect } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import type { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { LOWEST_LEVEL, LOWEST_LEVEL_RELEASE } from "./releases.ts";

/** What a node must say when it meets a peer whose release is too old. */
export const BOTH_WAYS_FORWARD: RegExp = new RegExp(
  `stop all nodes.* or .*${LOWEST_LEVEL_RELEASE.version}.*kqueuey cluster upgrade`,
);

/** Waits until the running nodes are ready, and expects that each is at the lowest served feature level by then. */
export function expectLowestLevel(cluster: Cluster): Promise<void> {
  return expectLevel(cluster, LOWEST_LEVEL);
}

/** Waits until the running nodes are ready, and expects that each is at the given feature level by then. */
export async function expectLevel(cluster: Cluster, expected: number): Promise<void> {
  await cluster.leader();
  for (const id of cluster.running) {
    const { level } = await until(() => cluster.status(id), { what: `the status of node ${id}` });
    expect(level, `the level of node ${id}`).toBe(expected);
  }
}

/** Waits until there are `count` active data groups. */
export async function waitForGroups(client: ClusterClient, count: number): Promise<void> {
  await until(
    async () => {
      const { groups = [] } = await client.clusterStatus();
      return groups.filter(({ id, isFounding }) => id > 0 && !isFounding).length === count;
    },
    { what: `${count} active data groups` },
  );
}

/** Expects that the node that `start` starts fails with `message`, and changes no byte in its data directory. */
export async function expectRefusal(
  directory: string,
  start: () => Program,
  message: RegExp,
): Promise<void> {
  const before = digestsOf(directory);
  const node = start();
  expect((await node.ended()).code).toBeGreaterThan(0);
  expect(node.output).toMatch(message);
  expect(digestsOf(directory)).toEqual(before);
}

/** Returns the path and the digest of every file below `directory`. */
function digestsOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort()
    .map((path) => `${path} ${createHash("sha256").update(readFileSync(path)).digest("hex")}`);
}
