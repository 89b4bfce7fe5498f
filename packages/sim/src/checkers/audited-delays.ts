/**
 * Checks against the auditor's reference model that delayed messages become available on time. Unlike `delays.ts`, this
 * also covers the queue's default delay.
 */
import type { Auditor } from "../auditor/auditor.ts";
import { messagesOf } from "../history/messages.ts";
import { type Checker, type RunEnd, unfinished, type Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Reports a message that is granted before its delay expires, or that stays delayed afterwards. */
export class AuditedDelays implements Checker {
  readonly name = "audited-delays";
  readonly promise = "a delayed message becomes available when its delay expires, and not before";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    for (const message of messagesOf(end.history).values()) {
      for (const { queue, token, grantedAt } of message.deliveries) {
        const grant = this.#auditor.grantOf(queue, token);
        if (grantedAt === undefined || grant === undefined) continue;
        const { notBefore } = grant;
        if (grantedAt >= notBefore) continue;
        this.#violations.report(
          `${message.body}: delayed until ${notBefore}, but granted at ${grantedAt}`,
        );
      }
    }
    for (const message of this.#auditor.rules.messages) {
      if (message.state !== "delayed" || !end.drained) continue;
      if (message.visibleAt > this.#auditor.now) continue;
      this.#violations.report(
        unfinished(`${message.body}: delayed until ${message.visibleAt}, but still not available`),
      );
    }
  }
}
