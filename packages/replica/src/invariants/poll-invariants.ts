/**
 * The invariants of receives and long polls. See receives/receive-handler.ts and receives/waiters.ts.
 *
 * - A request has at most one receive in progress, which its ticket and its retries can find.
 * - Only a leader has receives that wait or are proposed, and its counters and reservations agree with them.
 * - Reservations and incoming messages exist only while a command is pending.
 * - A long poll waits only while its caller does, and a timer is set for its deadline.
 * - No long poll misses a wake-up: if it waits while a message is unreserved, its queue is marked as woken. A rate
 *   limit that is not exhausted gains tokens without an event, so there a proposed receive may mark it later.
 */
import type { QueueId } from "@kqueuey/queue";
import type { Replica } from "../group/replica.ts";
import type { Leadership } from "../leader/leadership.ts";
import type { Receive, ReceiveRegistry } from "../receives/receive-registry.ts";
import type { QueueWaiters, Waiter } from "../receives/waiters.ts";
import { hasPendingCommands } from "./leadership-invariants.ts";

/** The receives of one queue, as counted in the registry. */
interface Tally {
  waiting: number;
  proposed: number;
  reserved: number;
}

const NO_RECEIVES: Readonly<Tally> = { waiting: 0, proposed: 0, reserved: 0 };

/** Describes the first violated invariant, or returns undefined if all hold. */
export function checkPolls(replica: Replica): string | undefined {
  const { leadership, receives: registry } = replica.internals;
  if (leadership === undefined && registry.bySerial.size + registry.byRequest.size === 0)
    return undefined;
  const tallies = new Map<QueueId, Tally>();
  let keyed = 0;
  for (const receive of registry.bySerial.values()) {
    const { waiter } = receive;
    const found = checkReceive(receive, registry, leadership);
    if (found !== undefined) return `a receive of queue ${waiter.queue} ${found}`;
    if (receive.requestKey !== undefined) keyed += 1;
    if (waiter.state !== "over") count(waiter, tallies);
  }
  if (keyed !== registry.byRequest.size) return "a retry could attach to a receive that has ended";
  return leadership && checkQueues(replica, leadership, tallies);
}

function checkReceive(
  receive: Receive,
  registry: ReceiveRegistry,
  leadership: Leadership | undefined,
): string | undefined {
  const { ticket, waiter, requestKey } = receive;
  if (ticket.receive !== waiter.serial) return "cannot be cancelled through its ticket";
  if (requestKey !== undefined && registry.byRequest.get(requestKey) !== receive)
    return "is not the one to which its retries attach";
  // The bodies of a grant may still be read after a step-down.
  if (waiter.state === "over") return undefined;
  if (leadership === undefined) return `is ${waiter.state} at a replica that does not lead`;
  if (waiter.state === "proposed") return undefined;
  if (ticket.cancelled) return "waits although its caller has gone";
  return waiter.deadlineMs < leadership.receives.nextDeadlineMs ? "has no timer" : undefined;
}

function count({ queue, state, reserved }: Waiter, tallies: Map<QueueId, Tally>): void {
  const tally = tallies.get(queue) ?? { ...NO_RECEIVES };
  tallies.set(queue, tally);
  if (state === "waiting") tally.waiting += 1;
  else tally.proposed += 1;
  tally.reserved += reserved;
}

function checkQueues(
  { machine }: Replica,
  leadership: Leadership,
  tallies: ReadonlyMap<QueueId, Tally>,
): string | undefined {
  const { waiters, woken, interrupted } = leadership.receives.internals;
  let waiting = 0;
  for (const [queue, tally] of tallies) {
    if (!waiters.queues.has(queue)) return `queue ${queue} has receives, but no wait queue`;
    waiting += tally.waiting;
  }
  if (waiting !== leadership.receives.waiting)
    return `${leadership.receives.waiting} long polls in total, counted ${waiting}`;
  const { paused } = leadership.internals.deps.node;
  const isIdle = !hasPendingCommands(leadership) && interrupted.length === 0;
  for (const [queue, state] of waiters.queues) {
    const tally = tallies.get(queue) ?? NO_RECEIVES;
    const found = checkCounters(state, waiters.waitingFor(queue), tally);
    if (found !== undefined) return `queue ${queue} has ${found}`;
    if (isIdle && state.reserved + state.incoming > 0)
      return `queue ${queue} has reserved or incoming messages, but no command is pending`;
    if (tally.waiting === 0 || woken.has(queue) || paused.isResuming(queue)) continue;
    if (state.proposed > 0 && machine.jobs.isLimited(queue)) continue;
    const unreserved = machine.receivable(queue) + state.incoming - state.reserved;
    if (unreserved > 0 && !machine.isPaused(queue) && !paused.has(queue))
      return `queue ${queue} has ${unreserved} unreserved messages, but its long polls are not woken`;
  }
  return undefined;
}

function checkCounters(
  { proposed, reserved }: Readonly<QueueWaiters>,
  waiting: number,
  counted: Readonly<Tally>,
): string | undefined {
  if (waiting !== counted.waiting) return `${waiting} long polls, counted ${counted.waiting}`;
  if (proposed !== counted.proposed)
    return `${proposed} proposed receives, counted ${counted.proposed}`;
  if (reserved !== counted.reserved)
    return `${reserved} reserved messages, counted ${counted.reserved}`;
  return undefined;
}
