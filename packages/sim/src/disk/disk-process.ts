/** The `Disk` port of one simulated process. Each request has a latency and may be torn, failed or lost by a fault. */
import { assert, equalBytes, type Prng } from "@kqueuey/base";
import {
  assertDiskPath,
  type ByteRange,
  type DirectoryEntry,
  type Disk,
  type DiskDone,
  type DiskError,
  type DiskResult,
  type FileHandle,
  type OpenOptions,
} from "@kqueuey/storage";
import { type DirectoryTree, SimulatedFolder, type SimulatedNode } from "./directory-tree.ts";
import type { Chance, DiskFaults, LatencyMs } from "./disk-faults.ts";
import { SimulatedFile } from "./disk-file.ts";

/** The scheduler and the random generator of a simulated disk. */
export interface SimulatedDiskPorts {
  /** Calls `task` after `delayMs` virtual ms. */
  readonly schedule: (delayMs: number, task: () => void) => void;
  readonly random: Prng;
}

/** Lets the process intercept disk requests and completions, to simulate crashes and pauses. */
export interface ProcessGate {
  /** Called before each request. Returns false if the process has crashed, in which case the request is dropped. */
  mayRequest(): boolean;
  /** Delivers a completion to the process: immediately, after a pause, or never. */
  deliver(completion: () => void): void;
}

/** A counter shared between the disk and its processes. */
export interface Counter {
  count: number;
}

interface OpenFile {
  /** The path at which the file was opened. */
  readonly path: string;
  readonly file: SimulatedFile;
  readonly options: OpenOptions;
}

/** A request in flight. `tear` applies the partial effect that a crash during the request leaves. */
interface Request {
  readonly tear: (() => void) | undefined;
}

/** The latency, possible failure and effect of a request. */
interface RequestSpec<T> {
  readonly latencyMs: number;
  readonly error?: { readonly chance: Chance; readonly failed?: () => void };
  readonly tear?: () => void;
  readonly perform: () => DiskResult<T>;
}

/** Implements `Disk` for the lifetime of one process. */
export class DiskProcess implements Disk {
  readonly #ports: SimulatedDiskPorts;
  readonly #names: DirectoryTree;
  readonly #faults: DiskFaults;
  readonly #injected: Counter;
  readonly #writes: Counter;
  readonly #gate: ProcessGate;
  readonly #open = new Map<FileHandle, OpenFile>();
  readonly #requests = new Set<Request>();
  #handles = 0;
  #dead = false;

  constructor(
    ports: SimulatedDiskPorts,
    parts: {
      readonly names: DirectoryTree;
      readonly faults: DiskFaults;
      readonly injected: Counter;
      readonly writes: Counter;
      readonly gate: ProcessGate;
    },
  ) {
    this.#ports = ports;
    this.#names = parts.names;
    this.#faults = parts.faults;
    this.#injected = parts.injected;
    this.#writes = parts.writes;
    this.#gate = parts.gate;
  }

  get openFiles(): number {
    return this.#open.size;
  }

  get pending(): number {
    return this.#requests.size;
  }

