/**
 * Checks fair queues. A message group is noisy if it has a large share of a standard queue's in-flight messages, and
 * quiet otherwise. A receive returns messages of noisy groups only when no other message is ready, and within each
 * class it follows the turns of the groups. Responses are compared with the reference model's ready messages. After
 * every log entry, the fairness counters of every replica must also match the model.
 */
import type { NodeId } from "@kqueuey/base";
import { type QueueMachine, queueId } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../auditor/auditor.ts";
import { type Choice, fairnessOf } from "../auditor/fair-rules.ts";
import type { Grant } from "../auditor/model.ts";
import type { FairnessCounts, GrantedMessage } from "../history/event.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Checks the delivery order and counters of queues with message groups. */
export class QuietFirst implements Checker {
  readonly name = "quiet-first";
  readonly promise = "messages of quiet groups are delivered before those of noisy groups";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(node: { readonly id: NodeId }, entry: Entry, machine: QueueMachine): void {
    for (const expected of this.#auditor.at(entry.index)?.queues ?? []) {
      this.#compare(node.id, machine, expected);
    }
  }

  ended(end: RunEnd): void {
    for (const { id, replica } of end.nodes) {
      if (replica.machine.appliedIndex !== this.#auditor.index) continue;
      for (const queue of this.#auditor.rules.queues.values()) {
        this.#compare(id, replica.machine, {
          id: queue.id,
          ...fairnessOf(this.#auditor.rules, queue),
        });
      }
    }
    this.#checkResponses(end);
  }

  #compare(
    node: NodeId,
    machine: QueueMachine,
    expected: FairnessCounts & { readonly id: number },
  ): void {
    const view = machine.describe(queueId(expected.id));
    const { noisyGroups, availableQuiet } = expected;
    if (view?.noisyGroups === noisyGroups && view.availableQuiet === availableQuiet) return;
    this.#violations.report(
      `at index ${machine.appliedIndex} node ${node} has ${view?.noisyGroups} noisy groups in queue ` +
        `${expected.id} and ${view?.availableQuiet} available in quiet groups; expected ` +
        `${noisyGroups}, ${availableQuiet}`,
    );
  }

  #checkResponses(end: RunEnd): void {
    const choices = new Map<Grant, Choice>();
    for (const choice of this.#auditor.fairRules.choices) {
      for (const grant of choice.grants) choices.set(grant, choice);
    }
    for (const { invoked, completed } of end.history.calls()) {
      const { operation, call } = invoked;
      if (operation.kind !== "receive" || completed?.response.kind !== "granted") continue;
      let last = -1;
      for (const observed of completed.response.messages) {
        const grant = this.#auditor.grantOf(operation.queue, observed.token);
        const choice = grant === undefined ? undefined : choices.get(grant);
        if (choice === undefined) continue;
        const position = choice.ready.findIndex(({ id }) => id === observed.messageId);
        this.#check(`call ${call}`, observed, { choice, position, last });
        last = position;
      }
    }
  }

  /**
   * `position` is the message's index among the ready messages, and `last` is that of its predecessor in the response.
   */
  #check(
    name: string,
    observed: GrantedMessage,
    of: { readonly choice: Choice; readonly position: number; readonly last: number },
  ): void {
    const { choice, position, last } = of;
    const { ready, noisy, grants } = choice;
    const message = ready[position];
    if (message === undefined) {
      this.#violations.report(`${name}: ${observed.body} was delivered but was not ready`);
      return;
    }
    if (position > last && position < grants.length) return;
    // In the correct order, the last granted message would have been delivered instead of this one.
    const before = ready[position > last ? grants.length - 1 : last];
    const kind = noisy.has(message.group) ? "of a noisy group" : "of a quiet group";
    this.#violations.report(
      `${name}: ${observed.body}, ${kind}, was delivered before ${before?.body}, which should have come first`,
    );
  }
}
