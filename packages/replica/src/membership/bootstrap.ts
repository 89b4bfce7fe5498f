/**
 * Decides whether a node with an empty data directory may bootstrap a new cluster. It may do so if every configured
 * peer reports an empty directory, or a cluster so new that no election has taken place. If any peer has data, this
 * node must have lost its state, so it starts in probation: it does not vote until the leader readmits it.
 *
 * The operator's bootstrap flag lets the node proceed without the peers that stay silent, provided that a majority of
 * the nodes is known to be empty and the rest had time to respond. A flag that is still set when a disk is wiped years
 * later is therefore harmless.
 */
import type { NodeId, Term } from "@kqueuey/base";
import { incarnation } from "@kqueuey/base";
import type { Membership } from "@kqueuey/raft";
import type { DirectoryState } from "../wire/frame.ts";

/** Whether to keep waiting, bootstrap a cluster, or join the existing one in probation. */
export type BootstrapDecision = "wait" | "begin" | "probation";

/** How long to wait for silent peers before the bootstrap flag overrides them. */
const SILENT_PEER_TIMEOUT_MS = 3_000;

/** Collects the peers' directory states and makes the bootstrap decision. */
export class Bootstrap {
  readonly #peers: readonly NodeId[];
  readonly #responses = new Map<NodeId, "empty" | "known">();

  /** `peers` are all other configured nodes. */
  constructor(peers: readonly NodeId[]) {
    this.#peers = peers;
  }

  /** Records the state of a peer's data directory. */
  onGreeting(from: NodeId, state: DirectoryState, term: Term): void {
    const empty = state === "fresh" || (state === "new" && term === 0);
    this.#responses.set(from, empty ? "empty" : "known");
  }

  /**
   * Decides from the responses so far, `waitedMs` after the first request. `isForced` is the operator's bootstrap flag.
   */
  decide(isForced: boolean, waitedMs: number): BootstrapDecision {
    // Any node with cluster data counts, even an unlisted one, since all configured nodes may have been replaced.
    if ([...this.#responses.values()].includes("known")) return "probation";
    const responded = this.#peers.filter((peer) => this.#responses.has(peer)).length;
    const nodes = this.#peers.length + 1;
    const needed =
      isForced && waitedMs >= SILENT_PEER_TIMEOUT_MS ? Math.floor(nodes / 2) : nodes - 1;
    return responded >= needed ? "begin" : "wait";
  }

  /** Explains to an operator why the node is still waiting. */
  whyWaiting(): string {
    const missing = this.#peers.filter((peer) => !this.#responses.has(peer)).join(", ");
    return `empty data directory: checking that the peers are empty too before bootstrapping; no response yet from ${missing}`;
  }
}

/** Returns the initial membership of a new cluster. */
export function initialMembership(initialMembers: readonly NodeId[]): Membership {
  const one = incarnation(1);
  const members = [...initialMembers]
    .sort((a, b) => a - b)
    .map((id) => ({ id, incarnation: one, role: "voter" as const }));
  return { members, outgoing: [], lastIncarnation: one };
}
