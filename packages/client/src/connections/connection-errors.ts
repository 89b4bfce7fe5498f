/** The errors that explain why a pool has no usable connection or has had no response. */
import { KQueueyError } from "@kqueuey/contract";
import { isStandby, type KnownNodes } from "./known-nodes.ts";
import { TLS_FAILURE_PREFIX } from "./tls-failure.ts";

/** The beginning of a node's response to an access key that has expired. */
export const EXPIRED_KEY: RegExp = /^the access key \w+ expired at [\d:.T-]+Z/;

/**
 * Returns UNAUTHENTICATED if waiting for a connection is pointless, because some nodes rejected the access key and no
 * other node is reachable.
 */
export function authenticationError(
  known: KnownNodes,
  hasAccessKey: boolean,
): KQueueyError | undefined {
  const nodes = [...known.values()].filter(({ sameAs }) => sameAs === undefined);
  if (!nodes.some(({ requiresAccessKey }) => requiresAccessKey)) return undefined;
  if (nodes.some(({ reason }) => reason === "")) return undefined;
  const expiry = nodes.find(({ reason }) => EXPIRED_KEY.test(reason))?.reason;
  if (expiry !== undefined)
    return new KQueueyError("UNAUTHENTICATED", `${expiry}: ask an administrator for a new key`);
  const what = hasAccessKey
    ? "does not know this access key: compare it with `kqueuey key list` and the node's accessKeysFile"
    : "requires an access key: set accessKey in createClient, or KQUEUEY_ACCESS_KEY for the kqueuey command";
  const url = nodes.find(({ requiresAccessKey }) => requiresAccessKey)?.url ?? "";
  return new KQueueyError("UNAUTHENTICATED", `${url} ${what}`);
}

/**
 * Returns UNAVAILABLE if every endpoint fails with a TLS error and none has ever worked, which means that the client
 * is misconfigured. A client that was connected before keeps retrying, because a certificate may be being replaced.
 */
export function tlsError(known: KnownNodes): KQueueyError | undefined {
  for (const { wasAccepted, reason } of known.values()) {
    if (wasAccepted || !reason.startsWith(TLS_FAILURE_PREFIX)) return undefined;
  }
  const text = `no node of the cluster can be reached (${describeNodes(known)})`;
  return new KQueueyError("UNAVAILABLE", text, { details: { tls: true } });
}

/** Creates the error for a call that has had no response from any node. */
export function unreachableCluster(known: KnownNodes): KQueueyError {
  if (known.usable().length > 0) {
    const text = `timed out waiting for a response (${describeNodes(known)}); the node or this process may be overloaded`;
    return new KQueueyError("DEADLINE_EXCEEDED", text);
  }
  return new KQueueyError(
    "UNAVAILABLE",
    `no node of the cluster can be reached (${describeNodes(known)}); check the endpoints and that the nodes are running`,
  );
}

/** Describes the connection state of each node, for error messages. */
function describeNodes(known: KnownNodes): string {
  const tried = [...known.values()].filter((node) => node.isConfigured || !isStandby(node));
  const parts = tried.map(({ url, reason, connection }) => {
    if (connection?.usable === true) return `${url}: connected`;
    if (connection === undefined && reason === "") return `${url}: not in use`;
    return `${url}: ${reason === "" ? "connecting" : reason}`;
  });
  return parts.join("; ");
}
