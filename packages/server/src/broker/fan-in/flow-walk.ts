/**
 * Walks over the unfinished places of a parent and of its waiting descendants. The *path* of a place has three numbers
 * for each level from the top: the parent's queue id, its sequence number and the index. Paths sort depth first.
 *
 * One read covers a *window*, which has the places from one path up to another. It goes down level by level, and takes
 * a bounded number of places on each, and drops its last ones if their paths become too large. The window ends at the
 * first place that it has left out. Its memory therefore does not depend on the size of the flow, a path is all that
 * a cursor needs, and all holders of one place are in the same window.
 */
import type { GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  PARTIAL_SEARCH,
  type ParentAddress,
  type ParentPlaces,
  PLACE,
  type PlaceHolder,
  type PlaceRange,
  type QueueMachine,
  stateOfPlace,
} from "@kqueuey/queue";
import { sleep } from "../../host/host-port.ts";
import type { CallContext } from "../call-context.ts";
import { levelTooLow } from "../calls/engine-call.ts";
import { parseMessageId, partialSearchError } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { FlowPage } from "../children-api.ts";
import { type Owner, ownerOf } from "../dead-letters/ownership.ts";
import { readResultView } from "../results/results.ts";
import { keyOf as keyOfParent, ParentLookahead } from "./parent-lookahead.ts";
import {
  catalogueWithFlows,
  findHolders,
  type GroupHolders,
  type HolderSearch,
} from "./place-holders.ts";
import { waitingParentOf } from "./waiting-parent.ts";

/** The position of a place in a walk. */
export type Path = readonly number[];

/** A waiting parent in a walk. */
export interface FlowParent {
  readonly address: ParentAddress;
  readonly total: number;
  readonly places: ParentPlaces;
  /** The start of the paths of its places. */
  readonly prefix: Path;
  /** Whether it or a parent above it is being cancelled. */
  readonly isClosed: boolean;
}

/** A message that holds a place. */
interface Found {
  readonly queue: GroupHolders;
  readonly holder: PlaceHolder;
  /** Set for a dead letter that is not on its way to another queue. */
  readonly owner: Owner | undefined;
}

/** The message that stands for an unfinished place. It is a dead letter only if the place has no live holder. */
export interface Descendant extends Found {
  readonly path: Path;
  readonly parent: FlowParent;
}

/** The result of one read. */
export interface FlowWindow {
  /** In the order of their paths. */
  readonly descendants: readonly Descendant[];
  /** Where the next window starts. Undefined at the end of the walk. */
  readonly next: Path | undefined;
}

/** The unfinished places of one parent in a window. */
interface Span {
  readonly parent: FlowParent;
  /** Ascending, and not empty. */
  readonly indexes: readonly number[];
}

/** The holders of all places in some parents, which were read before the walk has reached those. */
interface ReadAhead {
  readonly parents: ReadonlySet<string>;
  readonly holders: ReadonlyMap<string, readonly Found[]>;
}

/** The number of unfinished places that a walk reads ahead at a time. */
const PLACES_AHEAD_MAX = 5_000;

/** The pauses between the reads of a level, while a message is on its way to a dead-letter queue. */
const TRANSIT_PAUSES_MS = [5, 20, 75, 200, 700];

/** The limit for the paths of a window, whose total length would otherwise grow with the square of the depth. */
const PATH_NUMBERS_MAX = 1_000_000;

/** The part of a walk that one call performs. */
export class FlowWalk {
  readonly root: FlowParent;
  /** Where the call's first window starts. */
  readonly start: Path;
  catalogue: QueueMachine;
  /** The Raft groups that have not responded. They are not asked again. */
  unavailable: readonly GroupId[] = [];
  readonly #calls: QueueCalls;
  readonly #context: CallContext;
  readonly #lookahead: ParentLookahead;
  #ahead: ReadAhead | undefined;

  constructor(
    calls: QueueCalls,
    context: CallContext,
    { root, start, catalogue }: Pick<FlowWalk, "root" | "start" | "catalogue">,
  ) {
    this.#calls = calls;
    this.#context = context;
    this.#lookahead = new ParentLookahead(calls, context);
    this.root = root;
    this.start = start;
    this.catalogue = catalogue;
  }

