/**
 * Tells a late first attempt from a collision. Both are first attempts whose request id is already known: in one case
 * from the call's own retry, which has overtaken it, and in the other from a caller that has drawn the same id.
 *
 * If a retry arrives while its id is unknown, the leader logs a *marker* ahead of it. That is a command without effect
 * whose request id is derived from the retry's, so it survives a failover and is remembered for as long as a send.
 */
import { ByteWriter } from "@kqueuey/base";
import {
  encodeRetryMarker,
  isKeyHash,
  type QueueMachine,
  requestIdBytes,
  withContent,
} from "@kqueuey/queue";

/** Derives the id of a marker. It is stored in the log, so it must not change. */
const MARKER_CONTENT = 0x7274_7279;

/** Returns the marker to log ahead of a validated retry, or undefined if it needs none. */
export function markerFor(
  machine: Pick<QueueMachine, "isKnownRequestHash">,
  retry: Uint8Array,
): Uint8Array | undefined {
  const id = requestIdBytes(retry)?.subarray(1);
  if (id === undefined || isKeyHash(id)) return undefined;
  const hash = withContent(id, MARKER_CONTENT);
  if (machine.isKnownRequestHash(id) || machine.isKnownRequestHash(hash)) return undefined;
  const writer = new ByteWriter();
  encodeRetryMarker(writer, hash);
  return writer.take();
}

/** Returns true if another call has used the request id of a first attempt. Calls may share a deduplication key. */
export function isCollision(id: Uint8Array, isKnown: (id: Uint8Array) => boolean): boolean {
  return !isKeyHash(id) && isKnown(id) && !isKnown(withContent(id, MARKER_CONTENT));
}
