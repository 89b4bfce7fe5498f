/** Checks Election Safety (Raft paper, figure 3): each term has at most one leader. */
import type { NodeId } from "@kqueuey/base";
import type { NodeView } from "../cluster/observer.ts";
import type { Checker, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Records the leader of each term. */
export class OneLeaderPerTerm implements Checker {
  readonly name = "one-leader-per-term";
  readonly promise = "each term has at most one leader";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #leaders = new Map<number, NodeId>();

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped(node: NodeView): void {
    const { role, term } = node.replica.role;
    if (role !== "leader") return;
    const known = this.#leaders.get(term);
    if (known === undefined) this.#leaders.set(term, node.id);
    else if (known !== node.id) {
      this.#violations.report(`nodes ${known} and ${node.id} are both leaders of term ${term}`);
    }
  }
}
