/**
 * The invariants of routing. See routing/router.ts and routing/forwarded-requests.ts.
 *
 * - A call in flight is executed locally, forwarded to another node, or scheduled for an attempt. A call that has
 *   ended is never attempted again.
 * - A call that may have been executed no longer claims to be a first try.
 * - A scan is due by the deadline of every call, and at once if a forwarded call is at a former leader.
 * - A request that a peer has forwarded is in progress only while that peer waits for its response.
 */
import type { ForwardedRequests } from "../routing/forwarded-requests.ts";
import type { Call, Router, RouterInternals } from "../routing/router.ts";

/** Describes the first violated invariant, or returns undefined if all hold. */
export function checkRouting(router: Router): string | undefined {
  const internals = router.internals;
  for (const call of internals.waiting) {
    if (internals.calls.get(call.serial) !== call)
      return `${describe(call)} has ended, but is scheduled for another attempt`;
  }
  for (const call of internals.calls.values()) {
    const found = checkCall(call, internals);
    if (found !== undefined) return `${describe(call)} ${found}`;
  }
  return checkForwarded(router.forwarded);
}

function describe({ request, group }: Call): string {
  return `a ${request.kind} call to group ${group}`;
}

function checkCall(call: Call, router: RouterInternals): string | undefined {
  const { state, request } = call;
  if (call.deadlineMs < router.scanDueMs) return "expires before the next scan";
  if (call.mayHaveExecuted && "isFirstTry" in request && request.isFirstTry === true)
    return "may have been executed, but claims to be a first try";
  const isScheduled = router.waiting.has(call);
  if (state.kind === "waiting")
    return isScheduled || router.unchecked.includes(call) ? undefined : "is never attempted";
  if (isScheduled) return `is ${state.kind}, and also scheduled for another attempt`;
  if (state.kind === "local")
    return state.ticket.cancelled ? "waits for an attempt that was cancelled" : undefined;
  if (state.node === router.id) return "was forwarded to its own node";
  const leader = router.leaders.get(call.group);
  if (leader === undefined) return "was forwarded, but the router does not watch the leader";
  if (leader !== 0 && leader !== state.node && router.scanDueMs > 0)
    return `stays at node ${state.node}, although node ${leader} leads`;
  return undefined;
}

function checkForwarded({ internals }: ForwardedRequests): string | undefined {
  for (const { key, requester, ticket } of internals.forwarded.values()) {
    if (ticket.cancelled) return `a cancelled request of node ${requester.peer} is in progress`;
    if (internals.unsentReplies.has(key))
      return `a request of node ${requester.peer} is both in progress and marked for a retry`;
  }
  return undefined;
}
