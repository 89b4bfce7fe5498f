/**
 * A simulated disk under virtual time. Like a real one it has latency, loses unsynced data, tears writes at sector
 * boundaries, returns errors, fills up and corrupts data. It outlives its process: `start` returns the `Disk` of a new
 * process and `crash` ends that process. All randomness comes from one generator, so a seed replays. It passes the same
 * contract suite as the real disk.
 */
import { assert } from "@kqueuey/base";
import type { Disk } from "@kqueuey/storage";
import { DirectoryTree, type SimulatedFolder } from "./directory-tree.ts";
import { type DiskFaults, noDiskFaults } from "./disk-faults.ts";
import type { SimulatedFile } from "./disk-file.ts";
import {
  type Counter,
  DiskProcess,
  type ProcessGate,
  type SimulatedDiskPorts,
} from "./disk-process.ts";

/** A point-in-time copy of a whole disk. */
export interface DiskImage {
  readonly root: SimulatedFolder;
}

/** After a `power` crash, unsynced data may be lost. After a `process` crash, only in-flight requests are in doubt. */
export type CrashKind = "power" | "process";

const OPEN_GATE: ProcessGate = { mayRequest: () => true, deliver: (completion) => completion() };

/** The storage medium of one simulated node. */
export class SimulatedDisk {
  readonly faults: DiskFaults;
  /** The number of injected errors so far, including out-of-space errors. */
  get injected(): number {
    return this.#injected.count;
  }

  /** The number of write requests so far, to any file. */
  get writes(): number {
    return this.#writes.count;
  }

  readonly #injected: Counter = { count: 0 };
  readonly #writes: Counter = { count: 0 };
  readonly #ports: SimulatedDiskPorts;
  readonly #names = new DirectoryTree();
  #process: DiskProcess | undefined;
  /** The requests that have become due during the current stall. */
  #stalled: (() => void)[] | undefined;

  constructor(ports: SimulatedDiskPorts, faults: Partial<DiskFaults> = {}) {
    const schedule = (delayMs: number, task: () => void): void =>
      ports.schedule(delayMs, () => (this.#stalled ? this.#stalled.push(task) : task()));
    this.#ports = { schedule, random: ports.random };
    this.faults = { ...noDiskFaults(), ...faults };
  }

  /** Returns the `Disk` for a new process. The previous process must have crashed. */
  start(gate: ProcessGate = OPEN_GATE): Disk {
    assert(this.#process === undefined, "the previous process is still running");
    const counters = { injected: this.#injected, writes: this.#writes };
    const parts = { names: this.#names, faults: this.faults, gate, ...counters };
    this.#process = new DiskProcess(this.#ports, parts);
    return this.#process;
  }

  /** Ends the process. Its in-flight requests never complete. */
  crash(kind: CrashKind): void {
    this.#process?.die(this.#ports.random);
    this.#process = undefined;
    if (kind === "power") this.#names.losePower(this.#ports.random);
  }

  /** Lets no request take effect or complete until `endStall`. */
  stall(): void {
    this.#stalled ??= [];
  }

  endStall(): void {
    for (const task of this.#stalled ?? []) this.#ports.schedule(0, task);
    this.#stalled = undefined;
  }

  /** Sets the capacity so that this many bytes are free. */
  leaveFree(freeBytes: number): void {
    this.faults.capacityBytes = this.files().reduce((sum, { bytes }) => sum + bytes, freeBytes);
  }

  /** The number of files that the process has open. */
  get openFiles(): number {
    return this.#process?.openFiles ?? 0;
  }

  /** The number of requests in flight. */
  get pending(): number {
    return this.#process?.pending ?? 0;
  }

  /** Returns the paths of the file handles that the process has leaked. */
  leftOpen(): readonly string[] {
    return this.#process?.leftOpen() ?? [];
  }

  /** Returns a copy of the disk's current contents. */
  image(): DiskImage {
    return { root: this.#names.copy() };
  }

  /** Replaces the disk's contents with an image. The process must have crashed. */
  restore(image: DiskImage): void {
    assert(this.#process === undefined, "cannot restore a disk while its process is running");
    this.#names.replace(image.root);
  }

  /** Erases the whole disk, or the contents of one directory. The process must have crashed. */
  wipe(folder = ""): void {
    assert(this.#process === undefined, "cannot wipe a disk while its process is running");
    const names = this.list(folder);
    for (const name of names) this.#names.unlink(folder === "" ? name : `${folder}/${name}`);
    this.#names.replace(this.#names.root);
  }

  /** Returns the sorted names of the files and directories in a directory. */
  list(folder: string): string[] {
    return [...(this.#names.folder(folder)?.current.keys() ?? [])].sort();
  }

  /** Every file with its length, sorted by path. */
  files(): readonly { readonly path: string; readonly bytes: number }[] {
    const files: { path: string; bytes: number }[] = [];
    for (const [path, node] of this.#names.walk()) {
      if (node.kind === "file") files.push({ path, bytes: node.bytes });
    }
    return files;
  }

  /** Returns the file's current contents. */
  contents(path: string): Uint8Array {
    const file = this.#file(path);
    return file.read(0, file.bytes);
  }

  /** Flips bit `bit` (0 to 7) of the byte at `position`, directly on the medium. */
  flipBit(path: string, position: number, bit: number): void {
    const file = this.#file(path);
    const byte = file.read(position, 1)[0];
    assert(byte !== undefined, "the position of a bit flip must be inside the file");
    file.overwrite(position, Uint8Array.of(byte ^ (1 << bit)));
  }

  /** Overwrites bytes directly on the medium, without extending the file. */
  overwrite(path: string, position: number, bytes: Uint8Array): void {
    this.#file(path).overwrite(position, bytes);
  }

  /** Returns a range of the file's current contents. */
  peek(path: string, position: number, length: number): Uint8Array {
    return this.#file(path).read(position, length);
  }

  /** Truncates the file to `bytes`, directly on the medium. */
  cutFile(path: string, bytes: number): void {
    this.#file(path).corrupt((all) => all.slice(0, bytes));
  }

  /** Deletes a file or a directory, directly on the medium. */
  loseFile(path: string): void {
    assert(this.#names.find(path) !== undefined, "no such file");
    this.#names.unlink(path);
    this.#names.replace(this.#names.root);
  }

  /** Durably deletes a file under a running process. Unlike `loseFile`, it leaves the open handles connected. */
  unlink(path: string): void {
    const folder = this.#names.folder(path.split("/").slice(0, -1).join("/"));
    assert(folder !== undefined, "no such directory");
    this.#names.unlink(path);
    this.#names.sync(folder);
  }

  #file(path: string): SimulatedFile {
    const file = this.#names.file(path);
    assert(file !== undefined, "no such file");
    return file;
  }
}
