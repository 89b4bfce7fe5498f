/**
 * Records what the sender and the workers observed, and checks it against the delivery guarantees. State is kept in
 * typed arrays indexed by record number, because there are more than 100,000 records.
 */

/** The server's result for one acknowledgement, or "unknown" if the call failed. */
export type AckOutcome = "effective" | "gone" | "stale" | "unknown";

/** A batch that a worker processed. Every array has one element per delivery. */
export interface ProcessedBatch {
  readonly kind: "processed";
  readonly records: readonly number[];
  readonly messageIds: readonly string[];
  readonly attempts: readonly number[];
  readonly fencingTokens: readonly number[];
  readonly outcomes: readonly AckOutcome[];
  /** The values that the worker extracted from each record. */
  readonly countries: readonly string[];
  readonly populations: readonly number[];
  /** When the batch was received and when its acknowledgement returned, in ms of the host's monotonic clock. */
  readonly receivedAtMs: number;
  readonly acknowledgedAtMs: number;
}

/** A batch whose send the cluster confirmed. */
export interface SentBatch {
  readonly kind: "sent";
  readonly records: readonly number[];
  readonly messageIds: readonly string[];
}

/** The totals that the demo prints at the end. */
export interface Summary {
  readonly sent: number;
  readonly delivered: number;
  readonly acknowledged: number;
  readonly redelivered: number;
  /** Messages whose send was confirmed but that were never delivered. Must be 0. */
  readonly lost: number;
  /** Messages that were delivered again after a successful acknowledgement. Must be 0. */
  readonly deliveredAfterAck: number;
  /** Messages that a retried send stored more than once. Must be 0. */
  readonly storedTwice: number;
  readonly longestPauseMs: number;
}

/** Tracks the sends, deliveries and acknowledgements of every record. */
export class Ledger {
  readonly #messageIds: (string | undefined)[];
  readonly #deliveries: Uint16Array;
  readonly #highestToken: Float64Array;
  readonly #acknowledgedToken: Float64Array;
  readonly #counted: Uint8Array;
  readonly #population = new Map<string, number>();
  readonly #arrivals: number[] = [];
  #sent = 0;
  #delivered = 0;
  #redelivered = 0;
  #acknowledged = 0;
  #storedTwice = 0;

  constructor(records: number) {
    this.#messageIds = new Array<string | undefined>(records);
    this.#deliveries = new Uint16Array(records);
    this.#highestToken = new Float64Array(records);
    this.#acknowledgedToken = new Float64Array(records);
    this.#counted = new Uint8Array(records);
  }

  get sent(): number {
    return this.#sent;
  }

  get delivered(): number {
    return this.#delivered;
  }

  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** The total population by country. Each record counts once, even if it was redelivered. */
  get population(): ReadonlyMap<string, number> {
    return this.#population;
  }

  recordSent(batch: SentBatch): void {
    batch.records.forEach((record, index) => {
      this.#sent += 1;
      this.#recordMessageId(record, batch.messageIds[index] ?? "");
    });
  }

  recordProcessed(batch: ProcessedBatch): void {
    this.#arrivals.push(batch.receivedAtMs);
    batch.records.forEach((record, index) => {
      const token = batch.fencingTokens[index] ?? 0;
      this.#delivered += 1;
      if ((batch.attempts[index] ?? 1) > 1) this.#redelivered += 1;
      this.#deliveries[record] = (this.#deliveries[record] ?? 0) + 1;
      this.#highestToken[record] = Math.max(this.#highestToken[record] ?? 0, token);
      this.#recordMessageId(record, batch.messageIds[index] ?? "");
      if (batch.outcomes[index] === "effective") {
        this.#acknowledged += 1;
        this.#acknowledgedToken[record] = token;
      }
      this.#addPopulation(record, batch.countries[index] ?? "", batch.populations[index] ?? 0);
    });
  }

  summary(): Summary {
    let lost = 0;
    let deliveredAfterAck = 0;
    this.#deliveries.forEach((deliveries, record) => {
      if (deliveries === 0 && this.#messageIds[record] !== undefined) lost += 1;
      const acknowledged = this.#acknowledgedToken[record] ?? 0;
      // Fencing tokens only increase, so a higher token proves a later delivery, regardless of the order of the
      // reports.
      if (acknowledged > 0 && (this.#highestToken[record] ?? 0) > acknowledged) {
        deliveredAfterAck += 1;
      }
    });
    return {
      sent: this.#sent,
      delivered: this.#delivered,
      acknowledged: this.#acknowledged,
      redelivered: this.#redelivered,
      lost,
      deliveredAfterAck,
      storedTwice: this.#storedTwice,
      longestPauseMs: longestGap(this.#arrivals),
    };
  }

  /** Records a message id. A second id for the same record means that a retried send was stored twice. */
  #recordMessageId(record: number, messageId: string): void {
    const known = this.#messageIds[record];
    if (known === undefined) this.#messageIds[record] = messageId;
    else if (known !== messageId) this.#storedTwice += 1;
  }

  #addPopulation(record: number, country: string, population: number): void {
    if (this.#counted[record] === 1) return;
    this.#counted[record] = 1;
    this.#population.set(country, (this.#population.get(country) ?? 0) + population);
  }
}

function longestGap(timesMs: readonly number[]): number {
  const ordered = timesMs.toSorted((a, b) => a - b);
  let longest = 0;
  for (let index = 1; index < ordered.length; index += 1) {
    longest = Math.max(longest, (ordered[index] ?? 0) - (ordered[index - 1] ?? 0));
  }
  return longest;
}
