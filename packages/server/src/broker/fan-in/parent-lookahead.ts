/**
 * Shortens the walk over a deep flow, such as one in which each page adds the next one. A search by place finds one
 * level, so such a walk would need a round trip for every level, and could exceed the time limit of every call.
 *
 * A nested parent is stored after the parents above it, and usually in the same few queues. One read of the parents
 * that follow the known ones in those queues therefore finds many levels. The result may lack any parent, so the caller
 * still searches the places of every parent that it knows.
 */
import type { PlaceHolder, StoredMessage } from "@kqueuey/queue";
import type { InspectQuery } from "@kqueuey/replica";
import { groupBy } from "../batches.ts";
import type { CallContext } from "../call-context.ts";
import { withDeadline } from "../calls/deadline.ts";
import type { Holder } from "../calls/holders.ts";
import { inspect } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { FoundHolders } from "./place-holders.ts";

/** A parent that holds a place in a known parent, or in an earlier one of the same result. */
export interface DeeperParent {
  readonly queue: Holder;
  readonly holder: PlaceHolder;
}

/** A look ahead also reads the parents of other flows, so an ordinary flow, which has fewer levels, makes none. */
const SEARCHES_PER_LOOK = 8;
const READ_TIMEOUT_MS = 1_000;

/** The positions that one walk has reached in the queues of its parents. */
export class ParentLookahead {
  readonly #calls: QueueCalls;
  readonly #context: CallContext;
  readonly #positions = new Map<number, { readonly queue: Holder; readonly sequence: number }>();
  /** The parents that the latest search has found. */
  #latest: readonly StoredMessage[] = [];
  #searches = 0;

  constructor(calls: QueueCalls, context: CallContext) {
    this.#calls = calls;
    this.#context = context;
  }

  /** Records the result of a search by place. */
  note({ queues, unavailable }: FoundHolders): void {
    this.#searches = unavailable.length === 0 ? this.#searches + 1 : 0;
    this.#latest = queues.flatMap(({ group, queueId, holders }) => {
      const parents = holders.filter(({ parent }) => parent !== undefined);
      const sequence = parents.reduce((end, each) => Math.max(end, each.sequence + 1), 0);
      if (sequence > 0) this.#positions.set(queueId, { queue: { group, queueId }, sequence });
      return parents.map(({ origin }) => origin);
    });
  }

  /** Returns parents below those of the latest search, from the top, or none if no look is due. */
  async look(): Promise<readonly DeeperParent[]> {
    if (this.#searches < SEARCHES_PER_LOOK || this.#latest.length === 0) return [];
    this.#searches = 0;
    const pages = [...this.#positions.values()].map(({ queue, sequence }) =>
      this.#readFrom(queue, sequence),
    );
    const below = groupBy((await Promise.all(pages)).flat(), ({ holder }) => keyOf(holder.place));
    const takeBelow = (parent: StoredMessage): readonly DeeperParent[] => {
      const nested = below.get(keyOf(parent)) ?? [];
      below.delete(keyOf(parent));
      return nested;
    };
    const deeper = this.#latest.flatMap(takeBelow);
    // The loop also visits the parents that it appends.
    for (const { holder } of deeper) deeper.push(...takeBelow(holder.origin));
    return deeper;
  }

  async #readFrom(queue: Holder, sequence: number): Promise<DeeperParent[]> {
    const { group, queueId } = queue;
    const query: InspectQuery = {
      kind: "placeHolders",
      scope: { kind: "queue", queueId, before: undefined, sources: undefined },
      listed: "parents",
      from: { queueId, sequence },
    };
    const page = await withDeadline(this.#calls.host, READ_TIMEOUT_MS, (signal) =>
      inspect(this.#calls, { ...this.#context, signal }, { group }, query),
    );
    if (page?.kind !== "placeHolders") return [];
    return page.queues.flatMap(({ holders }) => holders.map((holder) => ({ queue, holder })));
  }
}

/** A queue id and a sequence number identify a message in the whole cluster. */
export function keyOf({ queueId, sequence }: StoredMessage): string {
  return `${queueId} ${sequence}`;
}
