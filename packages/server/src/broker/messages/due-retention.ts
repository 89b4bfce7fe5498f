/** Decides which delayed messages have a retention period that counts from their due time. */
import type { NewMessage } from "../new-message.ts";

/** Whether a message has a delay of its own, and its API has not chosen when its retention period starts. */
export function wantsRetentionFromDue({ delayMs = 0, retainsFromDue }: NewMessage): boolean {
  return delayMs > 0 && retainsFromDue === undefined;
}

/** Makes the retention period of such a message count from its due time. Other messages are returned unchanged. */
export function withRetentionFromDue(message: NewMessage): NewMessage {
  return wantsRetentionFromDue(message) ? { retainsFromDue: true, ...message } : message;
}
