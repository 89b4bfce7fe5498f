/**
 * The invariants of the courier. See courier/courier.ts. It keeps only the steps that it has begun, so everything that
 * it remembers must correspond to a pending command or to a shipment in the replicated state. A step that it remembers
 * for longer would block an outbox until the next election.
 */
import type { CourierInternals } from "../courier/courier.ts";
import type { Replica } from "../group/replica.ts";
import type { Leadership } from "../leader/leadership.ts";
import { hasPendingCommands } from "./leadership-invariants.ts";

/** Describes the first violated invariant, or returns undefined if all hold. */
export function checkCourier({ machine }: Replica, leadership: Leadership): string | undefined {
  const { courier } = leadership.internals;
  const steps = courier.internals;
  for (const group of steps.settling.keys()) {
    if (!steps.busy.has(group)) return `group ${group} is being settled, but is not busy`;
  }
  const isProposing = hasPendingCommands(leadership);
  if (!isProposing) {
    const expectedBytes = courier.expected.bytes + courier.followUpRuns.expected.bytes;
    const awaited = expectedBytes === 0 ? describeAwaitedCommand(steps) : "expected messages";
    if (awaited !== undefined) return `the courier waits for ${awaited}, but no command is pending`;
  }
  const { inFlight } = machine.transfers;
  if (steps.shipsPending > steps.busy.size)
    return `${steps.shipsPending} ship commands are pending for ${steps.busy.size} busy groups`;
  for (const group of steps.busy) {
    if (!isProposing && !inFlight.has(group))
      return `group ${group} is busy without a shipment or a pending command`;
  }
  for (const group of steps.unansweredSinceMs.keys()) {
    if (!inFlight.has(group)) return `group ${group} counts as unresponsive without a shipment`;
  }
  return undefined;
}

function describeAwaitedCommand(steps: CourierInternals): string | undefined {
  if (steps.shipsPending !== 0) return `${steps.shipsPending} ship commands`;
  if (steps.settling.size > 0) return "a settlement";
  return steps.isRecalling ? "a recall" : undefined;
}
