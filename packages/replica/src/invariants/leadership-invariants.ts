/**
 * The invariants of leadership. See leader/leadership.ts.
 *
 * - A replica has a `Leadership` exactly while it is the leader, and a new one for each term.
 * - A leader serves no request before it has applied the entries of earlier terms and synchronized its clock.
 * - Every proposal in flight is an unapplied entry of the leader's term, and a confirmed read waits only for such an
 *   entry.
 * - A leader batches no command during a freeze.
 * - A leader that has stepped down holds no request.
 */
import { logIndex, type Term } from "@kqueuey/base";
import type { Replica } from "../group/replica.ts";
import type { Leadership } from "../leader/leadership.ts";
import { Proposals } from "../proposals/proposals.ts";

/** The size of an open entry without commands. */
const EMPTY_BYTES = new Proposals().bytes;

/** Checks the periods of leadership of one replica. */
export class LeadershipInvariants {
  /** The period of leadership at the last check, and the term in which it was first seen. */
  #last: { readonly leadership: Leadership; readonly term: Term } | undefined;

  /** Describes the first violated invariant, or returns undefined if all hold. */
  check(replica: Replica, leadership: Leadership | undefined): string | undefined {
    const { role, term } = replica.role;
    const last = this.#last;
    if (last?.leadership !== leadership) {
      this.#last = leadership && { leadership, term };
      const found = last && checkFormerLeader(last.leadership);
      if (found !== undefined) return found;
    } else if (last !== undefined && last.term !== term)
      return `the leadership of term ${last.term} continues in term ${term}`;
    if (replica.isLeader !== (leadership !== undefined))
      return `a ${role} has ${leadership === undefined ? "no" : "the"} state of a leader`;
    return leadership && (checkServing(replica, leadership) ?? checkProposals(replica, leadership));
  }
}

/** Returns true if the leader has accepted a command that is neither applied nor lost yet. */
export function hasPendingCommands({ proposals, internals }: Leadership): boolean {
  return proposals.hasOpen || proposals.inFlight > 0 || internals.freeze.queuedBytes > 0;
}

function checkFormerLeader(leadership: Leadership): string | undefined {
  if (!leadership.internals.hasSteppedDown) return "a leadership was dropped without a step-down";
  if (hasPendingCommands(leadership)) return "a former leader still has pending commands";
  if (leadership.admission.hasWaiting) return "requests wait for admission at a former leader";
  const held = describeHeldRequests(leadership);
  return held && `a former leader still holds ${held}`;
}

function describeHeldRequests({ reads, receives, results }: Leadership): string | undefined {
  if (reads.unconfirmed > 0 || reads.lowestAwaitedIndex < Infinity) return "reads";
  if (receives.waiting > 0) return "long polls";
  if (receives.internals.watches.size > 0) return "watches";
  return results.size > 0 ? "calls that wait for results" : undefined;
}

function checkServing({ role, machine }: Replica, leadership: Leadership): string | undefined {
  const { deps, freeze, hasSteppedDown } = leadership.internals;
  if (hasSteppedDown) return "the leader uses a leadership that has ended";
  if (freeze.isActive && leadership.proposals.hasOpen)
    return "the leader batches commands during a freeze";
  if (!freeze.isActive && freeze.queuedBytes > 0) return "commands are queued without a freeze";
  if (!leadership.isReady) {
    const held = describeHeldRequests(leadership);
    return held && `a leader that is not ready has admitted ${held}`;
  }
  if (deps.applier.lastTerm < role.term)
    return `the leader of term ${role.term} serves with the state of term ${deps.applier.lastTerm}`;
  if (deps.clock.leaderSince === Infinity) return "the leader serves with an unsynchronized clock";
  if (machine.level < deps.node.levelMin)
    return `the leader serves at feature level ${machine.level}`;
  return undefined;
}

function checkProposals(
  { role, raft, machine }: Replica,
  { proposals, reads }: Leadership,
): string | undefined {
  const { appliedIndex } = machine;
  if (reads.lowestAwaitedIndex <= appliedIndex)
    return `a read still waits for entry ${reads.lowestAwaitedIndex}, which is applied`;
  let unseen = proposals.inFlight;
  for (let index: number = raft.lastIndex; unseen > 0 && index > appliedIndex; index--) {
    const entry = proposals.entriesInFlight.get(logIndex(index));
    if (entry === undefined) continue;
    if (entry.term !== role.term) return `proposal ${index} is from term ${entry.term}`;
    unseen -= 1;
  }
  if (unseen > 0) return `${unseen} proposals are not among the unapplied entries of the log`;
  if (proposals.inFlight === 0 && !proposals.hasOpen && proposals.bytes > EMPTY_BYTES)
    return `${proposals.bytes} bytes count as proposed, but no command is pending`;
  return undefined;
}
