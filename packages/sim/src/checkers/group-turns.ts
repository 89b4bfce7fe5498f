/**
 * Checks that the message groups of a standard queue take turns. A group lets at most two deliveries pass for each of
 * its leases, or 20 in a long wait, and at most 400. A long wait needs four leases, and that a worker has had the
 * group's latest turn while a message without a group was ready. After its wait, no other group is served twice before
 * it, apart from every tenth delivery. Below feature level 11 it lets none pass, but the promise excludes noisy groups.
 *
 * The checker reads the groups from the responses, and does not predict which comes next, so it also tests the rule
 * that the reference model shares with the state machine.
 */
import type { Auditor } from "../auditor/auditor.ts";
import type { Choice } from "../auditor/fair-rules.ts";
import type { Grant, Message, Queue } from "../auditor/model.ts";
import { UNGROUPED_WAIT_MAX, waitFor } from "../auditor/turn-waits.ts";
import type { MessageId } from "../history/event.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** A group that has had a ready message, and has been neither served nor noisy, since the wait began. */
interface Wait {
  readonly message: Message;
  /** The group's turn when the wait began. If it rises, the group had no ready message between two receives. */
  readonly turn: number;
  /** The fencing token from which the group lets no more deliveries pass. It falls as the group's leases end. */
  dueToken: number;
  readonly servedMeanwhile: Set<string>;
}

/** The waiting groups of one queue. The messages without a group count as the group "". */
interface Waits {
  readonly byGroup: Map<string, Wait>;
  nextToken: number;
}

/** Checks how long a message group waits for its next delivery. */
export class GroupTurns implements Checker {
  readonly name = "group-turns";
  readonly promise =
    "a message group waits for a bounded number of deliveries, and one turn of each other group";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    const observedIds = this.#observedIds(end);
    const queues = new Map<Queue, Waits>();
    for (const choice of this.#auditor.fairRules.choices) {
      if (choice.turns === undefined) continue;
      const waits = queues.get(choice.queue) ?? { byGroup: new Map(), nextToken: 0 };
      queues.set(choice.queue, waits);
      updateWaits(waits, choice);
      for (const grant of choice.grants) {
        const id = observedIds.get(grant);
        const message = choice.ready.find((each) => each.id === id) ?? grant.message;
        this.#serve(waits, message, grant.token);
      }
    }
  }

  /** Returns the id of the message that a client received for each grant. */
  #observedIds({ history }: RunEnd): Map<Grant, MessageId> {
    const ids = new Map<Grant, MessageId>();
    for (const { invoked, completed } of history.calls()) {
      const { operation } = invoked;
      if (operation.kind !== "receive" || completed?.response.kind !== "granted") continue;
      for (const { token, messageId } of completed.response.messages) {
        const grant = this.#auditor.grantOf(operation.queue, token);
        if (grant !== undefined) ids.set(grant, messageId);
      }
    }
    return ids;
  }

  #serve(waits: Waits, { group, body }: Message, token: number): void {
    waits.nextToken = token + 1;
    waits.byGroup.delete(group);
    if (token % 10 === 0) return;
    for (const { message, dueToken, servedMeanwhile } of waits.byGroup.values()) {
      if (token < dueToken) continue;
      if (servedMeanwhile.has(group))
        this.#violations.report(
          `the group of ${body} was served again while ${message.body} waited`,
        );
      servedMeanwhile.add(group);
    }
  }
}

/** Ends the waits that did not last until this receive, and starts one for each other quiet group that has work. */
function updateWaits({ byGroup, nextToken }: Waits, choice: Choice): void {
  const { ready, noisy, turns, grants } = choice;
  // A receive that limits or priorities govern leaves no record, and a restore skips tokens.
  if (grants[0]?.token !== nextToken) byGroup.clear();
  for (const [group, { message, turn }] of byGroup) {
    if (noisy.has(group) || (turns?.get(group) ?? 0) > turn || !ready.includes(message))
      byGroup.delete(group);
  }
  for (const message of ready) {
    const { group } = message;
    if (noisy.has(group)) continue;
    const dueToken = (grants[0]?.token ?? 0) + longestWait(choice, group);
    const turn = turns?.get(group) ?? 0;
    const wait = byGroup.get(group) ?? { message, turn, dueToken, servedMeanwhile: new Set() };
    wait.dueToken = Math.min(wait.dueToken, dueToken);
    byGroup.set(group, wait);
  }
}

/** Returns how many deliveries a group may still let pass when a receive begins. */
function longestWait({ leases, longWaiters }: Choice, group: string): number {
  if (leases === undefined) return 0;
  return group === "" ? UNGROUPED_WAIT_MAX : waitFor(leases.get(group), longWaiters.has(group));
}
