/**
 * The auditor's model of request deduplication, which lets a retry return the outcome of the first attempt. A
 * standalone request id is kept for 60 to 120 seconds of cluster time, in two maps that rotate every 60 seconds. A
 * request within a session is kept while its sequence number is among the session's latest 64.
 */

import type { AuditedCommand, Counted } from "./entry-reader.ts";
import type { JobCommand } from "./jobs/job-commands.ts";
import type { AuditedOutcome } from "./outcome.ts";

const WINDOW_MS = 60_000;
/** The number of sequence numbers, up to a session's highest, for which outcomes are kept. */
const SESSION_WINDOW = 64;

interface Session {
  highest: number;
  readonly outcomes: Map<number, StoredOutcome>;
}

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
  readonly #sessions = new Map<number, Session>();
  #opened = 0;

  advance(now: number): void {
    if (now - this.#began < WINDOW_MS) return;
    this.#previous = this.#current;
    this.#current = new Map();
    this.#began = now;
  }

  openSession(): void {
    this.#opened += 1;
    this.#sessions.set(this.#opened, { highest: 0, outcomes: new Map() });
  }

  /** Returns "expired" if the outcome of the request can no longer be determined. */
  find(key: string, counted: Counted | undefined): StoredOutcome | "expired" | undefined {
    if (counted === undefined) return this.#current.get(key) ?? this.#previous.get(key);
    const session = this.#sessions.get(counted.session);
    if (session === undefined || counted.count <= session.highest - SESSION_WINDOW) {
      return "expired";
    }
    return session.outcomes.get(counted.count);
  }

  remember(key: string, counted: Counted | undefined, stored: StoredOutcome): void {
    if (counted === undefined) {
      this.#current.set(key, stored);
      return;
    }
    const session = this.#sessions.get(counted.session);
    session?.outcomes.set(counted.count, stored);
    if (session !== undefined) session.highest = Math.max(session.highest, counted.count);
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

/** Whether a command sends jobs under a deduplication key, whose hash ends with "key!", without having claimed it. */
export function hasUnclaimedKey(
  command: JobCommand & { readonly requestKey: string | undefined },
): boolean {
  if (command.step !== "sendJobs" || command.requestKey?.endsWith("6b657921") !== true)
    return false;
  return command.messages.every(({ deduplicationId }) => deduplicationId === "");
}
