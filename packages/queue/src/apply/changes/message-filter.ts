/** Evaluates the filter of a scan on the messages of one queue. */

import { equalBytes } from "@kqueuey/base";
import type { FilterTerm } from "../../format/commands/cancel-matching.ts";
import { keyOfSource } from "../../format/dead-letters/recorded-source.ts";
import type { ParentAddress } from "../../format/fan-in/place.ts";
import { CHILDREN_MAX } from "../../format/limits.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { sourceKeyOf } from "../../state/pages/source-tally.ts";
import { findGroup, type QueuePage, type QueueState } from "../../state/queue.ts";

/** Whether a stored message matches. */
export type Matcher = (page: QueuePage, position: number) => boolean;

/**
 * Returns the matcher of a filter, or undefined if no message of the queue can match. It is valid only until the queue
 * stores another message, because a new message group may take the number of one that has become empty.
 */
export function matcherOf(queue: QueueState, filter: readonly FilterTerm[]): Matcher | undefined {
  const terms = filter.flatMap((term) => matcherOfTerm(queue, term) ?? []);
  if (terms.length < filter.length) return undefined;
  return (page, position) => terms.every((matches) => matches(page, position));
}

function matcherOfTerm(queue: QueueState, term: FilterTerm): Matcher | undefined {
  switch (term.kind) {
    case "group":
      return matcherOfGroup(queue, term.key);
    case "source": {
      const keys = new Set(term.sources.map(keyOfSource));
      return keys.size === 0 ? undefined : (page, at) => keys.has(sourceKeyOf(page, at));
    }
    case "place":
      return term.parents.length === 0 ? undefined : matcherOfParents(term.parents);
    case "not-parent":
      return (page, position) => page.jobs?.options(position)?.children === undefined;
  }
}

function matcherOfGroup(queue: QueueState, keyBytes: Uint8Array): Matcher | undefined {
  // An absent group has the number 0, which is also that of the messages without a group.
  const group = findGroup(queue, keyBytes);
  if (group === 0 && (queue.jobs?.waitingFollowUps ?? 0) === 0) return undefined;
  return (page, position) => {
    const isInOutbox = page.state(position) === STATE.outbox;
    const followUp = isInOutbox ? page.job(position)?.followUp : undefined;
    if (followUp === undefined) return group !== 0 && page.group(position) === group;
    // The row of a follow-up message has no group, or that of the message whose acknowledgement has sent it.
    const { groupKey } = followUp.options;
    return groupKey !== undefined && equalBytes(groupKey, keyBytes);
  };
}

/** A parent, and optionally the indexes from `from` up to `end` to which a match is limited. */
type SoughtParent = ParentAddress & { readonly from?: number; readonly end?: number };

/** Returns a matcher for the messages that hold a place in one of the parents. It is valid in every queue. */
export function matcherOfParents(parents: readonly SoughtParent[]): Matcher {
  // Looking up a number avoids building a key for every message that a scan examines.
  const bySequence = new Map<number, SoughtParent[]>();
  for (const parent of parents)
    bySequence.set(parent.sequence, [...(bySequence.get(parent.sequence) ?? []), parent]);
  return (page, position) => {
    const place = page.jobs?.options(position)?.place;
    if (place === undefined) return false;
    const candidates = bySequence.get(place.sequence) ?? [];
    return candidates.some(
      ({ queueId, group, from = 0, end = CHILDREN_MAX }) =>
        queueId === place.queueId &&
        group === place.group &&
        from <= place.index &&
        place.index < end,
    );
  };
}
