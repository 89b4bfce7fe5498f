/**
 * Filters and encodes one *part* of a batch: as many of its messages as fit into one command with all their copies.
 *
 * A retry may see other subscriptions, and divide the batch differently. On a standard topic, a part's request id
 * therefore depends only on where the part starts, and the outcome of the first attempt says where it ended. The
 * partitions of a FIFO topic each know only their share of a part. There the request id also covers the end, and the
 * deduplication ids recognise the messages of a batch that was divided differently. These ids expire long before a
 * batch key does, so a FIFO batch with such a key is never divided.
 */

import { ByteWriter, must } from "@kqueuey/base";
import {
  encodePublish,
  PUBLISH_COPIES_MAX,
  type RequestId,
  type Subscription,
  withCopyOptions,
} from "@kqueuey/queue";
import type { Host } from "../../host/host-port.ts";
import type { CallSignal } from "../call-signal.ts";
import { cancelled } from "../calls/engine-call.ts";
import { deduplicationRequestId } from "../calls/request-ids.ts";
import { digestOf } from "../messages/digests.ts";
import { fifoMessage, groupedMessage } from "../messages/fifo-messages.ts";
import { storedOptionsOf } from "../messages/job-options.ts";
import { sizeWithAttributes } from "../messages/message-limits.ts";
import { recordOf } from "../messages/message-records.ts";
import type { PublishedMessage, TopicAddress } from "../publish-api.ts";
import { batchRequestId } from "../send/batch-keys.ts";
import type { SenderDeps } from "../send/sender.ts";
import { filterMessage, LARGE_MESSAGE_BYTES } from "./message-filter.ts";
import { topicFieldsOf } from "./published-message.ts";
import { TimeSlice } from "./time-slices.ts";
import type { TopicRoute } from "./topic-source.ts";

/** The valid messages of one call. On a standard topic, each message with a key is a batch of its own. */
export interface Batch {
  /** It is equal for all attempts of the call. */
  readonly id: string;
  readonly messages: readonly PublishedMessage[];
  /** The deduplication key of such a message, from which its request id is derived. */
  readonly key?: string | undefined;
  /** For a run of messages without a key, the number of such messages that precede it in the call. */
  readonly offset?: number;
  /** The request id of the call if it is a batch key. */
  readonly batchKey?: string | undefined;
  /** See `PublishOptions`. */
  readonly snsBytes?: number | undefined;
  readonly sender: string;
  readonly address: TopicAddress;
  readonly signal: CallSignal;
  /** Receives the number of matching subscriptions of each message whenever a part is encoded. */
  readonly matchCounts: Map<PublishedMessage, number>;
}

/** The checksum and the clocks that a part needs. */
export interface PartDeps extends SenderDeps {
  readonly host: Host;
}

type Matches = readonly Subscription[];

const REQUEST_ID_BYTES = 16;

/** Returns the command for the part that starts at the message `from`, or undefined if the batch cannot be divided. */
export async function encodePart(
  deps: PartDeps,
  batch: Batch,
  { queueId, version, fifo, subscriptions }: TopicRoute,
  from: number,
): Promise<Uint8Array | undefined> {
  const matched = await matchPart(deps, batch.messages.slice(from), subscriptions, batch.signal);
  const sentAtMs = deps.host.wallMs();
  const isFifo = fifo !== undefined;
  if (isFifo && batch.batchKey !== undefined && matched.length < batch.messages.length)
    return undefined;
  let bytes = 64;
  const messages = matched.map((matches, at) => {
    const message = must(batch.messages[from + at], "a message for each list of matches");
    batch.matchCounts.set(message, matches.length);
    const hasEnvelope = matches.some(({ isRaw }) => !isRaw);
    let record = recordOf(message, sentAtMs, batch.sender);
    if (message.delayMs !== undefined || message.job !== undefined)
      record = withCopyOptions(record, { delayMs: message.delayMs, ...storedOptionsOf(message) });
    if (hasEnvelope || isFifo)
      record = { topic: topicFieldsOf(message, batch.address, sentAtMs, hasEnvelope), ...record };
    bytes += 80 + 8 * matches.length + (matches.length === 0 ? 0 : message.body.length);
    if (!isFifo) return { record, matches, groupKey: groupedMessage(record).groupKey };
    const unique = fifo.contentBasedDeduplication ? undefined : `${batch.id}-${from + at}`;
    const keyed = fifoMessage({ ...record, deduplicationId: message.deduplicationId ?? unique });
    return {
      record: keyed,
      matches,
      groupKey: keyed.groupKey,
      deduplicationKey: keyed.deduplicationKey,
    };
  });
  const start = (batch.offset ?? 0) + from;
  const part = `${batch.id} ${queueId} ${start} ${isFifo ? messages.length : 0}`;
  let requestId: RequestId;
  if (batch.key !== undefined) requestId = deduplicationRequestId(queueId, batch.key);
  else if (batch.batchKey !== undefined) requestId = batchRequestId(queueId, batch.batchKey, start);
  else requestId = { kind: "hash", hash: digestOf(part, REQUEST_ID_BYTES) };
  const writer = new ByteWriter(bytes);
  encodePublish(writer, { requestId, queueId, isFifo, version, messages }, deps.crc32);
  return writer.view();
}

/** Returns the matches of the first messages. A topic has fewer subscriptions than a command has room for copies. */
export async function matchPart(
  deps: Pick<PartDeps, "host">,
  messages: readonly PublishedMessage[],
  subscriptions: Matches,
  signal: CallSignal,
): Promise<readonly Matches[]> {
  const hasFilters = subscriptions.some(({ filter }) => filter !== "");
  const matched: Matches[] = [];
  let copies = 0;
  const slice = new TimeSlice(deps.host);
  for (const message of messages) {
    let matches = subscriptions;
    // The first message may have to compile the filters.
    if (hasFilters && (matched.length === 0 || sizeWithAttributes(message) >= LARGE_MESSAGE_BYTES))
      matches = await matchInSlices(message, subscriptions, slice, signal);
    else if (hasFilters) matches = subscriptions.filter(filterMessage(message));
    copies += matches.length;
    if (copies > PUBLISH_COPIES_MAX) break;
    matched.push(matches);
    if (hasFilters && slice.isOver) await slice.renew();
  }
  return matched;
}

/** Also yields between the filters of one message, and stops if the caller has gone, so that retries do not pile up. */
async function matchInSlices(
  message: PublishedMessage,
  subscriptions: Matches,
  slice: TimeSlice,
  signal: CallSignal,
): Promise<Matches> {
  const isMatch = filterMessage(message);
  const matches: Subscription[] = [];
  for (const subscription of subscriptions) {
    if (signal.aborted) throw cancelled();
    if (isMatch(subscription)) matches.push(subscription);
    if (subscription.filter !== "" && slice.isOver) await slice.renew();
  }
  return matches;
}
