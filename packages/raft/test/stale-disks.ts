/**
 * Determines which old disk copies the random fault schedules may restore. Raft guarantees to detect a restored copy
 * only if a majority of the other voters has recorded that the node was further ahead. See
 * `docs/specification/guarantees.md`.
 */
import { must, type NodeId } from "@kqueuey/base";
import { decodeMembership, majoritySize } from "../src/index.ts";
import type { Membership, RecordedMatch } from "../src/types.ts";
import type { Disk, SimNode } from "./sim-node.ts";

/** Returns the nodes whose disk copy in `copies` is provably stale. */
export function provablyStale(
  nodes: readonly SimNode[],
  copies: ReadonlyMap<NodeId, Disk>,
): SimNode[] {
  const records = new Map(nodes.map((node) => [node.id, node.appliedRecords()]));
  return nodes.filter((node) => {
    const copy = copies.get(node.id);
    if (copy === undefined || copy.probation) return false;
    const knowing = new Set<NodeId>();
    for (const [id, known] of records) {
      if (known.some((record) => record.node === node.id && isAheadOf(record, copy)))
        knowing.add(id);
    }
    if (knowing.size === 0) return false;
    // Any node's membership could be used in an election, including the membership on the copy itself.
    return nodes.every((each) => {
      const { members, outgoing } = membershipOn(each === node ? copy : each.disk);
      const voters = members.filter((member) => member.role === "voter");
      return [voters, outgoing].every((half) => {
        if (half.length === 0) return true;
        const others = half.filter((voter) => voter.id !== node.id);
        const count = others.filter((voter) => knowing.has(voter.id)).length;
        return count >= majoritySize(others.length);
      });
    });
  });
}

/** Returns true if the record is ahead of the copy: it has a later incarnation or a match beyond the copy's log. */
function isAheadOf(record: RecordedMatch, { hardState, base, entries }: Disk): boolean {
  if (record.incarnation !== hardState.incarnation) {
    return record.incarnation > hardState.incarnation;
  }
  return record.match > base.index + entries.length;
}

/** Returns the membership that a node uses when it starts from `disk`. */
function membershipOn(disk: Disk): Membership {
  const newest = disk.entries.findLast((entry) => entry.kind === "membership");
  if (newest === undefined) return disk.checkpoint.membership.membership;
  return must(decodeMembership(newest.data), "a membership entry");
}
