/**
 * Checks that pre-vote prevents disruption (Raft dissertation §9.6). A node that cannot win an election does not
 * increment its term, so it rejoins after a partition without deposing the leader. The observable symptom of a
 * violation is a node that campaigns in term after term while no other node enters any of those terms.
 */
import type { NodeId } from "@kqueuey/base";
import type { NodeView } from "../cluster/observer.ts";
import type { Checker, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/**
 * The maximum number of consecutive campaigns that no other node notices. A few are legitimate, because links can fail
 * right after the pre-vote: with flapping links and 20% frame loss, one seed in 20,000 has four.
 */
const UNNOTICED_MAX = 6;

interface Campaigns {
  /** The term of the latest campaign. */
  term: number;
  /** The number of consecutive campaigns whose term no other node has reached. */
  unnoticed: number;
}

/** Counts each node's consecutive unnoticed campaigns. */
export class NoDisruption implements Checker {
  readonly name = "no-disruption";
  readonly promise = "a partitioned node rejoins without disrupting the cluster";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #campaigns = new Map<NodeId, Campaigns>();
  readonly #terms = new Map<NodeId, number>();

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped(node: NodeView): void {
    const { id } = node;
    const { role, term } = node.replica.role;
    if (this.#terms.get(id) !== term) {
      this.#terms.set(id, term);
      for (const [other, campaigns] of this.#campaigns) {
        if (other !== id && term >= campaigns.term) campaigns.unnoticed = 0;
      }
    }
    if (role !== "candidate") return;
    const known = this.#campaigns.get(id);
    if (known === undefined) {
      this.#campaigns.set(id, { term, unnoticed: 1 });
      return;
    }
    if (known.term === term) return;
    known.term = term;
    known.unnoticed += 1;
    if (known.unnoticed === UNNOTICED_MAX + 1) {
      this.#violations.report(
        `node ${id} campaigned in ${known.unnoticed} consecutive terms, up to term ${term}, that no other node entered`,
      );
    }
  }
}
