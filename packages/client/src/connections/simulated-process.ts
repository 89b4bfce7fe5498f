/**
 * Lets the stack simulator run many clients in one process as if each had its own. This is not part of the public API:
 * the simulator marks its transports with a registered symbol.
 */
import type { Transport } from "../api/transport.ts";

/** The property of a simulated transport that holds the name of its process. */
export const SIMULATED_PROCESS: unique symbol = Symbol.for("kqueuey.simulatedProcess");

/** Returns the name of the simulated process that owns the transport, if there is one. */
export function simulatedProcessOf(
  transport: Transport & { readonly [SIMULATED_PROCESS]?: string },
): string | undefined {
  return transport[SIMULATED_PROCESS];
}
