/** Node diagnostics channels that expose a node's internal events to tools loaded into its process. */
import { type Channel, channel } from "node:diagnostics_channel";

/**
 * Publishes `{ group: number, running: boolean }` when a checkpoint starts or ends. The benchmark uses it to attribute
 * event-loop stalls to checkpoints.
 */
export const checkpointChannel: Channel = channel("kqueuey:checkpoint");
