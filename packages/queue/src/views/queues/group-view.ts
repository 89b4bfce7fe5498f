/**
 * Reports the backlog of a queue's message groups and what holds each one back, in a bounded number of steps. The index
 * has only a hash of each group id, so a view points to a message from whose body record the caller reads the id.
 */

import { type Restriction, restrictionOf } from "../../apply/limits/delivery-limits.ts";
import type { QueueId, Sequence } from "../../format/ids.ts";
import { keyBytesOf, keyTextOf } from "../../format/keys.ts";
import { PRIORITIES } from "../../format/messages/message-options.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import { locate } from "../../state/message-location.ts";
import type { GroupTable } from "../../state/order/group-table.ts";
import { isReady, STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, positionOf, referenceTo } from "../../state/pages/page-pool.ts";
import { findGroup, type QueueState } from "../../state/queue.ts";
import { type MessageView, viewMessage } from "../messages/peek-view.ts";

/** The maximum number of groups in a listing. */
export const LISTED_GROUPS_MAX = 1_000;
/** The maximum number of groups and of token buckets that a view compares, and of index positions that it searches. */
const STEPS_MAX = 200_000;
/** The in-flight messages of a FIFO group come from one receive, so they are among its first messages. */
const CHAIN_STEPS_MAX = 1_000;
/** A view stops at this total size of its sample messages, because the caller loads them into memory. */
const SAMPLE_BYTES_MAX = 16_777_216;

/** A held group is listed before a parked one, and that before any other. Each weight exceeds every message count. */
const WEIGHTS = { held: 0x2_0000_0000, parked: 0x1_0000_0000, other: 0 } as const;

/** The backlog of one message group. */
export interface GroupBacklog {
  /** The messages in any state. */
  readonly messages: number;
  readonly inFlight: number;
  /** The group's hold, or else its own limit or its pause if that keeps a ready message from being leased. */
  readonly restriction: Restriction | undefined;
}

/** A message group that a listing may show. */
export interface GroupCandidate {
  readonly messages: number;
  /** A parked group is paused or at its limit. */
  readonly standing: keyof typeof WEIGHTS;
}

/** The held, the parked and the largest message groups of a queue, in that order. */
export interface LargestGroups {
  /** `sample` is one of the group's messages. */
  readonly groups: readonly (GroupCandidate & { readonly sample: MessageView })[];
  /** True if the queue has further groups. */
  readonly hasMore: boolean;
}

interface RankedGroup extends GroupCandidate {
  readonly group: number;
  readonly score: number;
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
    return queue && keys.map((bytes) => backlogOf(this.#core, queue, bytes));
  }

  /** Returns what keeps a message from being leased. Returns undefined unless the message is ready. */
  restrictionOf(queueId: QueueId, sequence: Sequence): Restriction | undefined {
    const queue = this.#core.queues.get(queueId);
    const found = queue && locate(queue, sequence);
    if (found === undefined || !isReady(found.page.state(found.position))) return undefined;
    return restrictionOf(this.#core, found.page.queue, found.page.group(found.position));
  }

  /** Returns the groups that have messages and come first in a listing. */
  largest(queueId: QueueId): LargestGroups | undefined {
    const core = this.#core;
    const queue = core.queues.get(queueId);
    if (queue === undefined) return undefined;
    const table = queue.groups;
    if (table === undefined) return { groups: [], hasMore: false };
    const groups: LargestGroups["groups"][number][] = [];
    let bytes = 0;
    const ranked = rankGroups(table, heldGroups(core, queue));
    const samples = samplesOf(
      queue,
      ranked.map(({ group }) => group),
    );
    for (const { group, messages, standing } of ranked) {
      const reference = samples.get(group) ?? NO_REFERENCE;
      if (reference === NO_REFERENCE || bytes >= SAMPLE_BYTES_MAX) continue;
      const [page, position] = [core.pool.pageOf(reference), positionOf(reference)];
      bytes += sizeOfClass(page.sizeClass(position));
      groups.push({ sample: viewMessage(page, position), messages, standing });
    }
    return { groups, hasMore: table.count > groups.length };
  }
}

function heldGroups({ now }: Core, queue: QueueState): ReadonlySet<number> {
  const held = new Set<number>();
  let steps = STEPS_MAX;
  for (const bucket of queue.jobs?.buckets.values() ?? []) {
    if (steps-- === 0) break;
    if (bucket.heldUntil <= now) continue;
    const group = findGroup(queue, keyBytesOf(bucket.key));
    if (group > 0) held.add(group);
  }
  return held;
}

/** Returns the first groups of a listing. It sorts a buffer of twice that size whenever the buffer is full. */
function rankGroups(table: GroupTable, held: ReadonlySet<number>): readonly RankedGroup[] {
  let ranked: RankedGroup[] = [];
  let scoreToBeat = 0;
  const trim = (): void => {
    ranked = ranked.sort((a, b) => b.score - a.score).slice(0, LISTED_GROUPS_MAX);
    scoreToBeat = ranked[LISTED_GROUPS_MAX - 1]?.score ?? 0;
  };
  const offer = (group: number, standing: GroupCandidate["standing"]): void => {
    const messages = table.messageCount(group);
    const score = WEIGHTS[standing] + messages;
    if (score > scoreToBeat) ranked.push({ group, messages, standing, score });
    if (ranked.length === 2 * LISTED_GROUPS_MAX) trim();
  };
  for (const group of held) offer(group, "held");
  let steps = STEPS_MAX;
  for (const group of table.all()) {
    if (steps-- === 0) break;
    if (!held.has(group)) offer(group, table.parkedUntil(group) > 0 ? "parked" : "other");
  }
  trim();
  return ranked;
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

function backlogOf(core: Core, queue: QueueState, bytes: Uint8Array): GroupBacklog {
  const { fair, groups: table, jobs } = queue;
  const untilMs = jobs?.buckets.get(keyTextOf(bytes))?.heldUntil ?? 0;
  const hold = untilMs > core.now ? ({ reason: "group-held", untilMs } as const) : undefined;
  const group = findGroup(queue, bytes);
  if (table === undefined || group === 0) return { messages: 0, inFlight: 0, restriction: hold };
  const messages = table.messageCount(group);
  const inFlight = fair?.inFlight(group) ?? leasedInChain(core, table.first(group));
  const waiting = fair?.ready(group) ?? messages - inFlight;
  const restriction = waiting === 0 ? undefined : restrictionOf(core, queue, group);
  const isOwn = restriction?.reason.startsWith("group-") === true;
  return { messages, inFlight, restriction: hold ?? (isOwn ? restriction : undefined) };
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
