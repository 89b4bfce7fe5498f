/**
 * Samples the Raft status of nodes for the checks that need it. Sampling is expensive, so it happens only when the
 * status may have changed: after a role change, after a new entry, or after a fixed number of steps.
 */
import type { NodeId } from "@kqueuey/base";
import type { Entry, RaftStatus } from "@kqueuey/raft";
import type { Auditor } from "../auditor/auditor.ts";
import type { NodeView } from "../cluster/observer.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";

/** One sample of a node's Raft status. */
export interface StatusSample {
  readonly id: NodeId;
  /** The ordinal of the current process on the node. */
  readonly process: number;
  readonly status: RaftStatus;
}

/** Checks a property of sampled Raft statuses. */
export interface StatusCheck {
  readonly name: string;
  readonly promise: string;
  readonly violations: readonly Violation[];
  /**
   * Checks one sample. `others` samples the other nodes, or returns their final status if they are down. It also
   * includes each node's last process from before a probation, because the leader may still count that process's
   * acknowledgements after the node has lost its disk.
   */
  checkSample(sample: StatusSample, others: () => readonly StatusSample[]): void;
  applied?(node: { readonly id: NodeId }, entry: Entry): void;
}

const STEPS_BETWEEN_SAMPLES = 16;

interface Watched {
  view: NodeView;
  /**
   * The node's most recent earlier process that was a member and not in probation. It need not be the previous process,
   * because several may exit between a disk loss and readmission.
   */
  former: NodeView | undefined;
  role: NodeView["replica"]["role"];
  index: number;
  steps: number;
}

/** Adapts a status check to the `Checker` interface. */
export class StatusSampler implements Checker {
  readonly name: string;
  readonly promise: string;
  readonly #check: StatusCheck;
  readonly #auditor: Pick<Auditor, "index">;
  readonly #watched = new Map<NodeId, Watched>();

  constructor(check: StatusCheck, auditor: Pick<Auditor, "index">) {
    this.name = check.name;
    this.promise = check.promise;
    this.#check = check;
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#check.violations;
  }

  applied(node: { readonly id: NodeId }, entry: Entry): void {
    this.#check.applied?.(node, entry);
  }

  stepped(view: NodeView): void {
    const { index } = this.#auditor;
    const { role } = view.replica;
    const known = this.#watched.get(view.id);
    if (known === undefined) {
      this.#watched.set(view.id, { view, former: undefined, role, index, steps: 0 });
    } else {
      known.steps += 1;
      const isDue =
        known.view !== view ||
        known.role !== role ||
        (known.index !== index && role.role === "leader") ||
        known.steps >= STEPS_BETWEEN_SAMPLES;
      if (!isDue) return;
      if (known.view !== view && isAdmitted(known.view)) known.former = known.view;
      known.view = view;
      known.role = role;
      known.index = index;
      known.steps = 0;
    }
    this.#sample(view);
  }

  ended(end: RunEnd): void {
    for (const view of end.nodes) this.#sample(view);
  }

  #sample(view: NodeView): void {
    this.#check.checkSample(sampleOf(view), () =>
      [...this.#watched.values()]
        .filter((each) => each.view.id !== view.id)
        .flatMap(({ view: present, former }) =>
          former === undefined ? [present] : [present, former],
        )
        .map(sampleOf),
    );
  }
}

function isAdmitted({ replica }: NodeView): boolean {
  const { probation, incarnation } = replica.raft.status();
  return !probation && incarnation > 0;
}

function sampleOf({ id, process, replica }: NodeView): StatusSample {
  return { id, process, status: replica.raft.status() };
}
