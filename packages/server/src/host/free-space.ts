/**
 * Reads the free space of a file system. Block counts are in units of the fragment size (statvfs(3)), but Node 20
 * exposes only the preferred I/O size. The two sizes are equal on most disks, but the preferred I/O size is up to 256
 * times larger on FUSE, virtiofs and similar file systems.
 */
import { execFile } from "node:child_process";
import fs from "node:fs";

/** A preferred I/O size up to this value is assumed to equal the fragment size. */
const USUAL_BLOCK_BYTES = 4_096;
/** How often `stat` is tried. It may fail temporarily on a busy host, or permanently if it is not installed. */
const STAT_ATTEMPTS_MAX = 5;

/** The relevant fields of `statfs`. Only newer versions of Node provide `frsize`. */
interface Space {
  readonly bavail: number;
  readonly blocks: number;
  readonly bsize: number;
  readonly frsize?: number;
}

/** The system calls that `FreeSpace` uses. */
export interface FreeSpacePorts {
  readonly statfs: (
    path: string,
    done: (error: NodeJS.ErrnoException | null, space: Space) => void,
  ) => void;
  /** Gets the fragment size from the `stat` program. Yields undefined if that fails. */
  readonly readFragmentSize: (path: string, done: (bytes: number | undefined) => void) => void;
}

/** `allBytes` is the total size of the file system. */
type Done = (error: NodeJS.ErrnoException | null, bytes: number, allBytes: number) => void;

/** Reports the free and total bytes of the file system that contains a path. */
export class FreeSpace {
  readonly #path: string;
  readonly #ports: FreeSpacePorts;
  /** Cached, because the fragment size does not change while the node runs. */
  #fragmentBytes: number | undefined;
  #statAttempts = 0;

  constructor(path: string, ports: FreeSpacePorts = HOST) {
    this.#path = path;
    this.#ports = ports;
  }

  /** Reads the number of bytes available to an unprivileged user. */
  read(done: Done): void {
    this.#ports.statfs(this.#path, (error, space) => {
      if (error !== null) {
        done(error, 0, 0);
        return;
      }
      const report = (size: number): void => done(null, space.bavail * size, space.blocks * size);
      const known = this.#fragmentBytes ?? space.frsize;
      if (known !== undefined || space.bsize <= USUAL_BLOCK_BYTES) {
        report(known ?? space.bsize);
        return;
      }
      const onFragmentSize = (bytes: number | undefined): void => {
        this.#statAttempts += 1;
        const size = bytes ?? space.bsize;
        if (bytes !== undefined || this.#statAttempts >= STAT_ATTEMPTS_MAX)
          this.#fragmentBytes = size;
        report(size);
      };
      try {
        this.#ports.readFragmentSize(this.#path, onFragmentSize);
      } catch {
        // Spawning throws synchronously if the host is out of memory or forbids child processes.
        onFragmentSize(undefined);
      }
    });
  }
}

const HOST: FreeSpacePorts = {
  statfs: (path, done) => fs.statfs(path, done),
  readFragmentSize: (path, done) => {
    if (process.platform !== "linux") {
      done(undefined);
      return;
    }
    execFile("stat", ["-f", "-c", "%S", path], { timeout: 5_000 }, (error, output) => {
      const bytes = Number(output);
      done(error === null && Number.isInteger(bytes) && bytes > 0 ? bytes : undefined);
    });
  },
};
