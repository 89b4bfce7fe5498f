/** Connects the engine's ports to the host's checksums, randomness, calendar and subscription filters. */
import { createHash } from "node:crypto";
import type { EnginePorts } from "@kqueuey/replica";
import { createCopyPermission } from "../auth/copy-permission.ts";
import { filterMessage } from "../broker/publish/message-filter.ts";
import { runInSlices } from "../broker/publish/time-slices.ts";
import type { ServerConfig } from "../config/spec.ts";
import { nodeCalendar } from "../host/calendar.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { nodeRandom, randomBytes } from "../host/random.ts";

/** Completes the ports that belong to one running node. */
export function enginePorts(
  config: ServerConfig,
  own: Pick<EnginePorts, "disk" | "buffers" | "net" | "wake">,
): EnginePorts {
  return {
    crc32: nodeCrc32,
    digest: (bytes) => createHash("sha256").update(bytes).digest(),
    random: nodeRandom,
    calendar: nodeCalendar,
    filterMessage,
    runInSlices: (steps, done) => runInSlices(() => performance.now(), steps, done),
    acceptsCopies: createCopyPermission(config),
    randomBytes,
    ...own,
  };
}
