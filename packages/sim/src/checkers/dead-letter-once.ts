/**
 * Checks from the history that a dead-lettered message is never delivered from its source queue again. The check is
 * skipped if a move task may have redriven messages.
 */
import { type HistoryCheck, unlessMoved } from "./history-checker.ts";

/** Reports a message delivered from a third queue, or from its source after dead-lettering. */
export const deadLetterOnce: HistoryCheck = unlessMoved({
  name: "dead-letter-once",
  promise: "a message is dead-lettered exactly once",
  checkMessage: (message) => {
    const home = message.sends[0]?.queue;
    const arrived = message.deliveries.find((delivery) => delivery.queue !== home);
    if (arrived === undefined || home === undefined) return undefined;
    const elsewhere = message.deliveries.find(
      (delivery) => delivery.queue !== home && delivery.queue !== arrived.queue,
    );
    if (elsewhere !== undefined) {
      return `delivered from ${home}, ${arrived.queue} and ${elsewhere.queue}`;
    }
    const back = message.deliveries.find(
      (delivery) => delivery.queue === home && delivery.invokedAt > arrived.completedAt,
    );
    return back === undefined
      ? undefined
      : `delivered from ${home} after it was delivered from ${arrived.queue}`;
  },
});
