/** Checks that the state of each topic agrees with its copies. The lanes must already have been checked. */

import { estimateBacklogMemory } from "../../apply/topics/backlog-limits.ts";
import { COMMAND_OPERATIONS_MAX, PUBLISH_COPIES_MAX } from "../../format/limits.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import { messagesOf } from "../../state/outbox-messages.ts";
import type { QueueState } from "../../state/queue.ts";
import { distanceOf } from "../../state/topics/copy-tag.ts";
import type { TopicState } from "../../state/topics/topic-state.ts";

const DISTANCE_MAX = COMMAND_OPERATIONS_MAX + PUBLISH_COPIES_MAX;

/** Returns a description of the first violated invariant, or undefined if all hold. */
export function checkTopics(core: Core): string | undefined {
  let { all, full } = core.backlogMemory;
  for (const queue of [...core.queues.values(), ...core.remnants.values()]) {
    if (queue.topic === undefined) continue;
    const found = checkTopic(queue, queue.topic) ?? checkCopies(core, queue);
    if (found !== undefined) return `topic ${queue.id}: ${found}`;
    const memory = estimateBacklogMemory(queue);
    all -= memory.all;
    full -= memory.full;
  }
  return all === 0 && full === 0 ? undefined : "the memory of the waiting copies is wrong";
}

function checkTopic(queue: QueueState, topic: TopicState): string | undefined {
  if (queue.stored !== queue.outbox) return "a message is outside the outbox";
  if (topic.version < (queue.synced?.version ?? 0)) return "the version is too low";
  for (const id of topic.fullLanes)
    if (queue.lanes?.has(id) !== true) return `the empty lane ${id} is full`;
  return undefined;
}

function checkCopies(core: Core, queue: QueueState): string | undefined {
  for (const lane of queue.lanes?.values() ?? []) {
    let bytes = 0;
    for (const copy of messagesOf(core, lane)) {
      const [distance, sequence] = [distanceOf(copy), copy.page.firstSequence + copy.position];
      if (distance === 0 || distance > DISTANCE_MAX || distance >= sequence)
        return `copy ${sequence} has no publish`;
      bytes += sizeOfClass(copy.page.sizeClass(copy.position));
    }
    if (bytes !== lane.copyBytes) return `the size of lane ${lane.target} is wrong`;
  }
  return undefined;
}
