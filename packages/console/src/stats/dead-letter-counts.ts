/** Formats the counts of dead letters in statistics, so that a bound or an unknown count never looks exact. */
import type { Amount } from "@kqueuey/client/shared";
import type { QueueStats } from "@kqueuey/contract";

/** Returns the number of the queue's own dead letters. An inexact 0 means that the number is unknown. */
export function ownDeadLettersOf(stats: QueueStats): Amount {
  const { deadLetters, deadLetterQueue, hasExactDeadLetters } = stats;
  return { count: deadLetters, isExact: hasExactDeadLetters || deadLetterQueue === undefined };
}

/** Returns the number of dead letters among the queue's messages, whatever their source. */
export function storedDeadLettersOf(stats: QueueStats): Amount {
  const { heldDeadLetters, available, inFlight, delayed } = stats;
  const isEmpty = available + inFlight + delayed === 0;
  return { count: heldDeadLetters ?? 0, isExact: heldDeadLetters !== undefined || isEmpty };
}

/** Adds up amounts. One unknown amount makes the sum unknown, because the sum of the others is no upper bound. */
export function sumOf(amounts: readonly Amount[]): Amount {
  return (
    amounts.find(isUnknown) ?? {
      count: amounts.reduce((sum, { count }) => sum + count, 0),
      isExact: amounts.every(({ isExact }) => isExact),
    }
  );
}

/** Formats an amount where there is little room, such as "12", "≤ 4.2k" or "unknown". */
export function formatBound(amount: Amount, format: (count: number) => string): string {
  return isUnknown(amount) ? "unknown" : `${amount.isExact ? "" : "≤ "}${format(amount.count)}`;
}

/** Whether the amount is certainly 0. */
export function isNone({ count, isExact }: Amount): boolean {
  return count === 0 && isExact;
}

function isUnknown({ count, isExact }: Amount): boolean {
  return count === 0 && !isExact;
}
