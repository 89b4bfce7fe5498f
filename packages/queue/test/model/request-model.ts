/**
 * The part of the reference model that recognises retries. Request ids are kept in two tables that rotate every minute.
 */
import type { TestCommand, TestRequest } from "../commands.ts";
import type { PlainOutcome } from "../driver.ts";

/** What a retry needs: the command, its outcome and, for a receive, the grant. */
export interface RetryRecord {
  readonly command: TestCommand;
  readonly outcome: PlainOutcome;
  readonly grant?: { sequences: number[]; first: number; leaseMs: number };
}

export class RequestsModel {
  #periodStart = 0;
  #current = new Map<string, RetryRecord>();
  #previous = new Map<string, RetryRecord>();

  advance(now: number): void {
    if (now - this.#periodStart < 60_000) return;
    this.#previous = this.#current;
    this.#current = new Map();
    this.#periodStart = now;
  }

  find(id: TestRequest): RetryRecord | undefined {
    if (id === undefined) return undefined;
    return this.#current.get(id) ?? this.#previous.get(id);
  }

  keep(id: TestRequest, record: RetryRecord): void {
    // A receive that granted nothing is executed again when it is retried.
    if (id === undefined || (record.command.op === "receive" && record.grant === undefined)) return;
    this.#current.set(id, record);
  }
}
