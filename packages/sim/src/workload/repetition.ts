/**
 * Decides how a send or a publish is identified, and for how long it is repeated. A sealed partition is retired when it
 * need not recognise a call any longer, so a client stops repeating the call before that.
 */
import type { QueueId } from "@kqueuey/queue";
import { type Client, happens, type Repetition, type WorkloadContext } from "./context.ts";
import { asBatchId, type NamedRequestId } from "./request-ids.ts";

/** The request id of a call, and the repetition that this kind of id allows. */
export interface IdentifiedCall {
  readonly id: NamedRequestId;
  readonly repetition: Repetition;
}

/** A call is not repeated in this last part of a drain window, which allows for the drift of clocks. */
const WINDOW_MARGIN_MS = 50;
/** Stands in for the window of keys in a run that does not shorten it. */
const LONG_WINDOW_MS = 4_000;

/** Returns the time until which a call may be retried, if its request id or deduplication id dates from `sinceMs`. */
export function retryDeadline(
  { plan, cluster }: WorkloadContext,
  sinceMs: number = cluster.world.nowMs,
): number {
  return (
    sinceMs +
    (plan.partitions?.drainWindows?.retryMs ?? Number.POSITIVE_INFINITY) -
    WINDOW_MARGIN_MS
  );
}

/** Draws when a call with a new deduplication key or batch key is repeated. That is often after the retry deadline. */
export function drawLateRepetition(
  { plan, cluster }: WorkloadContext,
  { random }: Client,
): Required<Repetition> {
  const keyMs = plan.partitions?.drainWindows?.keyMs;
  return {
    afterMs: random.between(1, Math.floor(0.95 * (keyMs ?? LONG_WINDOW_MS))),
    untilMs: cluster.world.nowMs + (keyMs ?? Number.POSITIVE_INFINITY) - WINDOW_MARGIN_MS,
  };
}

/** Gives a call to a queue or topic a batch key, as the outbox relay does, with the probability of the plan. */
export function drawBatchKey(
  context: WorkloadContext,
  client: Client,
  target: { readonly id: QueueId; readonly fifo?: object | undefined },
): IdentifiedCall | undefined {
  const rate = context.plan.batchKeys?.[target.fifo === undefined ? "standard" : "fifo"];
  if (context.writesOldData || !happens(client, rate)) return undefined;
  if (target.fifo !== undefined) context.keptForBatchKeys.add(target.id);
  return { id: asBatchId(client.ids.next()), repetition: drawLateRepetition(context, client) };
}
