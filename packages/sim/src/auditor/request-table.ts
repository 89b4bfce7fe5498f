/**
 * The auditor's model of request deduplication, which lets a retry return the outcome of the first attempt. A
 * request id is kept for 60 to 120 seconds of cluster time, in two maps that rotate every 60 seconds. An outage can
 * keep an id for longer, but from level 11 a deduplication key ends a day after the hour in which its map was begun.
 */

import type { AuditedCommand } from "./entry-reader.ts";
import type { JobCommand } from "./jobs/job-commands.ts";
import type { AuditedOutcome } from "./outcome.ts";

const WINDOW_MS = 60_000;
const HOUR_MS = 3_600_000;

/** The stored outcome of a request. */
export interface StoredOutcome {
  readonly kind: AuditedCommand["kind"];
  readonly queueId: number;
  readonly outcome: AuditedOutcome;
}

/** Stores the outcomes of recent requests so that retries can be replayed. */
export class RequestTable {
  #current = new Map<string, StoredOutcome>();
  #previous = new Map<string, StoredOutcome>();
  #began = 0;
  #previousBegan = 0;
  #now = 0;
  /** Whether the level lets a deduplication key end while it is in this table. */
  endsKeys = false;

  advance(now: number): void {
    this.#now = now;
    if (now - this.#began < WINDOW_MS) return;
    this.#previous = this.#current;
    this.#current = new Map();
    this.#previousBegan = this.#began;
    this.#began = now;
  }

  find(key: string): StoredOutcome | undefined {
    const keysEndAt = (Math.floor(this.#previousBegan / HOUR_MS) + 25) * HOUR_MS + WINDOW_MS;
    const hasEnded = this.endsKeys && this.#now > keysEndAt && isDeduplicationKey(key);
    return this.#current.get(key) ?? (hasEnded ? undefined : this.#previous.get(key));
  }

  remember(key: string, stored: StoredOutcome): void {
    this.#current.set(key, stored);
  }
}

/**
 * Returns the key of the request id that the caller gave. A partition stores that id with its first bytes xored with
 * `distance`, the difference between its own id and that of its queue.
 */
export function callerKeyOf(storedKey: string, distance: number): string {
  if (distance === 0) return storedKey;
  const byte = Number.parseInt(storedKey.slice(0, 2), 16) ^ (distance % 256);
  const rest = callerKeyOf(storedKey.slice(2), Math.floor(distance / 256));
  return byte.toString(16).padStart(2, "0") + rest;
}

/** Whether a request id is that of a deduplication key, whose hash ends with "key!". */
export function isDeduplicationKey(requestKey: string): boolean {
  return requestKey.endsWith("6b657921");
}

/** Whether a request id is that of a batch key, whose hash ends with "bat!". */
export function isBatchKey(requestKey: string): boolean {
  return requestKey.endsWith("62617421");
}

/** Whether a command sends jobs under a deduplication key without having claimed it. */
export function hasUnclaimedKey(
  command: JobCommand & { readonly requestKey: string | undefined },
): boolean {
  if (command.step !== "sendJobs" || !isDeduplicationKey(command.requestKey ?? "")) return false;
  return command.messages.every(({ deduplicationId }) => deduplicationId === "");
}
