/**
 * Decides which outbox messages a reply waits for at the delivery barrier. The decision does not depend on what one
 * attempt has put in the outbox, so a retry waits like the first attempt, even at another leader.
 */
import type { CommandKind, GrantedOutcome, LaneScope } from "@kqueuey/queue";
import { earliestDeadline, endsAnyLease } from "@kqueuey/queue";
import type { AwaitedMessages } from "./delivery-barrier.ts";

/** A grant waits only while this share of its leases remains, because one with less than half is undone. */
const LEASE_SHARE_MIN = 0.75;

/** The commands other than receives and extensions that can put messages in an outbox, or that end a move task. */
const SCOPES: Readonly<Partial<Record<CommandKind, LaneScope>>> = {
  release: "dead-letters",
  releaseJobs: "dead-letters",
  fail: "dead-letters",
  undelivered: "dead-letters",
  complete: "in-transit",
  completeBatch: "in-transit",
  changeMessage: "in-transit",
  cancelMove: "outbox",
};

/** Returns the lanes for which the reply to a validated command waits. The renewal of a lease never waits. */
export function scopeOfCommand(kind: CommandKind, command: Uint8Array): LaneScope | undefined {
  if (kind !== "extend" && kind !== "extendJobs") return SCOPES[kind];
  return endsAnyLease(command) ? "dead-letters" : undefined;
}

/**
 * Returns what a grant of messages waits for. In a FIFO queue it shows that the earlier messages of their groups have
 * ended, so it waits for their follow-up messages too. A full grant of a standard queue shows nothing about other
 * messages, so it waits only for dead letters that it may have caused, and a backlog of them does not slow workers.
 */
export function awaitedByGrant(
  grant: GrantedOutcome,
  receive: { readonly isFifo: boolean; readonly maxMessages: number },
): AwaitedMessages {
  const { queueId: queue, leaseMs, nowMs } = grant;
  const remainingMs = earliestDeadline(grant) - nowMs;
  const waitMsMax =
    leaseMs === 0 ? Number.POSITIVE_INFINITY : remainingMs - LEASE_SHARE_MIN * leaseMs;
  if (receive.isFifo) return { queue, scope: "in-transit", waitMsMax };
  const isFull = grant.count === receive.maxMessages && !grant.replayed;
  return { queue, scope: "dead-letters", since: isFull ? nowMs : 0, waitMsMax };
}
