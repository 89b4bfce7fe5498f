/**
 * Finds the messages of a Raft group that hold places in parents, in any queue and in any state. One read takes a
 * bounded number of steps, and returns the position from which the next one continues. It examines only the pages
 * whose places overlap the requested ones, so reading a large flow in parts takes about as long as reading it whole.
 */

import { must } from "@kqueuey/base";
import { matcherOf, matcherOfParents } from "../../apply/changes/message-filter.ts";
import { isCancelled } from "../../apply/messages/job-index.ts";
import { scan } from "../../apply/moves/source-filter.ts";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import { NO_SOURCE, type RecordedSource } from "../../format/dead-letters/recorded-source.ts";
import { type ChildCounts, countsOf } from "../../format/fan-in/child-counts.ts";
import type { ParentAddress, Place } from "../../format/fan-in/place.ts";
import type { PlaceBlock } from "../../format/fan-in/place-block.ts";
import { queueId as asQueueId, type QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { purposeOf } from "../../state/outbox-messages.ts";
import { rankOfPlace } from "../../state/pages/page-jobs.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { type ParentPlaces, viewPlaces } from "../results/parent-places.ts";
import { type MessageState, viewMessage } from "./peek-view.ts";

/** The maximum number of parents in one read. */
export const HOLDER_PARENTS_MAX = 5_000;

/** The number of pages and messages that one read visits, which takes a few milliseconds. */
const STEPS_MAX = 100_000;
/** The steps for each holder or queue in the result, which therefore has at most 2,500 of them. */
const STEPS_PER_ROW = 40;

/** The places of one parent from the index `from` up to the index `end`. */
export interface PlaceRange extends ParentAddress {
  readonly from: number;
  readonly end: number;
}

/** Which holders a read finds. */
export type HolderScope =
  /** The holders of these places in all queues. A parent has at most one range. */
  | { readonly kind: "places"; readonly ranges: readonly PlaceRange[] }
  /** The holders of any place in one queue or partition, optionally only those with certain sources. */
  | {
      readonly kind: "queue";
      readonly queueId: QueueId;
      /** The holders have lower sequence numbers than this. */
      readonly before: number | undefined;
      readonly sources: readonly RecordedSource[] | undefined;
    };

/** A position in a Raft group, whose messages are ordered by their queue's id and then by sequence number. */
export interface HolderCursor {
  readonly queueId: number;
  readonly sequence: number;
}

/** One read. */
export interface HolderQuery {
  readonly scope: HolderScope;
  /** With `parents`, the other holders are only counted. `with-endings` lists all, and is meant for one range. */
  readonly listed: "all" | "parents" | "with-endings";
  readonly from: HolderCursor;
}

/** A message that holds a place. */
export interface PlaceHolder {
  readonly place: Place;
  readonly sequence: number;
  readonly state: MessageState;
  /** Where the message was first stored. Its id is derived from this, and so is the address that its children store. */
  readonly origin: StoredMessage;
  readonly source: RecordedSource;
  /** For a follow-up message in the outbox, the queue to which it belongs. */
  readonly target?: QueueId;
  /** Set if the message is in the outbox, on its way to a dead-letter queue. */
  readonly isDying?: true;
  /** Set if the message is itself a parent. */
  readonly parent?: {
    readonly counts: ChildCounts;
    readonly isWaiting: boolean;
    readonly isClosed: boolean;
    /** Set while it waits, if the read lists all holders. */
    readonly places: ParentPlaces | undefined;
  };
}

/** The holders in one queue or partition, which may have been deleted if they are all in its outbox. */
export interface QueueHolders {
  readonly queueId: QueueId;
  readonly name: string;
  /** The sequence numbers of all holders are at least `first`, and below `end`. */
  first: number;
  end: number;
  /** The number of holders that are not parents. */
  plain: number;
  /** The number of holders in the outbox. */
  moving: number;
  readonly holders: PlaceHolder[];
}

/** The result of one read. */
export interface HolderPage {
  readonly queues: readonly QueueHolders[];
  /** Undefined once the whole scope has been read. */
  readonly next: HolderCursor | undefined;
  /** On the last page of a search `with-endings`: how holders have ended whose parent may not know that yet. */
  readonly endings?: readonly PlaceBlock[];
}

/** Performs one read. It leaves out a message that only stays until its cancelled lease ends. */
export function viewHolders(core: Core, query: HolderQuery): HolderPage {
  const { scope, from } = query;
  const search = new HolderSearch(core, query);
  const ids =
    scope.kind === "queue"
      ? [scope.queueId]
      : [...core.queueOrder, ...core.remnants.keys()].sort((one, other) => one - other);
  for (const queueId of ids) {
    const queue = queueId < from.queueId ? undefined : core.outboxOwner(queueId);
    const sequence = queue && search.visit(queue, queueId === from.queueId ? from.sequence : 1);
    if (sequence !== undefined) return { queues: search.queues, next: { queueId, sequence } };
  }
  const last = { queues: search.queues, next: undefined };
  if (scope.kind === "queue" || query.listed !== "with-endings") return last;
  const endings = scope.ranges.flatMap((each) =>
    core.unreported.blocksOf(each, each.from, each.end),
  );
  return { endings, ...last };
}

/** The progress of one read. */
class HolderSearch {
  readonly queues: QueueHolders[] = [];
  readonly #core: Core;
  readonly #query: HolderQuery;
  readonly #budget = { left: STEPS_MAX };
  readonly #ofPlaces: ReturnType<typeof matcherOfParents> | undefined;
  /** The ranks of the lowest and the highest place that can match. */
  readonly #lowest: number = 0;
  readonly #highest: number = Number.POSITIVE_INFINITY;

  constructor(core: Core, query: HolderQuery) {
    this.#core = core;
    this.#query = query;
    if (query.scope.kind === "queue") return;
    const { ranges } = query.scope;
    this.#ofPlaces = matcherOfParents(ranges);
    this.#lowest = Math.min(...ranges.map(({ sequence, from }) => rankOfPlace(sequence, from)));
    this.#highest = Math.max(...ranges.map(({ sequence, end }) => rankOfPlace(sequence, end - 1)));
  }

  /** Collects the holders of a queue. Returns the sequence number at which the steps have run out, if they have. */
  visit(queue: QueueState, from: number): number | undefined {
    const { scope } = this.#query;
    const { sources, before = queue.nextSequence } = scope.kind === "queue" ? scope : {};
    const matches =
      this.#ofPlaces ?? matcherOf(queue, sources ? [{ kind: "source", sources }] : []);
    const budget = this.#budget;
    const collect = (page: QueuePage, position: number): boolean => {
      if (matches?.(page, position) === true) this.#add(page, position);
      return false;
    };
    for (let at = queue.pages.indexAfter(from - 1); ; at++) {
      const page = queue.pages.at(at);
      if (page === undefined || page.firstSequence >= before) return undefined;
      const first = Math.max(from, page.firstSequence);
      if (budget.left === 0) return first;
      budget.left -= 1;
      if (page.jobs?.mayHavePlaces(this.#lowest, this.#highest) !== true) continue;
      const end = Math.min(before, page.firstSequence + page.used);
      const next = scan(queue, { from: first, end }, budget, collect);
      if (next < end) return next;
    }
  }

  #add(page: QueuePage, position: number): void {
    const job = page.jobs?.options(position);
    if (job?.place === undefined || isCancelled(page, position)) return;
    const sequence = page.firstSequence + position;
    const found = this.#entryOf(page.queue, sequence);
    found.end = sequence + 1;
    if (job.children === undefined) found.plain += 1;
    if (page.state(position) === STATE.outbox) found.moving += 1;
    const listsAll = this.#query.listed !== "parents";
    if (job.children === undefined && !listsAll) return;
    const holder = viewHolder(this.#core, page, position, listsAll);
    found.holders.push(holder);
    this.#charge(STEPS_PER_ROW + (holder.parent?.places?.states.length ?? 0) / 4);
  }

  #entryOf({ id, name }: QueueState, first: number): QueueHolders {
    const last = this.queues.at(-1);
    if (last?.queueId === id) return last;
    const entry = { queueId: id, name, first, end: first, plain: 0, moving: 0, holders: [] };
    this.queues.push(entry);
    this.#charge(STEPS_PER_ROW);
    return entry;
  }

  /** It leaves the step that `scan` takes for the current message. */
  #charge(steps: number): void {
    this.#budget.left = Math.max(1, this.#budget.left - Math.ceil(steps));
  }
}

function viewHolder(
  core: Core,
  page: QueuePage,
  position: number,
  withPlaces: boolean,
): PlaceHolder {
  const { place, children, followUp } = must(page.jobs?.options(position), "a holder's record");
  const { sequence, state, originQueue, originSequence, recordedSource } = viewMessage(
    page,
    position,
  );
  const origin = { queueId: originQueue, sequence: originSequence };
  const purpose = state === "moving" ? purposeOf({ page, position }) : undefined;
  const parent = children && {
    counts: must(countsOf(children), "the counts of a parent"),
    isWaiting: children.isWaiting,
    isClosed: children.isClosed === true,
    places: withPlaces ? viewPlaces(core, { group: core.group, ...origin }) : undefined,
  };
  return {
    place: must(place, "a holder's place"),
    sequence,
    state,
    origin,
    source: recordedSource ?? NO_SOURCE,
    ...(followUp && { target: asQueueId(page.targetQueue(position)) }),
    ...(purpose === "dead-letter" && { isDying: true }),
    ...(parent && { parent }),
  };
}
