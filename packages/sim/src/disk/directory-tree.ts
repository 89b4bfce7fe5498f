/**
 * The directory tree of the simulated disk. A created, renamed or removed entry is certain to survive a power loss only
 * if its directory was fsynced. Of the unsynced changes in a directory, a prefix survives, because file systems journal
 * them in order. A rename is atomic.
 */
import { assert, type Prng } from "@kqueuey/base";
import type { SimulatedFile } from "./disk-file.ts";

/** A directory, with its current and its durable entries. */
export class SimulatedFolder {
  readonly kind = "directory";
  readonly current: Map<string, SimulatedFile | SimulatedFolder> = new Map();
  readonly durable: Map<string, SimulatedFile | SimulatedFolder> = new Map();

  /** The total size of the files below this directory. */
  get bytes(): number {
    let bytes = 0;
    for (const node of this.current.values()) bytes += node.bytes;
    return bytes;
  }
}

/** A file or a directory. */
export type SimulatedNode = SimulatedFile | SimulatedFolder;

/** A directory entry that is set to a node, or removed. */
interface NameChange {
  readonly folder: SimulatedFolder;
  readonly name: string;
  readonly node: SimulatedNode | undefined;
}

/** The directory tree, with its visible and its durable state. */
export class DirectoryTree {
  root: SimulatedFolder = new SimulatedFolder();
  /** Visible changes that are not yet durable, oldest first. Each inner list is atomic. */
  #pending: (readonly NameChange[])[] = [];

  find(path: string): SimulatedNode | undefined {
    let node: SimulatedNode | undefined = this.root;
    if (path === "") return node;
    for (const part of path.split("/")) {
      if (node?.kind !== "directory") return undefined;
      node = node.current.get(part);
    }
    return node;
  }

  folder(path: string): SimulatedFolder | undefined {
    const node = this.find(path);
    return node?.kind === "directory" ? node : undefined;
  }

  file(path: string): SimulatedFile | undefined {
    const node = this.find(path);
    return node?.kind === "file" ? node : undefined;
  }

  /** Links `node` at `path`. The parent directory must exist. */
  link(path: string, node: SimulatedNode): void {
    this.#change([{ node, ...this.#locate(path) }]);
  }

  /** Removes the entry, after recursively removing everything below it. */
  unlink(path: string): void {
    const node = this.find(path);
    if (node?.kind === "directory") {
      for (const name of [...node.current.keys()]) this.unlink(`${path}/${name}`);
    }
    this.#change([{ node: undefined, ...this.#locate(path) }]);
  }

  rename(from: string, to: string): void {
    const node = this.find(from);
    assert(node !== undefined, "the source of a rename must exist");
    const removed = { node: undefined, ...this.#locate(from) };
    this.#change([removed, { node, ...this.#locate(to) }]);
  }

  /** Makes the directory's entries durable, along with earlier changes in directories that share a rename with it. */
  sync(folder: SimulatedFolder): void {
    const folders = new Set([folder]);
    const synced = new Set<readonly NameChange[]>();
    for (const changes of this.#pending.toReversed()) {
      if (!changes.some((change) => folders.has(change.folder))) continue;
      synced.add(changes);
      for (const change of changes) folders.add(change.folder);
    }
    for (const changes of this.#pending) if (synced.has(changes)) applyDurably(changes);
    this.#pending = this.#pending.filter((changes) => !synced.has(changes));
  }

  /** Simulates a power loss: entries and files revert to their durable state, plus some unsynced changes. */
  losePower(random: Prng): void {
    const stopped = new Set<SimulatedFolder>();
    const mode = random.pick(["none", "all", "some"]);
    for (const changes of this.#pending) {
      const blocked = changes.some((change) => stopped.has(change.folder));
      const kept = mode === "all" || (mode === "some" && random.chance(1, 2));
      if (!blocked && kept) applyDurably(changes);
      else for (const change of changes) stopped.add(change.folder);
    }
    this.#pending = [];
    revertToDurable(this.root, random);
  }

  /** Yields every path with its node in sorted order, each directory before its contents. */
  *walk(path = ""): Generator<readonly [string, SimulatedNode]> {
    const folder = this.folder(path);
    if (folder === undefined) return;
    for (const name of [...folder.current.keys()].sort()) {
      const inner = path === "" ? name : `${path}/${name}`;
      const node = folder.current.get(name);
      if (node !== undefined) yield [inner, node];
      yield* this.walk(inner);
    }
  }

  /** Returns an independent tree in which the current state is durable. */
  copy(): SimulatedFolder {
    return copyFolder(this.root);
  }

  /** Replaces the whole tree with a copy of `root`. */
  replace(root: SimulatedFolder): void {
    this.root = copyFolder(root);
    this.#pending = [];
  }

  #locate(path: string): { folder: SimulatedFolder; name: string } {
    const slash = path.lastIndexOf("/");
    const folder = this.folder(slash < 0 ? "" : path.slice(0, slash));
    assert(folder !== undefined, "the parent directory must exist");
    return { folder, name: path.slice(slash + 1) };
  }

  #change(changes: readonly NameChange[]): void {
    for (const { folder, name, node } of changes) {
      if (node === undefined) folder.current.delete(name);
      else folder.current.set(name, node);
    }
    this.#pending.push(changes);
  }
}

function applyDurably(changes: readonly NameChange[]): void {
  for (const { folder, name, node } of changes) {
    if (node === undefined) folder.durable.delete(name);
    else folder.durable.set(name, node);
  }
}

function revertToDurable(folder: SimulatedFolder, random: Prng): void {
  folder.current.clear();
  for (const name of [...folder.durable.keys()].sort()) {
    const node = folder.durable.get(name);
    if (node === undefined) continue;
    folder.current.set(name, node);
    if (node.kind === "file") node.losePower(random);
    else revertToDurable(node, random);
  }
}

function copyFolder(folder: SimulatedFolder): SimulatedFolder {
  const copy = new SimulatedFolder();
  for (const [name, node] of folder.current) {
    const copied = node.kind === "file" ? node.copy() : copyFolder(node);
    copy.current.set(name, copied);
    copy.durable.set(name, copied);
  }
  return copy;
}
