/**
 * The ids of move tasks. Several queues can share a dead-letter queue, and then also share its list of tasks. The id of
 * a task that selects the dead letters of one of them ends with a digest of that queue's name. Every partition, archive
 * and release that stores the task therefore preserves to whom it belongs.
 *
 *     8 bytes of the request id · 4 zero bytes · 4 bytes of the digest
 */
import { equalBytes } from "@kqueuey/base";
import type { MoveTask } from "../broker.ts";
import { digestOf } from "../messages/digests.ts";

const MARK_OFFSET = 8;
const DIGEST_OFFSET = 12;
const DIGEST_BYTES = 4;

/** Takes the place of the source in the id of a task that moves only the dead letters of deleted sources. */
export const DELETED_SOURCES = "";

/** Derives the id of a task from the 16-byte request id of the call that starts it. */
export function taskIdOf(requestId: Uint8Array, source: string | undefined): Uint8Array {
  if (source === undefined) return requestId;
  const id = Uint8Array.from(requestId).fill(0, MARK_OFFSET);
  id.set(digestOf(source, DIGEST_BYTES), DIGEST_OFFSET);
  return id;
}

/** Whether a task moves only the dead letters of a queue other than `source`. It is false without a `source`. */
export function isOfOtherSource(taskId: Uint8Array, source: string | undefined): boolean {
  return scopeOf(taskId) !== "all" && !equalBytes(taskId, taskIdOf(taskId, source));
}

/** Returns which messages of its queue a task moves. */
export function scopeOf(taskId: Uint8Array): MoveTask["scope"] {
  if (taskId.subarray(MARK_OFFSET, DIGEST_OFFSET).some((byte) => byte !== 0)) return "all";
  return equalBytes(taskId, taskIdOf(taskId, DELETED_SOURCES)) ? "deleted_sources" : "source";
}

/** Formats 16 bytes as a UUID. */
export function formatUuid(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes).toString("hex");
  const parts = [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20)];
  return [...parts, hex.slice(20)].join("-");
}

/** Parses a UUID. Returns undefined if `text` is not one. */
export function parseUuid(text: string): Uint8Array | undefined {
  if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text)) return undefined;
  return new Uint8Array(Buffer.from(text.replaceAll("-", ""), "hex"));
}
