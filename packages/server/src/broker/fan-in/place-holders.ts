/**
 * Asks the leaders of all Raft groups for the messages that hold places in some parents. This is one level of every
 * walk over a flow. The groups are read at different moments, so a message that moves between two queues meanwhile can
 * be missed or be found twice. Nothing here checks rights.
 */
import type { GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  CHILDREN_MAX,
  firstLevelWith,
  HOLDER_PARENTS_MAX,
  type HolderCursor,
  type HolderPage,
  type HolderQuery,
  type ParentAddress,
  type PlaceHolder,
  type PlaceRange,
  type QueueHolders,
  type QueueMachine,
} from "@kqueuey/queue";
import {
  decodeLayout,
  type InspectQuery,
  type InspectResult,
  METADATA_GROUP,
} from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { servedLevel } from "../calls/call-engine.ts";
import { withDeadline } from "../calls/deadline.ts";
import { cancelled, levelTooLow } from "../calls/engine-call.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import { inspect, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";

/** The parents whose holders are sought. Without `from` and `end`, all places of a parent count. */
export interface HolderSearch extends Pick<HolderQuery, "listed"> {
  readonly parents: readonly (ParentAddress & Partial<PlaceRange>)[];
  /** How long a leader may take for one read before its group counts as unavailable. */
  readonly timeoutMs?: number;
  /** The Raft groups that count as unavailable without being asked. */
  readonly skipped?: readonly GroupId[];
}

/** The holders in one queue or partition, and its Raft group. */
export interface GroupHolders extends QueueHolders {
  readonly group: GroupId;
}

type Endings = NonNullable<HolderPage["endings"]>;

/** The result of `findHolders`. */
export interface FoundHolders {
  /** It has every change that was committed before the search. */
  readonly catalogue: QueueMachine;
  /** The queues and partitions that have holders. Each appears once. */
  readonly queues: readonly GroupHolders[];
  readonly endings: Endings;
  /** The Raft groups whose holders are missing. */
  readonly unavailable: readonly GroupId[];
}

/** It is long enough for an election. */
const READ_TIMEOUT_MS = 5_000;

/** The position before all messages of a Raft group. */
export const FIRST_HOLDER: HolderCursor = { queueId: 0, sequence: 1 };

/** Finds the holders of the places of any number of distinct parents. */
export async function findHolders(
  calls: QueueCalls,
  context: CallContext,
  search: HolderSearch,
): Promise<FoundHolders> {
  const catalogue = await catalogueWithFlows(calls, context);
  // Neighbouring parents have their children in the same pages, so each batch examines only a part of the pages.
  const ranges = search.parents
    .map(({ group, queueId, sequence, from = 0, end = CHILDREN_MAX }) => ({
      group,
      queueId,
      sequence,
      from,
      end,
    }))
    .sort((one, other) => one.sequence - other.sequence);
  const groups = groupsOf(catalogue);
  const found = await Promise.all(
    groups.map((group) => searchGroup(calls, context, group, { ...search, ranges })),
  );
  return {
    catalogue,
    queues: found.flatMap((each) => each?.queues ?? []),
    endings: found.flatMap((each) => each?.endings ?? []),
    unavailable: groups.filter((_, at) => found[at] === undefined),
  };
}

/**
 * Returns the Raft groups that can store messages, in ascending order. A group without queues is one of them, because
 * the outbox of a deleted queue and its unreported endings stay there, and the catalogue does not record those.
 */
export function groupsOf(catalogue: QueueMachine): GroupId[] {
  const placements = decodeLayout(catalogue.layout)?.groups ?? [];
  return [METADATA_GROUP, ...placements.flatMap(({ id, state }) => (state === "active" ? id : []))];
}

/** Returns the current catalogue. Rejects below the feature level at which every leader can find holders. */
export async function catalogueWithFlows(
  calls: QueueCalls,
  context: CallContext,
): Promise<QueueMachine> {
  const catalogue = await new TopicCatalogue(calls).current(context);
  if (servedLevel(calls.engine) >= firstLevelWith("hasFlows")) return catalogue;
  throw levelTooLow("finding the children of a parent");
}

/** Returns the address that the children of a holder store, or undefined if the queue at that address is gone. */
export function addressOf(
  catalogue: QueueMachine,
  { group, queueId }: Holder,
  { origin }: Pick<PlaceHolder, "origin">,
): ParentAddress | undefined {
  if (origin.queueId === queueId) return { group, ...origin };
  const publicId = catalogue.remoteQueues.parentOf(origin.queueId) ?? origin.queueId;
  const entry = catalogue.catalogueEntry(publicId);
  const first = entry && holdersOf(entry).find((each) => each.queueId === origin.queueId);
  return first && { group: first.group, ...origin };
}

/** Creates the error of a call whose result would be incomplete without some Raft groups. */
export function unavailableError(groups: readonly GroupId[]): KQueueyError {
  const text = `some children may be in queues that are unavailable (Raft group ${groups.join(", ")}): try again`;
  return new KQueueyError("UNAVAILABLE", text);
}

/** Returns undefined if the group is unavailable. */
async function searchGroup(
  calls: QueueCalls,
  context: CallContext,
  group: GroupId,
  search: HolderSearch & { readonly ranges: readonly PlaceRange[] },
): Promise<Pick<FoundHolders, "queues" | "endings"> | undefined> {
  const { ranges, listed, timeoutMs = READ_TIMEOUT_MS } = search;
  if (search.skipped?.includes(group) === true) return undefined;
  const queues = new Map<number, GroupHolders>();
  let endings: Endings = [];
  for (let at = 0; at < ranges.length; at += HOLDER_PARENTS_MAX) {
    const scope = { kind: "places", ranges: ranges.slice(at, at + HOLDER_PARENTS_MAX) } as const;
    for (let from: HolderCursor | undefined = FIRST_HOLDER; from !== undefined;) {
      if (context.signal.aborted) throw cancelled();
      const query: InspectQuery = { kind: "placeHolders", scope, listed, from };
      const page: InspectResult | undefined = await withDeadline(calls.host, timeoutMs, (signal) =>
        inspect(calls, { ...context, signal }, { group }, query),
      );
      if (page === undefined) return undefined;
      if (page.kind !== "placeHolders") throw unexpectedResponse(page, "");
      for (const part of page.queues) {
        const known = queues.get(part.queueId);
        if (known === undefined) queues.set(part.queueId, { group, ...part });
        else addTo(known, part);
      }
      endings = endings.concat(page.endings ?? []);
      from = page.next;
    }
  }
  return { queues: [...queues.values()], endings };
}

function addTo(known: QueueHolders, part: QueueHolders): void {
  known.first = Math.min(known.first, part.first);
  known.end = Math.max(known.end, part.end);
  known.plain += part.plain;
  known.moving += part.moving;
  known.holders.push(...part.holders);
}
