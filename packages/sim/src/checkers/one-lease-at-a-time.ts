/**
 * Checks that a message has at most one active lease, in cluster time. A lease lasts from its grant to its deadline,
 * including extensions, or to the entry that ended it in the model. The leases that clients observed must not overlap.
 */

import type { Auditor } from "../auditor/auditor.ts";
import type { Grant } from "../auditor/model.ts";
import { messagesOf } from "../history/messages.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

interface Lease {
  readonly token: number;
  readonly from: number;
  readonly until: number;
}

/** Reports overlapping leases of one message. */
export class OneLeaseAtATime implements Checker {
  readonly name = "one-lease-at-a-time";
  readonly promise = "a message has at most one active lease, in cluster time";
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
      const leases = new Map<string, Lease>();
      for (const { queue, token, grantedAt, deadline } of message.deliveries) {
        if (grantedAt === undefined || deadline === undefined) continue;
        const grant = this.#auditor.grantOf(queue, token);
        const until = Math.min(grant?.endedAt ?? Number.POSITIVE_INFINITY, latest(grant, deadline));
        leases.set(`${queue} ${token}`, { token, from: grantedAt, until });
      }
      const what = overlapOf([...leases.values()]);
      if (what !== undefined) this.#violations.report(`${message.body}: ${what}`);
    }
  }
}

function latest(grant: Grant | undefined, deadline: number): number {
  return Math.max(deadline, ...(grant?.deadlines ?? []));
}

function overlapOf(leases: readonly Lease[]): string | undefined {
  const ordered = [...leases].sort((a, b) => a.from - b.from || a.until - b.until);
  for (let i = 1; i < ordered.length; i++) {
    const [before, after] = [ordered[i - 1], ordered[i]];
    if (before === undefined || after === undefined || after.from >= before.until) continue;
    return `leased with token ${before.token} until ${before.until}, and with token ${after.token} from ${after.from}`;
  }
  return undefined;
}
