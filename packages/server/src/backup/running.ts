/**
 * A lock in the backup repository, so that pruning never deletes data that a running backup needs. Each operation first
 * writes its own lock file and then checks for others, which works across machines. A backup waits for a running prune,
 * which is short. A prune that finds a running backup leaves the chunk files to the next prune. A lock that is not
 * renewed expires by the store's clock, and its owner finds the file removed if it ever resumes.
 */
import { randomBytes } from "node:crypto";
import { KQueueyError } from "@kqueuey/contract";
import type { BackupStore } from "./store.ts";

const SAY_EVERY_MS = 30_000;
const GONE_AFTER_MS = 15 * 60_000;
const LOOK_EVERY_MS = 500;

/** The operation that holds a lock. It is the prefix of the lock's file name, and "removal" means a prune. */
export type Running = "backup" | "removal";

/** One operation's lock file, renewed periodically until it is released. */
export class RunningMark {
  readonly #store: BackupStore;
  readonly #name: string;
  readonly #saying: NodeJS.Timeout;
  #writing: Promise<void> = Promise.resolve();
  #isGone = false;

  private constructor(store: BackupStore, name: string) {
    this.#store = store;
    this.#name = name;
    this.#saying = setInterval(() => {
      // A failed renewal is retried next time. A longer outage of the store also fails the operation itself.
      this.#writing = this.#writing.then(() => this.#sayAgain()).catch(() => undefined);
    }, SAY_EVERY_MS);
    this.#saying.unref();
  }

  static async set(store: BackupStore, what: Running): Promise<RunningMark> {
    const mark = new RunningMark(store, `${what}-${randomBytes(8).toString("hex")}`);
    await mark.#say();
    return mark;
  }

  #say(): Promise<void> {
    return this.#store.write(`running/${this.#name}`, Buffer.from(`${this.#name}\n`));
  }

  /** Renews the lock, but throws if its file was removed, because rewriting it would hide that it had expired. */
  async #sayAgain(): Promise<void> {
    await this.othersRun();
    await this.#say();
  }

  /** Returns whether another live lock of the given kind, or of any kind, exists. */
  async othersRun(kind?: Running): Promise<boolean> {
    const others = await this.#others();
    return others.some(({ name, isGone }) => !isGone && name.startsWith(kind ?? ""));
  }

  /** Removes the expired locks of the given kind, or of any kind. Their owners notice that if they resume. */
  async removeGone(kind?: Running): Promise<void> {
    for (const { name, isGone } of await this.#others()) {
      if (isGone && name.startsWith(kind ?? "")) await this.#store.remove(`running/${name}`);
    }
  }

  async #others(): Promise<readonly { readonly name: string; readonly isGone: boolean }[]> {
    const files = await this.#store.list("running");
    const own = files.find(({ name }) => name === this.#name);
    this.#isGone ||= own === undefined;
    if (own === undefined || this.#isGone) throw this.loss;
    return files
      .filter((file) => file !== own)
      .map(({ name, changedAtMs }) => {
        return { name, isGone: own.changedAtMs - changedAtMs >= GONE_AFTER_MS };
      });
  }

  async waitForRemovals(signal: AbortSignal): Promise<void> {
    while (await this.othersRun("removal")) {
      await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
      if (signal.aborted) throw new KQueueyError("CANCELLED", "interrupted");
    }
    await this.removeGone("removal");
  }

  /** Throws if this lock has expired, because chunk files that its owner relies on may have been pruned. */
  async check(): Promise<void> {
    if (!(await this.isThere())) throw this.loss;
  }

  /** Returns whether this lock is still held. */
  async isThere(): Promise<boolean> {
    const files = await this.#store.list("running");
    this.#isGone ||= files.every(({ name }) => name !== this.#name);
    return !this.#isGone;
  }

  async clear(): Promise<void> {
    clearInterval(this.#saying);
    await this.#writing;
    await this.#store.remove(`running/${this.#name}`);
  }

  /** The error to throw when this lock has expired. */
  get loss(): KQueueyError {
    const text = `${this.#store.where}: this backup stood still for so long that another one took it for dead: try again`;
    return new KQueueyError("UNAVAILABLE", text);
  }
}
