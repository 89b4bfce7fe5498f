/**
 * Reports the backlog of a queue's message groups and what holds each one back, in a bounded number of steps. The index
 * has only a hash of each group id, so a view points to a message from whose body record the caller reads the id.
 */

import { type Restriction, restrictionOf } from "../../apply/limits/delivery-limits.ts";
import type { QueueId } from "../../format/ids.ts";
import { PRIORITIES } from "../../format/messages/message-options.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import type { GroupTable } from "../../state/order/group-table.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, positionOf, referenceTo } from "../../state/pages/page-pool.ts";
import type { QueueState } from "../../state/queue.ts";
import { findGroup, type MessageView, viewMessage } from "../messages/peek-view.ts";

/** The maximum number of groups in one view. */
export const LISTED_GROUPS_MAX = 50;
/** The maximum number of groups that a view compares, and of index positions that it searches for their messages. */
const STEPS_MAX = 200_000;
/** The in-flight messages of a FIFO group come from one receive, so they are among its first messages. */
const CHAIN_STEPS_MAX = 1_000;
/** A view stops at this total size of its sample messages, because the caller loads them into memory. */
const SAMPLE_BYTES_MAX = 16_777_216;

/** The backlog of one message group. */
export interface GroupBacklog {
  /** The messages in any state. */
  readonly messages: number;
  readonly inFlight: number;
  /** The group's own limit or hold, if it keeps a ready message from being leased. */
  readonly restriction: Restriction | undefined;
}

/** The largest message groups of a queue. */
export interface LargestGroups {
  /** The number of messages of each group, and one of them. */
  readonly groups: readonly { readonly messages: number; readonly sample: MessageView }[];
  /** True if the queue has further groups. */
  readonly hasMore: boolean;
}

/** The read-only views of message groups. Each returns undefined if the queue does not exist. */
export class MessageGroupsView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Returns the backlog of the group with each of these 16-byte keys. */
  byKeys(queueId: QueueId, keys: readonly Uint8Array[]): readonly GroupBacklog[] | undefined {
    const queue = this.#core.queues.get(queueId);
    return queue && keys.map((key) => backlogOf(this.#core, queue, findGroup(queue, key)));
  }

  /** Returns the groups with the most messages, largest first. */
  largest(queueId: QueueId): LargestGroups | undefined {
    const core = this.#core;
    const queue = core.queues.get(queueId);
    if (queue === undefined) return undefined;
    const table = queue.fifo?.groups ?? queue.fair?.tenants;
    if (table === undefined) return { groups: [], hasMore: false };
    const groups: LargestGroups["groups"][number][] = [];
    let bytes = 0;
    for (const [group, reference] of samplesOf(queue, largestIn(table))) {
      if (reference === NO_REFERENCE || bytes >= SAMPLE_BYTES_MAX) continue;
      const [page, position] = [core.pool.pageOf(reference), positionOf(reference)];
      bytes += sizeOfClass(page.sizeClass(position));
      groups.push({ sample: viewMessage(page, position), messages: table.messageCount(group) });
    }
    return { groups, hasMore: table.count > groups.length };
  }
}

function largestIn(table: GroupTable): readonly number[] {
  const largest: { readonly group: number; readonly count: number }[] = [];
  let steps = STEPS_MAX;
  for (const group of table.all()) {
    if (steps-- === 0) break;
    const count = table.messageCount(group);
    if (count <= (largest[LISTED_GROUPS_MAX - 1]?.count ?? 0)) continue;
    largest.splice(largest.findLastIndex((other) => other.count >= count) + 1, 0, { group, count });
    if (largest.length > LISTED_GROUPS_MAX) largest.pop();
  }
  return largest.map(({ group }) => group);
}

/** Finds one message of each group. A standard queue links only ready messages to a group, so others need a scan. */
function samplesOf(queue: QueueState, groups: readonly number[]): ReadonlyMap<number, number> {
  const samples = new Map(groups.map((group) => [group, firstOf(queue, group)]));
  const missing = new Set(groups.filter((group) => samples.get(group) === NO_REFERENCE));
  for (let at = 0, steps = STEPS_MAX; missing.size > 0 && steps > 0; at++) {
    const page = queue.pages.at(at);
    if (page === undefined) break;
    steps -= 1;
    if (page.live === page.freshCount + page.redeliveredCount + page.groupedReady) continue;
    steps -= page.used;
    for (let position = 0; position < page.used; position++) {
      const state = page.state(position);
      if (state !== STATE.leased && state !== STATE.delayed) continue;
      if (missing.delete(page.group(position)))
        samples.set(page.group(position), referenceTo(page, position));
    }
  }
  return samples;
}

function firstOf({ fifo, fair }: QueueState, group: number): number {
  if (fifo !== undefined) return fifo.groups.first(group);
  const firsts = PRIORITIES.map((priority) => fair?.level(priority)?.first(group) ?? NO_REFERENCE);
  return firsts.find((reference) => reference !== NO_REFERENCE) ?? NO_REFERENCE;
}

function backlogOf(core: Core, queue: QueueState, group: number): GroupBacklog {
  const { fifo, fair } = queue;
  const table = fifo?.groups ?? fair?.tenants;
  if (table === undefined || group === 0)
    return { messages: 0, inFlight: 0, restriction: undefined };
  const messages = table.messageCount(group);
  const inFlight = fair?.inFlight(group) ?? leasedInChain(core, table.first(group));
  const waiting = fair?.ready(group) ?? messages - inFlight;
  const restriction = waiting === 0 ? undefined : restrictionOf(core, queue, group);
  const isOwn = restriction?.reason.startsWith("group-") === true;
  return { messages, inFlight, restriction: isOwn ? restriction : undefined };
}

function leasedInChain({ pool }: Core, first: number): number {
  let leased = 0;
  let reference = first;
  for (let steps = 0; steps < CHAIN_STEPS_MAX && reference !== NO_REFERENCE; steps++) {
    const page = pool.pageOf(reference);
    if (page.state(positionOf(reference)) === STATE.leased) leased += 1;
    reference = page.next(positionOf(reference));
  }
  return leased;
}
