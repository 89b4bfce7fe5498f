/**
 * Checks FIFO order: a message is delivered only when every earlier message of its group is gone (acknowledged,
 * expired, purged, dead-lettered or moved) or precedes it in the same response.
 */

import type { Auditor } from "../auditor/auditor.ts";
import type { Message } from "../auditor/model.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import {
  type FifoResponse,
  fifoResponsesOf,
  groupNameOf,
  type ObservedGrant,
} from "./fifo-grants.ts";
import { ViolationList } from "./violation-list.ts";

/** All messages that a group has ever had, in order. */
interface GroupHistory {
  readonly messages: Message[];
  readonly positions: Map<Message, number>;
  /** For each message, the time by which all earlier messages had left. */
  readonly clearFrom: number[];
}

/** Reports a delivery that overtakes an earlier message of the same group. */
export class FifoOrder implements Checker {
  readonly name = "fifo-order";
  readonly promise = "the messages of a group are delivered in the order in which they were sent";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    const groups = groupsOf(this.#auditor.rules.messages);
    for (const response of fifoResponsesOf(this.#auditor, end.history)) {
      this.#check(response, groups);
    }
  }

  #check({ call, grants }: FifoResponse, groups: ReadonlyMap<string, GroupHistory>): void {
    const given = new Set<Message>();
    for (const observed of grants) {
      const group = groups.get(groupNameOf(observed.message));
      const before = group === undefined ? undefined : stillBefore(observed, group, given);
      given.add(observed.message);
      if (before === undefined) continue;
      const { body, queue } = observed.message;
      this.#violations.report(
        `call ${call}: ${body} was delivered from ${queue.name} at ${observed.grantedAt}, but the earlier ` +
          `${before.body} was in the queue until ${before.leftAtMs}`,
      );
    }
  }
}

/** Finds an earlier message of the group that is still in the queue and not in the same response. */
function stillBefore(
  { message, grantedAt }: ObservedGrant,
  { messages, positions, clearFrom }: GroupHistory,
  given: ReadonlySet<Message>,
): Message | undefined {
  for (let at = positions.get(message) ?? 0; (clearFrom[at] ?? 0) > grantedAt; at--) {
    const before = messages[at - 1];
    if (before === undefined) return undefined;
    const isInOutbox = before.departures.some(
      ({ fromMs, untilMs }) => fromMs <= grantedAt && grantedAt <= untilMs,
    );
    if (before.leftAtMs > grantedAt && !isInOutbox && !given.has(before)) return before;
  }
  return undefined;
}

function groupsOf(messages: readonly Message[]): Map<string, GroupHistory> {
  const groups = new Map<string, GroupHistory>();
  for (const message of messages) {
    if (message.queue.fifo === undefined) continue;
    const name = groupNameOf(message);
    let group = groups.get(name);
    if (group === undefined) {
      group = { messages: [], positions: new Map(), clearFrom: [] };
      groups.set(name, group);
    }
    const before = group.messages.at(-1);
    group.clearFrom.push(Math.max(group.clearFrom.at(-1) ?? 0, before?.leftAtMs ?? 0));
    group.positions.set(message, group.messages.length);
    group.messages.push(message);
  }
  return groups;
}
