/** Implements server-streaming watch methods by polling a call and sending its result whenever it changes. */
import {
  create,
  type DescMessage,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { equalBytes } from "@kqueuey/base";
import type { Host } from "../../host/host-port.ts";

const POLL_INTERVAL_MS = 2_000;
/** An unchanged result is repeated at this interval, so that the client can tell an idle node from a dead one. */
const HEARTBEAT_INTERVAL_MS = 10_000;

/** Options for `watchResults`. */
export interface WatchOptions<Schema extends DescMessage> {
  readonly host: Host;
  readonly schema: Schema;
  readonly poll: () => Promise<MessageInitShape<Schema>>;
  /** Aborted when the client disconnects. */
  readonly disconnected: AbortSignal;
  /** Aborted when the node stops, which ends the stream. */
  readonly stopping: AbortSignal;
  readonly intervalMs?: number;
}

/** Yields the result of `poll` immediately, then on every change and at least every `HEARTBEAT_INTERVAL_MS`. */
export async function* watchResults<Schema extends DescMessage>({
  host,
  schema,
  poll,
  disconnected,
  stopping,
  intervalMs = POLL_INTERVAL_MS,
}: WatchOptions<Schema>): AsyncGenerator<MessageShape<Schema>> {
  const signal = AbortSignal.any([disconnected, stopping]);
  let lastSent: Uint8Array | undefined;
  let lastSentMs = 0;
  do {
    const value = create(schema, await poll());
    const bytes = toBinary(schema, value);
    const nowMs = host.monotonicMs();
    if (
      lastSent === undefined ||
      nowMs - lastSentMs >= HEARTBEAT_INTERVAL_MS ||
      !equalBytes(lastSent, bytes)
    ) {
      yield value;
      lastSent = bytes;
      lastSentMs = nowMs;
    }
    if (!signal.aborted) await pause(host, intervalMs, signal);
  } while (!signal.aborted);
}

/** Resolves after `delayMs`, or as soon as `signal` is aborted. */
function pause(host: Host, delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      cancel();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const cancel = host.after(delayMs, end);
    signal.addEventListener("abort", end);
  });
}
