/**
 * Leases that came together. They are kept together, too: a message that is done before anything is due costs no more
 * than its place here.
 */
import type { ReceiptName } from "./receipts.ts";

/** What a lease is kept of. */
export interface Leased {
  readonly id: string;
  readonly queue: string;
  readonly receipt: ReceiptName;
  readonly receiptHandle: string;
  readonly receiveCount: number;
  /** Monotonic ms when the lease ends at the earliest. */
  deadlineMs: number;
  /** Where the lease is kept; undefined: it is not. */
  batch: LeaseBatch | undefined;
  place: number;
  /** Whether somebody works on the message. */
  isBegun: boolean;
  /** Its place among the handlers that run, while it has one. */
  runsAt: number;
  /** Whether a tombstone or a release was asked for: its answer says what became of the lease. */
  readonly settled: boolean;
}

/** On what terms the leases of a batch are kept. */
export interface LeaseTerms {
  /** The part of a lease that is used up when it is renewed. */
  readonly used: number;
  /** A lease is given up this long before its end. */
  readonly marginMs: number;
  /** A node said that the lease is over. */
  ended(message: Leased): void;
  /** Whoever works on the message has said how long its lease is to be. */
  extended(message: Leased): void;
  /** Whoever works on the message has deleted it or given it back. */
  done(message: Leased): void;
}

export class LeaseBatch {
  readonly terms: LeaseTerms;
  /** By place; undefined where the lease is kept no longer. */
  readonly messages: (Leased | undefined)[];
  /** Leases that are kept. */
  count: number;
  /** What the next renewal asks for. */
  leaseMs: number;
  /** No lease of them ends before. */
  untilMs: number;
  renewAtMs: number;
  /** When they are to be made shorter, if they still are. */
  cutAtMs: number = Number.POSITIVE_INFINITY;
  /** Renewals that are not answered yet. */
  renewing = 0;
  /** What the guard calls them; 0: it does not have them. */
  guardId = 0;
  /** How many the guard's thread knows of. */
  guarded: number;

  constructor(messages: readonly Leased[], leaseMs: number, terms: LeaseTerms) {
    this.terms = terms;
    this.messages = [...messages];
    this.count = messages.length;
    this.guarded = messages.length;
    this.leaseMs = leaseMs;
    this.untilMs = Number.POSITIVE_INFINITY;
    for (let place = 0; place < messages.length; place++) {
      const message = messages[place];
      if (message === undefined) continue;
      message.batch = this;
      message.place = place;
      if (message.deadlineMs < this.untilMs) this.untilMs = message.deadlineMs;
    }
    this.renewAtMs = this.untilMs - leaseMs * (1 - terms.used);
  }

  /** When the first of them is given up. */
  get lostMs(): number {
    return this.untilMs - this.terms.marginMs;
  }

  get dueMs(): number {
    return this.renewing > 0 ? this.lostMs : Math.min(this.renewAtMs, this.cutAtMs, this.lostMs);
  }

  /** Those whose lease ends too soon for any work. */
  lostAt(nowMs: number): readonly Leased[] {
    if (nowMs < this.lostMs) return [];
    const { marginMs } = this.terms;
    return this.living().filter(({ deadlineMs }) => nowMs >= deadlineMs - marginMs);
  }

  living(): Leased[] {
    return this.messages.filter((message) => message !== undefined);
  }

  drop(message: Leased): void {
    this.messages[message.place] = undefined;
    this.count -= 1;
    message.batch = undefined;
  }

  /** Deadlines have changed, or the first of them went. */
  look(): void {
    this.untilMs = Number.POSITIVE_INFINITY;
    for (const { deadlineMs } of this.living()) this.untilMs = Math.min(this.untilMs, deadlineMs);
    this.renewAtMs = this.untilMs - this.leaseMs * (1 - this.terms.used);
  }

  /** They count as so short from now on: should the process stand still before a node knows, the guard must know. */
  cut(leaseMs: number, nowMs: number): void {
    this.cutAtMs = Number.POSITIVE_INFINITY;
    this.leaseMs = leaseMs;
    for (const message of this.living()) {
      // Until a node knows, one that ends sooner does.
      message.deadlineMs = Math.min(message.deadlineMs, nowMs + leaseMs);
    }
    this.look();
    this.renewAtMs = nowMs;
  }
}
