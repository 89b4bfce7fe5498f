/**
 * Encodes what a description has counted as a token, and resolves that token for a later call. The token has the
 * store's id, the next sequence number of each partition, and the recorded sources with their owners' ids. Neither ids
 * nor sequence numbers are ever reused, so a selection can only shrink.
 *
 * A caller can alter a token, so it grants nothing: the call is authorized on the store's name, and every source is
 * checked against the rules of ownership again.
 */
import { ByteReader, ByteWriter, list, struct, u16, u48 } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  type CatalogueEntry,
  keyOfSource,
  RECORDED_SOURCE,
  type RecordedSource,
  SELECTED_SOURCES_MAX,
} from "@kqueuey/queue";
import type { InspectedMessage } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { queueNotFound } from "../calls/engine-call.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import { inspect, unexpectedResponse } from "../calls/message-finder.ts";
import type { HolderPage } from "../calls/peek-pages.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { DeadLetterSelection } from "../dead-letter-api.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";
import { nameOfOwner, type Owner, ownerOf, recordedSourceOf } from "./ownership.ts";
import { oldLeaderError, type SourceCount, type StoreCounts } from "./store-counts.ts";

/** A selection as it applies now. */
export interface SelectedLetters {
  readonly store: CatalogueEntry;
  /** The sequence number below which the letters of each partition are selected. A newer partition has none. */
  readonly bounds: ReadonlyMap<number, number>;
  /** An owner that is no longer the queue which was counted is `deleted`. */
  readonly sources: readonly { readonly source: RecordedSource; readonly owner: Owner }[];
}

/** The page of a selection that a peek or a deletion reads. */
interface PageQuery {
  readonly after: number;
  readonly limit: number;
  readonly bodyBytes: number;
  readonly groupKey?: Uint8Array | undefined;
}

interface Token {
  readonly storeId: number;
  readonly bounds: readonly { readonly queueId: number; readonly before: number }[];
  /** The id of a deleted owner is 0. */
  readonly sources: readonly { readonly source: RecordedSource; readonly ownerId: number }[];
}

const TOKEN = struct<Token>({
  storeId: u48,
  bounds: list(u16, struct({ queueId: u48, before: u48 }), 0xff_ff),
  sources: list(u16, struct({ source: RECORDED_SOURCE, ownerId: u48 }), SELECTED_SOURCES_MAX),
});

/** Returns the selection of some rows of a store's counts. */
export function selectionOf(
  { name, queueId, partitions }: StoreCounts,
  rows: readonly SourceCount[],
  source: string | undefined,
): DeadLetterSelection {
  if (rows.length > SELECTED_SOURCES_MAX) {
    const text = `queue ${name} holds the dead letters of more than ${SELECTED_SOURCES_MAX} sources: select one source`;
    throw new KQueueyError("LIMIT_REACHED", text);
  }
  const writer = new ByteWriter();
  TOKEN.write(writer, {
    storeId: queueId,
    bounds: partitions.map((each) => ({ queueId: each.queueId, before: each.nextSequence })),
    sources: rows.map((row) => ({ source: row.source, ownerId: idOf(row.owner) })),
  });
  return { store: name, source, token: Buffer.from(writer.view()).toString("base64url") };
}

/** Resolves a selection of the letters in `store`. Rejects with QUEUE_NOT_FOUND if the counted store was deleted. */
export async function resolveSelection(
  calls: QueueCalls,
  context: CallContext,
  store: string,
  selection: DeadLetterSelection,
): Promise<SelectedLetters> {
  const reader = new ByteReader(Buffer.from(selection.token, "base64url"));
  const token = TOKEN.read(reader);
  if (token === undefined || !reader.ok || reader.remaining > 0) throw invalidSelection();
  const catalogue = await new TopicCatalogue(calls).current(context);
  const entry = catalogue.findQueue(store);
  if (entry?.state !== "active") throw queueNotFound(store);
  if (entry.queueId !== token.storeId) {
    const text = `the queue ${store} whose dead letters were counted no longer exists: describe the dead letters again`;
    throw new KQueueyError("QUEUE_NOT_FOUND", text);
  }
  const sources = token.sources.flatMap(({ source, ownerId }) => {
    const owner = ownerOf(catalogue, store, source);
    if (owner === undefined) return [];
    const name = nameOfOwner(owner);
    if (name !== undefined && name !== (selection.source ?? name)) throw invalidSelection();
    return [{ source, owner: idOf(owner) === ownerId ? owner : ("deleted" as const) }];
  });
  if (new Set(sources.map(({ source }) => keyOfSource(source))).size < sources.length)
    throw invalidSelection();
  const bounds = new Map(token.bounds.map(({ queueId, before }) => [queueId, before]));
  return { store: entry, bounds, sources };
}

/** Returns the owner of a message in one partition of the store, or undefined if the message is not selected. */
export function selectedOwnerOf(
  { store, bounds, sources }: SelectedLetters,
  { queueId }: Holder,
  view: InspectedMessage["view"],
): Owner | undefined {
  if ((view.recordedSource ?? view.sourceQueue) === undefined) throw oldLeaderError(store.name);
  if (view.sequence >= (bounds.get(queueId) ?? 0)) return undefined;
  const key = keyOfSource(recordedSourceOf(view));
  return sources.find(({ source }) => keyOfSource(source) === key)?.owner;
}

/** Reads one page of the selected letters from each partition that may have some. */
export function readSelectedPages(
  calls: QueueCalls,
  context: CallContext,
  { store, bounds, sources }: SelectedLetters,
  { after, limit, bodyBytes, groupKey }: PageQuery,
): Promise<readonly HolderPage[]> {
  const page = { order: "all", after, limit, bodyBytes, groupKey } as const;
  const pages = holdersOf(store).map(async (holder): Promise<HolderPage> => {
    const { queueId } = holder;
    const before = bounds.get(queueId) ?? 0;
    const empty = { holder, messages: [], nextAfter: undefined };
    if (before <= after + 1 || sources.length === 0) return empty;
    const wanted = { queueId, before, sources: sources.map(({ source }) => source) };
    const query = { kind: "peekSources", ...wanted, ...page } as const;
    const response = await inspect(calls, context, holder, query);
    if (response.kind === "peeked") return { holder, ...response };
    if (response.kind === "unsupported") throw oldLeaderError(store.name);
    // A partition of an earlier generation is removed once it is empty.
    if (response.kind === "no-queue" && store.partitions !== undefined) return empty;
    throw unexpectedResponse(response, store.name);
  });
  return Promise.all(pages);
}

function idOf(owner: Owner | undefined): number {
  return typeof owner === "object" ? owner.queueId : 0;
}

function invalidSelection(): KQueueyError {
  const text = "the selection is not valid: pass the result of DescribeDeadLetters unchanged";
  return new KQueueyError("INVALID_ARGUMENT", text);
}
