/**
 * A `Disk` wrapper that tracks modifying requests in flight, so that shutdown can wait for them. The next process to
 * open the directory must not see files that are still being created or removed.
 */
import type { ByteRange, DirectoryEntry, Disk, DiskDone, FileHandle, OpenOptions } from "./disk.ts";

/** Forwards every request to another disk and reports when all modifications have drained. */
export class DrainingDisk implements Disk {
  readonly #disk: Disk;
  /** Modifying requests that are in flight or whose callback is still running. */
  #changes = 0;
  #changesStarted = 0;
  #waiting: (() => void)[] = [];

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** The number of modifying requests so far. */
  get changesStarted(): number {
    return this.#changesStarted;
  }

  /** Calls back once no modification is in flight, including those that other completions start. */
  drained(done: () => void): void {
    if (this.#changes === 0) done();
    else this.#waiting.push(done);
  }

  open(path: string, options: OpenOptions, done: DiskDone<FileHandle>): void {
    this.#disk.open(path, options, options.mode === "read" ? done : this.#track(done));
  }
  close(file: FileHandle, done: DiskDone<undefined>): void {
    this.#disk.close(file, this.#track(done));
  }
  allocate(file: FileHandle, range: ByteRange, done: DiskDone<undefined>): void {
    this.#disk.allocate(file, range, this.#track(done));
  }
  write(
    file: FileHandle,
    position: number,
    chunks: readonly Uint8Array[],
    done: DiskDone<undefined>,
  ): void {
    this.#disk.write(file, position, chunks, this.#track(done));
  }
  sync(file: FileHandle, done: DiskDone<undefined>): void {
    this.#disk.sync(file, this.#track(done));
  }
  read(file: FileHandle, position: number, length: number, done: DiskDone<Uint8Array>): void {
    this.#disk.read(file, position, length, done);
  }
  recycle(bytes: Uint8Array): void {
    this.#disk.recycle?.(bytes);
  }
  size(file: FileHandle, done: DiskDone<number>): void {
    this.#disk.size(file, done);
  }
  truncate(file: FileHandle, bytes: number, done: DiskDone<undefined>): void {
    this.#disk.truncate(file, bytes, this.#track(done));
  }
  rename(from: string, to: string, done: DiskDone<undefined>): void {
    this.#disk.rename(from, to, this.#track(done));
  }
  remove(path: string, done: DiskDone<undefined>): void {
    this.#disk.remove(path, this.#track(done));
  }
  makeDirectory(path: string, done: DiskDone<undefined>): void {
    this.#disk.makeDirectory(path, this.#track(done));
  }
  list(path: string, done: DiskDone<readonly DirectoryEntry[]>): void {
    this.#disk.list(path, done);
  }
  freeBytes(done: DiskDone<number>): void {
    this.#disk.freeBytes(done);
  }
  syncDirectory(path: string, done: DiskDone<undefined>): void {
    this.#disk.syncDirectory(path, this.#track(done));
  }

  #track<T>(done: DiskDone<T>): DiskDone<T> {
    this.#changes += 1;
    this.#changesStarted += 1;
    return (result) => {
      done(result);
      this.#changes -= 1;
      if (this.#changes > 0) return;
      const waiting = this.#waiting;
      this.#waiting = [];
      for (const each of waiting) each();
    };
  }
}
