/**
 * Checks dead-lettering against the auditor's reference model. A message is dead-lettered once, leaves one queue and
 * enters the other in the same log entry, and is delivered from the dead-letter queue only after that entry.
 */

import type { Auditor } from "../auditor/auditor.ts";
import type { Message } from "../auditor/model.ts";
import type { MessageId } from "../history/event.ts";
import { messagesOf } from "../history/messages.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Compares deliveries with the log index at which each message was dead-lettered. */
export class AuditedDeadLetters implements Checker {
  readonly name = "audited-dead-letters";
  readonly promise = "a message is dead-lettered exactly once, atomically";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    const moved = new Map<MessageId, Message>();
    // A message that a move task redrove, here or in another Raft group, may be dead-lettered again.
    const redriven = new Set<MessageId>();
    for (const message of this.#auditor.rules.messages) {
      if (message.fate === "moved" || message.isFromOtherGroup) {
        moved.delete(message.id);
        redriven.add(message.id);
      }
      if (message.fate !== "dead-lettered") continue;
      if (moved.has(message.id)) this.#violations.report(`${message.body}: dead-lettered twice`);
      moved.set(message.id, message);
    }
    for (const id of redriven) moved.delete(id);
    for (const message of messagesOf(end.history).values()) {
      for (const { queue, token, messageId } of message.deliveries) {
        const grant = this.#auditor.grantOf(queue, token);
        const left = moved.get(messageId);
        if (grant === undefined || left === undefined) continue;
        if (left.queue.name === queue && grant.index > left.leftAt) {
          this.#violations.report(
            `${message.body}: left ${queue} at index ${left.leftAt}, but was granted from it at index ${grant.index}`,
          );
        }
        if (left.queue.name !== queue && grant.index < left.leftAt) {
          this.#violations.report(
            `${message.body}: granted from ${queue} before it was moved there`,
          );
        }
      }
    }
  }
}
