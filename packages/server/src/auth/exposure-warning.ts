/** Warns the operator when a node's client port is reachable without authentication or encryption. */

import { isLoopback } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";

/**
 * Returns the warning for this configuration, or undefined if there is none. A loopback address is considered safe,
 * because anyone who can reach it could also read the node's disk. The `keys` mode is warned about even on loopback,
 * where a proxy may expose it, because the operator may believe that it protects every API.
 */
export function adviceOnOpenDoors({
  auth,
  clientListen,
  clientTlsDirectory,
}: Pick<ServerConfig, "auth" | "clientListen" | "clientTlsDirectory">): string | undefined {
  if (auth === "all") {
    if (clientTlsDirectory !== undefined || isLoopback(clientListen.host)) return undefined;
    return "access keys come in clear text: give --client-tls-directory, or let a proxy speak TLS";
  }
  if (auth === "keys") {
    return "--auth keys covers the SQS API alone: the native API on the same port takes calls of anybody, so set --auth all, or let a firewall choose who reaches it";
  }
  if (isLoopback(clientListen.host)) return undefined;
  return "anybody who reaches this address may use every queue: see kqueuey cluster secure, or let a firewall choose";
}