  /** Reads the window that begins at `start`, and has at most `size` places on each level. */
  async read(start: Path, size: number): Promise<FlowWindow> {
    const descendants: Descendant[] = [];
    let next: Path | undefined;
    const isInside = (path: Path): boolean => next === undefined || comparePaths(path, next) < 0;
    let pathNumbers = 0;
    for (let parents = [this.root]; parents[0] !== undefined;) {
      const fitting = Math.ceil(PATH_NUMBERS_MAX / parents[0].prefix.length);
      const level = planLevel(parents, start, Math.min(size, fitting));
      next = level.next ?? next;
      const holders = await this.#readLevel(level.spans);
      parents = [];
      for (const { parent, indexes } of level.spans) {
        for (const index of indexes) {
          const found = holders.get(keyOf(parent.address, index)) ?? [];
          const path = [...parent.prefix, index];
          if (found[0] !== undefined && comparePaths(path, start) >= 0) {
            descendants.push({ path, parent, ...found[0] });
            pathNumbers += path.length;
          }
          parents.push(...found.flatMap((each) => nestedParentOf(each, parent, path)));
        }
      }
      if (pathNumbers > PATH_NUMBERS_MAX) {
        const dropped = descendants.sort(byPath).splice(Math.ceil(descendants.length / 2));
        for (const { path } of dropped) pathNumbers -= path.length;
        if (dropped[0] !== undefined && isInside(dropped[0].path)) next = dropped[0].path;
      }
      parents = parents.filter(({ prefix }) => isInside(prefix));
      parents.sort((one, other) => comparePaths(one.prefix, other.prefix));
    }
    return { descendants: descendants.filter(({ path }) => isInside(path)).sort(byPath), next };
  }

  /**
   * Returns the holders of each place, in the order of `rankOf`. It looks once more for a pending place without a
   * holder, because a message can move between two reads. It also lets dead letters reach their queues.
   */
  async #readLevel(spans: readonly Span[]): Promise<ReadonlyMap<string, readonly Found[]>> {
    const holders = new Map<string, readonly Found[]>();
    for (let open = spans, reads = 0; open.length > 0; reads++) {
      const read = await (reads === 0 ? this.#findOrRecall(open) : this.#find(open.map(rangeOf)));
      for (const { parent, indexes } of open) {
        for (const key of indexes.map((index) => keyOf(parent.address, index))) {
          const found = read.get(key);
          if (found !== undefined) holders.set(key, found);
        }
      }
      const pauseMs = TRANSIT_PAUSES_MS[reads];
      if (pauseMs === undefined || this.unavailable.length > 0) break;
      open = open.flatMap(({ parent, indexes: all }) => {
        const indexes = all.filter((index) => {
          const first = holders.get(keyOf(parent.address, index))?.[0];
          if (first !== undefined) return first.holder.isDying === true;
          return reads === 0 && stateOfPlace(parent.places, index) === PLACE.pending;
        });
        return indexes.length === 0 ? [] : { parent, indexes };
      });
      if (open.length > 0) await sleep(this.#calls.host, pauseMs);
    }
    return holders;
  }

  /** In a deep flow, one search also covers the parents of many further levels, which then need none of their own. */
  async #findOrRecall(spans: readonly Span[]): Promise<ReadAhead["holders"]> {
    const own = new Set(spans.map(({ parent }) => keyOfParent(parent.address)));
    const known = this.#ahead;
    if (known !== undefined && [...own].every((key) => known.parents.has(key)))
      return known.holders;
    const deeper: ParentAddress[] = [];
    let places = 0;
    for (const { queue, holder } of await this.#lookahead.look()) {
      const { parent, origin } = holder;
      if (parent?.isWaiting !== true || own.has(keyOfParent(origin))) continue;
      places += parent.counts.total - parent.counts.done;
      if (places > PLACES_AHEAD_MAX) break;
      deeper.push({ group: queue.group, ...origin });
    }
    const holders = await this.#find([...spans.map(rangeOf), ...deeper]);
    this.#ahead = { parents: new Set(deeper.map(keyOfParent)), holders };
    return holders;
  }

  async #find(parents: HolderSearch["parents"]): Promise<ReadonlyMap<string, readonly Found[]>> {
    const search = { parents, listed: "all", skipped: this.unavailable } as const;
    const result = await findHolders(this.#calls, this.#context, search);
    this.#lookahead.note(result);
    const { catalogue, queues, unavailable } = result;
    this.catalogue = catalogue;
    this.unavailable = unavailable;
    const places = new Map<string, Found[]>();
    for (const queue of queues) {
      for (const holder of queue.holders) {
        // The children of that parent would be missing without notice.
        if (holder.parent?.isWaiting === true && holder.parent.places === undefined)
          throw levelTooLow("finding the children of a parent");
        const isStored = holder.state !== "moving";
        const owner = isStored ? ownerOf(catalogue, queue.name, holder.source) : undefined;
        const key = keyOf(holder.place, holder.place.index);
        places.set(
          key,
          [...(places.get(key) ?? []), { queue, holder, owner }].sort(compareHolders),
        );
      }
    }
    return places;
  }
}

