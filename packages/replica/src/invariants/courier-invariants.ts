/**
 * The invariants of the courier. See courier/courier.ts. It keeps only the steps that it has begun, so everything that
 * it remembers must correspond to an outstanding operation or to a shipment in the replicated state. A step that it
 * remembers for longer would block an outbox until the next election.
 */
import type { TargetState } from "../courier/target-groups.ts";
import type { Replica } from "../group/replica.ts";
import type { Leadership } from "../leader/leadership.ts";
import { hasPendingCommands } from "./leadership-invariants.ts";

/** What the leader has for one target group, apart from the courier's own state. */
interface Evidence {
  readonly isProposing: boolean;
  readonly hasShipment: boolean;
}

/** Describes the first violated invariant, or returns undefined if all hold. */
export function checkCourier({ machine }: Replica, leadership: Leadership): string | undefined {
  const { courier } = leadership.internals;
  const { busy, unansweredSinceMs, isRecalling } = courier.internals;
  const isProposing = hasPendingCommands(leadership);
  if (!isProposing) {
    if (courier.expected.bytes + courier.followUpRuns.expected.bytes > 0)
      return "the courier waits for expected messages, but no command is pending";
    if (isRecalling) return "the courier waits for a recall, but no command is pending";
  }
  const { inFlight } = machine.transfers;
  for (const [group, state] of busy) {
    const missing = findMissing(state, { isProposing, hasShipment: inFlight.has(group) });
    if (missing !== undefined)
      return `target group ${group} is in the state "${state.kind}" without ${missing}`;
  }
  for (const group of unansweredSinceMs.keys()) {
    if (!inFlight.has(group)) return `group ${group} counts as unresponsive without a shipment`;
  }
  return undefined;
}

/** Names something that the state needs and does not have. */
function findMissing(
  state: TargetState,
  { isProposing, hasShipment }: Evidence,
): string | undefined {
  if ("ship" in state && !(isProposing && state.ship.proposal.isOutstanding))
    return "a pending ship command";
  if ("settlement" in state && !(isProposing && state.settlement.proposal.isOutstanding))
    return "a pending settlement";
  if ("read" in state && !state.read.isOutstanding) return "an outstanding read";
  if ("call" in state && !state.call.isOutstanding) return "an outstanding call";
  return "ship" in state || hasShipment ? undefined : "a shipment in flight";
}
