/** The model of a queue's history of finished messages. A run is too short to reach the size limits. */

/** What the model needs of a message that finishes. */
interface Finishing {
  readonly id: string | number;
  readonly body: string;
  readonly count: number;
  readonly token: number;
  readonly uncountedToken?: number | undefined;
  readonly failure: string;
}

/** The expected record of a finished message. */
export interface ExpectedRecord extends Omit<Finishing, "token" | "uncountedToken"> {
  readonly outcome: string;
  readonly worker: string;
  readonly at: number;
}

/** The records that one queue must have. */
export class HistoryModel {
  #periodMs = 0;
  /** The number of records since the history was turned on. */
  #written = 0;
  #records: ExpectedRecord[] = [];
  readonly #receives: { readonly firstToken: number; readonly worker: string }[] = [];

  /** Returns the records at the cluster time `now`, oldest first. */
  recordsAt(now: number): ExpectedRecord[] {
    return this.#records.filter(({ at }) => now < at + this.#periodMs);
  }

  /** Whether a caller that has read nothing yet has missed records. */
  hasGapAt(now: number): boolean {
    return this.#written > this.recordsAt(now).length;
  }

  /** A period of 0 turns the history off. */
  setPeriod(periodMs: number, now: number): void {
    this.#records = this.recordsAt(now);
    this.#periodMs = periodMs;
    if (periodMs === 0) this.#written = 0;
  }

  received(firstToken: number, worker: string): void {
    if (this.#periodMs > 0 || this.#receives.length > 0)
      this.#receives.push({ firstToken, worker: this.#periodMs > 0 ? worker : "" });
  }

  finished(message: Finishing, outcome: string, at: number): void {
    if (this.#periodMs === 0) return;
    const { id, body, count, failure } = message;
    const token = message.uncountedToken ?? message.token;
    const receive = this.#receives.findLast(({ firstToken }) => firstToken <= token);
    const worker = outcome === "moved" ? "" : (receive?.worker ?? "");
    this.#written += 1;
    this.#records.push({ id, body, count, failure, outcome, worker, at });
  }

  clear(): void {
    this.#records = [];
  }
}