/** Starts or continues a walk. Returns undefined if the parent has no unfinished places any more. */
export async function openWalk(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
  { messageId, cursor }: FlowPage,
): Promise<FlowWalk | undefined> {
  const id = parseMessageId(messageId);
  const catalogue = await catalogueWithFlows(calls, context);
  const view = await calls.onQueue(context, queue, async (location) => {
    const found = await readResultView(calls, { context, queue, location }, id);
    if (found.status === "unknown") await calls.confirmPartitions(context, queue, location);
    return found;
  });
  const parent = waitingParentOf(view);
  if (parent !== undefined) {
    const { address, counts, places, isClosed } = parent;
    if (places === undefined) throw levelTooLow("finding the children of a parent");
    const prefix = [address.queueId, address.sequence];
    const root = { address, total: counts.total, places, prefix, isClosed };
    return new FlowWalk(calls, context, { root, start: parseCursor(cursor, prefix), catalogue });
  }
  const { status, children, failure } = view;
  // The earlier requests of a redrive can make the parent run and end.
  if (cursor !== "" || (children !== undefined && children.done === children.total))
    return undefined;
  if (children !== undefined) {
    const text = `the parent ${messageId} no longer waits for its children, because it has been released or cancelled: look for their dead letters in their own queues`;
    throw new KQueueyError("PARENT_NOT_WAITING", text);
  }
  if (status !== "unknown") {
    const text = `message ${messageId} is not a parent: give the id that fanOut has returned`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (failure === PARTIAL_SEARCH) throw partialSearchError();
  const text = `no parent ${messageId} is waiting in queue ${queue}: it has ended, or was sent to another queue`;
  throw new KQueueyError("PARENT_NOT_WAITING", text);
}

/** Returns the cursor with which a later call continues at a path, or "" at the end. */
export function formatCursor(path: Path | undefined): string {
  return path?.map((number) => number.toString(36)).join(".") ?? "";
}

/** A cursor grants nothing, because every window is found from the top. */
function parseCursor(cursor: string, prefix: Path): Path {
  if (cursor === "") return prefix;
  const path = cursor.split(".").map((digits) => Number.parseInt(digits, 36));
  const isPath = path.length % 3 === 0 && path.every((n) => Number.isSafeInteger(n) && n >= 0);
  if (isPath && startsWith(path, prefix) && formatCursor(path) === cursor) return path;
  const text = "the cursor is not valid: pass the one from the previous response for this parent";
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/** Takes the first `size` unfinished places that are in the window or above its start, and the path of the next one. */
function planLevel(
  parents: readonly FlowParent[],
  start: Path,
  size: number,
): { readonly spans: readonly Span[]; readonly next: Path | undefined } {
  const spans: Span[] = [];
  let left = size;
  for (const parent of parents) {
    const { prefix, total, places } = parent;
    const isAbove = startsWith(start, prefix);
    if (!isAbove && comparePaths(prefix, start) < 0) continue;
    const indexes: number[] = [];
    for (let index = isAbove ? (start[prefix.length] ?? 0) : 0; index < total; index++) {
      if (stateOfPlace(places, index) === PLACE.done) continue;
      if (left === 0) return { spans, next: [...prefix, index] };
      if (indexes.push(index) === 1) spans.push({ parent, indexes });
      left -= 1;
    }
  }
  return { spans, next: undefined };
}

function rangeOf({ parent, indexes }: Span): PlaceRange {
  return { from: indexes[0] ?? 0, end: (indexes.at(-1) ?? 0) + 1, ...parent.address };
}

/** A released parent keeps no states of its places, and nothing waits for its children. */
function nestedParentOf({ queue, holder }: Found, outer: FlowParent, path: Path): FlowParent[] {
  const { parent, origin } = holder;
  if (parent?.places === undefined) return [];
  return [
    {
      address: { group: queue.group, ...origin },
      total: parent.counts.total,
      places: parent.places,
      prefix: [...path, origin.queueId, origin.sequence],
      isClosed: parent.isClosed || outer.isClosed,
    },
  ];
}

/** Of two dead letters from one queue or partition, the one that was sent later comes first. */
function compareHolders(one: Found, other: Found): number {
  const [ours, theirs] = [one.holder.origin, other.holder.origin];
  return (
    rankOf(one) - rankOf(other) || theirs.queueId - ours.queueId || theirs.sequence - ours.sequence
  );
}

/** A message stays in the outbox for a moment after its target has stored it, so the stored one takes precedence. */
function rankOf({ holder, owner }: Found): number {
  if (holder.isDying === true) return 4;
  if (owner !== undefined) return owner === "deleted" ? 3 : 2;
  return holder.state === "moving" ? 1 : 0;
}

function keyOf({ queueId, sequence }: ParentAddress, index: number): string {
  return `${queueId} ${sequence} ${index}`;
}

function startsWith(path: Path, prefix: Path): boolean {
  return prefix.every((number, at) => path[at] === number);
}

function byPath(one: Descendant, other: Descendant): number {
  return comparePaths(one.path, other.path);
}

function comparePaths(one: Path, other: Path): number {
  const at = one.findIndex((number, index) => number !== other[index]);
  return at < 0 ? one.length - other.length : (one[at] ?? 0) - (other[at] ?? -1);
}
