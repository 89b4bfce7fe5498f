/** Lists and redrives the descendants of a parent, and counts the children in a queue. */
import { ByteWriter } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  encodeChangeMessage,
  type HolderCursor,
  type HolderScope,
  type JobResult,
  messageId,
  type ParentAddress,
  PLACE,
  type Place,
  stateOfPlace,
} from "@kqueuey/queue";
import type { InspectQuery, InspectResult } from "@kqueuey/replica";
import { groupBy } from "../batches.ts";
import type { CallContext } from "../call-context.ts";
import { asJobOutcome, unexpectedResult } from "../calls/command-outcomes.ts";
import { queueNotFound } from "../calls/engine-call.ts";
import { holdersOf } from "../calls/holders.ts";
import { inspect, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type {
  Child,
  ChildrenApi,
  ChildrenPage,
  CountedChildren,
  MayInspect,
  MayRedrive,
  ParentName,
  RedrivenChildren,
} from "../children-api.ts";
import type { DeadLetterSelection, LeftMessages } from "../dead-letter-api.ts";
import { nameOfOwner } from "../dead-letters/ownership.ts";
import { needsSendRight } from "../dead-letters/redrive.ts";
import { resolveSelection } from "../dead-letters/selection.ts";
import { withPending } from "../messages/child-counts.ts";
import { type Descendant, formatCursor, openWalk, type Path } from "./flow-walk.ts";
import { catalogueWithFlows, FIRST_HOLDER, unavailableError } from "./place-holders.ts";
import { readWaitingParent, type WaitingParent } from "./waiting-parent.ts";

type Redriven = "redriven" | "gone" | LeftMessages["reason"];

/** The places on each level of a window that is searched for dead letters, and the least for any other window. */
const SEARCHED_PLACES = 2_000;
const LISTED_PLACES_MIN = 100;
/** The number of windows after which a page of a listing ends, even if it is not full. */
const WINDOWS_PER_PAGE = 8;
/** The commands or reads that run concurrently. Such commands share log entries. */
const BATCH_SIZE = 250;
/** A count stops after about this many messages or parents. */
const COUNTED_MESSAGES_MAX = 50_000;
const COUNTED_PARENTS_MAX = 2_000;
const NAMED_PARENTS_MAX = 3;

const STATES = {
  ready: "available",
  delayed: "delayed",
  "in-flight": "in_flight",
  moving: "moving",
} as const;

const REDRIVE_RESULTS: Partial<Record<JobResult, Redriven>> = {
  retried: "redriven",
  gone: "gone",
  "in-flight": "in_flight",
  moving: "moving",
  "slot-conflict": "slot",
  "source-gone": "refused",
  "not-dead-letter": "not_ready",
};

const ALLOWS_ALL = (): boolean => true;

/** Implements the broker's calls on the children of parents. */
export class FlowChildren implements ChildrenApi {
  readonly #calls: QueueCalls;

  constructor(calls: QueueCalls) {
    this.#calls = calls;
  }

  async listChildren(
    context: CallContext,
    queue: string,
    query: Parameters<ChildrenApi["listChildren"]>[2],
    mayInspect: MayInspect = ALLOWS_ALL,
  ): Promise<ChildrenPage> {
    const { isDeadOnly, limit } = query;
    const walk = await openWalk(this.#calls, context, queue, query);
    if (walk === undefined) return { children: [], cursor: "", unavailable: 0, forbidden: 0 };
    const size = isDeadOnly ? SEARCHED_PLACES : Math.max(limit, LISTED_PLACES_MIN);
    const children: Child[] = [];
    let forbidden = 0;
    let next: Path | undefined = walk.start;
    for (let windows = 0; next !== undefined && windows < WINDOWS_PER_PAGE; windows++) {
      const window = await walk.read(next, size);
      next = window.next;
      for (const descendant of window.descendants) {
        const { path, owner, holder } = descendant;
        if (isDeadOnly && owner === undefined && holder.isDying !== true) continue;
        if (children.length === limit) {
          next = path;
          break;
        }
        const child = this.#toChild(descendant, mayInspect);
        if (mayInspect(child.queue)) children.push(child);
        else forbidden += 1;
      }
      if (children.length === limit || walk.unavailable.length > 0) break;
    }
    const { counts } = walk.catalogue.remoteQueues;
    const unavailable = walk.unavailable.reduce((sum, group) => sum + (counts.get(group) ?? 1), 0);
    return { children, cursor: formatCursor(next), unavailable, forbidden };
  }

  async redriveChildren(
    context: CallContext,
    queue: string,
    page: Parameters<ChildrenApi["redriveChildren"]>[2],
    mayRedrive: MayRedrive = ALLOWS_ALL,
  ): Promise<RedrivenChildren> {
    const walk = await openWalk(this.#calls, context, queue, page);
    if (walk === undefined) return { redriven: 0, left: [], cursor: "" };
    if (walk.root.isClosed) {
      const text = `the parent ${page.messageId} is being cancelled with its descendants, so it will never run: finish that cancellation`;
      throw new KQueueyError("UNSAFE", text);
    }
    const { descendants, next } = await walk.read(walk.start, SEARCHED_PLACES);
    // Such a group may have dead letters, or the live holder of a place whose letter must stay.
    if (walk.unavailable.length > 0) throw unavailableError(walk.unavailable);
    // The letters of a FIFO message group return in the order in which they are stored.
    const letters = descendants
      .filter(({ parent, owner, holder }) => !parent.isClosed && (owner ?? holder.isDying))
      .sort((one, other) => one.holder.sequence - other.holder.sequence);
    const counts = new Map<Redriven, number>();
    const results = await mapInBatches(letters, (each) => this.#redrive(context, each, mayRedrive));
    for (const result of results) counts.set(result, (counts.get(result) ?? 0) + 1);
    const left = [...counts].flatMap(([reason, count]) =>
      reason === "redriven" || reason === "gone" ? [] : { reason, count },
    );
    return { redriven: counts.get("redriven") ?? 0, left, cursor: formatCursor(next) };
  }

  async countChildren(
    context: CallContext,
    queue: string,
    { selection }: Parameters<ChildrenApi["countChildren"]>[2],
    mayInspect: MayInspect = ALLOWS_ALL,
  ): Promise<CountedChildren> {
    const calls = this.#calls;
    const { places, isPartial } = await this.#placesIn(context, queue, selection);
    const byParent = [
      ...groupBy(places, ({ queueId, sequence }) => `${queueId} ${sequence}`).values(),
    ];
    const awaited = await mapInBatches(byParent.slice(0, COUNTED_PARENTS_MAX), async (own) =>
      unfinishedAmong(own, own[0] && (await readWaitingParent(calls, context, own[0]))),
    );
    const parents = awaited.flatMap(([place]) => (place && this.#nameOf(place, mayInspect)) ?? []);
    return {
      count: awaited.reduce((sum, own) => sum + own.length, 0),
      isPartial: isPartial || byParent.length > COUNTED_PARENTS_MAX,
      parents: parents.slice(0, NAMED_PARENTS_MAX),
    };
  }

  #toChild({ queue, holder, owner }: Descendant, mayInspect: MayInspect): Child {
    const { directory, secret } = this.#calls;
    const { place, origin, target, parent } = holder;
    const source = nameOfOwner(owner);
    const outer = this.#nameOf(place, mayInspect);
    const state = parent?.isWaiting === true ? "waiting" : STATES[holder.state];
    return {
      queue: (target && directory.nameOf(target)) ?? queue.name,
      source: source !== undefined && mayInspect(source) ? source : undefined,
      messageId: messageId(secret.get().bytes, origin.queueId, origin.sequence),
      sequence: target === undefined ? holder.sequence : 0,
      state: owner === undefined ? state : "dead",
      parent: outer && { index: place.index, ...outer },
      children: parent && withPending(parent.counts),
    };
  }

  #nameOf({ queueId, sequence }: ParentAddress, mayInspect: MayInspect): ParentName | undefined {
    const { directory, secret } = this.#calls;
    const queue = directory.nameOf(queueId);
    if (queue === undefined || !mayInspect(queue)) return undefined;
    return { queue, id: messageId(secret.get().bytes, queueId, sequence) };
  }

  /** The command names the position and the origin of the letter, so it cannot reach any other message. */
  async #redrive(
    context: CallContext,
    { queue: { group, queueId, name }, holder, owner }: Descendant,
    mayRedrive: MayRedrive,
  ): Promise<Redriven> {
    const { sequence, origin, source } = holder;
    if (owner === undefined) return "moving";
    if (owner === "deleted") return "source_deleted";
    if (!mayRedrive(name, owner.name, needsSendRight(source))) return "not_allowed";
    const isRecorded = source.kind === "queue" && source.id === owner.queueId;
    const writer = new ByteWriter();
    encodeChangeMessage(writer, {
      requestId: this.#calls.ids.make(context, `redrive child ${queueId} ${sequence}`, name),
      queueId,
      action: "retry",
      message: sequence,
      origin: { queue: origin.queueId, sequence: origin.sequence },
      destination: isRecorded ? undefined : owner.queueId,
    });
    const target = { group, queue: name, command: writer.take() };
    const outcome = await this.#calls.commandUnless("queue-not-found", context, target);
    const result = outcome === undefined ? "gone" : asJobOutcome(outcome).result;
    const redriven = REDRIVE_RESULTS[result];
    if (redriven === undefined) throw unexpectedResult(result);
    return redriven;
  }

  /** Returns the places of the messages that a purge would remove. Those in the outbox survive it. */
  async #placesIn(
    context: CallContext,
    queue: string,
    selection: DeadLetterSelection | undefined,
  ): Promise<{ readonly places: readonly Place[]; readonly isPartial: boolean }> {
    const calls = this.#calls;
    const entry = (await catalogueWithFlows(calls, context)).findQueue(queue);
    if (entry?.state !== "active") throw queueNotFound(queue);
    const selected = selection && (await resolveSelection(calls, context, queue, selection));
    const sources = selected?.sources.map(({ source }) => source);
    const places: Place[] = [];
    for (const { group, queueId } of holdersOf(entry)) {
      const before = selected && (selected.bounds.get(queueId) ?? 0);
      const scope: HolderScope = { kind: "queue", queueId, before, sources };
      for (let from: HolderCursor | undefined = FIRST_HOLDER; from !== undefined;) {
        if (places.length >= COUNTED_MESSAGES_MAX) return { places, isPartial: true };
        const query: InspectQuery = { kind: "placeHolders", scope, listed: "all", from };
        const page: InspectResult = await inspect(calls, context, { group }, query);
        if (page.kind !== "placeHolders") throw unexpectedResponse(page, queue);
        for (const { state, place } of page.queues.flatMap(({ holders }) => holders))
          if (state !== "moving") places.push(place);
        from = page.next;
      }
    }
    return { places, isPartial: false };
  }
}

/** Keeps the places for which their parent still waits. */
function unfinishedAmong(places: readonly Place[], parent: WaitingParent | undefined): Place[] {
  if (parent === undefined || parent.isClosed) return [];
  const states = parent.places;
  return places.filter(({ index }) => !states || stateOfPlace(states, index) !== PLACE.done);
}

async function mapInBatches<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += BATCH_SIZE)
    results.push(...(await Promise.all(items.slice(at, at + BATCH_SIZE).map(map))));
  return results;
}
