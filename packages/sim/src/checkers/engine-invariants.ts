/**
 * Runs the engine's own invariant checks after each step of a node. Unlike the other checkers, they read the engine's
 * private state, so they find a defect in the step that causes it, even if no client ever notices.
 */
import type { NodeId } from "@kqueuey/base";
import type { NodeEngine } from "@kqueuey/replica";
import { NodeInvariants } from "@kqueuey/replica/invariants";
import type { NodeView } from "../cluster/observer.ts";
import type { Checker, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Checks all replicas and the router of each node. It must observe group 0, which every node has. */
export class EngineInvariants implements Checker {
  readonly name: string = "engine-invariants";
  readonly promise: string = "the invariants of the engine hold after every step";
  readonly #found = new ViolationList(this.name, this.promise);
  readonly violations: readonly Violation[] = this.#found.list;
  readonly #engineOf: (id: NodeId) => NodeEngine | undefined;
  /** The checks of each node's current process. */
  readonly #checks = new Map<NodeId, NodeInvariants>();

  constructor(engineOf: (id: NodeId) => NodeEngine | undefined) {
    this.#engineOf = engineOf;
  }

  started(id: NodeId): void {
    const engine = this.#engineOf(id);
    if (engine !== undefined) this.#checks.set(id, new NodeInvariants(engine));
  }

  stepped({ id }: NodeView, nowMs: number): void {
    const found = this.#checks.get(id)?.check();
    if (found !== undefined)
      this.#found.report(`${found.subject}, node ${id} at ${nowMs} ms: ${found.what}`);
  }
}
