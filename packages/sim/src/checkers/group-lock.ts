/**
 * Checks that no message of a FIFO group is delivered while an earlier message of the group is leased to another
 * receive. It uses the leases that clients observed, and the reference model only for their end times. The reverse is
 * allowed: a requeued message may be redelivered while a later message from the same response is still leased.
 */
import type { Auditor } from "../auditor/auditor.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { fifoResponsesOf, groupNameOf, type ObservedGrant } from "./fifo-grants.ts";
import { ViolationList } from "./violation-list.ts";

interface Lease {
  readonly body: string;
  readonly call: number;
  readonly token: number;
  readonly sequence: number;
  readonly from: number;
  readonly until: number;
}

/** Reports overlapping leases that violate the lock on a message group. */
export class GroupLock implements Checker {
  readonly name = "group-lock";
  readonly promise = "an in-flight message blocks the later messages of its group";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    const groups = new Map<string, Lease[]>();
    for (const { call, grants } of fifoResponsesOf(this.#auditor, end.history)) {
      for (const observed of grants) {
        const name = groupNameOf(observed.message);
        const leases = groups.get(name);
        if (leases === undefined) groups.set(name, [leaseOf(call, observed)]);
        else leases.push(leaseOf(call, observed));
      }
    }
    for (const leases of groups.values()) this.#check(leases);
  }

  #check(leases: readonly Lease[]): void {
    let live: Lease[] = [];
    for (const lease of [...leases].sort((a, b) => a.token - b.token)) {
      live = live.filter(({ until }) => until > lease.from);
      const before = live.find(
        ({ call, sequence }) => call !== lease.call && sequence < lease.sequence,
      );
      if (before !== undefined) {
        this.#violations.report(
          `${lease.body} was delivered with token ${lease.token} at ${lease.from}, while ${before.body} ` +
            `was leased with token ${before.token} until ${before.until}`,
        );
      }
      live.push(lease);
    }
  }
}

function leaseOf(call: number, { observed, grantedAt, message, grant }: ObservedGrant): Lease {
  const deadline = Math.max(observed.deadline ?? grantedAt, ...(grant?.deadlines ?? []));
  const endedAt = Math.min(message.leftAtMs, grant?.endedAt ?? Number.POSITIVE_INFINITY);
  return {
    body: message.body,
    call,
    token: observed.token,
    sequence: message.sequence,
    from: grantedAt,
    until: Math.min(deadline, endedAt),
  };
}
