/**
 * Translates a selection into the commands that start its move task. From feature level 11, a task follows a plan that
 * has the selection's bounds and a route for each source. An earlier task takes everything that its queue has when it
 * starts, or everything of one source, so it is started only if that is the same as the selection.
 */
import { KQueueyError } from "@kqueuey/contract";
import {
  firstLevelWith,
  keyOfSource,
  type MoveTaskView,
  type QueueId,
  type RecordedSource,
  type RedrivePlan,
  type StartMoveCommand,
} from "@kqueuey/queue";
import type { Broker, CallContext } from "../broker.ts";
import { servedLevel } from "../calls/call-engine.ts";
import { levelTooLow } from "../calls/engine-call.ts";
import type { Holder } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { LeftMessages } from "../dead-letter-api.ts";
import { readSelectedPages, type SelectedLetters } from "./selection.ts";
import { countStore } from "./store-counts.ts";

type Routes = RedrivePlan["routes"];
type Rights = Pick<Parameters<Broker["startMoveTask"]>[2], "mayReturnTo" | "maySendTo">;

const PLANS_LEVEL = firstLevelWith("redrivesSkip");

/** Whether the cluster can run a task with a plan, and can retry a letter whose row does not name its owner. */
export function supportsPlans(calls: QueueCalls): boolean {
  return servedLevel(calls.engine) >= PLANS_LEVEL;
}

/**
 * Whether a letter does not record its owner, so that returning it needs the right to send to that queue. It is the
 * copy of a subscription, or a message that was sent or moved to a managed queue.
 */
export function needsSendRight({ kind }: RecordedSource): boolean {
  return kind !== "queue";
}

/** Returns for each selected source where its letters go, or why they stay. */
export function routesOf(
  { sources }: SelectedLetters,
  destination: QueueId | undefined,
  { mayReturnTo, maySendTo }: Rights,
): Routes {
  return sources.map(({ source, owner }) => {
    if (destination !== undefined) return { source, to: destination };
    if (owner === "deleted") return { source, to: "source-deleted" };
    const isAllowed = (needsSendRight(source) ? maySendTo : mayReturnTo)?.(owner.name) ?? true;
    return { source, to: isAllowed ? owner.queueId : "not-allowed" };
  });
}

/** Returns the plan of one partition. */
export function planOf({ bounds }: SelectedLetters, routes: Routes, holder: Holder): RedrivePlan {
  return { before: bounds.get(holder.queueId) ?? 0, routes, rest: undefined };
}

/** Throws unless a task without a plan, if it started now, would move exactly the selected letters along `routes`. */
export async function checkMatchesSelection(
  calls: QueueCalls,
  context: CallContext,
  { selected, routes }: { readonly selected: SelectedLetters; readonly routes: Routes },
  task: Pick<StartMoveCommand, "source" | "destination" | "subscribedQueues">,
): Promise<void> {
  const sourceOf = ({ kind, id }: RecordedSource): number | undefined =>
    kind === "queue" ? id : task.subscribedQueues?.get(id);
  const isTaken = (source: RecordedSource): boolean =>
    task.source === undefined || sourceOf(source) === task.source;
  const counts = await countStore(calls, context, selected.store.name);
  const taken = counts.rows.filter(({ source }) => isTaken(source));
  const routeByKey = new Map(routes.map(({ source, to }) => [keyOfSource(source), to]));
  const followsRoutes = routes.every(
    ({ source, to }) => isTaken(source) && to === (task.destination ?? sourceOf(source)),
  );
  if (!followsRoutes || taken.some(({ owner }) => owner === undefined))
    throw levelTooLow("a redrive that leaves some messages of its dead-letter queue");
  const others = taken.filter(({ source }) => !routeByKey.has(keyOfSource(source)));
  if (others.some(({ owner }) => owner !== "deleted") && isOfDeleted(selected))
    throw levelTooLow("a redrive of the dead letters of deleted sources");
  const arrivals = counts.partitions.map(async ({ queueId, nextSequence }) => {
    const after = Math.max(0, (selected.bounds.get(queueId) ?? 0) - 1);
    const later = { ...selected, bounds: new Map([[queueId, nextSequence]]) };
    const pages = await readSelectedPages(calls, context, later, { after, limit: 1, bodyBytes: 0 });
    return pages.some(({ messages, nextAfter }) => messages.length > 0 || nextAfter !== undefined);
  });
  if (!(await Promise.all(arrivals)).includes(true) && others.length === 0) return;
  const text = `further dead letters have arrived in queue ${selected.store.name} since they were counted, and a redrive can leave them only from feature level ${PLANS_LEVEL}: count them again`;
  throw new KQueueyError("UNSAFE", text);
}

/** Whether a selection has only the letters of deleted sources. */
export function isOfDeleted({ sources }: SelectedLetters): boolean {
  return sources.length > 0 && sources.every(({ owner }) => owner === "deleted");
}

/** Lists what a task has left. Its selection has no other messages than dead letters. */
export function leftBy({ skipped = 0, left }: MoveTaskView): readonly LeftMessages[] {
  const all = [
    { reason: "slot", count: skipped },
    { reason: "source_deleted", count: left?.["source-deleted"] ?? 0 },
    { reason: "not_allowed", count: left?.["not-allowed"] ?? 0 },
    { reason: "refused", count: left?.refused ?? 0 },
    { reason: "not_ready", count: left?.busy ?? 0 },
  ] as const;
  return all.filter(({ count }) => count > 0);
}
