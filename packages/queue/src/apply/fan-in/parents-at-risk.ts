/**
 * Lists the parents that a recovery puts *at risk*. A recovery may lose the end of a log, and with it any claim. No
 * state shows that a claim is missing, so every waiting parent may then be released without the work of that claim.
 */
import { sequence } from "../../format/ids.ts";
import { messageId } from "../../format/messages/message-id.ts";
import { displayName } from "../../format/queues/topic-names.ts";
import type { Core } from "../../state/core.ts";
import type { NamedParent, ParentList } from "../../state/fan-in/waiting-parents.ts";
import type { QueueState } from "../../state/queue.ts";
import { waitingProgress } from "./parents.ts";

/** The maximum number of parents that a recovery names. */
export const NAMED_PARENTS_MAX = 100;

/** Counts the waiting parents of the Raft group, and names the first ones. Below feature level 11, none is at risk. */
export function listParentsAtRisk(core: Core): ParentList {
  const { rules, secret } = core;
  const first: NamedParent[] = [];
  let count = 0;
  if (!rules.hasFlows || secret === undefined) return { count, first };
  for (const id of core.queueOrder) {
    const queue = core.queues.get(id);
    const waiting = queue?.jobs?.parents?.count ?? 0;
    if (queue === undefined || waiting === 0) continue;
    count += waiting;
    for (const number of firstWaiting(queue, Math.min(waiting, NAMED_PARENTS_MAX - first.length)))
      first.push({
        queue: displayName(queue.name),
        messageId: messageId(secret, id, sequence(number)),
      });
  }
  return { count, first };
}

function firstWaiting(queue: QueueState, limit: number): number[] {
  const sequences: number[] = [];
  for (const page of queue.pages.all()) {
    if (sequences.length >= limit) break;
    for (let position = 0; page.jobs !== undefined && position < page.used; position++)
      if (waitingProgress(page, position) !== undefined)
        sequences.push(page.firstSequence + position);
  }
  return sequences.slice(0, limit);
}