  /**
   * Returns the paths of leaked handles. A handle counts as leaked if its file was removed, or if the file has more
   * than `USERS_MAX` open handles.
   */
  leftOpen(): string[] {
    const named = new Set<SimulatedNode>();
    for (const [, node] of this.#names.walk()) named.add(node);
    const users = new Map<SimulatedFile, number>();
    const left: string[] = [];
    for (const { path, file } of this.#open.values()) {
      const others = users.get(file) ?? 0;
      if (!named.has(file) || others >= USERS_MAX) left.push(path);
      users.set(file, others + 1);
    }
    return left;
  }

  die(random: Prng): void {
    this.#dead = true;
    for (const request of this.#requests) if (random.chance(1, 2)) request.tear?.();
    this.#requests.clear();
  }

  open(path: string, options: OpenOptions, done: DiskDone<FileHandle>): void {
    assertDiskPath(path, "file");
    this.#request(done, {
      latencyMs: this.#readLatency(),
      perform: () => {
        if (options.mode === "create") {
          if (this.#names.find(path) !== undefined) return failure("exists", path);
          if (this.#names.folder(parentOf(path)) === undefined) return failure("not-found", path);
          this.#names.link(path, new SimulatedFile());
        }
        const file = this.#names.file(path);
        if (file === undefined) return failure("not-found", path);
        this.#handles += 1;
        const handle = this.#handles as FileHandle;
        this.#open.set(handle, { path, file, options });
        return { ok: true, value: handle };
      },
    });
  }

  close(handle: FileHandle, done: DiskDone<undefined>): void {
    this.#openFile(handle);
    this.#open.delete(handle);
    this.#request(done, { latencyMs: 0, perform: () => DONE });
  }

  allocate(handle: FileHandle, range: ByteRange, done: DiskDone<undefined>): void {
    const { file } = this.#writableFile(handle);
    const { from, to } = range;
    assert(from <= to && from <= file.bytes, "an allocation must not leave a hole");
    this.#request(done, {
      latencyMs: this.#syncLatency() + this.#writeLatency(),
      error: { chance: this.#faults.syncError, failed: () => file.zero(from, to) },
      tear: () => file.zero(from, this.#ports.random.between(from, to)),
      perform: () => {
        if (!this.#fits(to - file.bytes)) return failure("no-space", "allocate");
        file.zero(from, to);
        if (!this.#faults.ignoreSync) file.makeDurable(file.dirtyPages());
        return DONE;
      },
    });
  }

  write(
    handle: FileHandle,
    position: number,
    chunks: readonly Uint8Array[],
    done: DiskDone<undefined>,
  ): void {
    const { file, options } = this.#writableFile(handle);
    assert(position >= 0, "the position of a write must not be negative");
    const bytes = joined(chunks);
    const dsync = options.dsync === true;
    this.#writes.count += 1;
    this.#request(done, {
      latencyMs: this.#writeLatency() + (dsync ? this.#syncLatency() : 0),
      error: {
        chance: this.#faults.writeError,
        failed: () => file.writePart(position, bytes, this.#ports.random),
      },
      tear: () => file.writePart(position, bytes, this.#ports.random),
      perform: () => {
        assert(isJoined(chunks, bytes), "bytes changed while they were being written");
        if (!this.#fits(position + bytes.length - file.bytes)) return failure("no-space", "write");
        if (this.#faults.misdirectedWrite) {
          this.#faults.misdirectedWrite = false;
          this.#misdirectWrite(file, position, bytes);
          return DONE;
        }
        file.write(position, bytes);
        if (dsync && !this.#faults.ignoreSync) {
          file.makeDurable(file.dirtyPagesOf(position, bytes.length));
        }
        return DONE;
      },
    });
  }

  sync(handle: FileHandle, done: DiskDone<undefined>): void {
    const { file } = this.#openFile(handle);
    const synced = file.dirtyPages();
    this.#request(done, {
      latencyMs: this.#syncLatency(),
      error: { chance: this.#faults.syncError, failed: () => file.abandon(synced) },
      perform: () => {
        if (!this.#faults.ignoreSync) file.makeDurable(synced);
        return DONE;
      },
    });
  }

  read(handle: FileHandle, position: number, length: number, done: DiskDone<Uint8Array>): void {
    const { file, path } = this.#openFile(handle);
    assert(position >= 0 && length >= 0, "the position and length of a read must not be negative");
    this.#request(done, {
      latencyMs: this.#readLatency(),
      error: { chance: this.#faults.unreadable?.test(path) ? ALWAYS : this.#faults.readError },
      perform: () => ({ ok: true, value: file.read(position, length) }),
    });
  }

  size(handle: FileHandle, done: DiskDone<number>): void {
    const { file } = this.#openFile(handle);
    this.#request(done, {
      latencyMs: 0,
      perform: () => ({ ok: true, value: file.bytes }),
    });
  }

  truncate(handle: FileHandle, bytes: number, done: DiskDone<undefined>): void {
    const { file } = this.#writableFile(handle);
    assert(bytes >= 0, "the length of a file must not be negative");
    this.#request(done, {
      latencyMs: this.#writeLatency(),
      tear: () => file.truncate(bytes),
      perform: () => {
        file.truncate(bytes);
        return DONE;
      },
    });
  }

