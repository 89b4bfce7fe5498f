/**
 * The fault budget enforces the assumption behind the guarantees: at most a minority of voters is faulty at a time.
 * Each fault places a hold on its node, and the node counts as faulty until all its holds are released.
 */
import { assert, type NodeId } from "@kqueuey/base";

/** A set of voters that must keep a quorum. A joint membership has two. */
export interface VoterSet {
  readonly voters: readonly NodeId[];
  /** Members that may become voters at any moment, independently of each other. */
  readonly joining: readonly NodeId[];
}

/** Tracks the faulty nodes and decides whether more may fail. */
export class Budget {
  readonly #voterSets: () => readonly VoterSet[];
  readonly #holds = new Map<NodeId, number>();

  /** `voterSets` returns the voter sets that any node currently believes in. Each of them must keep a quorum. */
  constructor(voterSets: () => readonly VoterSet[]) {
    this.#voterSets = voterSets;
  }

  /** Whether these nodes may fail in addition to those that are already faulty. */
  allows(more: readonly NodeId[]): boolean {
    return this.#voterSets().every((voterSet) => this.#leavesMajority(voterSet, more));
  }

  /** Whether a membership with these voters would have a quorum now. */
  wouldHold(voters: readonly NodeId[], joining: readonly NodeId[] = []): boolean {
    return this.#leavesMajority({ voters, joining }, []);
  }

  /** Marks the node as faulty until the returned function is called and its other holds are released. */
  hold(id: NodeId): () => void {
    this.#holds.set(id, (this.#holds.get(id) ?? 0) + 1);
    let held = true;
    return () => {
      assert(held, "a hold must be released only once");
      held = false;
      const left = (this.#holds.get(id) ?? 0) - 1;
      if (left > 0) this.#holds.set(id, left);
      else this.#holds.delete(id);
    };
  }

  isFailed(id: NodeId): boolean {
    return this.#holds.has(id);
  }

  get failed(): number {
    return this.#holds.size;
  }

  #leavesMajority({ voters, joining }: VoterSet, more: readonly NodeId[]): boolean {
    const isFailed = (id: NodeId): boolean => this.#holds.has(id) || more.includes(id);
    // In the worst case, exactly the faulty joining members become voters next.
    const all = [...voters, ...joining.filter(isFailed)];
    return all.filter(isFailed).length <= Math.floor((all.length - 1) / 2);
  }
}
