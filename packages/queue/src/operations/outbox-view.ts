/** The read-only view of a queue's outbox: the dead letters that are waiting to move to another Raft group. */
import type { GroupId, LogIndex } from "@kqueuey/base";
import type { Core } from "../core.ts";
import type { Key } from "../dedup/key-index.ts";
import type { QueueId, Sequence } from "../ids.ts";
import { originFor } from "./dead-letter.ts";

/** A message in transit to another Raft group, with the fields that the `accept` command there needs. */
export interface OutboxMessage {
  readonly outboxSequence: number;
  readonly targetQueue: QueueId;
  readonly targetGroup: GroupId;
  readonly sequence: Sequence;
  readonly originQueue: QueueId;
  readonly originSequence: Sequence;
  readonly receiveCount: number;
  /** In wall-clock ms. */
  readonly firstReceivedMs: number;
  /** The key of the message's group, if it has one. */
  readonly groupKey: Key | undefined;
  /** The time since the message was enqueued, accurate to one second. */
  readonly ageMs: number;
  /** With `offset`, the location of the body record in the Raft log. */
  readonly entry: LogIndex;
  readonly offset: number;
}

/** Returns up to `limit` messages from the front of a queue's outbox. */
export function viewOutbox(core: Core, queueId: QueueId, limit: number): readonly OutboxMessage[] {
  const queue = core.queues.get(queueId);
  const messages: OutboxMessage[] = [];
  if (queue === undefined) return messages;
  for (let i = 0; i < Math.min(queue.outbox, limit); i++) {
    const sequence = queue.outboxSequences[queue.outboxHead + i] ?? 0;
    const page = queue.find(sequence);
    if (page === undefined) continue;
    const slot = sequence - page.firstSequence;
    const origin = originFor(page, slot);
    messages.push({
      outboxSequence: queue.outboxFirst + i,
      targetQueue: page.targetQueue(slot) as QueueId,
      targetGroup: page.leaseMs(slot) as GroupId,
      sequence: sequence as Sequence,
      originQueue: origin.queue as QueueId,
      originSequence: origin.sequence as Sequence,
      receiveCount: origin.countOnArrival,
      firstReceivedMs: page.firstReceived(slot),
      groupKey: origin.groupKey,
      ageMs: Math.max(0, core.now - origin.enqueuedSecond * 1_000),
      entry: page.entry(slot) as LogIndex,
      offset: page.offset(slot),
    });
  }
  return messages;
}
