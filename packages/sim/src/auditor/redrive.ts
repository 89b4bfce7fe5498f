/**
 * The reference implementation of how a move task with a plan chooses its messages. The task passes over its queue
 * to move the messages that have a destination. If one of them has to wait, a separate cursor takes over all further
 * messages for that destination until it has caught up. At the end, the task counts the messages that remain. Each
 * stored message that a cursor passes costs one step of the entry.
 */
import type { Budget, Departure, Message, Queue, Room, TaskPlan } from "./model.ts";
import { isCounted, sourceOf } from "./recorded-sources.ts";
import type { RedrivePlan, Route } from "./redrive-plan.ts";

const POSTPONED_MAX = 128;
const HELD_MAX = 1_024;

/** The progress of one postponed destination. */
interface Postponed {
  next: number;
  /** The messages of a standard queue that have returned from the outbox after the cursor had passed them. */
  readonly returned: Set<Message>;
  /** The message in flight or delayed at which each FIFO group waits. */
  readonly held: Map<string, Message>;
}

/** The progress of one task with a plan. */
export class Redrive implements TaskPlan {
  readonly refused: Set<number> = new Set();
  readonly remaining: Map<string, number> = new Map();
  /** The task covers only lower sequence numbers. */
  readonly horizon: number;
  readonly postponed: Map<number, Postponed> = new Map();
  #next = 0;
  #counted = 0;
  readonly #queue: Queue;
  readonly #plan: RedrivePlan;

  constructor(queue: Queue, plan: RedrivePlan) {
    this.#queue = queue;
    this.#plan = plan;
    this.horizon = Math.min(plan.before, queue.nextSequence);
  }

  destinationOf(message: Message): number {
    const route = this.#routeOf(message);
    return typeof route === "number" && message.sequence < this.horizon ? route : 0;
  }

  /** Returns the number of messages that have a destination. */
  countPlanned(): number {
    const isPlanned = (each: Message): boolean => isCounted(each) && this.destinationOf(each) !== 0;
    return [...this.#queue.live.values()].filter(isPlanned).length;
  }

  *choose(budget: Budget, room: Room): Generator<Message, "waiting" | "out-of-steps" | undefined> {
    this.#beginStep();
    const isNext = (each: Message): boolean =>
      this.#isWanted(each) && !this.postponed.has(this.destinationOf(each));
    while (this.postponed.size < POSTPONED_MAX) {
      const message = this.#scan(this.#next, this.horizon, budget, isNext);
      this.#next = message?.sequence ?? this.horizon;
      if (message === undefined) break;
      if (budget.steps === 0) return "out-of-steps";
      const to = this.destinationOf(message);
      if (message.state === "ready" && to !== room.unanswered && !room.isFull(to)) yield message;
      else this.#postpone(to);
      this.#next += 1;
    }
    for (const [to, postponed] of this.postponed) {
      if (!(yield* this.#catchUp(to, postponed, budget, room))) return "out-of-steps";
      if (this.#hasCaughtUp(postponed)) this.postponed.delete(to);
    }
    return this.postponed.size > 0 || this.#next < this.horizon ? "waiting" : undefined;
  }

  takeBack({ message, task, hasCollided }: Departure): void {
    const to = this.destinationOf(message);
    if (to === 0 || message.sequence >= (this.postponed.get(to)?.next ?? this.#next)) return;
    if (this.#queue.fifo !== undefined) {
      this.#postpone(to).next = message.sequence;
    } else if (task !== undefined) {
      const { returned } = this.#postpone(to);
      if (!hasCollided || task.redrive !== this) returned.add(message);
    }
  }

  countRemaining(budget: Budget): boolean {
    const stoppedAt = this.#scan(this.#counted, this.horizon, budget, (message) => {
      const route = this.#routeOf(message);
      if (route === undefined || !isCounted(message)) return false;
      const reason = typeof route === "number" ? "busy" : route;
      this.remaining.set(reason, (this.remaining.get(reason) ?? 0) + 1);
      return false;
    });
    this.#counted = stoppedAt?.sequence ?? this.horizon;
    return stoppedAt === undefined;
  }

  #beginStep(): void {
    for (const [to, postponed] of this.postponed) {
      for (const [group, message] of postponed.held) {
        if (this.#isWanted(message) && message.state !== "ready") continue;
        postponed.held.delete(group);
        postponed.next = Math.min(postponed.next, message.sequence);
      }
      if (this.#hasCaughtUp(postponed)) this.postponed.delete(to);
    }
    for (const [to, postponed] of [...this.postponed].slice(0, 1)) {
      this.postponed.delete(to);
      this.postponed.set(to, postponed);
    }
  }

  /** Yields the messages for one postponed destination. Returns false if the steps have run out. */
  *#catchUp(to: number, own: Postponed, budget: Budget, room: Room): Generator<Message, boolean> {
    const mustWait = (): boolean => room.isFull(to) || room.isUnknown(to);
    for (const message of [...own.returned].sort((a, b) => a.sequence - b.sequence)) {
      if (this.#isWanted(message)) {
        if (mustWait()) return true;
        yield message;
      }
      own.returned.delete(message);
    }
    const isNext = (each: Message): boolean =>
      this.#isWanted(each) && this.destinationOf(each) === to && !this.#holds(own, each);
    for (; ; own.next += 1) {
      const message = this.#scan(own.next, this.#next, budget, isNext);
      own.next = message?.sequence ?? this.#next;
      if (message === undefined) return true;
      if (budget.steps === 0) return false;
      if (message.state !== "ready" || mustWait()) return true;
      yield message;
    }
  }

  /** Whether a message waits for its FIFO group, which it holds itself if it is in flight or delayed. */
  #holds({ held }: Postponed, message: Message): boolean {
    const holder = held.get(message.group);
    if (holder !== undefined && holder.sequence <= message.sequence) return true;
    if (message.state === "ready") return false;
    const count = [...this.postponed.values()].reduce((sum, each) => sum + each.held.size, 0);
    if (holder === undefined && count >= HELD_MAX) return false;
    held.set(message.group, message);
    return true;
  }

  #postpone(to: number): Postponed {
    const fresh: Postponed = { next: this.#next, returned: new Set(), held: new Map() };
    const postponed = this.postponed.get(to) ?? fresh;
    this.postponed.set(to, postponed);
    return postponed;
  }

  #hasCaughtUp({ next, returned, held }: Postponed): boolean {
    return next >= this.#next && returned.size === 0 && held.size === 0;
  }

  /** In a FIFO queue, the task also wants a message that is in flight or delayed, and waits for it. */
  #isWanted(message: Message): boolean {
    if (this.destinationOf(message) === 0 || !this.#queue.live.has(message.sequence)) return false;
    return this.#queue.fifo === undefined ? message.state === "ready" : message.state !== "outbox";
  }

  #routeOf(message: Message): Route | undefined {
    const route = this.#plan.routes.get(sourceOf(message)) ?? this.#plan.rest;
    return typeof route === "number" && this.refused.has(route) ? "refused" : route;
  }

  #scan(
    from: number,
    end: number,
    budget: Budget,
    stopsAt: (message: Message) => boolean,
  ): Message | undefined {
    for (const message of this.#queue.live.values()) {
      if (message.sequence < from) continue;
      if (message.sequence >= end) break;
      if (budget.steps === 0 || stopsAt(message)) return message;
      budget.steps -= 1;
    }
    return undefined;
  }
}
