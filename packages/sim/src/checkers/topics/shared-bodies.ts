/**
 * Checks that a body which several copies share stays until the last of them has left, and no longer. A replica's
 * storage counts the references to each log entry, and frees the entry when none is left.
 */
import type { NodeId } from "@kqueuey/base";
import type { Auditor } from "../../auditor/auditor.ts";
import type { NodeView } from "../../cluster/observer.ts";
import { type Checker, type RunEnd, unfinished, type Violation } from "../checker.ts";
import { bodyDifferences } from "../message-fate.ts";
import { ViolationList } from "../violation-list.ts";

/** A replica is compared with the model at most once in this many entries. */
const ENTRIES_BETWEEN = 8;

/** Compares the references of each replica with the copies and messages in the model, throughout the run. */
export class SharedBodies implements Checker {
  readonly name = "shared-bodies";
  readonly promise = "a shared body is kept exactly as long as one of its copies";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;
  readonly #storedReferences: (node: NodeId) => number | undefined;
  /** The index at which each node was last compared. */
  readonly #compared = new Map<number, number>();

  /** `storedReferences` returns the number of references that the storage of a node's replica has counted. */
  constructor(auditor: Auditor, storedReferences: (node: NodeId) => number | undefined) {
    this.#storedReferences = storedReferences;
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped({ id, replica: { machine } }: NodeView): void {
    const { index } = this.#auditor;
    if (machine.appliedIndex !== index || index < (this.#compared.get(id) ?? 0) + ENTRIES_BETWEEN)
      return;
    this.#compared.set(id, index);
    for (const what of bodyDifferences(this.#auditor, machine))
      this.#violations.report(`at index ${index} node ${id} ${what}`);
  }

  /** Storage learns of a purge a little later, so it is compared only when the cluster has settled. */
  ended({ drained, nodes }: RunEnd): void {
    for (const { id, replica } of drained ? nodes : []) {
      let needed = 0;
      replica.machine.forEachLiveBody((_, count) => {
        needed += count;
      });
      const stored = this.#storedReferences(id);
      if (stored !== needed)
        this.#violations.report(
          unfinished(`node ${id} stores bodies for ${stored} messages, but has ${needed}`),
        );
    }
  }
}
