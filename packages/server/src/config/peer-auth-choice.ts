/**
 * Keeps a node that requires access keys from opening its peer port by accident. The peer port checks no access keys,
 * so whoever is admitted there can read and change all data. Unless that port is on loopback, such a node needs
 * `peerTlsDirectory` or an explicit `peerAuth: off`.
 *
 * `load.ts` refuses the configurations that break this rule by themselves. `auth/peer-port-guard.ts` enforces it where
 * it depends on the cluster's state.
 */
import { formatAddress, isLoopback } from "./parse.ts";
import type { ServerConfig } from "./spec.ts";

/** The settings that determine who can use the peer port. */
export type PeerPortConfig = Pick<ServerConfig, "peerListen" | "peerTlsDirectory" | "peerAuth">;

/** Returns true if other machines can reach the peer port, and the operator has not chosen how it is protected. */
export function lacksPeerAuth({ peerListen, peerTlsDirectory, peerAuth }: PeerPortConfig): boolean {
  return peerTlsDirectory === undefined && peerAuth === undefined && !isLoopback(peerListen.host);
}

/** Lists the two settings that satisfy the rule, and says how a running cluster gets peer TLS. */
export const PEER_AUTH_CHOICES: string =
  "Choose one:\n" +
  "  --peer-tls-directory DIR  admits only nodes with a certificate from kqueuey certs (KQUEUEY_PEER_TLS_DIRECTORY=DIR)\n" +
  "  --peer-auth off           admits anyone, so a firewall or a service mesh must protect the port (KQUEUEY_PEER_AUTH=off)\n" +
  "To turn on peer TLS in a running cluster without downtime, restart the nodes one at a time with both settings, and " +
  'then again without peerAuth. See "Close the peer port" in docs/operate/security.md';

/** Explains why a node that requires access keys and has peers cannot run with this configuration. */
export function describeMissingPeerAuth({ peerListen }: PeerPortConfig): string {
  return (
    `peerTlsDirectory or peerAuth is required when peerListen is ${formatAddress(peerListen)}, because this node requires ` +
    `access keys, but anyone who can reach that address could read and change all data without one. ${PEER_AUTH_CHOICES}`
  );
}
