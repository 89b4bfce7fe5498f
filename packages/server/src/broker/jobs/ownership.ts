/**
 * Tells which access key has sent a message. A stored message has its sender in its body record, and a result, which
 * outlives that record, has an owner. A message id proves nothing, because one id is enough to derive the others.
 */
import { readBodyRecord, UNIFORM_LEVEL } from "@kqueuey/queue";
import type { InspectedMessage } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { type LevelEngine, requireLevel } from "../settings/feature-level.ts";
import { featureLevelOf } from "./job-level.ts";

/** Returns the owner of the caller's results, unless the caller has no key or the cluster cannot store one. */
export function resultOwnerOf(engine: LevelEngine, { principal }: CallContext): string | undefined {
  return principal === "anonymous" || featureLevelOf(engine) < UNIFORM_LEVEL
    ? undefined
    : principal;
}

/** Returns the sender of a stored message, or undefined if its body record is lost. */
export function senderOf({ record }: InspectedMessage): string | undefined {
  return record && readBodyRecord(record)?.sender;
}

/** Rejects with UNSUPPORTED unless the cluster can tell a caller's own messages from those of others. */
export function requireOwnership(engine: LevelEngine): Promise<void> {
  return requireLevel(engine, UNIFORM_LEVEL, {
    action: "awaiting or cancelling a message without the right receive",
    because: "earlier releases do not record who owns a result",
    code: "UNSUPPORTED",
  });
}
