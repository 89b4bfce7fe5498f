/**
 * Makes one node the only voter of a group that has permanently lost its quorum. This step is outside of Raft:
 * entries that the other members committed without this node are lost. The driver must ensure that the other members
 * never exchange messages with the refounded group until they have discarded their logs.
 */
import { assert, type Incarnation, logIndex, type Term } from "@kqueuey/base";
import { encodeMembership } from "./confchange/codec.ts";
import { startPreVote } from "./election.ts";
import { becomeFollower } from "./role.ts";
import type { RaftCore } from "./state.ts";
import type { Membership } from "./types.ts";

/** How a refounded group begins. */
export interface Refounding {
  /** The term of the new entries, which no member has used. The node is then elected in the next term. */
  readonly term: Term;
  /** The node's new incarnation, which must be higher than any that the group has assigned. */
  readonly incarnation: Incarnation;
  /** The `commands` entries that follow the node's log. They commit with it, before any proposal. */
  readonly batch: readonly Uint8Array[];
}

/** Appends the batch and the new membership, and starts an election. Returns false during a snapshot installation. */
export function refound(core: RaftCore, { term, incarnation, batch }: Refounding): boolean {
  if (core.installing !== undefined) return false;
  assert(term > core.term, "a group is refounded in a later term");
  becomeFollower(core, term, 0);
  core.incarnation = incarnation;
  core.identity = { ...core.identity, incarnation };
  const { log } = core;
  for (const data of batch)
    log.append({ kind: "commands", index: logIndex(log.lastIndex + 1), term, data });
  // The membership comes last, so that a node that crashes with only a part of the batch cannot elect itself.
  const membership: Membership = {
    members: [{ id: core.config.id, incarnation, role: "voter" }],
    outgoing: [],
    lastIncarnation: incarnation,
  };
  const index = logIndex(log.lastIndex + 1);
  log.append({ kind: "membership", index, term, data: encodeMembership(membership) });
  core.memberships.push({ index, membership });
  startPreVote(core);
  return true;
}
