/**
 * Tells which access key has sent a message. A stored message has its sender in its body record, and a result, which
 * outlives that record, has an owner. A message id proves nothing, because one id is enough to derive the others.
 */
import { readBodyRecord } from "@kqueuey/queue";
import type { InspectedMessage } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";

/** Returns the owner of the caller's results, unless the caller has no key. */
export function resultOwnerOf({ principal }: CallContext): string | undefined {
  return principal === "anonymous" ? undefined : principal;
}

/** Returns the sender of a stored message, or undefined if its body record is lost. */
export function senderOf({ record }: InspectedMessage): string | undefined {
  return record && readBodyRecord(record)?.sender;
}
