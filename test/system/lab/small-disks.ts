/**
 * Gives each node its own file system on a loop-mounted image that is small enough to fill. A disk can be made full,
 * slow or stalled, or can lose power. A power failure discards the page cache, which `kill -9` alone does not.
 */
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { SHUTDOWN_PROGRAM } from "./capabilities.ts";
import { run, runSync, succeeds } from "./command.ts";
import {
  DISKS_PREFIX,
  ownerName,
  removeDisks,
  removeEmptyFolder,
  removeLeftovers,
} from "./leftovers.ts";

const BALLAST = "ballast";
const CONTROL_GROUPS = "/sys/fs/cgroup/blkio";
/** A disk with less free space than this counts as full. */
const FULL_BYTES = 64 * 1024;

const open = new Set<SmallDisks>();
process.on("exit", () => {
  for (const disks of open) disks.closeSync();
});

/** One loop-mounted ext4 image per node, with fault injection. It requires root. */
export class SmallDisks {
  readonly folder: string;
  readonly #throttled = new Map<number, string>();

  private constructor() {
    this.folder = mkdtempSync(join(tmpdir(), `${DISKS_PREFIX}${ownerName()}-`));
    open.add(this);
  }

  /** Creates and mounts a disk of `bytes` for each node. */
  static async create(ids: readonly number[], bytes: number): Promise<SmallDisks> {
    removeLeftovers();
    const disks = new SmallDisks();
    try {
      for (const id of ids) {
        mkdirSync(disks.mountOf(id));
        await run("truncate", "--size", String(bytes), disks.#image(id));
        // Reserve no blocks for root, because the node runs as root here and must see the disk as full.
        await run("mkfs.ext4", "-q", "-F", "-m", "0", "-J", "size=8", disks.#image(id));
        await disks.mount(id);
      }
      return disks;
    } catch (error) {
      disks.closeSync();
      throw error;
    }
  }

  /** Returns the mount point of the disk of node `id`. */
  mountOf(id: number): string {
    return join(this.folder, `disk-${id}`);
  }

  async mount(id: number): Promise<void> {
    await run("mount", "-o", "loop", this.#image(id), this.mountOf(id));
  }

  /** Unmounts the disk. No process may still be using it. */
  async unmount(id: number): Promise<void> {
    await run("umount", this.mountOf(id));
    // A container that started meanwhile has a copy of the mount, which would keep the old file system instance alive.
    // Removing the mount point detaches it in every mount namespace.
    rmdirSync(this.mountOf(id));
    mkdirSync(this.mountOf(id));
  }

  /** Fills all free space with a ballast file. */
  async fill(id: number): Promise<void> {
    const ballast = join(this.mountOf(id), BALLAST);
    for (let allocated = 0; ;) {
      const { bavail, bsize } = statfsSync(this.mountOf(id));
      let bytes = bavail * bsize;
      if (bytes < FULL_BYTES) return;
      // Some of the free space is needed for file system metadata, so retry with less.
      while (!succeeds("fallocate", "-o", String(allocated), "-l", String(bytes), ballast)) {
        bytes = Math.floor(bytes / 2);
        if (bytes < FULL_BYTES) return;
      }
      allocated += bytes;
    }
  }

  removeBallast(id: number): void {
    rmSync(join(this.mountOf(id), BALLAST), { force: true });
  }

  /** Blocks all writes until `thaw`. Thaw before killing the node, because a blocked write cannot be interrupted. */
  async freeze(id: number): Promise<void> {
    await run("fsfreeze", "--freeze", this.mountOf(id));
  }

  async thaw(id: number): Promise<void> {
    await run("fsfreeze", "--unfreeze", this.mountOf(id));
  }

  /** Limits the writes of process `pid` to the disk of node `id`. */
  throttle(id: number, pid: number, writesPerSecond: number): void {
    const group = join(CONTROL_GROUPS, `${basename(this.folder)}-${id}`);
    mkdirSync(group, { recursive: true });
    writeFileSync(
      join(group, "blkio.throttle.write_iops_device"),
      `${this.#device(id)} ${writesPerSecond}`,
    );
    writeFileSync(join(group, "cgroup.procs"), String(pid));
    this.#throttled.set(id, group);
  }

  unthrottle(id: number): void {
    const group = this.#throttled.get(id);
    if (group === undefined) return;
    this.#throttled.delete(id);
    for (const pid of readFileSync(join(group, "cgroup.procs"), "utf8")
      .split("\n")
      .filter(Boolean)) {
      writeFileSync(join(CONTROL_GROUPS, "cgroup.procs"), pid);
    }
    removeEmptyFolder(group);
  }

  /** Cuts the power of all disks in `ids` at once. Processes that use them get I/O errors from then on. */
  async cutPower(ids: readonly number[]): Promise<void> {
    await run("perl", "-e", SHUTDOWN_PROGRAM, ...ids.map((id) => this.mountOf(id)));
  }

  /** Remounts the disks, which replays their journals. No process may still be using them. */
  async restorePower(ids: readonly number[]): Promise<void> {
    for (const id of ids) {
      await this.unmount(id);
      await this.mount(id);
    }
  }

  async close(): Promise<void> {
    this.closeSync();
    await Promise.resolve();
  }

  closeSync(): void {
    if (!open.delete(this)) return;
    for (const id of this.#throttled.keys()) this.unthrottle(id);
    removeDisks(this.folder);
  }

  #image(id: number): string {
    return join(this.folder, `disk-${id}.img`);
  }

  /** Returns the major and minor number of the image's loop device. */
  #device(id: number): string {
    return runSync("findmnt", "--noheadings", "--output", "MAJ:MIN", this.mountOf(id)).trim();
  }
}
