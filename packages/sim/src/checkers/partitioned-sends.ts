/**
 * Checks sends against the models of all groups, because no single group sees all attempts of a send to a partitioned
 * queue. A message is stored at most once, and never if its send was rejected. An acknowledgement names a message of
 * that queue which is the one that was sent, or its original.
 */
import type { Message } from "../auditor/model.ts";
import type { MessageId } from "../history/event.ts";
import { type MessageHistory, messagesOf, repeats, type SendRecord } from "../history/messages.ts";
import { JOB_QUEUE_PREFIX } from "../workload/jobs/job-plan.ts";
import { SHORTAGE_QUEUE_PREFIX } from "../workload/shortage/shortage-plan.ts";
import { STANDING_QUEUE_PREFIX } from "../workload/standing-backlog.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import { ViolationList } from "./violation-list.ts";

/** Compares the sends in the history with the messages that sends have stored in any group. */
export class PartitionedSends implements Checker {
  readonly name = "partitioned-sends";
  readonly promise = "a send is stored in one partition, once, as its response says";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;

  constructor(groups: ObservedGroups) {
    this.#groups = groups;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended({ history }: RunEnd): void {
    const messages = messagesOf(history);
    const byId = new Map<MessageId, Message>();
    const byBody = new Map<string, Message>();
    for (const message of this.#stored()) {
      const { id, body } = message;
      const before = byBody.get(body);
      if (before !== undefined)
        this.#violations.report(`${body}: stored as ${before.id} and as ${id}`);
      if (messages.get(body)?.sends.every(({ outcome }) => outcome === "rejected") === true) {
        this.#violations.report(`${body}: stored as ${id}, although its send was rejected`);
      }
      byId.set(id, message);
      byBody.set(body, message);
    }
    for (const { body, sends } of messages.values()) {
      for (const send of sends) {
        if (send.messageId === undefined) continue;
        const what = checkResponse(send, byId.get(send.messageId), messages);
        if (what !== undefined)
          this.#violations.report(`${body}: acknowledged as ${send.messageId}, ${what}`);
      }
    }
  }

  /** A message that was moved keeps the id of its first record. The job workload has its own history and checkers. */
  #stored(): Message[] {
    const all = [...this.#groups.audits.values()].flatMap(({ auditor }) => auditor.rules.messages);
    const others = [JOB_QUEUE_PREFIX, SHORTAGE_QUEUE_PREFIX, STANDING_QUEUE_PREFIX];
    return all.filter(
      ({ isMoved, queue }) => !isMoved && !others.some((each) => queue.name.startsWith(each)),
    );
  }
}

function checkResponse(
  send: SendRecord,
  stored: Message | undefined,
  messages: ReadonlyMap<string, MessageHistory>,
): string | undefined {
  if (stored === undefined) return "which is in no log";
  if (stored.queue.name !== send.queue) return `which is in ${stored.queue.name}`;
  if (stored.body === send.message.body) return undefined;
  const isDuplicate = messages.get(stored.body)?.sends.some((other) => repeats(send, other));
  return isDuplicate === true ? undefined : `which is ${stored.body}`;
}
