/** Connects the engine's ports to the host's checksums, randomness, calendar and subscription filters. */
import { createHash } from "node:crypto";
import type { EnginePorts } from "@kqueuey/replica";
import { createCopyPermission } from "../auth/copy-permission.ts";
import { filterMessage } from "../broker/publish/message-filter.ts";
import { runInSlices } from "../broker/publish/time-slices.ts";
import type { ServerConfig } from "../config/spec.ts";
import { nodeCalendar } from "../host/calendar.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import type { Host } from "../host/host-port.ts";
import { nodeHost } from "../host/node-host.ts";
import { nodeRandom, randomBytes } from "../host/random.ts";

/** A link of 10 Mbit/s needs 7 ms for a fragment of this size. Faster links get larger fragments. */
const FRAGMENT_BYTES_MIN = 8 * 1_024;

/** Completes the ports that belong to one running node. */
export function enginePorts(
  config: ServerConfig,
  own: Pick<EnginePorts, "disk" | "buffers" | "net" | "wake">,
): EnginePorts {
  return {
    crc32: nodeCrc32,
    digest: (bytes) => createHash("sha256").update(bytes).digest(),
    random: nodeRandom,
    ...brokerPorts(nodeHost, config),
    randomBytes,
    fragmentBytesMin: FRAGMENT_BYTES_MIN,
    ...own,
  };
}

/** Returns the ports through which the engine runs the server's schedules, subscription filters and queue policies. */
export function brokerPorts(
  host: Host,
  config: ServerConfig,
): Pick<EnginePorts, "calendar" | "filterMessage" | "runInSlices" | "acceptsCopies"> {
  return {
    calendar: nodeCalendar,
    filterMessage,
    runInSlices: (steps, done) => runInSlices(host, steps, done),
    acceptsCopies: createCopyPermission(config),
  };
}
