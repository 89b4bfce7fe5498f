/**
 * Lets `kqueuey dev --add-node` ask the launcher to start a node. A request is an empty file in the cluster's
 * directory, for which the launcher polls. Unlike signals and file notifications, that works on every operating system
 * and file system. A node that a user joins by hand has no request, so the launcher does not compete for its directory.
 */
import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Asks the launcher of the cluster in `directory` to start a node that has joined. */
export function requestStart(directory: string, id: number): void {
  writeFileSync(join(directory, `node-${id}.start`), "");
}

/** Deletes the pending requests and returns their node ids. */
export function takeStartRequests(directory: string): readonly number[] {
  const ids: number[] = [];
  for (const name of existsSync(directory) ? readdirSync(directory) : []) {
    const id = /^node-(\d+)\.start$/.exec(name)?.[1];
    if (id === undefined) continue;
    rmSync(join(directory, name), { force: true });
    ids.push(Number(id));
  }
  return ids;
}
