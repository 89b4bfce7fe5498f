/** Warns the operator when a port of the node is reachable without authentication or encryption. */

import { isLoopback } from "../config/parse.ts";
import type { PeerPortConfig } from "../config/peer-auth-choice.ts";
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

/**
 * Returns the warning for an open peer port that other machines can use without a certificate, or undefined. A node
 * without any certificate gets none if `exposureWarning` already says that anyone can use every queue.
 */
export function peerExposureWarning(
  config: PeerPortConfig & Pick<ServerConfig, "auth" | "clientListen">,
): string | undefined {
  const { auth, clientListen, peerAuth, peerListen, peerTlsDirectory } = config;
  if (isLoopback(peerListen.host)) return undefined;
  if (peerTlsDirectory !== undefined) {
    if (peerAuth === undefined) return undefined;
    return "the peer port still admits anyone without a certificate: once every node has peerTlsDirectory, do a rolling restart without peerAuth";
  }
  if (auth !== "all" && !isLoopback(clientListen.host)) return undefined;
  return "anyone who can reach the peer port can read and change all data: restrict access with a firewall, or do a rolling restart with peerTlsDirectory and peerAuth: off, and then another without peerAuth";
}
