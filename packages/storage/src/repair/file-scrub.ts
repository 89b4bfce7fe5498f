/**
 * The part of a pass of the scrub (see scrubber.ts) that verifies what a node can write again without its peers.
 *
 * The work is a lazy sequence of checks, so each check sees the files as they are when it starts. No file stays open
 * or pinned between two checks, and the sequence can be abandoned at any point.
 */
import type { ScrubbedFile } from "../api/store-types.ts";
import type { Disk } from "../io/disk.ts";
import { readWholeFile } from "../io/files.ts";
import { corruptionFailure, type StoreFailure } from "../io/store-result.ts";

/** Bytes that the scrub reads at a time. A larger entry, unit or directory is read alone. */
export const READ_BYTES_MAX: number = 256 * 1024;
/** Every step counts as at least this many bytes, so that the rate limit also limits the number of small reads. */
export const STEP_BYTES_MIN: number = 32 * 1024;

/** Verifies a piece of a file and starts its repair if necessary. It completes with the number of bytes read. */
export type FileCheck = (done: (bytes: number) => void) => void;

/** What the checks need from the storage that owns the files. */
export interface FileCheckDeps {
  readonly disk: Disk;
  /** True once the files are no longer in use. They may have been deleted, and must not be written. */
  isStopped(): boolean;
  /** Reports corruption that the node is about to repair from memory. */
  rewriting(corruption: StoreFailure): void;
}

interface FileScrubDeps {
  spend(bytes: number): void;
  stepped(): void;
}

/** Runs a sequence of checks, one in each step. */
export class FileScrub {
  /** The progress of a pass counts only entries. */
  readonly entriesLeft = 0;
  isBusy = false;
  isFinished = false;
  readonly #checks: Iterator<FileCheck, void>;
  readonly #deps: FileScrubDeps;

  constructor(checks: Iterator<FileCheck, void>, deps: FileScrubDeps) {
    this.#checks = checks;
    this.#deps = deps;
  }

  step(): void {
    const check = this.#checks.next();
    if (check.done === true) {
      this.isFinished = true;
      this.#deps.stepped();
      return;
    }
    this.isBusy = true;
    check.value((bytes) => {
      this.isBusy = false;
      this.#deps.spend(Math.max(STEP_BYTES_MIN, bytes));
      this.#deps.stepped();
    });
  }
}

/** Checks a file that is replaced atomically. An unreadable file is replaced too, because memory has its contents. */
export function wholeFileCheck(deps: FileCheckDeps, file: ScrubbedFile): FileCheck {
  return (done) =>
    readWholeFile(deps.disk, file.path, (read) => {
      if (!deps.isStopped() && !(read.ok && file.isIntact(read.value))) {
        const problem = read.ok && read.value === undefined ? "is missing" : "is corrupt";
        deps.rewriting(read.ok ? corruptionFailure(file.path, problem) : read.failure);
        file.rewrite();
      }
      done(read.ok ? (read.value?.length ?? 0) : 0);
    });
}
