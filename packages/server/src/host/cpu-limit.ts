/**
 * Finds out how many cores this process can use. Node 20 reports the cores of the machine even in a container with a
 * CPU quota, so the quotas of the process's control group and of its ancestors are read here.
 */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { posix } from "node:path";

/** Returns the text of a file, or "" if it cannot be read. */
type ReadText = (path: string) => string;

const CGROUP_ROOT = "/sys/fs/cgroup";

/** Returns the number of usable cores, which is fractional under some quotas. */
export function usableCores(): number {
  return Math.min(availableParallelism(), cpuQuota(readText));
}

/** Returns the lowest CPU quota that applies to this process, in cores. It is infinite if there is none. */
export function cpuQuota(read: ReadText): number {
  let cores = Number.POSITIVE_INFINITY;
  for (const line of read("/proc/self/cgroup").split("\n")) {
    const [, controllers, path] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
    if (controllers === undefined || path === undefined) continue;
    const isUnified = controllers === "";
    if (!isUnified && !controllers.split(",").includes("cpu")) continue;
    // A container may have its own group mounted as the root, which the last step of this loop reads.
    for (let group = posix.normalize(path); ; group = posix.dirname(group)) {
      const folder = posix.resolve(CGROUP_ROOT, isUnified ? "." : "cpu", `.${group}`);
      const [quota, period] = isUnified
        ? read(`${folder}/cpu.max`).split(" ")
        : [read(`${folder}/cpu.cfs_quota_us`), read(`${folder}/cpu.cfs_period_us`)];
      // Without a quota, the file says "max" or "-1".
      const share = Number(quota) / Number(period);
      if (share > 0) cores = Math.min(cores, share);
      if (group === "/") break;
    }
  }
  return cores;
}

function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
