/** Derives the default limits on connections and long polls from the resources of the process. */
import { EXCESS_CONNECTIONS_MAX, RESERVED_DESCRIPTORS } from "../host/descriptors.ts";
import type { MemoryLimits } from "../host/memory.ts";
import type { ServerConfig } from "./spec.ts";

/** Idle connections need about a tenth of these amounts, so that most memory remains for stored state. */
const BYTES_PER_CONNECTION = { process: 524_288, heap: 131_072 };
const CONNECTIONS = { min: 2_000, max: 50_000 };
const POLLS_PER_CONNECTION = 5;

/** Returns the defaults. If the descriptor limit is unknown, the connection limit stays at its minimum. */
export function defaultClientLimits(
  { processBytes, heapBytes }: MemoryLimits,
  descriptors = 0,
): Pick<ServerConfig, "connectionsMax" | "waitingPollsMax"> {
  const byMemory = Math.min(
    Math.floor(processBytes / BYTES_PER_CONNECTION.process),
    Math.floor(heapBytes / BYTES_PER_CONNECTION.heap),
    CONNECTIONS.max,
  );
  const byDescriptors = descriptors - RESERVED_DESCRIPTORS - EXCESS_CONNECTIONS_MAX;
  return {
    connectionsMax: Math.max(CONNECTIONS.min, Math.min(byMemory, byDescriptors)),
    waitingPollsMax: POLLS_PER_CONNECTION * Math.max(CONNECTIONS.min, byMemory),
  };
}
