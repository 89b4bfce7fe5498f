/** Searches for messages by id. A long search continues over several runs of the engine, so that calls can pass it. */
import {
  type ExplainView,
  PARTIAL_SEARCH,
  type QueueId,
  type QueueMachine,
  type SearchProgress,
} from "@kqueuey/queue";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import { type Sliced, SlicedWork } from "./sliced-work.ts";

/** The first slice visits up to a million messages of a queue and of its dead-letter queue, and each other 50,000. */
const SLICES_MAX = 2_000;
/** The maximum number of unfinished searches. Any other search gives up after its first slice. */
export const LONG_SEARCHES_MAX = 16;

/** Nodes and clients of every release pass an error on, whereas they would ignore a new field. */
const GIVEN_UP = failure("LIMIT_REACHED", PARTIAL_SEARCH);

/** One search. Exactly one of its methods is called, unless it is cancelled. */
interface Search {
  readonly queueId: QueueId;
  readonly id: Uint8Array;
  /** Whether the caller does not need the message's place in the order of delivery. */
  readonly omitsOrder?: boolean;
  /** It is cancelled when the caller has gone or the request has timed out. */
  readonly ticket: Pick<Ticket, "cancelled"> | undefined;
  /** Receives undefined if the queue does not exist. */
  done(view: ExplainView | undefined): void;
  fail(reply: EngineReply): void;
}

type Machine = Pick<QueueMachine, "explain">;

/** The searches of one leader. */
export class MessageSearches {
  readonly #machine: () => Machine;
  readonly #work: SlicedWork;

  /** `later` calls a function in the next run of the engine. */
  constructor(machine: () => Machine, later: (task: () => void) => void) {
    this.#machine = machine;
    this.#work = new SlicedWork(later);
  }

  /** Runs the first slice at once, so that a short search never waits for a long one. */
  start(search: Search): void {
    const machine = this.#machine();
    const progress: SearchProgress = { positions: new Map() };
    const view = searchSlice(machine, search, progress);
    if (view?.isPartial !== true) search.done(view);
    else if (this.#work.size >= LONG_SEARCHES_MAX) search.fail(GIVEN_UP);
    else this.#work.add(this.#continue(search, machine, progress));
  }

  *#continue(search: Search, machine: Machine, progress: SearchProgress): Sliced {
    for (let slices = 1; slices < SLICES_MAX; slices++) {
      yield;
      if (search.ticket?.cancelled === true) return;
      // A former leader has an empty state machine while it installs a snapshot.
      if (this.#machine() !== machine) {
        search.fail(
          failure("UNAVAILABLE", "the leader changed during the search: retry the request"),
        );
        return;
      }
      const view = searchSlice(machine, search, progress);
      if (view?.isPartial !== true) {
        search.done(view);
        return;
      }
    }
    search.fail(GIVEN_UP);
  }
}

function searchSlice(
  machine: Machine,
  search: Search,
  progress: SearchProgress,
): ExplainView | undefined {
  const { queueId, id, omitsOrder = false } = search;
  return machine.explain(queueId, id, { progress, omitsOrder });
}
