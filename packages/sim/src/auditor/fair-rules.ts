/**
 * The reference implementation of fair queues. In a standard queue, a message group with a large share of the in-flight
 * messages is "noisy", and its messages are delivered last. Every receive recomputes the noisy groups and the delivery
 * order from all messages of the queue.
 */
import type { FairnessCounts } from "../history/event.ts";
import type { Moment } from "./model.ts";
import { type Grant, isRedelivered, type Message, type Queue, setState } from "./model.ts";
import { type ReceiveParams, type Rules, roundedBytes } from "./rules.ts";

/** The default fairness settings. */
const DEFAULT_FAIRNESS = { inFlightMin: 30, inFlightPercent: 10 } as const;

/** The candidates of one receive and the grants that it made. */
export interface Choice {
  readonly noisy: ReadonlySet<string>;
  /**
   * The messages that were ready when the receive began, in delivery order, except those that must be dead-lettered.
   */
  readonly ready: readonly Message[];
  readonly grants: readonly Grant[];
}

/** Executes receives on standard queues that have message groups. */
export class FairRules {
  /** One record for each non-empty receive from a queue with message groups. */
  readonly choices: Choice[] = [];
  readonly #rules: Rules;

  constructor(rules: Rules) {
    this.#rules = rules;
  }

  receive(
    queue: Queue,
    options: Pick<ReceiveParams, "limit" | "maxBytes" | "leaseMs">,
    at: Moment,
  ): readonly Grant[] {
    this.#rules.touched.add(queue);
    const noisy = noisyGroupsOf(queue);
    const rankOf = (message: Message): number =>
      (noisy.has(message.group) ? 2 : 0) + (isRedelivered(message) ? 0 : 1);
    // `live` is ordered by sequence number and the sort is stable, so each rank stays in that order.
    const ready = [...queue.live.values()]
      .filter(({ state }) => state === "ready")
      .sort((a, b) => rankOf(a) - rankOf(b));
    const isExhausted = (message: Message): boolean =>
      isRedelivered(message) && this.#rules.isExhausted(message);
    const deliverable = ready.filter((message) => !isExhausted(message));
    const chosen: Message[] = [];
    let bytesLeft = options.maxBytes;
    for (const message of ready) {
      if (isExhausted(message)) {
        this.#rules.deadLetter(message, at);
        continue;
      }
      const bytes = roundedBytes(message.bytes);
      const isFull = chosen.length === options.limit || (bytes > bytesLeft && chosen.length > 0);
      if (isFull) break;
      bytesLeft -= bytes;
      chosen.push(message);
      setState(message, "leased");
    }
    const grants = this.#rules.grant(chosen, options.leaseMs, at);
    if (grants.length > 0) this.choices.push({ noisy, ready: deliverable, grants });
    return grants;
  }
}

/** Returns the groups whose in-flight messages exceed the thresholds. Ungrouped messages belong to no group. */
export function noisyGroupsOf(queue: Queue): Set<string> {
  const { inFlightMin, inFlightPercent } = queue.attributes.fairness ?? DEFAULT_FAIRNESS;
  const inFlightByGroup = new Map<string, number>();
  let inFlight = 0;
  for (const { state, group } of queue.live.values()) {
    if (state !== "leased") continue;
    inFlight += 1;
    if (group !== "") inFlightByGroup.set(group, (inFlightByGroup.get(group) ?? 0) + 1);
  }
  const noisy = [...inFlightByGroup].filter(
    ([, count]) => count >= inFlightMin && count / inFlight > inFlightPercent / 100,
  );
  return new Set(noisy.map(([group]) => group));
}

/** Computes the number of noisy groups and of available messages outside them. */
export function fairnessOf(queue: Queue): FairnessCounts {
  if (!queue.hasGroups) return { noisyGroups: 0, availableQuiet: queue.reported.available };
  const noisy = noisyGroupsOf(queue);
  let availableQuiet = queue.offered.size;
  for (const { state, group } of queue.live.values()) {
    if (state === "ready" && !noisy.has(group)) availableQuiet += 1;
  }
  return { noisyGroups: noisy.size, availableQuiet };
}
