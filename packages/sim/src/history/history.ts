/** The client history of a run: an append-only list of events in time order, which checkers read at the end. */
import type { ClientResponse, Completed, HistoryEvent, Invoked, Operation } from "./event.ts";

/** The metadata of an invocation. */
export interface CallFacts {
  readonly client: number;
  readonly atMs: number;
  readonly repeats?: number;
  readonly requestKey?: string;
  readonly raftGroup?: number;
}

/** The metadata of a completion. */
export interface CompletionFacts {
  readonly atMs: number;
  readonly node?: number;
  readonly clusterTimeMs?: number;
  readonly isFromLeader?: boolean;
  readonly linkDelayMs?: number;
}

/** A call with its completion, if it has one. */
export interface Call {
  readonly invoked: Invoked;
  readonly completed: Completed | undefined;
}

/** Records the invocations and completions of client calls. */
export class History {
  readonly #events: HistoryEvent[];
  #calls = 0;

  /** Pass `events` to load a recorded history. */
  constructor(events: readonly HistoryEvent[] = []) {
    this.#events = [...events];
    for (const event of events) this.#calls = Math.max(this.#calls, event.call);
  }

  get events(): readonly HistoryEvent[] {
    return this.#events;
  }

  /** Records an invocation and returns the number of the call. */
  invoke(operation: Operation, facts: CallFacts): number {
    this.#calls += 1;
    this.#events.push({ kind: "invoked", call: this.#calls, operation, ...facts });
    return this.#calls;
  }

  /** Records the completion of a call. */
  complete(call: number, response: ClientResponse, facts: CompletionFacts): void {
    this.#events.push({ kind: "completed", call, response, ...facts });
  }

  /** Returns the history of the calls that were sent to one Raft group. */
  ofGroup(group: number): History {
    const calls = new Set<number>();
    for (const event of this.#events) {
      if (event.kind === "invoked" && (event.raftGroup ?? 0) === group) calls.add(event.call);
    }
    if (calls.size === this.#calls) return this;
    return new History(this.#events.filter(({ call }) => calls.has(call)));
  }

  /** Returns the calls in invocation order. */
  calls(): Call[] {
    const completions = new Map<number, Completed>();
    const invocations: Invoked[] = [];
    for (const event of this.#events) {
      if (event.kind === "invoked") invocations.push(event);
      else completions.set(event.call, event);
    }
    return invocations.map((invoked) => ({ invoked, completed: completions.get(invoked.call) }));
  }
}
