/**
 * Lets only one move at a time read a queue, because two would both copy each message. The holder keeps changing the
 * lock's token. Another move watches that token: it gives up if the token changes, and otherwise takes the lock over
 * from a holder that has crashed. No clocks are compared.
 */
import { randomUUID } from "node:crypto";
import type { ClusterClient } from "@kqueuey/client";
import { type ErrorCode, KQueueyError } from "@kqueuey/contract";
import type { SideDeps } from "./sides.ts";

interface LockedQueue {
  readonly client: Pick<ClusterClient, "lockExport">;
  readonly name: string;
}

const RENEWAL_MS = 2_000;
const POLL_MS = 250;
/** The number of polls after which an unchanged lock counts as abandoned: at least eight seconds. */
const ABANDONED_POLLS = 32;
/** A cluster that is full cannot store the lock, and it must still be possible to empty its queues. */
const CANNOT_LOCK: readonly ErrorCode[] = ["LIMIT_REACHED", "STORAGE_FULL"];

/** The lock of one source queue. */
export class QueueLock {
  readonly #queue: LockedQueue;
  readonly #deps: Pick<SideDeps, "notify">;
  readonly #holder = randomUUID();
  #state: "free" | "held" | "lost" = "free";
  /** The token that the cluster has last reported. */
  #token = "";
  #changes = 0;
  #renewedAtMs = 0;
  #renewal: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(queue: LockedQueue, deps: Pick<SideDeps, "notify">) {
    this.#queue = queue;
    this.#deps = deps;
  }

  /** Takes the lock, or throws if another move is running. */
  async acquire(): Promise<void> {
    try {
      if (!(await this.#swap())) await this.#takeOver();
    } catch (error) {
      if (!KQueueyError.is(error) || !CANNOT_LOCK.includes(error.code)) throw error;
      this.#deps.notify(
        `make sure that no other move reads ${this.#queue.name}, which cannot be locked: ${error.message}`,
      );
      return;
    }
    this.#state = "held";
    this.#timer = setInterval(() => void this.#renew(), RENEWAL_MS).unref();
  }

  /** Whether another move has taken the lock over. It asks the cluster if the renewals have been interrupted. */
  async isLost(): Promise<boolean> {
    if (performance.now() - this.#renewedAtMs > 2 * RENEWAL_MS) await this.#renew();
    return this.#state === "lost";
  }

  /** Frees the lock. If that fails, the next move takes it over. */
  async release(): Promise<void> {
    clearInterval(this.#timer);
    await this.#renewal;
    if (this.#state !== "held") return;
    this.#state = "free";
    await this.#queue.client.lockExport(this.#queue.name, this.#token, "").catch(() => undefined);
  }

  async #takeOver(): Promise<void> {
    const { client, name } = this.#queue;
    const first = this.#token;
    this.#deps.notify(`checking whether another move from ${name} is still running`);
    for (let poll = 0; poll < ABANDONED_POLLS && this.#token === first; poll++) {
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      this.#token = await client.lockExport(name, "", "");
    }
    if ((this.#token === first || this.#token === "") && (await this.#swap())) return;
    const text = `nothing was moved, because another move from ${name} is running: wait for it to end, or stop it`;
    throw new KQueueyError("INVALID_ARGUMENT", text, { details: { moved: 0 } });
  }

  /** A failed renewal is ignored, because the move's own calls report an outage. */
  async #renew(): Promise<void> {
    if (this.#state !== "held") return;
    this.#renewal ??= this.#swap()
      .catch(() => true)
      .then((isHeld) => {
        this.#renewal = undefined;
        if (!isHeld) this.#state = "lost";
      });
    await this.#renewal;
  }

  /** Returns whether this move has the lock. After a lost response, the token may be an earlier one of its own. */
  async #swap(): Promise<boolean> {
    const { client, name } = this.#queue;
    const startedAtMs = performance.now();
    this.#changes += 1;
    this.#token = await client.lockExport(name, this.#token, `${this.#holder}.${this.#changes}`);
    this.#renewedAtMs = startedAtMs;
    return this.#token.startsWith(this.#holder);
  }
}
