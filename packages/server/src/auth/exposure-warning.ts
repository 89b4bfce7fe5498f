/** What a node has to say about who may use it. */

import { isLoopback } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";

/**
 * Advice for the node's owner; undefined where there is nothing to say. On loopback whoever reaches the node could read
 * its disk as well. But who asks for signatures there, perhaps behind a proxy, must not believe that all is signed.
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
