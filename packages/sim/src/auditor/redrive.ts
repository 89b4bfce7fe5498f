/**
 * The reference implementation of how a move task with a plan chooses its messages. The task passes over its queue
 * twice: first to move the messages that have a destination, and then to count those that remain. Each stored message
 * that it passes costs one step of the entry.
 */
import type { Budget, Message, Queue, TaskPlan } from "./model.ts";
import { isCounted, sourceOf } from "./recorded-sources.ts";
import type { RedrivePlan, Route } from "./redrive-plan.ts";

/** The progress of one task with a plan. */
export class Redrive implements TaskPlan {
  readonly refused: Set<number> = new Set();
  readonly remaining: Map<string, number> = new Map();
  /** The task covers only lower sequence numbers. */
  readonly horizon: number;
  next = 0;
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

  /** In a FIFO queue, the task waits at a message that is in flight or delayed, which no later one may overtake. */
  findNext(budget: Budget): Message | undefined {
    const stopsAt = (message: Message): boolean =>
      this.destinationOf(message) !== 0 &&
      (this.#queue.fifo === undefined ? message.state === "ready" : message.state !== "outbox");
    const message = this.#scan(this.next, budget, stopsAt);
    this.next = message?.sequence ?? this.horizon;
    return message;
  }

  countRemaining(budget: Budget): boolean {
    const stoppedAt = this.#scan(this.#counted, budget, (message) => {
      const route = this.#routeOf(message);
      if (route === undefined || !isCounted(message)) return false;
      const reason = typeof route === "number" ? "busy" : route;
      this.remaining.set(reason, (this.remaining.get(reason) ?? 0) + 1);
      return false;
    });
    this.#counted = stoppedAt?.sequence ?? this.horizon;
    return stoppedAt === undefined;
  }

  #routeOf(message: Message): Route | undefined {
    const route = this.#plan.routes.get(sourceOf(message)) ?? this.#plan.rest;
    return typeof route === "number" && this.refused.has(route) ? "refused" : route;
  }

  #scan(from: number, budget: Budget, stopsAt: (message: Message) => boolean): Message | undefined {
    for (const message of this.#queue.live.values()) {
      if (message.sequence < from) continue;
      if (message.sequence >= this.horizon) break;
      if (budget.steps === 0 || stopsAt(message)) return message;
      budget.steps -= 1;
    }
    return undefined;
  }
}
