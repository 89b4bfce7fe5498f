/**
 * Classifies calls so that new work cannot delay the end or the renewal of a lease. A lease that expired behind a
 * backlog of sends would repeat its job, and so add to the overload.
 */
import { METHOD } from "./stream.ts";

/**
 * A `receipt` call acknowledges, extends or releases leases. A `completion` also stores results or follow-up messages.
 * It may have to wait for their queues, so it must not share a limit with the renewals that keep its lease meanwhile.
 */
export type CallClass = "ordinary" | "completion" | "receipt";

/** The factor by which each class may exceed a connection's limits on calls in flight and unsent bytes. */
export const CONNECTION_HEADROOM: Readonly<Record<CallClass, number>> = {
  ordinary: 1,
  completion: 1.5,
  receipt: 2,
};

/** Returns the class of a method of the stream. */
export function callClassOf(method: number): CallClass {
  if (method === METHOD.tombstone || method === METHOD.extend || method === METHOD.release)
    return "receipt";
  return method === METHOD.complete || method === METHOD.completeBatch ? "completion" : "ordinary";
}
