/** Reads a waiting parent at the leader of its Raft group. */
import {
  type ChildCounts,
  messageIdRange,
  type ParentAddress,
  type ParentPlaces,
  type ResultView,
} from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { callEngine, unexpectedReply } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";

/** A parent that has been neither released nor removed. */
export interface WaitingParent {
  readonly address: ParentAddress;
  /** Their total includes the places that claims have added. */
  readonly counts: ChildCounts;
  /** The total with which the parent was sent. A child that names its index must stay below it. */
  readonly sentTotal: number;
  readonly isClosed: boolean;
  /** Undefined below feature level 11, where a parent has no claims and is never closed. */
  readonly places: ParentPlaces | undefined;
}

/** Returns the waiting parent that a lookup has found, or undefined if it has found anything else. */
export function waitingParentOf(view: ResultView): WaitingParent | undefined {
  const { waitingAt: address, children: counts, places } = view;
  if (address === undefined || counts === undefined) return undefined;
  const sentTotal = places?.sentTotal ?? counts.total;
  return { address, counts, sentTotal, isClosed: places?.isClosed === true, places };
}

/** Returns the parent that waits at an address, if there is one. The read is linearizable, and checks no rights. */
export async function readWaitingParent(
  { engine, secret }: QueueCalls,
  { signal: caller }: CallContext,
  { group, queueId, sequence }: ParentAddress,
): Promise<WaitingParent | undefined> {
  const id = messageIdRange(secret.get().bytes, queueId, { first: sequence, count: 1 });
  const reply = await callEngine(engine, group, { kind: "result", queueId, id, waitMs: 0, caller });
  if (reply.kind !== "result") throw unexpectedReply(reply);
  return reply.result && waitingParentOf(reply.result);
}
