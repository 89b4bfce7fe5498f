/**
 * Checks that the message counts of every queue match the auditor's reference model, on every replica and after every
 * log entry.
 */
import type { NodeId } from "@kqueuey/base";
import { type QueueMachine, queueId } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../auditor/auditor.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Compares the available, in-flight and delayed counts with the model. */
export class Counters implements Checker {
  readonly name = "counters";
  readonly promise = "a queue's counters are correct after every entry";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(node: { readonly id: NodeId }, entry: Entry, machine: QueueMachine): void {
    const expected = this.#auditor.at(entry.index);
    for (const queue of expected?.queues ?? []) this.#compare(node.id, machine, queue);
  }

  ended(end: RunEnd): void {
    for (const { id, replica } of end.nodes) {
      if (replica.machine.appliedIndex !== this.#auditor.index) continue;
      for (const queue of this.#auditor.rules.queues.values()) {
        this.#compare(id, replica.machine, { id: queue.id, ...queue.reported });
      }
      for (const queue of this.#auditor.allQueues.values()) {
        if (!queue.isDeleted || replica.machine.nextSequence(queueId(queue.id)) === undefined)
          continue;
        this.#violations.report(`node ${id} has queue ${queue.id}, which was deleted or retired`);
      }
    }
  }

  #compare(
    node: NodeId,
    machine: QueueMachine,
    expected: { id: number; available: number; inFlight: number; delayed: number },
  ): void {
    const view = machine.describe(queueId(expected.id));
    const isSame =
      view !== undefined &&
      view.available === expected.available &&
      view.inFlight === expected.inFlight &&
      view.delayed === expected.delayed;
    if (isSame) return;
    this.#violations.report(
      `at index ${machine.appliedIndex} node ${node} has ${view?.available} available, ` +
        `${view?.inFlight} in flight, ${view?.delayed} delayed in queue ${expected.id}; expected ` +
        `${expected.available}, ${expected.inFlight}, ${expected.delayed}`,
    );
  }
}
