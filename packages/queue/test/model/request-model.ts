/**
 * The part of the reference model that recognises retries. Request ids are kept in two tables that rotate every minute,
 * or per session.
 */
import type { TestCommand, TestRequest } from "../commands.ts";
import type { PlainOutcome } from "../driver.ts";

/** What a retry needs: the command, its outcome and, for a receive, the grant. */
export interface RetryRecord {
  readonly command: TestCommand;
  readonly outcome: PlainOutcome;
  readonly grant?: { sequences: number[]; first: number; leaseMs: number };
}

interface ModelSession {
  highest: number;
  outcomes: Map<number, RetryRecord>;
}

export class RequestsModel {
  #periodStart = 0;
  #current = new Map<string, RetryRecord>();
  #previous = new Map<string, RetryRecord>();
  readonly #sessions = new Map<number, ModelSession>();
  #nextSession = 1;

  advance(now: number): void {
    if (now - this.#periodStart < 60_000) return;
    this.#previous = this.#current;
    this.#current = new Map();
    this.#periodStart = now;
  }

  openSession(): number {
    const sessionId = this.#nextSession++;
    this.#sessions.set(sessionId, { highest: 0, outcomes: new Map() });
    return sessionId;
  }

  find(id: TestRequest): RetryRecord | "expired" | undefined {
    if (id === undefined) return undefined;
    if (typeof id === "string") return this.#current.get(id) ?? this.#previous.get(id);
    const session = this.#sessions.get(id.session);
    if (session === undefined || id.count <= session.highest - 64) return "expired";
    return session.outcomes.get(id.count);
  }

  keep(id: TestRequest, record: RetryRecord): void {
    // A receive that granted nothing is executed again when it is retried.
    if (id === undefined || (record.command.op === "receive" && record.grant === undefined)) return;
    if (typeof id === "string") {
      this.#current.set(id, record);
      return;
    }
    const session = this.#sessions.get(id.session);
    if (session === undefined) return;
    session.outcomes.set(id.count, record);
    session.highest = Math.max(session.highest, id.count);
  }
}
