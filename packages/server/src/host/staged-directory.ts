/**
 * Builds a data directory atomically, for restore and salvage. The files are written to a staging folder inside the
 * data directory and moved into place once all are complete, with the identity file (`node.meta`) last.
 *
 * Until then, an empty `groups` folder acts as a guard: every version of KQueuey refuses to start on a directory that
 * has this folder but no identity file. Without the guard, a node could start empty and help to elect a leader that
 * lacks the restored data.
 */
import fs from "node:fs";
import path from "node:path";
import { KQueueyError } from "@kqueuey/contract";
import { syncFolderBlocking } from "./folder-sync.ts";

const STAGING_FOLDER = "restoring";
const GUARD = "groups";
const IDENTITY = "node.meta";
/** The folder that a freshly formatted file system contains. */
export const LOST_AND_FOUND = "lost+found";
/** The data directory of an installed node is also its user's home, where the command keeps its compile cache. */
const USER_CACHE = ".cache";
/** Matches lock files, both held and being acquired. */
const LOCKS = /^(lock|draft)-/;

/** A data directory under construction. Call `finish` or `abandon` to complete it. */
export class StagedDirectory {
  readonly #directory: string;
  /** The staging folder into which the files are written. */
  readonly path: string;

  /**
   * Creates the directory if needed. Throws CONFIG_INVALID if it contains anything except the remains of an interrupted
   * attempt. `why` explains in that error why it must be empty.
   */
  constructor(directory: string, why: string) {
    this.#directory = directory;
    this.path = path.join(directory, STAGING_FOLDER);
    checkEmpty(directory, why);
    this.abandon();
    fs.mkdirSync(path.join(directory, GUARD), { mode: 0o750 });
    syncFolderBlocking(directory);
    fs.mkdirSync(this.path, { mode: 0o750 });
  }

  /** Moves the staged files into place. All of them must be closed. */
  finish(): void {
    const names = fs.readdirSync(this.path).filter((name) => name !== GUARD && name !== IDENTITY);
    for (const name of names) this.#move(name);
    for (const name of fs.readdirSync(path.join(this.path, GUARD))) this.#move(GUARD, name);
    syncFolderBlocking(path.join(this.#directory, GUARD));
    syncFolderBlocking(this.#directory);
    this.#move(IDENTITY);
    syncFolderBlocking(this.#directory);
    fs.rmSync(this.path, { recursive: true });
  }

  /** Removes everything that was staged and leaves the directory empty. */
  abandon(): void {
    // The guard folder is removed last, so a crash never leaves a directory that a node would start on.
    for (const name of namesIn(this.#directory).filter((each) => each !== GUARD))
      this.#remove(name);
    this.#remove(GUARD);
  }

  #move(...names: readonly string[]): void {
    fs.renameSync(path.join(this.path, ...names), path.join(this.#directory, ...names));
  }

  #remove(name: string): void {
    fs.rmSync(path.join(this.#directory, name), { recursive: true, force: true });
  }
}

function checkEmpty(directory: string, why: string): void {
  fs.mkdirSync(directory, { recursive: true, mode: 0o750 });
  const names = namesIn(directory);
  const isStaged = names.includes(STAGING_FOLDER) && !names.includes(IDENTITY);
  const guard = path.join(directory, GUARD);
  const isGuard = names.every((name) => name === GUARD);
  if (isStaged || (isGuard && (names.length === 0 || fs.readdirSync(guard).length === 0))) return;
  throw new KQueueyError("CONFIG_INVALID", `${directory} is not empty: ${why}`);
}

function namesIn(directory: string): readonly string[] {
  const names = fs.readdirSync(directory);
  return names.filter(
    (name) => name !== LOST_AND_FOUND && name !== USER_CACHE && !LOCKS.test(name),
  );
}
