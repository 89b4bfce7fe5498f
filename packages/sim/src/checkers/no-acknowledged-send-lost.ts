/**
 * Checks from the history that no acknowledged message is lost. Once all queues are drained, each one must have been
 * delivered, unless a purge, a queue deletion or retention may have removed it.
 */
import type { History } from "../history/history.ts";
import { messagesOf } from "../history/messages.ts";
import { type HistoryCheck, mayHaveMoved } from "./history-checker.ts";

/** Reports an acknowledged message that was never delivered. */
export const noAcknowledgedSendLost: HistoryCheck = {
  name: "no-acknowledged-send-lost",
  promise: "an acknowledged send is never lost",
  onlyWhenDrained: true,
  check: (history, report) => {
    const excused = queuesThatLoseMessages(history);
    // A move task may have moved any message into a queue that is allowed to lose messages, so nothing can be checked.
    if (excused.size > 0 && mayHaveMoved(history)) return;
    const messages = [...messagesOf(history).values()];
    // A FIFO duplicate is not stored, so look for the message id that its response returned.
    const seen = new Set(
      messages.flatMap(({ deliveries }) => deliveries.map(({ messageId }) => messageId)),
    );
    for (const message of messages) {
      const sent = message.sends.find((send) => send.outcome === "acknowledged");
      if (sent === undefined || message.deliveries.length > 0) continue;
      if (message.receiptUses.length > 0 || excused.has(sent.queue)) continue;
      if (sent.messageId !== undefined && seen.has(sent.messageId)) continue;
      report(`${message.body}: acknowledged at ${sent.completedAt}, but never delivered`);
    }
  },
};

/**
 * Returns the queues that were purged or deleted or have a short retention, and the queues that dead-letter into them.
 * The latter are included because a message can be dead-lettered without any client seeing it, if the responses to all
 * its receives are lost.
 */
function queuesThatLoseMessages(history: History): Set<string> {
  const span = (history.events.at(-1)?.atMs ?? 0) - (history.events[0]?.atMs ?? 0);
  const queues = new Set<string>();
  for (const { invoked } of history.calls()) {
    const { operation } = invoked;
    if (operation.kind === "purge" || operation.kind === "delete") queues.add(operation.queue);
    if (operation.kind === "delete" && operation.managedQueue !== undefined)
      queues.add(operation.managedQueue);
    if (operation.kind !== "create" && operation.kind !== "set") continue;
    const kept = operation.attributes["retentionMs"];
    if (kept !== undefined && kept <= span) queues.add(operation.queue);
  }
  for (const { invoked } of history.calls()) {
    const { operation } = invoked;
    if (operation.kind !== "create" || operation.deadLetterQueue === undefined) continue;
    if (queues.has(operation.deadLetterQueue)) queues.add(operation.queue);
  }
  return queues;
}
