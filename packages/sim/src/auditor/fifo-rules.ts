/**
 * The reference implementation of FIFO queues: deduplication, the order in which message groups are served, and the
 * result of a retried receive attempt.
 */
import type { MessageId } from "../history/event.ts";
import { messageIdOf } from "../workload/response.ts";
import type { AuditedFifoSend } from "./entry-reader.ts";
import type { Moment } from "./model.ts";
import {
  type Fifo,
  type Grant,
  isRedelivered,
  type Message,
  type Queue,
  setState,
} from "./model.ts";
import { type ReceiveParams, type Rules, roundedBytes } from "./rules.ts";

/** How long deduplication ids and receive attempts are remembered. */
const WINDOW_MS = 300_000;
/** Takes the place of the id of a message that a sealed partition has turned away. */
export const MOVED: MessageId = "moved";

/** Executes sends, receives and delay changes on FIFO queues. */
export class FifoRules {
  readonly #rules: Rules;

  constructor(rules: Rules) {
    this.#rules = rules;
  }

  /**
   * Returns the id of each message, or for a duplicate the id of the original. From its seal on, a partition records
   * deduplication ids per message group, whatever its scope was before. A message without a deduplication id is
   * never a duplicate, and a follow-up message from an outbox already has an id.
   */
  send(
    queue: Queue,
    fifo: Fifo,
    sends: readonly (AuditedFifoSend & { readonly id?: MessageId; readonly ageMs?: number })[],
    at: Moment,
  ): MessageId[] {
    return sends.map((send) => {
      const { group, deduplicationId } = send;
      const sentAt = at.now - (send.ageMs ?? 0);
      const inGroup = `${group} ${deduplicationId}`;
      for (const known of [fifo.sends.get(deduplicationId), fifo.sends.get(inGroup)]) {
        if (known !== undefined && Math.abs(sentAt - known.atMs) < WINDOW_MS) return known.id;
      }
      if (queue.turnsAway(send, at)) return MOVED;
      const key = fifo.scope === "queue" && !queue.isSealed ? deduplicationId : inGroup;
      const id = send.id ?? messageIdOf(queue.id, queue.nextSequence);
      this.#store(queue, { id, ...send }, sentAt, at);
      const isLatest = sentAt >= (fifo.sends.get(key)?.atMs ?? sentAt);
      if (deduplicationId !== "" && isLatest) fifo.sends.set(key, { id, atMs: sentAt });
      return id;
    });
  }

  #store(
    queue: Queue,
    send: AuditedFifoSend & { readonly id: MessageId },
    sentAt: number,
    at: Moment,
  ): void {
    const delayedUntil = sentAt + queue.number("delayMs");
    const enqueuedSecond = Math.floor(at.now / 1_000);
    const arrival = {
      entry: at.index,
      enqueuedSecond,
      source: 0,
      count: 0,
      failure: "",
      delayedUntil,
      ...send,
    };
    const message = this.#rules.append(queue, arrival, at);
    if (delayedUntil > at.now) this.#rules.hold(message, "delayed", delayedUntil);
    else setState(message, "ready");
  }

  receive(queue: Queue, fifo: Fifo, options: ReceiveParams, at: Moment): readonly Grant[] {
    const { attempt, leaseMs } = options;
    const again = attempt === undefined ? undefined : this.#grantAgain(fifo, attempt, at);
    if (again !== undefined) return again;
    this.#rules.touched.add(queue);
    const grants = this.#rules.grant(this.#choose(fifo, options, at), leaseMs, at);
    if (attempt !== undefined && leaseMs > 0 && grants.length > 0) {
      const deadline = at.now + leaseMs;
      fifo.attempts.set(attempt, { atMs: at.now, deadline, leaseMs, grants });
    }
    return grants;
  }

  /** Visits the groups in round-robin order and takes the ready messages at the head of each. */
  #choose(fifo: Fifo, options: ReceiveParams, at: Moment): Message[] {
    const chosen: Message[] = [];
    let bytesLeft = options.maxBytes;
    for (;;) {
      const group = fifo.groups.next();
      if (group === undefined || chosen.length === options.limit) return chosen;
      for (const message of group) {
        if (message.state !== "ready") break;
        if (isRedelivered(message) && this.#rules.isExhausted(message)) {
          this.#rules.deadLetter(message, at);
          continue;
        }
        const bytes = roundedBytes(message.bytes);
        const isFull = chosen.length === options.limit || (bytes > bytesLeft && chosen.length > 0);
        if (isFull) return chosen;
        bytesLeft -= bytes;
        chosen.push(message);
        setState(message, "leased");
      }
    }
  }

  /** Renews and returns the attempt's leases. Returns undefined if the attempt is unknown or any lease has changed. */
  #grantAgain(fifo: Fifo, name: string, at: Moment): readonly Grant[] | undefined {
    const attempt = fifo.attempts.get(name);
    if (attempt === undefined || attempt.atMs + WINDOW_MS <= at.now) return undefined;
    const { deadline, leaseMs, grants } = attempt;
    if (deadline <= at.now || !grants.every((grant) => isUntouched(grant, deadline))) {
      return undefined;
    }
    const until = at.now + leaseMs;
    for (const { message, deadlines, worker } of grants) {
      if (worker !== undefined) Object.assign(worker, { startedAt: at.now, graceUntil: 0 });
      this.#rules.touched.add(message.queue);
      message.isRegranted = true;
      deadlines.push(until);
      this.#rules.hold(message, "leased", until);
    }
    fifo.attempts.set(name, { ...attempt, atMs: at.now, deadline: until });
    return grants;
  }

  /** Applies a change of the queue's delay by `byMs` to the messages that are already delayed. */
  changeDelay(queue: Queue, byMs: number, at: Moment): void {
    if (byMs === 0) return;
    for (const message of queue.live.values()) {
      if (message.state !== "delayed" || isRedelivered(message) || message.isPostponed) continue;
      message.delayedUntil = Math.max(at.now, message.visibleAt + byMs);
      this.#rules.hold(message, "delayed", message.delayedUntil);
    }
  }
}

function isUntouched({ message, token }: Grant, deadline: number): boolean {
  return message.state === "leased" && message.token === token && message.visibleAt === deadline;
}
