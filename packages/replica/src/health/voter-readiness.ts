/**
 * Determines whether the leader counts this replica as a healthy voter. A rolling upgrade must wait for that before it
 * stops the next node.
 *
 * A node cannot detect on its own that its disk is stale, but its peers can. The leader therefore records in the Raft
 * log each boot (one start of a node's process) whose acknowledgements it counts. A node that has applied the entry for
 * its own boot also has everything that was acknowledged before.
 */
import type { LogIndex, NodeId } from "@kqueuey/base";
import { type RaftStatus, RECORDED_BOOT_MAX, type RecordedMatch } from "@kqueuey/raft";

/**
 * Explains to an operator why the node does not count yet, or returns undefined if it does. `boot` is the node's boot
 * number. `mayBeLearner` is true for a node that is not meant to vote.
 */
export function whyNotCounted(
  status: Pick<RaftStatus, "id" | "incarnation" | "probation" | "membership">,
  recorded: readonly RecordedMatch[],
  boot: number,
  mayBeLearner = false,
): string | undefined {
  if (status.probation) {
    return "in probation: the data directory was empty, corrupt or stale, and the node has not been readmitted yet";
  }
  // A readmitted node learns its new incarnation before it receives the entry that demoted it. Until then, its log
  // shows the role of its old incarnation.
  const member = status.membership.members.find(
    ({ id, incarnation }) => id === status.id && incarnation === status.incarnation,
  );
  const hasRole = member?.role === "voter" || (mayBeLearner && member?.role === "learner");
  if (!hasRole) return "being readmitted: replicating data from the other nodes";
  // The log cannot record a higher boot number, so waiting for it would keep the node unready for ever.
  if (boot > RECORDED_BOOT_MAX) return undefined;
  const isLogged = recorded.some(
    (record) =>
      record.node === status.id &&
      record.incarnation === status.incarnation &&
      record.boot === boot,
  );
  return isLogged ? undefined : "catching up: the leader does not count this node yet";
}

/**
 * Returns true if peers can rely on this replica's claim that it does not have `entry`. That is the case if the replica
 * has applied past the entry or has been a voter throughout. A replica that is being rebuilt may lack entries that it
 * once acknowledged.
 */
export function hasIntactLog(
  status: Pick<RaftStatus, "id" | "incarnation" | "probation" | "membership" | "applied">,
  entry: LogIndex,
): boolean {
  if (entry <= status.applied) return true;
  const own = status.membership.members.find(({ id }) => id === status.id);
  // If the replica's incarnation is newer than the one in its own log, it has not yet received the entries before its
  // readmission.
  const isAdmitted = !status.probation && own?.incarnation === status.incarnation;
  return isAdmitted && own.role === "voter";
}

/** On the leader, tracks which boots have been written to the log in this period of leadership. */
export class LoggedBoots {
  readonly #logged = new Map<NodeId, RecordedMatch>();

  /** Returns true if `vector` contains a boot that is neither logged by this leader nor in `recorded`. */
  hasUnloggedBoot(vector: readonly RecordedMatch[], recorded: readonly RecordedMatch[]): boolean {
    return vector.some((record) => {
      if (isSameBoot(record, this.#logged.get(record.node))) return false;
      const known = recorded.find(({ node }) => node === record.node);
      return !isSameBoot(record, known);
    });
  }

  /** Records that `vector` was written to an entry. */
  markLogged(vector: readonly RecordedMatch[]): void {
    for (const record of vector) this.#logged.set(record.node, record);
  }
}

function isSameBoot(one: RecordedMatch, other: RecordedMatch | undefined): boolean {
  return one.incarnation === other?.incarnation && one.boot === other.boot;
}

/** Returns the voters other than this node. */
export function otherVoters({
  id: self,
  membership,
}: Pick<RaftStatus, "id" | "membership">): NodeId[] {
  const others = membership.members.filter(({ id, role }) => role === "voter" && id !== self);
  return others.map(({ id }) => id);
}
