/**
 * Reserves disk space for the next start. A node that starts on a full disk must write some small files before it can
 * serve, and its queues cannot be drained until it has started. Each run therefore leaves a ballast file of up to 1
 * MiB, which the next start deletes if the disk is full. Older versions ignore the file.
 */
import fs from "node:fs/promises";
import path from "node:path";
import { FreeSpace } from "./free-space.ts";

const NAME = "start-reserve";
const BYTES_MAX = 1_048_576;
/** The smallest useful ballast file. Starting a node writes less than this many bytes. */
const BYTES_MIN = 131_072;
const RETRY_MS = 10_000;

/** Creates and releases the ballast file. */
export class StartReserve {
  readonly #directory: string;
  #isBusy = false;
  #nextAttemptMs = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Deletes the ballast file if the disk is full, and returns true in that case. Call it before the first write. */
  async releaseIfFull(): Promise<boolean> {
    const freeBytes = await new Promise<number | undefined>((resolve) => {
      new FreeSpace(this.#directory).read((error, bytes) =>
        resolve(error === null ? bytes : undefined),
      );
    });
    // If `statfs` fails, the directory does not exist yet, or the next startup step reports the problem.
    if (freeBytes === undefined || freeBytes >= BYTES_MAX) return false;
    await fs.rm(this.#file, { force: true });
    return true;
  }

  /** Creates the ballast file if it is missing, as large as the free space allows. Call it periodically. */
  async ensure(nowMs: number): Promise<void> {
    if (this.#isBusy || nowMs < this.#nextAttemptMs) return;
    this.#isBusy = true;
    this.#nextAttemptMs = nowMs + RETRY_MS;
    // A second process, which then failed to get the directory lock, may have deleted the file.
    if (!(await this.#exists())) await this.#make();
    this.#isBusy = false;
  }

  get #file(): string {
    return path.join(this.#directory, NAME);
  }

  async #exists(): Promise<boolean> {
    return await fs.stat(this.#file).then(
      ({ size }) => size >= BYTES_MIN,
      () => false,
    );
  }

  async #make(): Promise<void> {
    for (let bytes = BYTES_MAX; bytes >= BYTES_MIN; bytes /= 2) {
      try {
        // Flush immediately, because some file systems report ENOSPC only then.
        await fs.writeFile(this.#file, new Uint8Array(bytes), { mode: 0o640, flush: true });
        return;
      } catch {
        await fs.rm(this.#file, { force: true }).catch(() => undefined);
      }
    }
  }
}
