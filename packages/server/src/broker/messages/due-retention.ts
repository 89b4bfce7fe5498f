/** Decides which delayed messages have a retention period that counts from their due time. */
import { UNIFORM_LEVEL } from "@kqueuey/contract";
import { featureLevelOf } from "../jobs/job-level.ts";
import type { NewMessage } from "../new-message.ts";
import { type LevelEngine, requireLevel } from "../settings/feature-level.ts";

/** Whether a message has a delay of its own, and its API has not chosen when its retention period starts. */
export function wantsRetentionFromDue({ delayMs = 0, retainsFromDue }: NewMessage): boolean {
  return delayMs > 0 && retainsFromDue === undefined;
}

/** Makes the retention period of such a message count from its due time. Other messages are returned unchanged. */
export function withRetentionFromDue(message: NewMessage): NewMessage {
  return wantsRetentionFromDue(message) ? { retainsFromDue: true, ...message } : message;
}

/** Rejects with UNSUPPORTED unless the cluster can count a retention period from the due time. */
export function requireRetentionFromDue(engine: LevelEngine): Promise<void> {
  return requireLevel(engine, UNIFORM_LEVEL, {
    action: "a delay that ends after the retention period",
    because: "earlier releases count that period from the send",
    code: "UNSUPPORTED",
  });
}

/** Whether this node knows that the cluster can count a retention period from the due time. */
export function hasRetentionFromDue(engine: LevelEngine): boolean {
  return featureLevelOf(engine) >= UNIFORM_LEVEL;
}
