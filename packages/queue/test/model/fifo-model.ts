/** The FIFO part of the reference model: the round-robin order of groups, deduplication ids and receive attempts. */

/** The fields of a message that matter for its group. */
export interface GroupedMessage {
  readonly sequence: number;
  readonly group: string;
  readonly state: "ready" | "delayed" | "leased" | "outbox";
}

interface Attempt {
  readonly at: number;
  readonly deadline: number;
  readonly first: number;
  readonly leaseMs: number;
  readonly sequences: readonly number[];
}

const WINDOW_MS = 300_000;

export class FifoModel {
  readonly scope: "queue" | "messageGroup";
  #nextTicket = 1;
  /**
   * For each group whose first message is ready: its position in the round-robin order, and that message's sequence
   * number.
   */
  #tickets = new Map<string, { readonly sequence: number; readonly ticket: number }>();
  #sends = new Map<string, { readonly sequence: number; readonly at: number }>();
  #attempts = new Map<string, Attempt>();

  constructor(scope: "queue" | "messageGroup") {
    this.scope = scope;
  }

  /** Updates the round-robin order. It must be called after every change of a message. */
  updateRound(messages: readonly GroupedMessage[]): void {
    const heads = new Map<string, GroupedMessage>();
    for (const message of inOrder(messages)) {
      if (!heads.has(message.group)) heads.set(message.group, message);
    }
    for (const [group, { sequence }] of this.#tickets) {
      const first = heads.get(group);
      if (first?.sequence !== sequence || first.state !== "ready") this.#tickets.delete(group);
    }
    for (const [group, { sequence, state }] of heads) {
      if (state !== "ready" || this.#tickets.has(group)) continue;
      this.#tickets.set(group, { sequence, ticket: this.#nextTicket++ });
    }
  }

  /** Returns the group that is served next. */
  nextGroup(): string | undefined {
    let next: string | undefined;
    let least = Number.POSITIVE_INFINITY;
    for (const [group, { ticket }] of this.#tickets) {
      if (ticket >= least) continue;
      least = ticket;
      next = group;
    }
    return next;
  }

  /** Returns the first message of a group if that message is ready. */
  first<M extends GroupedMessage>(messages: readonly M[], group: string): M | undefined {
    const first = inOrder(messages).find((message) => message.group === group);
    return first?.state === "ready" ? first : undefined;
  }

  /** Returns the message that follows `before` in its group if it is ready. */
  behind<M extends GroupedMessage>(messages: readonly M[], before: M): M | undefined {
    const next = inOrder(messages).find(
      ({ group, sequence }) => group === before.group && sequence > before.sequence,
    );
    return next?.state === "ready" ? next : undefined;
  }

  /** Returns the sequence number of the original message if this send is a duplicate. */
  findDuplicate(group: string, deduplicationId: string, now: number): number | undefined {
    const sent = this.#sends.get(this.#key(group, deduplicationId));
    return sent !== undefined && sent.at + WINDOW_MS > now ? sent.sequence : undefined;
  }

  sent(group: string, deduplicationId: string, sent: { sequence: number; at: number }): void {
    this.#sends.set(this.#key(group, deduplicationId), sent);
  }

  attempt(id: string, now: number): Attempt | undefined {
    const attempt = this.#attempts.get(id);
    const known = attempt !== undefined && attempt.at + WINDOW_MS > now && attempt.deadline > now;
    return known ? attempt : undefined;
  }

  attempted(id: string, attempt: Attempt): void {
    this.#attempts.set(id, attempt);
  }

  purge(): void {
    this.#tickets = new Map();
    this.#sends = new Map();
    this.#attempts = new Map();
  }

  #key(group: string, deduplicationId: string): string {
    return this.scope === "queue" ? deduplicationId : `${group}/${deduplicationId}`;
  }
}

function inOrder<M extends GroupedMessage>(messages: readonly M[]): M[] {
  return messages.filter(({ state }) => state !== "outbox").sort((a, b) => a.sequence - b.sequence);
}
