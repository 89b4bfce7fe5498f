/**
 * Decides when calls should stop waiting at this node, so that their clients retry at another one. A node is isolated
 * when it no longer reaches a majority of group 0's voters. The others may be serving without it, and it would never
 * learn of their leaders. See docs/internals/failover.md.
 */
import type { NodeId } from "@kqueuey/base";
import { majoritySize } from "@kqueuey/raft";

/** The message with which an isolated node fails its calls. */
export const CUT_OFF =
  "this node cannot reach a leader: it is cut off from its peers or a majority of the nodes is down; retry on another node";

/** The majority must stay unreachable for this long, in addition to the silence that makes a peer unreachable. */
const GRACE_MS = 500;

/** The collaborators of {@link Isolation}. */
export interface IsolationDeps {
  /** Returns the members of group 0. */
  members(): readonly { readonly id: NodeId; readonly role: string }[];
  /** Returns true if frames pass in both directions between this node and `node`, or if it is this node. */
  reaches(node: NodeId): boolean;
}

/** Tracks whether this node is isolated. */
export class Isolation {
  readonly #deps: IsolationDeps;
  /** When the node last reached a majority. Calls keep waiting at a node whose cluster is still starting. */
  #connectedMs = Number.POSITIVE_INFINITY;
  #checkedMs = 0;

  constructor(deps: IsolationDeps) {
    this.#deps = deps;
  }

  /** `runningMs` is a clock that skips the stalls of this process, during which it could not hear its peers. */
  tick(runningMs: number): void {
    this.#checkedMs = runningMs;
    const voters = this.#deps.members().filter(({ role }) => role === "voter");
    const reached = voters.filter(({ id }) => this.#deps.reaches(id));
    if (reached.length >= majoritySize(voters.length)) this.#connectedMs = runningMs;
  }

  /** Returns true if the node is isolated, unless `leader` is on its side of the partition. 0 stands for no leader. */
  isCutOffFrom(leader: NodeId | 0): boolean {
    if (this.#checkedMs - this.#connectedMs < GRACE_MS) return false;
    return leader === 0 || !this.#deps.reaches(leader);
  }
}
