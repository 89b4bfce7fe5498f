/**
 * A data directory while it is being made. Its files come into a folder inside, and to their places once all are there,
 * the identity last. Until then the folder `groups` stands there without one, which every program refuses to start on:
 * a node that began empty could vote away what the others were given.
 */
import fs from "node:fs";
import path from "node:path";
import { KQueueyError } from "@kqueuey/contract";
import { syncFolder } from "./small-files.ts";

const DRAFT = "restoring";
const GUARD = "groups";
const IDENTITY = "node.meta";
/** A disk of its own has this folder from the start. */
export const LOST_AND_FOUND = "lost+found";
/** Locks, held or being taken. */
const LOCKS = /^(lock|draft)-/;

export class DirectoryDraft {
  readonly #directory: string;
  /** Where the files are to be written. */
  readonly path: string;

  /**
   * Makes the directory if need be. Throws CONFIG_INVALID when there is anything in it but what a stopped draft left;
   * `why` says what it has to be empty for.
   */
  constructor(directory: string, why: string) {
    this.#directory = directory;
    this.path = path.join(directory, DRAFT);
    checkEmpty(directory, why);
    this.abandon();
    fs.mkdirSync(path.join(directory, GUARD), { mode: 0o750 });
    syncFolder(directory);
    fs.mkdirSync(this.path, { mode: 0o750 });
  }

  /** Nothing is open there any more: the directory is what the draft was. */
  finish(): void {
    const names = fs.readdirSync(this.path).filter((name) => name !== GUARD && name !== IDENTITY);
    for (const name of names) this.#move(name);
    for (const name of fs.readdirSync(path.join(this.path, GUARD))) this.#move(GUARD, name);
    syncFolder(path.join(this.#directory, GUARD));
    syncFolder(this.#directory);
    this.#move(IDENTITY);
    syncFolder(this.#directory);
    fs.rmSync(this.path, { recursive: true });
  }

  /** Leaves the directory empty. */
  abandon(): void {
    // The guard goes last.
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
  const isDraft = names.includes(DRAFT) && !names.includes(IDENTITY);
  const guard = path.join(directory, GUARD);
  const isGuard = names.every((name) => name === GUARD);
  if (isDraft || (isGuard && (names.length === 0 || fs.readdirSync(guard).length === 0))) return;
  throw new KQueueyError("CONFIG_INVALID", `${directory} is not empty: ${why}`);
}

function namesIn(directory: string): readonly string[] {
  const names = fs.readdirSync(directory);
  return names.filter((name) => name !== LOST_AND_FOUND && !LOCKS.test(name));
}
