/**
 * Decides which messages are dead letters, and whose they are. No other code has such a rule. The decision depends only
 * on the queue that stores a message, on the source that the index records for it, and on the catalogue, so no producer
 * or worker can influence it. docs/internals/dead-letters.md has the table.
 */
import { ownerOfManagedQueue } from "@kqueuey/contract";
import {
  type CatalogueEntry,
  NO_SOURCE,
  type QueueMachine,
  queueId,
  type RecordedSource,
} from "@kqueuey/queue";
import type { InspectedMessage } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";

/** The queue in which a dead letter has failed, or `deleted` if that queue or its subscription no longer exists. */
export type Owner = Pick<CatalogueEntry, "name" | "queueId"> | "deleted";

type View = InspectedMessage["view"];

/** Returns the owner of the messages in `store` that have this recorded source, or undefined if they are live. */
export function ownerOf(
  catalogue: QueueMachine,
  store: string,
  { kind, id }: RecordedSource,
): Owner | undefined {
  const managing = ownerOfManagedQueue(store);
  if (managing !== undefined) return unlessDeleted(catalogue.findQueue(managing));
  if (kind === "none") return undefined;
  if (kind === "queue") return unlessDeleted(catalogue.catalogueEntry(queueId(id)));
  const found = catalogue.subscriptions.lane(id)?.subscription;
  const subscription = found?.isDraining === false ? found : undefined;
  // A copy with an envelope records its subscription even when it is delivered normally.
  const isInSeparateStore = subscription?.deadLetterQueue === store && subscription.queue !== store;
  if (kind === "enveloped-copy" && !isInSeparateStore) return undefined;
  return unlessDeleted(subscription && catalogue.findQueue(subscription.queue));
}

/** Returns the name of an owner that still exists. */
export function nameOfOwner(owner: Owner | undefined): string | undefined {
  return owner === "deleted" ? undefined : owner?.name;
}

/** Returns the recorded source of a message. A leader of release 2.0.0 does not report the subscription of a copy. */
export function recordedSourceOf({ recordedSource, sourceQueue }: View): RecordedSource {
  return recordedSource ?? (sourceQueue ? { kind: "queue", id: sourceQueue } : NO_SOURCE);
}

/** Returns the owners of messages that were just read from `store`, in their order. */
export async function findOwners(
  calls: QueueCalls,
  context: CallContext,
  store: string,
  views: readonly View[],
): Promise<readonly (Owner | undefined)[]> {
  const sources = views.map(recordedSourceOf);
  const catalogue = new TopicCatalogue(calls);
  const owners = sources.map((source) => ownerOf(catalogue.local, store, source));
  // A stale catalogue would mistake a new source for a deleted one. Live messages must not depend on its leader.
  if (owners.every((owner) => owner === undefined)) return owners;
  const current = await catalogue.current(context);
  return sources.map((source) => ownerOf(current, store, source));
}

function unlessDeleted(entry: CatalogueEntry | undefined): Owner {
  return entry === undefined || entry.state === "deleting" ? "deleted" : entry;
}
