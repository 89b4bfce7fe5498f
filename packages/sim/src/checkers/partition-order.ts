/**
 * Checks that a FIFO message group is in one partition at a time, and that its sequence numbers and fencing tokens keep
 * growing when it passes to another. `fifo-order` and `group-lock` check each partition, so order holds throughout.
 */
import { isWaitingFollowUp } from "../auditor/jobs/job-store.ts";
import type { Message } from "../auditor/model.ts";
import type { Checker, Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import { ViolationList } from "./violation-list.ts";

/** A message, and when it entered and left its partition in true time. */
interface Stay {
  readonly message: Message;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Follows each message group through the partitions of its queue. */
export class PartitionOrder implements Checker {
  readonly name = "partition-order";
  readonly promise =
    "a FIFO message group is in one partition at a time, and its numbers only grow";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;

  constructor(groups: ObservedGroups) {
    this.#groups = groups;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(): void {
    const byGroup = new Map<string, Stay[]>();
    for (const { auditor, log } of this.#groups.audits.values()) {
      for (const message of auditor.rules.messages) {
        if (message.queue.fifo === undefined || isWaitingFollowUp(message)) continue;
        const key = `${message.queue.publicId} ${message.group}`;
        const stays = byGroup.get(key) ?? [];
        byGroup.set(key, stays);
        stays.push({
          message,
          fromMs: log.timeOf(message.arrivedAt),
          untilMs: log.timeOf(message.leftAt),
        });
      }
    }
    for (const stays of byGroup.values()) {
      stays.sort((a, b) => a.fromMs - b.fromMs || a.message.sequence - b.message.sequence);
      const what = checkGroup(stays);
      if (what !== undefined) this.#violations.report(what);
    }
  }
}

/** `stays` is in the order of arrival. */
function checkGroup(stays: readonly Stay[]): string | undefined {
  /** The earlier message that leaves last. */
  let longest: Stay | undefined;
  let previous: Message | undefined;
  for (const stay of stays) {
    const { body, queue } = stay.message;
    if (previous !== undefined && longest !== undefined && previous.queue !== queue) {
      const arrival = `${body} arrived in partition ${queue.id} of ${queue.name} at ${stay.fromMs}`;
      const { message: held, untilMs } = longest;
      if (untilMs > stay.fromMs) {
        return `${arrival}, but ${held.body} of its group was in partition ${held.queue.id} until ${untilMs}`;
      }
      const { id, nextSequence, nextToken } = previous.queue;
      if (queue.firstNumber < Math.max(nextSequence, nextToken)) {
        return `${arrival}, whose numbers are below those that its group had in partition ${id}`;
      }
    }
    if (longest === undefined || stay.untilMs > longest.untilMs) longest = stay;
    previous = stay.message;
  }
  return undefined;
}
