/** Bounds the reads whose caller can do without their result. */
import { KQueueyError } from "@kqueuey/contract";
import type { Host } from "../../host/host-port.ts";
import { CallAborter, type CallSignal } from "../call-signal.ts";

/** Returns the result of `read`, or undefined if the cluster refuses it or does not respond within `timeoutMs`. */
export async function withDeadline<T>(
  host: Host,
  timeoutMs: number,
  read: (signal: CallSignal) => Promise<T>,
): Promise<T | undefined> {
  const signal = new CallAborter();
  const cancel = host.after(timeoutMs, () => signal.abort());
  try {
    return await read(signal);
  } catch (error) {
    if (KQueueyError.is(error) && error.code !== "INTERNAL") return undefined;
    throw error;
  } finally {
    cancel();
  }
}
