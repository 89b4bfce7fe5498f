/** Warns the operator when a port of the node is reachable without authentication or encryption. */

import { isLoopback } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";

/**
 * Returns the warning for this configuration, or undefined if there is none. A loopback address is considered safe,
 * because anyone who can reach it could also read the node's disk.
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
  if (isLoopback(clientListen.host)) return undefined;
  return "authentication is off, so anyone who can reach this address can use every queue: run kqueuey cluster secure, or restrict access with a firewall";
}

/** Returns the warning for a peer port that other machines can use without a certificate, or undefined. */
export function peerExposureWarning({
  peerListen,
  peerTlsDirectory,
}: Pick<ServerConfig, "peerListen" | "peerTlsDirectory">): string | undefined {
  if (peerTlsDirectory !== undefined || isLoopback(peerListen.host)) return undefined;
  return "the peer port checks no access keys, so anyone who can reach it can read and change all data: set --peer-tls-directory, or restrict access with a firewall";
}
