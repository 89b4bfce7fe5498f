/**
 * Checks from the history that a deduplication id stores at most one message in five minutes within its scope, and that
 * a duplicate send returns the original's id. A message id identifies a queue and a sequence number in it.
 */
import type { MessageId } from "../history/event.ts";
import type { History } from "../history/history.ts";
import { messagesOf, type SendRecord } from "../history/messages.ts";
import type { HistoryCheck } from "./history-checker.ts";

const WINDOW_MS = 300_000;
/** The tolerance for clock drift, by which cluster time may run ahead of the clients' clock. */
const SLACK_MS = 1_000;

/** A message stored under a deduplication id, with bounds on when it was stored by the clients' clock. */
interface Stored {
  readonly id: MessageId;
  readonly from: number;
  readonly until: number;
}

/** Reports two messages stored under one deduplication id within the window. */
export const deduplication: HistoryCheck = {
  name: "deduplication",
  promise: "a deduplication id stores at most one message in five minutes",
  check: (history, report) => {
    const resets = resetsOf(history);
    for (const [name, sends] of sendsOf(history)) {
      const stored = storedOf(history, sends);
      for (let i = 1; i < stored.length; i++) {
        const [first, second] = [stored[i - 1], stored[i]];
        if (first === undefined || second === undefined) continue;
        // The call invoked first was not necessarily stored first, so use the span that covers both.
        const between = { from: first.from, until: Math.max(first.until, second.until) };
        if (between.until - between.from >= WINDOW_MS - SLACK_MS) continue;
        const queue = sends[0]?.send.queue ?? "";
        if (mayHaveReset(resets.get(queue) ?? [], between)) continue;
        report(
          `${name} stored ${first.id} after ${first.from} and ${second.id} by ${second.until}`,
        );
      }
    }
  },
};

interface SendWithBody {
  readonly body: string;
  readonly send: SendRecord;
}

/** Groups the sends by queue and deduplication id. Partitioning a queue narrows its scope to the message group. */
function sendsOf(history: History): Map<string, SendWithBody[]> {
  const narrowed = new Set<string>();
  for (const {
    invoked: { operation },
    completed,
  } of history.calls()) {
    if (operation.kind === "partition" && completed?.response.kind !== "rejected")
      narrowed.add(operation.queue);
  }
  const all = new Map<string, SendWithBody[]>();
  for (const { body, sends } of messagesOf(history).values()) {
    for (const send of sends) {
      const { deduplicationId, group } = send.message;
      if (deduplicationId === undefined) continue;
      const scope = narrowed.has(send.queue) ? `${send.queue} ${group}` : send.queue;
      const name = `${scope} ${deduplicationId}`;
      const known = all.get(name);
      if (known === undefined) all.set(name, [{ body, send }]);
      else known.push({ body, send });
    }
  }
  return all;
}

/** Returns the messages that are known to be stored, in order. */
function storedOf(history: History, sends: readonly SendWithBody[]): Stored[] {
  const messages = messagesOf(history);
  const stored = new Map<MessageId, Stored>();
  const record = (id: MessageId, from: number, until: number): void => {
    const known = stored.get(id);
    stored.set(id, {
      id,
      from: Math.min(from, known?.from ?? from),
      until: Math.min(until, known?.until ?? until),
    });
  };
  // A message reported as a duplicate may have been stored by any send whose outcome is unknown.
  const indeterminate = sends.filter(({ send }) => send.outcome === "unknown");
  const earliest = Math.min(...indeterminate.map(({ send }) => send.invokedAt));
  for (const { body, send } of sends) {
    const { messageId, completedAt, invokedAt } = send;
    const from = Math.min(invokedAt, earliest);
    if (messageId !== undefined) record(messageId, from, completedAt);
    for (const delivery of messages.get(body)?.deliveries ?? []) {
      record(delivery.messageId, from, delivery.completedAt);
    }
  }
  return [...stored.values()].sort((a, b) => a.from - b.from || a.until - b.until);
}

interface Span {
  readonly from: number;
  readonly until: number;
}

/** Returns, per queue, the time spans of purges and deletions, which clear its deduplication ids. */
function resetsOf(history: History): Map<string, Span[]> {
  const spans = new Map<string, Span[]>();
  for (const { invoked, completed } of history.calls()) {
    const { operation } = invoked;
    if (operation.kind !== "purge" && operation.kind !== "delete") continue;
    const isCertain = completed !== undefined && completed.response.kind !== "unknown";
    const until = isCertain ? completed.atMs : Number.POSITIVE_INFINITY;
    const span = { from: invoked.atMs, until };
    spans.set(operation.queue, [...(spans.get(operation.queue) ?? []), span]);
  }
  return spans;
}

function mayHaveReset(spans: readonly Span[], between: Span): boolean {
  return spans.some(({ from, until }) => from <= between.until && until >= between.from);
}
