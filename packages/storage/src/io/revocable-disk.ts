/**
 * A `Disk` wrapper whose access can be revoked. A group's store has many background tasks, each a chain of disk
 * requests. Revoking its disk ends all of them, so that none can touch the files of a later store of the same group.
 */
import type {
  ByteRange,
  DirectoryEntry,
  Disk,
  DiskDone,
  DiskError,
  FileHandle,
  OpenOptions,
} from "./disk.ts";

const REVOKED: DiskError = { code: "io", message: "the group was dropped from this node" };

/** Forwards every request to another disk until `revoke` is called, and fails every later request. */
export class RevocableDisk implements Disk {
  readonly #disk: Disk;
  readonly #files = new Set<FileHandle>();
  #inFlight = 0;
  #isRevoked = false;
  #revoked: (() => void) | undefined;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Fails all later requests. Calls back once the earlier requests have completed and every file is closed. */
  revoke(done: () => void): void {
    this.#isRevoked = true;
    this.#revoked = done;
    this.#finishRevoking();
  }

  open(path: string, options: OpenOptions, done: DiskDone<FileHandle>): void {
    const opened: DiskDone<FileHandle> = (result) => {
      if (result.ok) this.#files.add(result.value);
      done(result);
    };
    this.#forward(opened, (next) => this.#disk.open(path, options, next));
  }
  close(file: FileHandle, done: DiskDone<undefined>): void {
    this.#forward(done, (next) => {
      this.#files.delete(file);
      this.#disk.close(file, next);
    });
  }
  allocate(file: FileHandle, range: ByteRange, done: DiskDone<undefined>): void {
    this.#forward(done, (next) => this.#disk.allocate(file, range, next));
  }
  write(
    file: FileHandle,
    position: number,
    chunks: readonly Uint8Array[],
    done: DiskDone<undefined>,
  ): void {
    this.#forward(done, (next) => this.#disk.write(file, position, chunks, next));
  }
  sync(file: FileHandle, done: DiskDone<undefined>): void {
    this.#forward(done, (next) => this.#disk.sync(file, next));
  }
  read(file: FileHandle, position: number, length: number, done: DiskDone<Uint8Array>): void {
    this.#forward(done, (next) => this.#disk.read(file, position, length, next));
  }
  size(file: FileHandle, done: DiskDone<number>): void {
    this.#forward(done, (next) => this.#disk.size(file, next));
  }
  truncate(file: FileHandle, bytes: number, done: DiskDone<undefined>): void {
    this.#forward(done, (next) => this.#disk.truncate(file, bytes, next));
  }
  rename(from: string, to: string, done: DiskDone<undefined>): void {
    this.#forward(done, (next) => this.#disk.rename(from, to, next));
  }
  remove(path: string, done: DiskDone<undefined>): void {
    this.#forward(done, (next) => this.#disk.remove(path, next));
  }
  makeDirectory(path: string, done: DiskDone<undefined>): void {
    this.#forward(done, (next) => this.#disk.makeDirectory(path, next));
  }
  list(path: string, done: DiskDone<readonly DirectoryEntry[]>): void {
    this.#forward(done, (next) => this.#disk.list(path, next));
  }
  freeBytes(done: DiskDone<number>): void {
    this.#forward(done, (next) => this.#disk.freeBytes(next));
  }
  syncDirectory(path: string, done: DiskDone<undefined>): void {
    this.#forward(done, (next) => this.#disk.syncDirectory(path, next));
  }

  #forward<T>(done: DiskDone<T>, request: (next: DiskDone<T>) => void): void {
    // A callback must not be called synchronously, so the failure waits for a request that changes nothing.
    if (this.#isRevoked) this.#disk.freeBytes(() => done({ ok: false, error: REVOKED }));
    else request(this.#track(done));
  }

  #track<T>(done: DiskDone<T>): DiskDone<T> {
    this.#inFlight += 1;
    return (result) => {
      done(result);
      this.#inFlight -= 1;
      this.#finishRevoking();
    };
  }

  #finishRevoking(): void {
    const done = this.#revoked;
    if (done === undefined || this.#inFlight > 0) return;
    const [file] = this.#files;
    if (file === undefined) {
      this.#revoked = undefined;
      done();
      return;
    }
    this.#files.delete(file);
    // The file is about to be deleted, so a failed close loses nothing.
    const closed = this.#track<undefined>(() => undefined);
    this.#disk.close(file, closed);
  }
}
