/** The binary form of the configured cluster id. */
import { createHash } from "node:crypto";
import type { ServerConfig } from "./spec.ts";

/** Returns the 16 bytes that identify the cluster in peer handshakes and in the data directory. */
export function clusterIdBytes({ clusterId }: Pick<ServerConfig, "clusterId">): Uint8Array {
  return createHash("sha256").update(clusterId).digest().subarray(0, 16);
}
