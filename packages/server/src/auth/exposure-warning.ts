/** Warns the operator when a node's client port is reachable without authentication or encryption. */

import { isLoopback } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";

/**
 * Returns the warning for this configuration, or undefined if there is none. A loopback address is considered safe,
 * because anyone who can reach it could also read the node's disk. The `keys` mode gets a warning even on loopback: it
 * protects only the SQS API, but an operator may believe that it protects every API and expose the port through a
 * proxy.
 */
export function exposureWarning({
  auth,
  clientListen,
  clientTlsDirectory,
}: Pick<ServerConfig, "auth" | "clientListen" | "clientTlsDirectory">): string | undefined {
  if (auth === "all") {
    if (clientTlsDirectory !== undefined || isLoopback(clientListen.host)) return undefined;
    return "access keys are sent in plaintext: set --client-tls-directory, or terminate TLS at a proxy";
  }
  if (auth === "keys") {
    return "--auth keys protects only the SQS API: the native API on the same port accepts unauthenticated calls. Set --auth all, or restrict access with a firewall";
  }
  if (isLoopback(clientListen.host)) return undefined;
  return "authentication is off, so anyone who can reach this address can use every queue: run kqueuey cluster secure, or restrict access with a firewall";
}
