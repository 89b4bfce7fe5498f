/**
 * Checks that the name of a managed dead-letter queue is reserved, active, being deleted or free exactly when it is in
 * the model, where it never outlives its owner. The owner's dead letters must go to that queue and to no other.
 */
import type { NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../auditor/auditor.ts";
import type { Checker, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Checks the catalogue of each replica that has applied the model's latest entry. */
export class ManagedQueues implements Checker {
  readonly name = "managed-queues";
  readonly promise = "a managed dead-letter queue is created and deleted with its owner";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(_node: { readonly id: NodeId }, { index }: Entry, machine: QueueMachine): void {
    if (index !== this.#auditor.index) return;
    for (const [name, owner] of this.#auditor.catalogue.managedNames) {
      const what = this.#check(machine, name, owner);
      if (what !== undefined) this.#violations.report(`at index ${index} ${what}`);
    }
  }

  #check(machine: QueueMachine, name: string, ownerName: string): string | undefined {
    const [managed, owner] = [machine.findQueue(name), machine.findQueue(ownerName)];
    const expected = this.#auditor.catalogue.stateOf(name);
    if (managed?.state !== expected)
      return `${name} is ${managed?.state ?? "free"} instead of ${expected ?? "free"}`;
    if (managed === undefined || managed.state === "deleting" || owner === undefined)
      return undefined;
    // The leader completes an abandoned creation with the attributes of the reservation.
    const policy = (machine.attributes(owner.queueId) ?? owner.creation?.attributes)?.deadLetter;
    if (policy === undefined || policy.queueId === managed.queueId) return undefined;
    return `the dead letters of ${ownerName} go to queue ${policy.queueId} instead of ${name}`;
  }
}
