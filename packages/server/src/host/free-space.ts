/**
 * How much a file system has left for us. It counts in fragments (statvfs(3)); Node 20 names only the size in which it
 * likes to be written, which is the same on most disks, but up to 256 times as much on FUSE, virtiofs and the like.
 */
import { execFile } from "node:child_process";
import fs from "node:fs";

/** Fragments of this size or less: what is liked to be written is one. */
const USUAL_BYTES = 4_096;
/** A host may be too busy to say the size of a fragment; one that has no such program never does. */
const QUESTIONS_MAX = 5;

/** What of `statfs` matters here. Later versions of Node have the last one. */
interface Space {
  readonly bavail: number;
  readonly blocks: number;
  readonly bsize: number;
  readonly frsize?: number;
}

/** The host's ways to find out. */
export interface FreeSpacePorts {
  readonly statfs: (
    path: string,
    done: (error: NodeJS.ErrnoException | null, space: Space) => void,
  ) => void;
  /** The size of a fragment as the program `stat` says it; undefined without such a program. */
  readonly askFragment: (path: string, done: (bytes: number | undefined) => void) => void;
}

/** `allBytes`: how much the file system has at all. */
type Done = (error: NodeJS.ErrnoException | null, bytes: number, allBytes: number) => void;

export class FreeSpace {
  readonly #path: string;
  readonly #ports: FreeSpacePorts;
  /** Of a file system that does not change while we run. */
  #fragmentBytes: number | undefined;
  #questions = 0;

  constructor(path: string, ports: FreeSpacePorts = HOST) {
    this.#path = path;
    this.#ports = ports;
  }

  /** Bytes that a user without privileges may still take. */
  read(done: Done): void {
    this.#ports.statfs(this.#path, (error, space) => {
      if (error !== null) {
        done(error, 0, 0);
        return;
      }
      const tell = (size: number): void => done(null, space.bavail * size, space.blocks * size);
      const known = this.#fragmentBytes ?? space.frsize;
      if (known !== undefined || space.bsize <= USUAL_BYTES) {
        tell(known ?? space.bsize);
        return;
      }
      const learn = (bytes: number | undefined): void => {
        this.#questions += 1;
        const size = bytes ?? space.bsize;
        if (bytes !== undefined || this.#questions >= QUESTIONS_MAX) this.#fragmentBytes = size;
        tell(size);
      };
      try {
        this.#ports.askFragment(this.#path, learn);
      } catch {
        // A host without memory for another process, or that allows none, says so at once.
        learn(undefined);
      }
    });
  }
}

const HOST: FreeSpacePorts = {
  statfs: (path, done) => fs.statfs(path, done),
  askFragment: (path, done) => {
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
