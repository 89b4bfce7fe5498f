/**
 * The interface of all checkers. A checker observes a run, keeps its own model of what is allowed, and reports
 * violations of one property. It never modifies what it observes and does not know which faults were injected.
 */
import type { NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Entry, RaftStatus, SoftState } from "@kqueuey/raft";
import type { History } from "../history/history.ts";

/** A violation of a property. `promise` states the property and `what` describes the evidence. */
export interface Violation {
  /** The name of the checker, which is also its file name. */
  readonly checker: string;
  readonly promise: string;
  readonly what: string;
}

/** The parts of a replica that checkers inspect. */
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

/** The cluster at the end of a run. `drained` is false if it did not finish its work in time after healing. */
export interface RunEnd {
  readonly drained: boolean;
  readonly nodes: readonly NodeView[];
  readonly history: History;
}

/** Checks one property. All hooks are optional, and `violations` is read at the end of the run. */
export interface Checker {
  readonly name: string;
  readonly promise: string;
  /** Called when a new process starts on the node, with none of the previous process's memory. */
  started?(id: NodeId): void;
  /** Called after each step of the node's engine. `nowMs` is true virtual time. */
  stepped?(node: NodeView, nowMs: number): void;
  /** Called during a step when the node has applied an entry. `machine` is the state right after that entry. */
  applied?(node: { readonly id: NodeId }, entry: Entry, machine: QueueMachine): void;
  /** Called at the end of the run. */
  ended?(end: RunEnd): void;
  /** The violations so far. It must be the same append-only array throughout the run. */
  readonly violations: readonly Violation[];
}