  rename(from: string, to: string, done: DiskDone<undefined>): void {
    assertDiskPath(from, "file");
    assertDiskPath(to, "file");
    this.#request(done, {
      latencyMs: this.#writeLatency(),
      perform: () => {
        const node = this.#names.find(from);
        if (node === undefined) return failure("not-found", from);
        if (this.#names.folder(parentOf(to)) === undefined) return failure("not-found", to);
        const replaced = this.#names.find(to);
        if (replaced !== undefined && !replaceable(node, replaced)) return failure("exists", to);
        this.#names.rename(from, to);
        return DONE;
      },
    });
  }

  remove(path: string, done: DiskDone<undefined>): void {
    assertDiskPath(path, "file");
    this.#request(done, {
      latencyMs: this.#writeLatency(),
      perform: () => {
        if (this.#names.find(path) !== undefined) this.#names.unlink(path);
        return DONE;
      },
    });
  }

  makeDirectory(path: string, done: DiskDone<undefined>): void {
    assertDiskPath(path, "directory");
    this.#request(done, {
      latencyMs: this.#writeLatency(),
      perform: () => this.#makeFolders(path),
    });
  }

  list(path: string, done: DiskDone<readonly DirectoryEntry[]>): void {
    assertDiskPath(path, "directory");
    this.#request(done, {
      latencyMs: this.#readLatency(),
      perform: () => {
        const entries: DirectoryEntry[] = [];
        for (const [name, node] of this.#names.folder(path)?.current ?? []) {
          const bytes = node.kind === "file" ? node.bytes : 0;
          entries.push({ name, kind: node.kind, bytes });
        }
        return { ok: true, value: entries.sort((a, b) => (a.name < b.name ? -1 : 1)) };
      },
    });
  }

  freeBytes(done: DiskDone<number>): void {
    this.#request(done, {
      latencyMs: 0,
      perform: () => ({
        ok: true,
        value: Math.max(0, this.#faults.capacityBytes - this.#names.root.bytes),
      }),
    });
  }

  syncDirectory(path: string, done: DiskDone<undefined>): void {
    assertDiskPath(path, "directory");
    this.#request(done, {
      latencyMs: this.#syncLatency(),
      error: { chance: this.#faults.syncError },
      perform: () => {
        const folder = this.#names.folder(path);
        if (folder === undefined) return failure("not-found", path);
        if (!this.#faults.ignoreSync) this.#names.sync(folder);
        return DONE;
      },
    });
  }

  #request<T>(done: DiskDone<T>, spec: RequestSpec<T>): void {
    if (this.#dead || !this.#gate.mayRequest()) return;
    const request: Request = { tear: spec.tear };
    this.#requests.add(request);
    this.#ports.schedule(spec.latencyMs, () => {
      if (!this.#requests.delete(request)) return;
      if (spec.error !== undefined && this.#draw(spec.error.chance)) {
        spec.error.failed?.();
        this.#injected.count += 1;
        this.#gate.deliver(() => done(failure("io", "simulated failure")));
        return;
      }
      const result = spec.perform();
      this.#gate.deliver(() => done(result));
    });
  }

  /** Writes to a wrong offset or a wrong file. The intended file still grows as if the write had succeeded. */
  #misdirectWrite(intended: SimulatedFile, position: number, bytes: Uint8Array): void {
    const { random } = this.#ports;
    this.#injected.count += 1;
    intended.extend(position + bytes.length);
    const files = [...this.#names.walk()].flatMap(([, node]) => (node.kind === "file" ? node : []));
    const file = random.chance(1, 2) ? intended : random.pick(files);
    const block = random.between(0, Math.floor(file.bytes / BLOCK_BYTES)) * BLOCK_BYTES;
    if (file !== intended || block !== position) file.overwrite(block, bytes);
  }

  #makeFolders(path: string): DiskResult<undefined> {
    let at = "";
    for (const part of path === "" ? [] : path.split("/")) {
      at = at === "" ? part : `${at}/${part}`;
      const node = this.#names.find(at);
      if (node?.kind === "file") return failure("exists", at);
      if (node === undefined) this.#names.link(at, new SimulatedFolder());
    }
    return DONE;
  }

  #openFile(handle: FileHandle): OpenFile {
    const open = this.#open.get(handle);
    assert(open !== undefined || this.#dead, "the file is not open");
    return open ?? { path: "", file: new SimulatedFile(), options: { mode: "write" } };
  }

  #writableFile(handle: FileHandle): OpenFile {
    const open = this.#openFile(handle);
    assert(open.options.mode !== "read", "the file is open for reading only");
    return open;
  }

  #fits(more: number): boolean {
    if (more <= 0 || this.#faults.capacityBytes === Number.MAX_SAFE_INTEGER) return true;
    if (this.#names.root.bytes + more <= this.#faults.capacityBytes) return true;
    this.#injected.count += 1;
    return false;
  }

  #draw(chance: Chance): boolean {
    return chance.of > 0 && this.#ports.random.chance(chance.of, chance.outOf);
  }

  #latency(range: LatencyMs): number {
    return this.#ports.random.between(range.from, range.to);
  }

  #readLatency(): number {
    return this.#latency(this.#faults.readLatencyMs);
  }

  #writeLatency(): number {
    return this.#latency(this.#faults.writeLatencyMs);
  }

  #syncLatency(): number {
    const slow = this.#draw(this.#faults.slowSync) ? this.#faults.slowSyncMs : 0;
    return this.#latency(this.#faults.syncLatencyMs) + slow;
  }
}

/** A file may be open once for writing and once for reading. */
const USERS_MAX = 2;

/** Misdirected writes land on multiples of this. */
const BLOCK_BYTES = 4096;

const ALWAYS: Chance = { of: 1, outOf: 1 };

const DONE: DiskResult<undefined> = { ok: true, value: undefined };

function failure<T>(code: DiskError["code"], message: string): DiskResult<T> {
  return { ok: false, error: { code, message } };
}

function parentOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "" : path.slice(0, slash);
}

/** A file can replace a file, and a directory can replace an empty directory. */
function replaceable(node: SimulatedNode, replaced: SimulatedNode): boolean {
  if (node.kind === "file") return replaced.kind === "file";
  return replaced.kind === "directory" && replaced.current.size === 0;
}

function isJoined(chunks: readonly Uint8Array[], bytes: Uint8Array): boolean {
  let at = 0;
  for (const chunk of chunks) {
    if (!equalBytes(chunk, bytes.subarray(at, at + chunk.length))) return false;
    at += chunk.length;
  }
  return at === bytes.length;
}

function joined(chunks: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const chunk of chunks) length += chunk.length;
  const bytes = new Uint8Array(length);
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}
