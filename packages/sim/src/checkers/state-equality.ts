/**
 * Checks that replicas at the same log index have the same state. It compares the running hash of state changes at
 * every index, and the hash of the full state periodically and at the end. The full hash detects differences that did
 * not come from applying an entry, such as state that was restored incorrectly from a checkpoint.
 *
 * The hashes omit derived state such as the ready bitmaps, and the loader does not recount it for pages with runs. Each
 * new state machine therefore also gets the full check of the invariants, after its first entry.
 */
import type { NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** The interval, in entries, between full-state comparisons. They are expensive because they encode the whole state. */
const WHOLE_EVERY = 128;

interface Known {
  readonly hash: string;
  readonly node: NodeId;
}

/** Compares the state hashes of all replicas. */
export class StateEquality implements Checker {
  readonly name = "state-equality";
  readonly promise = "replicas at the same index have the same state";
  readonly #violations = new ViolationList(this.name, this.promise);
  /** The first hash seen at each index. */
  readonly #hashes = new Map<number, Known>();
  readonly #checked = new WeakSet<QueueMachine>();

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(node: { readonly id: NodeId }, entry: Entry, machine: QueueMachine): void {
    if (!this.#checked.has(machine)) {
      this.#checked.add(machine);
      const broken = machine.checkInvariants();
      if (broken !== undefined)
        this.#violations.report(`node ${node.id} has loaded an inconsistent state: ${broken}`);
    }
    const isWhole = entry.index % WHOLE_EVERY === 0;
    const hash = isWhole ? `${machine.chainHash}/${machine.stateHash()}` : machine.chainHash;
    const known = this.#hashes.get(entry.index);
    if (known === undefined) {
      this.#hashes.set(entry.index, { hash, node: node.id });
    } else if (known.hash !== hash) {
      this.#violations.report(
        `at index ${entry.index} node ${node.id} has hash ${hash}, but node ${known.node} has ${known.hash}`,
      );
    }
  }

  ended(end: RunEnd): void {
    const states = new Map<number, Known>();
    for (const { id, replica } of end.nodes) {
      const index = replica.machine.appliedIndex;
      const hash = replica.machine.stateHash();
      const known = states.get(index);
      if (known === undefined) states.set(index, { hash, node: id });
      else if (known.hash !== hash) {
        this.#violations.report(
          `at index ${index} the states of nodes ${id} and ${known.node} differ`,
        );
      }
    }
  }
}
