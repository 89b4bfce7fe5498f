/**
 * Checks Raft's five safety properties (paper figure 3) by observing what the nodes pass to their drivers.
 *
 * - Election safety: each term has at most one leader.
 * - Leader append-only: a leader never overwrites its log.
 * - Log matching: (index, term) identifies an entry and all entries before it.
 * - Leader completeness: an entry committed in one term is in the log of every later leader.
 * - State machine safety: no two nodes apply different entries at the same index.
 *
 * It also checks that a saved commit index covers only committed entries on disk, and that a linearizable read observes
 * everything that was committed when it was requested.
 */
import { equalBytes, type NodeId } from "@kqueuey/base";
import type { ReadState, Ready } from "../src/ready.ts";
import type { Entry } from "../src/types.ts";
import type { SimNode } from "./sim-node.ts";

/** Thrown when a safety property is violated. */
export class SafetyViolation extends Error {
  override readonly name = "SafetyViolation";
}

interface Known {
  readonly data: Uint8Array;
  readonly prevTerm: number | undefined;
}

interface Committed {
  readonly term: number;
  /** The term in which the entry was first observed to be committed. */
  readonly inTerm: number;
}

export class SafetyChecker {
  readonly #leaders = new Map<number, NodeId>();
  readonly #entries = new Map<string, Known>();
  readonly #committed: Committed[] = [{ term: 0, inTerm: 0 }];
  readonly #leading = new Map<NodeId, number>();
  readonly #reads = new Map<number, number>();

  /** The highest index that any node applied. */
  get committedIndex(): number {
    return this.#committed.length - 1;
  }

  get leaderCount(): number {
    return this.#leaders.size;
  }

  #fail(property: string, detail: string): never {
    throw new SafetyViolation(`${property}: ${detail}`);
  }

  onReady(node: SimNode, ready: Ready): void {
    this.#checkAppend(node, ready);
    this.#checkSavedCommit(node, ready);
    const { softState } = ready;
    if (softState === undefined) return;
    if (softState.role !== "leader") {
      this.#leading.delete(node.id);
      return;
    }
    const known = this.#leaders.get(softState.term);
    if (known !== undefined && known !== node.id) {
      this.#fail("election safety", `n${known} and n${node.id} lead term ${softState.term}`);
    }
    this.#leaders.set(softState.term, node.id);
    this.#leading.set(node.id, softState.term);
    this.#checkCompleteness(node, softState.term);
  }

  onCrash(node: SimNode): void {
    this.#leading.delete(node.id);
  }

  onApply(node: SimNode, entry: Entry): void {
    const known = this.#committed[entry.index];
    if (known === undefined) {
      if (entry.index !== this.#committed.length) {
        this.#fail("state machine safety", `n${node.id} skips to ${entry.index}`);
      }
      const inTerm = node.raft?.status().term ?? 0;
      this.#committed.push({ term: entry.term, inTerm });
    } else if (known.term !== entry.term) {
      const detail = `n${node.id} applies term ${entry.term} at ${entry.index}, not ${known.term}`;
      this.#fail("state machine safety", detail);
    }
  }

  /** Records the commit index at the time of a read request. */
  onReadRequested(context: number): void {
    this.#reads.set(context, this.committedIndex);
  }

  onRead(node: SimNode, read: ReadState): void {
    const floor = this.#reads.get(read.context);
    if (floor === undefined)
      this.#fail("reads", `n${node.id} completes read ${read.context} twice`);
    if (read.index < floor) {
      this.#fail("reads", `n${node.id} reads at ${read.index} though ${floor} was committed`);
    }
    this.#reads.delete(read.context);
  }

  #checkAppend(node: SimNode, ready: Ready): void {
    const first = ready.entries[0];
    if (first === undefined) return;
    // Within one `Ready`, a leader may step down, accept a new leader's entries and lose that leader again.
    const { softState } = ready;
    const leads =
      softState === undefined ? this.#leading.has(node.id) : softState.role === "leader";
    if (leads && first.index !== node.lastIndex + 1) {
      this.#fail("leader append-only", `n${node.id} leads and overwrites ${first.index}`);
    }
    let previous =
      first.index - 1 > node.baseIndex ? node.entryAt(first.index - 1)?.term : undefined;
    for (const entry of ready.entries) {
      this.#checkEntry(node, entry, previous);
      previous = entry.term;
    }
  }

  /** A restarted node applies whatever its log contains up to the saved index, so those entries must be committed. */
  #checkSavedCommit(node: SimNode, { hardState, entries }: Ready): void {
    if (hardState === undefined) return;
    const written = (entries[0]?.index ?? Number.POSITIVE_INFINITY) - 1;
    const upTo = Math.min(hardState.commit, written, this.committedIndex);
    for (let index = node.baseIndex + 1; index <= upTo; index++) {
      const term = node.entryAt(index)?.term;
      if (term === this.#committed[index]?.term) continue;
      const detail = `n${node.id} saves ${hardState.commit}, and has term ${term} at ${index}`;
      this.#fail("saved commit", detail);
    }
  }

  /** `prevTerm` is undefined if the preceding entry has been compacted. */
  #checkEntry(node: SimNode, entry: Entry, prevTerm: number | undefined): void {
    const key = `${entry.index}/${entry.term}`;
    const known = this.#entries.get(key);
    if (known === undefined) {
      this.#entries.set(key, { data: entry.data, prevTerm });
      return;
    }
    const differs = prevTerm !== undefined && (known.prevTerm ?? prevTerm) !== prevTerm;
    if (differs || !equalBytes(known.data, entry.data)) {
      this.#fail(
        "log matching",
        `n${node.id} has a different entry at ${entry.term}/${entry.index}`,
      );
    }
  }

  #checkCompleteness(node: SimNode, term: number): void {
    for (let index = node.baseIndex + 1; index < this.#committed.length; index++) {
      const committed = this.#committed[index];
      if (committed === undefined || committed.inTerm >= term) continue;
      if (node.entryAt(index)?.term === committed.term) continue;
      const detail = `n${node.id} leads term ${term} without ${committed.term}/${index}`;
      this.#fail("leader completeness", detail);
    }
  }
}
