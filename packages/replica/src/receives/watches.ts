/**
 * The watches at a leader. A watch asks to be told when a partition has messages, so that the node that sent it can
 * send a receive. It reserves nothing, so one that is lost or outlives its sender does no harm.
 */
import type { QueueId } from "@kqueuey/queue";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";

/** The maximum number of watches. Each node has at most one per partition, plus some that it has just cancelled. */
const WATCHES_MAX = 100_000;
/** Expired watches are found this much later at most. Nothing waits for their replies. */
const EXPIRE_EVERY_MS = 500;

const NOTHING: EngineReply = { kind: "watched", receivable: 0 };

/** One node's watch of a partition. */
export interface Watch {
  readonly ticket: Ticket;
  readonly untilMs: number;
  /** The number of receives at that node which the partition counts as waiting. */
  readonly polls: number;
  /** The number of workers from which those receives come. */
  readonly workers: number;
}

/** The watches of one period of leadership. */
export class Watches {
  readonly #byQueue = new Map<QueueId, Watch[]>();
  #count = 0;
  #nextExpiryMs = 0;

  get size(): number {
    return this.#count;
  }

  has(queue: QueueId): boolean {
    return this.#count > 0 && this.#byQueue.has(queue);
  }

  /** Returns the number of receives that the watches of a queue report as waiting. */
  pollsFor(queue: QueueId): number {
    const watches = this.#byQueue.get(queue);
    return (
      watches?.reduce((sum, { ticket, polls }) => sum + (ticket.cancelled ? 0 : polls), 0) ?? 0
    );
  }

  /** Returns the number of workers that the watches of a queue report as waiting. */
  workersFor(queue: QueueId): number {
    const watches = this.#byQueue.get(queue) ?? [];
    return watches.reduce((sum, { ticket, workers }) => sum + (ticket.cancelled ? 0 : workers), 0);
  }

  add(queue: QueueId, watch: Watch): void {
    if (this.#count >= WATCHES_MAX) {
      watch.ticket.reply(failure("THROTTLED", "too many receives are waiting: retry shortly"));
      return;
    }
    const watches = this.#byQueue.get(queue) ?? [];
    this.#byQueue.set(queue, watches);
    watches.push(watch);
    this.#count += 1;
  }

  /** Ends the watches of a queue with a reply. */
  answer(queue: QueueId, reply: EngineReply): void {
    this.#end(queue, reply, () => true);
  }

  /** Ends only the watch that the leader's own node has on a queue. Returns false if it has none. */
  answerLocal(queue: QueueId, reply: EngineReply): boolean {
    if (this.#byQueue.get(queue)?.some(isLocal) !== true) return false;
    this.#end(queue, reply, isLocal);
    return true;
  }

  /** Ends every watch with a reply. */
  answerAll(reply: EngineReply): void {
    for (const queue of [...this.#byQueue.keys()]) this.answer(queue, reply);
  }

  /** Ends the watches that have expired or were cancelled. */
  tick(nowMs: number): void {
    if (this.#count === 0 || nowMs < this.#nextExpiryMs) return;
    this.#nextExpiryMs = nowMs + EXPIRE_EVERY_MS;
    for (const queue of [...this.#byQueue.keys()]) {
      this.#end(queue, NOTHING, ({ ticket, untilMs }) => ticket.cancelled || untilMs <= nowMs);
    }
  }

  #end(queue: QueueId, reply: EngineReply, isEnded: (watch: Watch) => boolean): void {
    const all = this.#byQueue.get(queue) ?? [];
    const ended = all.filter(isEnded);
    if (ended.length === all.length) this.#byQueue.delete(queue);
    else
      this.#byQueue.set(
        queue,
        all.filter((watch) => !isEnded(watch)),
      );
    this.#count -= ended.length;
    for (const { ticket } of ended) if (!ticket.cancelled) ticket.reply(reply);
  }
}

function isLocal({ ticket }: Watch): boolean {
  return ticket.origin === 0;
}
