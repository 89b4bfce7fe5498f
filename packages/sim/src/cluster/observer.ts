/** The interface through which a simulated cluster reports the events of one Raft group, mainly to the checkers. */
import type { NodeId } from "@kqueuey/base";
import type { MachineAge, QueueMachine } from "@kqueuey/queue";
import type { Entry, RaftStatus, SoftState } from "@kqueuey/raft";

/** The parts of a replica that observers inspect. */
export interface ObservedReplica {
  readonly machine: QueueMachine;
  readonly role: SoftState;
  readonly raft: { status(): RaftStatus };
}

/** A node as an observer sees it after each of its steps. */
export interface NodeView {
  readonly id: NodeId;
  /** The ordinal of the current process on this node, starting at 1. */
  readonly process: number;
  readonly replica: ObservedReplica;
}

/** The counters with which every group of an aged cluster continues. */
export interface Age extends MachineAge {
  readonly term: number;
}

/** Receives the events of a group's replicas, and never modifies them. All hooks are optional. */
export interface Observer {
  /** Called when a new process starts on the node, with none of the previous process's memory. */
  started?(id: NodeId): void;
  /** Called when the counters of all replicas have been advanced, while no node is running. */
  aged?(age: Age): void;
  /** Called after each step of the node's engine. `nowMs` is true virtual time. */
  stepped?(node: NodeView, nowMs: number): void;
  /** Called during a step when the node has applied an entry. `machine` is the state right after that entry. */
  applied?(node: { readonly id: NodeId }, entry: Entry, machine: QueueMachine): void;
}
