/**
 * Checks that reads of counters, attributes and queue names are linearizable, using log indexes. Take the highest index
 * that any node had applied when the read was invoked (the floor) and when it completed (the ceiling). The response
 * must equal the reference model's state at some index in that range.
 */

import { SETTING_PREFIX } from "@kqueuey/queue";
import type { Auditor } from "../auditor/auditor.ts";
import type { Attributes, Queue } from "../auditor/model.ts";
import { namesTopic } from "../auditor/topics/topic-commands.ts";
import type { NodeView } from "../cluster/observer.ts";
import type {
  AttributeValues,
  ClientResponse,
  Counters as CountersSeen,
  FairnessCounts,
} from "../history/event.ts";
import type { Call } from "../history/history.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Compares each read with the states of the model during the call. */
export class LinearizableReads implements Checker {
  readonly name = "linearizable-reads";
  readonly promise = "reads of counters, attributes and names are linearizable";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;
  /** Parallel ascending arrays that record when the model reached each index. */
  readonly #times: number[] = [];
  readonly #indexes: number[] = [];

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped(_node: NodeView, nowMs: number): void {
    const { index } = this.#auditor;
    if (index === (this.#indexes.at(-1) ?? 0)) return;
    this.#times.push(nowMs);
    this.#indexes.push(index);
  }

  ended(end: RunEnd): void {
    for (const call of end.history.calls()) this.#check(call);
  }

  #check(call: Call): void {
    const { invoked, completed } = call;
    const { operation } = invoked;
    if (completed === undefined) return;
    const { response } = completed;
    if (operation.kind === "find" && response.kind === "found") {
      this.#checkName(call, operation.queue, response.exists);
    } else if (operation.kind === "list" && response.kind === "listed") {
      this.#checkList(call, operation.prefix, new Set(response.queues));
    } else if (operation.kind === "describe" && response.kind === "described") {
      // `partitioned-depth` checks the descriptions of queues that may have partitions.
      if (invoked.isRouted !== true) this.#checkState(call, operation.queue, response);
    }
  }

  /** Topics share the catalogue with queues, but a list of queues never includes one. */
  #checkList(call: Call, prefix: string, listed: ReadonlySet<string>): void {
    for (const name of listed) {
      if (namesTopic(name)) this.#violations.report(`call ${call.invoked.call} listed ${name}`);
      else this.#checkName(call, name, true);
    }
    for (const name of this.#auditor.catalogue.changes.keys()) {
      const isQueue = !name.startsWith(SETTING_PREFIX) && !namesTopic(name);
      const isOmitted = name.startsWith(prefix) && !listed.has(name);
      if (isQueue && isOmitted) this.#checkName(call, name, false);
    }
  }

  #checkName(call: Call, name: string, exists: boolean): void {
    const { floor, ceiling } = this.#windowOf(call);
    const changes = this.#auditor.catalogue.changes.get(name) ?? [];
    // Consider the state at the floor and every change up to the ceiling.
    let before = false;
    for (const { index, isActive } of changes) {
      if (index <= floor) before = isActive;
      else if (index <= ceiling && isActive === exists) return;
    }
    if (before === exists) return;
    this.#violations.report(
      `call ${call.invoked.call}: ${name} was reported as ${exists ? "existing" : "missing"}, ` +
        `which was never true between indexes ${floor} and ${ceiling}`,
    );
  }

  #windowOf({ invoked, completed }: Call): { readonly floor: number; readonly ceiling: number } {
    const floor = this.#indexBefore(invoked.atMs);
    return { floor, ceiling: Math.max(floor, this.#indexBefore((completed?.atMs ?? 0) + 1)) };
  }

  #checkState(
    call: Call,
    name: string,
    observed: Extract<ClientResponse, { readonly kind: "described" }>,
  ): void {
    const [queue] = this.#auditor.queuesNamed(name);
    const { floor, ceiling } = this.#windowOf(call);
    if (queue !== undefined && wasReadable(queue, { floor, ceiling, ...observed })) return;
    const { counters, fairness } = observed;
    const groups =
      fairness === undefined
        ? ""
        : `${fairness.noisyGroups} noisy groups, ${fairness.availableQuiet} available in quiet groups, `;
    this.#violations.report(
      `call ${call.invoked.call} on ${name} returned ${counters.available} available, ` +
        `${counters.inFlight} in flight, ${counters.delayed} delayed, ${groups}which was never true ` +
        `between indexes ${floor} and ${ceiling}`,
    );
  }

  /** Returns the highest index that had been applied before `atMs`. */
  #indexBefore(atMs: number): number {
    let [low, high] = [0, this.#times.length];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if ((this.#times[middle] ?? 0) < atMs) low = middle + 1;
      else high = middle;
    }
    return this.#indexes[low - 1] ?? 0;
  }
}

interface Seen {
  readonly floor: number;
  readonly ceiling: number;
  readonly counters: CountersSeen;
  readonly fairness?: FairnessCounts;
  readonly attributes: AttributeValues;
}

function wasReadable(queue: Queue, seen: Seen): boolean {
  const { states } = queue;
  // The window starts at the last state at or before the floor.
  let [low, high] = [0, states.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if ((states[middle]?.index ?? 0) <= seen.floor) low = middle + 1;
    else high = middle;
  }
  for (let at = Math.max(0, low - 1); at < states.length; at++) {
    const state = states[at];
    if (state === undefined || state.index > seen.ceiling) return false;
    const { available, inFlight, delayed, noisyGroups, availableQuiet } = state.counters;
    const { fairness } = seen;
    const isSame =
      available === seen.counters.available &&
      inFlight === seen.counters.inFlight &&
      delayed === seen.counters.delayed &&
      noisyGroups === (fairness?.noisyGroups ?? noisyGroups) &&
      availableQuiet === (fairness?.availableQuiet ?? availableQuiet) &&
      hasValues(state.attributes, seen.attributes);
    if (isSame) return true;
  }
  return false;
}

function hasValues(attributes: Attributes, values: AttributeValues): boolean {
  for (const [name, value] of Object.entries(values)) {
    if (attributes.numbers.get(name) !== value) return false;
  }
  return true;
}
