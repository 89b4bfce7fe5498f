/**
 * Room for the next start. A node that is started on a full disk has small files to write before it can serve
 * anything, and unless it starts nobody can drain its queues. So each run leaves up to a mebibyte behind, which the
 * next one gives up if it finds no room. Earlier versions ignore the file.
 */
import fs from "node:fs/promises";
import path from "node:path";
import { FreeSpace } from "./free-space.ts";

const NAME = "start-reserve";
const BYTES_MAX = 1_048_576;
/** A start writes less than this. */
const BYTES_MIN = 131_072;
const RETRY_MS = 10_000;

export class StartReserve {
  readonly #directory: string;
  #isBusy = false;
  #nextTryMs = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Before anything is written: gives the reserve up if there is no other room. True if it did. */
  async makeRoom(): Promise<boolean> {
    const freeBytes = await new Promise<number | undefined>((resolve) => {
      new FreeSpace(this.#directory).read((error, bytes) =>
        resolve(error === null ? bytes : undefined),
      );
    });
    // A directory that can't be asked is not there yet, or the next step says what is wrong with it.
    if (freeBytes === undefined || freeBytes >= BYTES_MAX) return false;
    await fs.rm(this.#file, { force: true });
    return true;
  }

  /** Makes it, as large as there is room, unless it is here. To be called now and then. */
  async keep(nowMs: number): Promise<void> {
    if (this.#isBusy || nowMs < this.#nextTryMs) return;
    this.#isBusy = true;
    this.#nextTryMs = nowMs + RETRY_MS;
    // Another start on this directory, which the lock then refused, may have given it up.
    if (!(await this.#isHere())) await this.#make();
    this.#isBusy = false;
  }

  get #file(): string {
    return path.join(this.#directory, NAME);
  }

  async #isHere(): Promise<boolean> {
    return await fs.stat(this.#file).then(
      ({ size }) => size >= BYTES_MIN,
      () => false,
    );
  }

  async #make(): Promise<void> {
    for (let bytes = BYTES_MAX; bytes >= BYTES_MIN; bytes /= 2) {
      try {
        // On the disk at once: some file systems find out only then that there is no room.
        await fs.writeFile(this.#file, new Uint8Array(bytes), { mode: 0o640, flush: true });
        return;
      } catch {
        await fs.rm(this.#file, { force: true }).catch(() => undefined);
      }
    }
  }
}
