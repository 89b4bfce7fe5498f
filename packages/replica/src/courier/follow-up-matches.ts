/**
 * Matches follow-up messages against the filters of their topics before they are encoded. Slow filters delay the
 * delivery, but do not block the node. Otherwise one large message could stall every leader of its group in turn.
 */
import type { OutboxMessage, Subscription, TopicEntry } from "@kqueuey/queue";
import { readBodyRecord } from "@kqueuey/queue";
import { LOST_BODY } from "@kqueuey/storage";
import type { MessageFilter, SliceRunner } from "../api/ports.ts";

/** The parts of the node that run filters. */
export interface FilterPorts {
  readonly filterMessage: MessageFilter;
  readonly runInSlices: SliceRunner;
  later(task: () => void): void;
}

/** Messages whose bodies have been read, and which are about to be sent. */
export interface ReadMessages {
  readonly messages: readonly (OutboxMessage | undefined)[];
  readonly records: readonly Uint8Array[];
  positionOf(message: OutboxMessage): number;
  isStopped(): boolean;
  send(records: readonly Uint8Array[]): void;
}

/** The subscriptions that get a message in one version of its topic. */
export interface MatchedMessage {
  readonly message: OutboxMessage;
  readonly topic: TopicEntry;
  readonly matches: Subscription[];
}

/** Fills in the matches, and then sends the messages. */
export function matchAndSend(
  node: FilterPorts,
  matched: readonly MatchedMessage[],
  read: ReadMessages,
): void {
  // The records share memory with the log, and may be needed in a later slice.
  const records = read.records.map((each) => (each === LOST_BODY ? each : new Uint8Array(each)));
  const send = (): void => {
    if (!read.isStopped()) read.send(records);
  };
  const steps = matchEach(node, matched, { ...read, records });
  node.runInSlices(steps, (hasYielded) => (hasYielded ? node.later(send) : send()));
}

/** Takes one step for each filter. */
function* matchEach(
  { filterMessage }: FilterPorts,
  matched: readonly MatchedMessage[],
  read: ReadMessages,
): Generator<void> {
  for (const { message, topic, matches } of matched) {
    const record = readBodyRecord(read.records[read.positionOf(message)] ?? LOST_BODY);
    const isMatch = record && filterMessage(record);
    for (const subscription of topic.subscriptions) {
      if (read.isStopped()) return;
      if (isMatch?.(subscription) ?? true) matches.push(subscription);
      if (subscription.filter !== "") yield;
    }
  }
}
