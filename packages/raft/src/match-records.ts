/**
 * Detects nodes that lost acknowledged entries. The leader regularly writes a match vector into the Raft log. The
 * vector has one record per member, with the index that the member acknowledged and the boot (process start) in which
 * it did so. A node that later restarts with a shorter log is running on a stale copy of its disk and must not vote.
 *
 * A record counts only up to the index that is known to be committed. Uncommitted entries may legitimately be
 * truncated, which would make a healthy node look stale.
 */
import { logIndex, type NodeId } from "@kqueuey/base";
import { jointIndex, type VoterSets } from "./quorum/joint.ts";
import type { Identity, Member, RecordedMatch } from "./types.ts";

/**
 * The result of checking a node's identity against its record.
 *
 * - `trusted`: the identity is consistent with the record.
 * - `stale`: it is from an earlier boot, which indicates a delayed message or a disk restored from an old copy.
 * - `amnesiac`: the node restarted with fewer entries than it had acknowledged.
 */
export type IdentityVerdict = "trusted" | "stale" | "amnesiac";

/** Checks an identity against the recorded boot and match index of the same incarnation. */
export function checkIdentity(
  identity: Identity,
  known: { readonly boot: number; readonly match: number },
): IdentityVerdict {
  if (identity.boot < known.boot) return "stale";
  if (identity.boot > known.boot && identity.bootLastIndex < known.match) return "amnesiac";
  return "trusted";
}

/**
 * Caps the records of a possibly uncommitted vector at the highest index that is known to be committed, because only
 * committed entries can never be truncated from a healthy node. An index is committed if this node knows that it is, or
 * if a quorum had it and its entry is from the vector's own term.
 */
export function provenMatches(
  vector: readonly RecordedMatch[],
  {
    voters,
    isFromVectorTerm,
    committed,
  }: { voters: VoterSets; isFromVectorTerm: (index: number) => boolean; committed: number },
): readonly RecordedMatch[] {
  const agreed = jointIndex(voters, ({ id, incarnation }) => {
    const record = vector.find((each) => each.node === id && each.incarnation === incarnation);
    return record?.match ?? 0;
  });
  const proven = Math.max(committed, isFromVectorTerm(agreed) ? agreed : 0);
  if (proven === 0) return [];
  return vector.map((record) => {
    return { ...record, match: logIndex(Math.min(record.match, proven)) };
  });
}

/** The latest recorded boot and match index of each node. */
export class MatchRecords {
  readonly #records = new Map<NodeId, RecordedMatch>();
  /** The records in order, cached because each node reads them on every tick. */
  #sorted: readonly RecordedMatch[] | undefined;

  constructor(initial: readonly RecordedMatch[]) {
    this.merge(initial);
  }

  /**
   * Merges a vector that `provenMatches` has capped. Within one incarnation, the boot and the match index only
   * increase.
   */
  merge(vector: readonly RecordedMatch[]): void {
    this.#sorted = undefined;
    for (const record of vector) {
      const known = this.#records.get(record.node);
      if (known === undefined || record.incarnation > known.incarnation) {
        this.#records.set(record.node, record);
      } else if (record.incarnation === known.incarnation) {
        this.#records.set(record.node, {
          node: record.node,
          incarnation: record.incarnation,
          boot: Math.max(known.boot, record.boot),
          match: logIndex(Math.max(known.match, record.match)),
        });
      }
    }
  }

  /** Returns the record of this incarnation of the node, if there is one. */
  of({ id, incarnation }: Pick<Member, "id" | "incarnation">): RecordedMatch | undefined {
    const known = this.#records.get(id);
    return known?.incarnation === incarnation ? known : undefined;
  }

  /** Checks the identity that `node` reports against its record. */
  checkIdentity(node: NodeId, identity: Identity): IdentityVerdict {
    const known = this.#records.get(node);
    if (known === undefined || identity.incarnation > known.incarnation) return "trusted";
    if (identity.incarnation < known.incarnation) return "stale";
    return checkIdentity(identity, known);
  }

  /** Returns all records, ordered by node id. */
  all(): readonly RecordedMatch[] {
    this.#sorted ??= [...this.#records.values()].sort((a, b) => a.node - b.node);
    return this.#sorted;
  }
}
