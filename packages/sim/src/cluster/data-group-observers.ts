/**
 * Connects the replicas of data groups to their checkers. Each group has its own checkers, which are created when the
 * first replica of the group appears. A replica that is dropped and later created again remembers nothing, so the
 * checkers see it as a new process.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Age, NodeView, ObservedReplica, Observer } from "./observer.ts";

/** Notifies the checkers of one data group. */
export class DataGroupObservers {
  readonly group: GroupId;
  readonly #all: readonly Observer[];
  readonly #steppers: readonly Observer[];
  readonly #appliers: readonly Observer[];
  /** The latest replica on each node, which may have ended since. */
  readonly #views = new Map<NodeId, NodeView>();

  constructor(group: GroupId, observers: readonly Observer[]) {
    this.group = group;
    this.#all = observers;
    this.#steppers = observers.filter((each) => each.stepped !== undefined);
    this.#appliers = observers.filter((each) => each.applied !== undefined);
  }

  /** Returns the view of a replica. If the replica is new, the checkers are told that a process has started. */
  viewOf(id: NodeId, replica: ObservedReplica): NodeView {
    const known = this.#views.get(id);
    if (known?.replica === replica) return known;
    const view = { id, process: (known?.process ?? 0) + 1, replica };
    this.#views.set(id, view);
    for (const observer of this.#all) observer.started?.(id);
    return view;
  }

  aged(age: Age): void {
    for (const observer of this.#all) observer.aged?.(age);
  }

  stepped(view: NodeView, nowMs: number): void {
    for (const observer of this.#steppers) observer.stepped?.(view, nowMs);
  }

  applied(view: NodeView, entry: Entry, machine: QueueMachine): void {
    for (const observer of this.#appliers) observer.applied?.(view, entry, machine);
  }
}
