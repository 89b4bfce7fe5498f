/**
 * Reads the CPU and memory limits of the process's control group and of its ancestors. Node 20 ignores CPU quotas, and
 * Node does not see a memory limit that is set on an ancestor, such as a systemd slice or a pod.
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
  return lowestLimit(read, "cpu", (folder, isUnified) => {
    const [quota, period] = isUnified
      ? read(`${folder}/cpu.max`).split(" ")
      : [read(`${folder}/cpu.cfs_quota_us`), read(`${folder}/cpu.cfs_period_us`)];
    return Number(quota) / Number(period);
  });
}

/** Returns the lowest memory limit that applies to this process, in bytes. It is infinite or huge if there is none. */
export function memoryQuota(read: ReadText = readText): number {
  return lowestLimit(read, "memory", (folder, isUnified) =>
    Number(read(`${folder}/${isUnified ? "memory.max" : "memory.limit_in_bytes"}`)),
  );
}

function lowestLimit(
  read: ReadText,
  controller: "cpu" | "memory",
  limitOf: (folder: string, isUnified: boolean) => number,
): number {
  let lowest = Number.POSITIVE_INFINITY;
  for (const line of read("/proc/self/cgroup").split("\n")) {
    const [, controllers, path] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
    if (controllers === undefined || path === undefined) continue;
    const isUnified = controllers === "";
    if (!isUnified && !controllers.split(",").includes(controller)) continue;
    // A container may have its own group mounted as the root, which the last step of this loop reads.
    for (let group = posix.normalize(path); ; group = posix.dirname(group)) {
      const folder = posix.resolve(CGROUP_ROOT, isUnified ? "." : controller, `.${group}`);
      // Without a limit, the file is missing or says "max" or "-1".
      const limit = limitOf(folder, isUnified);
      if (limit > 0) lowest = Math.min(lowest, limit);
      if (group === "/") break;
    }
  }
  return lowest;
}

function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
