/**
 * Cleans up what a killed test run left behind: processes, network namespaces, bridges, mounted images and control
 * groups. Each resource is labelled with its owner process, so only those whose owner has exited are removed.
 */
import { existsSync, readdirSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runSync, succeeds } from "./command.ts";

/** The prefix of disk folder names. The owner's name follows it. */
export const DISKS_PREFIX = "kqueuey-disks-";
const CONTROL_GROUPS = "/sys/fs/cgroup/blkio";

/** Returns a name for this process that is unique since the host booted. */
export function ownerName(): string {
  return `${process.pid}-${startedAt(process.pid)}`;
}

/** Removes the resources whose owner has exited. */
export function removeLeftovers(): void {
  for (const number of orphanedNetworks()) {
    for (const namespace of namespacesOf(number)) {
      for (const pid of pidsIn(namespace)) killProcess(pid);
      succeeds("ip", "link", "del", namespace.replace("kqueuey-", "kqp"));
      succeeds("ip", "netns", "del", namespace);
    }
    succeeds("ip", "link", "del", `kqbridge${number}`);
  }
  for (const folder of readdirSync(tmpdir())) {
    if (folder.startsWith(DISKS_PREFIX) && isOrphan(folder.slice(DISKS_PREFIX.length))) {
      removeDisks(join(tmpdir(), folder));
    }
  }
  if (!existsSync(CONTROL_GROUPS)) return;
  for (const group of readdirSync(CONTROL_GROUPS)) {
    if (group.startsWith(DISKS_PREFIX) && isOrphan(group.slice(DISKS_PREFIX.length))) {
      removeEmptyFolder(join(CONTROL_GROUPS, group));
    }
  }
}

/** Unmounts every disk image in `folder` and removes the folder. */
export function removeDisks(folder: string): void {
  const mounts = readFileSync("/proc/mounts", "utf8")
    .split("\n")
    .map((line) => line.split(" ")[1] ?? "")
    .filter((mount) => mount.startsWith(`${folder}/`));
  for (const mount of mounts) {
    // A frozen file system cannot be unmounted. Thawing fails harmlessly if it is not frozen.
    succeeds("fsfreeze", "--unfreeze", mount);
    if (!succeeds("umount", mount)) succeeds("umount", "--lazy", mount);
  }
  rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
}

/** Removes a folder if it exists and is empty. */
export function removeEmptyFolder(path: string): void {
  try {
    rmdirSync(path);
  } catch {
    // The folder is not empty or is already gone.
  }
}

function orphanedNetworks(): number[] {
  const links: unknown = JSON.parse(
    runSync("ip", "-json", "link", "show", "type", "bridge") || "[]",
  );
  if (!Array.isArray(links)) return [];
  return links.flatMap((link: unknown) => {
    const text = JSON.stringify(link);
    const number = /"ifname":"kqbridge(\d+)"/.exec(text)?.[1];
    const owner = /"ifalias":"([\d-]+)"/.exec(text)?.[1];
    return number !== undefined && owner !== undefined && isOrphan(owner) ? [Number(number)] : [];
  });
}

function namespacesOf(number: number): string[] {
  return runSync("ip", "netns", "list")
    .split("\n")
    .map((line) => line.split(" ")[0] ?? "")
    .filter((name) => name.startsWith(`kqueuey-${number}-`));
}

function pidsIn(namespace: string): number[] {
  return runSync("ip", "netns", "pids", namespace).split("\n").filter(Boolean).map(Number);
}

function killProcess(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}

/** Returns whether the owner has exited. `owner` starts with a process id and start time, and may have a suffix. */
export function isOrphan(owner: string): boolean {
  const [pid = "", started = ""] = owner.split("-");
  return startedAt(Number(pid)) !== started;
}

/** Returns a process's start time in kernel ticks, or "" if it does not exist. This detects reused process ids. */
function startedAt(pid: number): string {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    return stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? "";
  } catch {
    return "";
  }
}
