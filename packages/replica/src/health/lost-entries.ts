/**
 * Detects that a leader's log lacks entries that a peer has already applied. Applied entries were committed, so a
 * leader can lack them only if the majority that elected it ran on stale or empty disks.
 */
import type { LogIndex, NodeId, Term } from "@kqueuey/base";
import type { RaftStatus } from "@kqueuey/raft";

/** The progress that each peer last reported for one group. */
export type PeerProgress = Iterable<
  readonly [NodeId, { readonly term: Term; readonly applied: LogIndex }]
>;

/** Watches one group for lost entries. */
export class LostEntriesDetector {
  /** The last term for which lost entries were reported. */
  #reportedTerm = 0;

  /** Returns the fields of a log event if this replica leads and lacks entries, once per term. */
  find(
    { role, term: at, lastIndex: last }: Pick<RaftStatus, "role" | "term" | "lastIndex">,
    peers: PeerProgress,
  ): Readonly<Record<string, string | number>> | undefined {
    if (role !== "leader" || at === this.#reportedTerm) return undefined;
    for (const [peer, { applied, term: peerTerm }] of peers) {
      // A paused leader may see its peers' progress before it learns that it was deposed.
      if (applied <= last || peerTerm > at) continue;
      this.#reportedTerm = at;
      const next = `acknowledged entries ${last + 1} to ${applied} are missing on this leader, but node ${peer} has them: to keep them, stop all nodes now and back up its data directory`;
      return { peer, applied, last, next };
    }
    return undefined;
  }
}
